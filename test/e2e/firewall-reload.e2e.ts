/** A firewall reload deletes kube-proxy's rules on the holder. The tests run in order. */
import { beforeAll, expect, test } from "@jest/globals";
import { CliRunner } from "../cli/program.ts";
import { useTenant } from "./fixture.ts";
import { manualPool } from "./manifests.ts";

const ns = "firewall-reload";
/** The Service's pod runs on n2. */
const VICTIM = "n3";
const CAUSE = /The speaker on n3 is not renewing its Lease.*kube-proxy's rules are probably missing/;

const { lab, berth, tenant, onCleanUp } = useTenant(ns);
let program: CliRunner;
let address: string;

beforeAll(async () => {
  program = await CliRunner.build();
  await tenant.deployBackends();
  await berth.apply(manualPool(ns, ["10.99.0.112/32"]), tenant.serviceManifest("web", ns));
  address = await tenant.address("web");
}, 600_000);

onCleanUp(async () => {
  await restartProxy();
  await run(`undrain ${VICTIM}`);
  await program.remove();
});

/** Runs the plugin on a client. It reaches the API server without kube-proxy. */
async function run(command: string): Promise<string> {
  const { stdout, stderr } = await berth.cli("c1", ["-n", ns, ...command.split(" ")], program.path);
  return `${stdout}${stderr}`;
}

async function moveToVictim(): Promise<void> {
  await berth.holder(address);
  await run(`move ${address} --to ${VICTIM}`);
  await berth.holder(address, (node) => node === VICTIM);
  await berth.expectReachable(address);
}

async function restartProxy(): Promise<void> {
  await lab.stopProgram(`kube-proxy-${VICTIM}`);
  lab.startProgram(`kube-proxy-${VICTIM}`);
}

async function untilStatus(what: string, accept: (output: string) => boolean): Promise<void> {
  const probe = async () => accept(await run("status"));
  await lab.waitUntil(`status to ${what}`, probe, { timeoutMs: 60_000, everyMs: 1_000 });
}

test("while no other node is healthy, the address stays and every command names the likely cause", async () => {
  await moveToVictim();
  await setOthersUnhealthy(true);
  try {
    expect((await lab.exec(VICTIM, ["nft", "flush", "ruleset"])).code).toBe(0);
    await untilStatus("name the cause", (output) => CAUSE.test(output));
    const commands = ["explain svc/web", "doctor", `move ${address} --to n1`, `drain ${VICTIM}`];
    expect(await Promise.all(commands.map(run))).toEqual(commands.map(() => expect.stringMatching(CAUSE)));
    const { status } = await berth.vip(address);
    expect(status?.holder?.node).toBe(VICTIM);
    expect(status?.conditions).toMatchObject([{ type: "Announced", status: "Unknown", reason: "HolderLeaseExpired" }]);
    await run(`undrain ${VICTIM}`);
    await restartProxy();
    await untilStatus("stop naming the cause", (output) => !CAUSE.test(output));
  } finally {
    await setOthersUnhealthy(false);
  }
}, 180_000);

async function setOthersUnhealthy(isUnhealthy: boolean): Promise<void> {
  const condition = isUnhealthy ? { status: "True", reason: "BerthTest" } : { $patch: "delete" };
  const patch = JSON.stringify({ status: { conditions: [{ type: "NetworkUnavailable", ...condition }] } });
  for (const node of ["n1", "n2"]) await berth.kubectl("patch", "node", node, "--subresource=status", "-p", patch);
}

test("the address moves after 20 to 45 s, and only the new holder replies", async () => {
  await moveToVictim();
  expect((await lab.exec(VICTIM, ["nft", "flush", "ruleset"])).code).toBe(0);
  const flushedMs = performance.now();
  const successor = await berth.holder(address, (node) => node !== VICTIM, 45_000);
  // The holder's last renewal may precede the flush by one interval.
  expect(performance.now() - flushedMs).toBeGreaterThan(20_000 - 3_600);
  expect((await berth.vip(address)).status?.holder?.reason).toBe("holder-speaker-cut-off");
  await berth.expectReachable(address);
  expect(await berth.replyingMacs(address, "c1", 8)).toEqual([lab.node(successor).mac]);
}, 120_000);

test("the repaired node does not take the address back", async () => {
  const before = (await berth.vip(address)).status?.holder;
  await restartProxy();
  await untilStatus("stop naming the cause", (output) => !CAUSE.test(output));
  expect((await berth.vip(address)).status?.holder).toEqual(before);
  expect(await berth.replyingMacs(address)).toEqual([before?.mac]);
}, 120_000);
