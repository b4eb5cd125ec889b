/** With avoidDeadNodes, n3 dies with one of the pods while n2 holds the addresses. The tests run in order. */
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeAll, expect, test } from "@jest/globals";
import { shutDownSpeaker } from "../bench/dead-node/faults.ts";
import { SHORT_OUTAGE_MS } from "../bench/dead-node/outage.ts";
import { type Failures, resumedAfterMs } from "../bench/dead-node/requests.ts";
import { isCut } from "../lab/network/spawned.ts";
import { nodesWithRules, setAvoidDeadNodes, steeringReport, untilRulesAreGone } from "./avoid-dead-nodes.ts";
import { berthNamespace, optionalManifestPath, target } from "./berth.ts";
import { useTenant } from "./fixture.ts";
import { untilNodeWatchesResume } from "./node-watches.ts";
import { SteeringFixture } from "./steering-fixture.ts";

const fixture = useTenant("steering");
const { lab, berth, tenant } = fixture;
// Applying the manifest removes the capability.
fixture.onCleanUp(() => setAvoidDeadNodes(berth, false).then(() => berth.install()));
const steering = new SteeringFixture(fixture);

beforeAll(async () => {
  await berth.setMarkPods(false);
  await steering.build();
  await steering.moveTo("n2");
}, 300_000);

afterEach(async () => {
  await Promise.all([steering.clients.kill(), lab.heal()]);
  await berth.untilLeasesRenewed(Date.now());
  await berth.ready();
  await untilRulesAreGone(lab);
}, 300_000);

const speakerOn = async (node: string) => ({ node, namespace: berthNamespace, pod: await berth.speakerOn(node) });

function expectNoNewFailure(all: readonly Failures[]): void {
  for (const { failed, failedInFlight } of all) expect(failed).toBe(failedInFlight);
  expect(all.some(({ slow }) => slow > 0)).toBe(true);
}

test("UDP flows resume, connections to the dead pod are reset, and those to a live pod are not", async () => {
  const open = (node: string, mode: "stream" | "udp") =>
    Promise.all(steering.addresses.map((address) => steering.clients.connectToPodOn(node, address, mode)));
  const [udp, toDead, toLive] = await Promise.all([open("n3", "udp"), open("n3", "stream"), open("n1", "stream")]);
  const finishRequests = await steering.sendRequests();
  const fault = await steering.pull("n3");
  await sleep(SHORT_OUTAGE_MS);

  expect(await nodesWithRules(lab)).toEqual(["n2"]);
  const metrics = await berth.speakerMetrics("n2");
  for (const address of steering.addresses)
    expect(metrics).toContain(`berth_speaker_address_steered{address="${address}",dead_node="n3"} 1`);
  const explanation = await berth.cli("c1", ["explain", "-n", tenant.ns, "svc/web"]);
  expect(explanation.stdout).toMatch(/steer.*n3/);
  expect(explanation.stdout).toMatch(/Node n3 is unreachable .*\s+New connections to .* are steered around its pods/);
  expect(explanation.stdout).not.toMatch(/No problems found|credentials/);
  expectNoNewFailure(await finishRequests({ ...fault, returnMs: Number.POSITIVE_INFINITY }));
  for (const flow of udp) expect(resumedAfterMs(flow.results, "n3", fault.beforeMs)).toBeLessThan(2_500);
  for (const stream of toDead) {
    expect(stream.results.flatMap(({ error }) => error ?? [])).toEqual(["connection reset by peer"]);
    expect(resumedAfterMs(stream.results, "n3", fault.beforeMs)).toBeGreaterThan(4_000);
    expect(resumedAfterMs(stream.results, "n3", fault.beforeMs)).toBeLessThan(10_000);
  }
  for (const stream of toLive) expect(await stream.finish()).toMatchObject({ failed: 0, connections: 1 });
});

test("a node that dies right after its speaker has shut down is avoided too", async () => {
  const finishRequests = await steering.sendRequests();
  const { beforePull, afterPlug } = shutDownSpeaker(berth, "n3");
  try {
    await beforePull?.();
    await sleep(1_000);
    expect(await nodesWithRules(lab)).toEqual([]);
    const fault = await steering.pull("n3");
    await sleep(5_000);
    expectNoNewFailure(await finishRequests({ ...fault, returnMs: Number.POSITIVE_INFINITY }));
  } finally {
    await lab.plugCable("n3");
    await afterPlug?.();
  }
});

test("the holder's next speaker goes on steering, although the dead node has never replied to it", async () => {
  const throughout = steering.addresses.map((address) => steering.clients.connect("c1", target(address)));
  await Promise.all(throughout.map((client) => client.untilOk(75)));
  const fault = await steering.pull("n3");
  const steersAroundN3 = async () => (await steeringReport(berth, "n2"))?.deadNodes[0]?.node === "n3";
  await lab.waitUntil("n2 to steer around n3", steersAroundN3);
  const first = (await berth.speakerLease("n2"))?.instance;
  await lab.kill(await speakerOn("n2"));
  await lab.waitUntil("the next speaker to start", async () => (await berth.speakerLease("n2"))?.instance !== first);
  // The addresses have moved to n1 if the restart was slow.
  await steering.moveTo("n2");
  await lab.waitUntil("the next speaker to steer around n3", steersAroundN3);
  const finishRequests = await steering.sendRequests();
  for (const { failed } of await finishRequests({ beforeMs: 0, afterMs: 0, returnMs: Date.now() }))
    expect(failed).toBe(0);
  await steering.clients.stop(throughout);
  for (const { results } of throughout) {
    const errors = results.flatMap(({ error, startMs }) => (startMs >= fault.afterMs && error) || []);
    // A move cuts the connections that are open at that moment, but none may fail to open.
    expect(errors.filter((error) => !isCut(error))).toEqual([]);
    // The pod sees the address of the node that forwarded a request.
    const hasMoved = new Set(results.flatMap(({ node, seenClient }) => (node === "n1" ? seenClient : []))).size > 1;
    expect(errors.length).toBeLessThan(hasMoved ? 10 : 1);
  }
});

test("without the permission, the speakers announce as usual and doctor says why they do not steer", async () => {
  await untilNodeWatchesResume(berth);
  await berth.kubectl("delete", "-f", optionalManifestPath("avoid-dead-nodes"));
  await berth.restartSpeakers();
  await berth.expectReachable(...steering.addresses);
  const isReported = async () =>
    expect((await berth.cli("c1", ["doctor", "--no-connect"])).stdout).toMatch(
      /cannot\s+list\s+and\s+watch\s+Services/,
    );
  await lab.eventually("doctor to name the missing permission", isReported);
  await setAvoidDeadNodes(berth, true);
}, 300_000);
