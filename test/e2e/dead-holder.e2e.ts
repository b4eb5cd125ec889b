/** The status of a Local Service's address when the node with its only pod fails, so that no node can take over. */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, expect, test } from "@jest/globals";
import { findWrongStatuses } from "../bench/matrix/announced.ts";
import { berthNamespace } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";
import { untilNodeWatchesResume } from "./node-watches.ts";

const ns = "dead-holder";
const { lab, berth, tenant, onCleanUp } = useTenant(ns);
let address: string;
let node: string;

async function announced(): Promise<string> {
  const found = (await berth.vip(address)).status?.conditions?.find(({ type }) => type === "Announced");
  return `${found?.status} ${found?.reason}`;
}

async function untilAnnounced(status: string, reason: string): Promise<void> {
  const isSet = async () => (await announced()) === `${status} ${reason}`;
  await lab.waitUntil(`Announced=${status} with reason ${reason}`, isSet, { timeoutMs: 40_000, everyMs: 100 });
}

async function expectWithinLimit(status: string): Promise<void> {
  const sinceRenewalMs = Date.now() - Date.parse((await berth.speakerLease(node))?.renewTime ?? "");
  console.log(`${status} ${sinceRenewalMs} ms after the last renewal`);
  expect(sinceRenewalMs).toBeLessThan(15_000);
}

async function expectWarning(reason: string): Promise<void> {
  await lab.waitUntil(`the warning ${reason}`, async () => (await berth.events("web", reason, ns)).length > 0);
  expect(await findWrongStatuses(berth, [address])).toEqual([]);
}

function selectSpeakerNodes(nodeSelector: object | null): Promise<string> {
  const patch = JSON.stringify({ spec: { template: { spec: { nodeSelector } } } });
  return berth.kubectl("-n", berthNamespace, "patch", "daemonset/berth-speaker", "--type=merge", "-p", patch);
}

beforeAll(async () => {
  const [leader] = await berth.controllerNodes();
  node = leader === "n3" ? "n2" : "n3";
  await berth.apply(manualPool(ns, ["10.99.0.220/32"]), tenant.serviceManifest("web", ns, { policy: "Local" }));
  await tenant.deploy("web", [node]);
  address = await tenant.address("web");
  await berth.holder(address);
}, 120_000);

test.each([
  ["its cable is pulled", () => lab.pullCable(node), "False", "HolderUnreachable"],
  ["it only loses the API server", () => lab.cutFromApi(node), "Unknown", "HolderLeaseExpired"],
])("if %s, the status changes within 5 s of the Lease expiring, until it returns", async (_, fail, status, reason) => {
  const record = await berth.holderRecord(address);
  await fail();
  await untilAnnounced(status, reason);
  await expectWithinLimit(status);
  await expectWarning(reason);
  expect(await berth.holderRecord(address)).toEqual(record);
  await lab.heal();
  await untilAnnounced("True", "Announced");
  await berth.expectReachable(address);
});

test("if no speaker is left, the status is False until one returns", async () => {
  const key = "berth.dev/test-no-such-label";
  onCleanUp(async () => {
    await selectSpeakerNodes({ [key]: null });
    await berth.ready();
  });
  await selectSpeakerNodes({ [key]: "true" });
  await lab.waitUntil("Announced=False", async () => (await announced()).startsWith("False"), { timeoutMs: 40_000 });
  await expectWarning((await announced()).slice("False ".length));
  await selectSpeakerNodes({ [key]: null });
  await untilAnnounced("True", "Announced");
});

async function moveToActiveController(): Promise<void> {
  await berth.ready();
  [node] = await berth.controllerNodes();
  await tenant.deploy("web", [node]);
  await berth.holder(address, (holder) => holder === node);
}

test("if the active controller loses the API server with the node, the status also changes within 5 s", async () => {
  await moveToActiveController();
  await lab.cutFromApi(node);
  await untilAnnounced("Unknown", "HolderLeaseExpired");
  await expectWithinLimit("Unknown");
  expect(await findWrongStatuses(berth, [address])).toEqual([]);
  await lab.heal();
  await untilAnnounced("True", "Announced");
});

test("if the active controller dies with the node, the status also changes within 5 s, and is right after 80 s", async () => {
  await moveToActiveController();
  // Lets the other speakers start to probe the new holder.
  await sleep(6_000);
  await lab.pullCable(node);
  await untilAnnounced("False", "HolderUnreachable");
  await expectWithinLimit("False");
  // By then Kubernetes has marked the Node and its pod as not ready.
  await sleep(70_000);
  expect(await announced()).not.toMatch(/^True/);
  expect(await findWrongStatuses(berth, [address])).toEqual([]);
  await lab.heal();
  await berth.kubectl("wait", "--for=condition=Ready", "nodes", "--all", "--timeout=120s");
  await untilNodeWatchesResume(berth);
  await tenant.deploy("web", [node]);
  await untilAnnounced("True", "Announced");
}, 400_000);

// Runs last: for up to a minute after the outage, kube-controller-manager does not update EndpointSlices.
test("an API outage changes no status", async () => {
  const { metadata } = await berth.vip(address);
  await lab.restartApiServer({ downMs: 15_000 });
  await sleep(20_000);
  expect([await announced(), (await berth.vip(address)).metadata]).toEqual(["True Announced", metadata]);
});
