/**
 * The more complex faults of the matrix. Each breaks something on the victim node, and returns its observations and how
 * to undo the fault.
 */

import { setTimeout as sleep } from "node:timers/promises";
import type { HolderRecord, NodeObject } from "../../e2e/api-objects.ts";
import { berthNamespace } from "../../e2e/berth.ts";
import { untilNodeWatchesResume } from "../../e2e/node-watches.ts";
import type { Lab } from "../../lab/lab.ts";
import { countStaleFrames, duplicateClaimMs, longestReplyGapMs } from "./claims.ts";
import { type MatrixFixture, ns, VICTIM } from "./fixture.ts";
import type { Observations } from "./guarantees.ts";
import { captureClaimsDuring } from "./listening.ts";

/** The result of injecting a fault. */
export interface InjectedFault {
  /** Undoes the fault, after the clients have finished. */
  readonly undo?: () => Promise<void>;
  readonly observations?: Observations;
}

const speaker = async ({ berth }: MatrixFixture) => ({
  node: VICTIM,
  pod: await berth.speakerOn(VICTIM),
  namespace: berthNamespace,
});

/** Freezes the victim's speaker for `forMs`, while the clients keep resolving its addresses. */
export async function freezeSpeaker(fixture: MatrixFixture, forMs: number): Promise<InjectedFault> {
  const { lab } = fixture.berth;
  const pod = await speaker(fixture);
  const [claims, { fromMs, thawedMs, toMs }] = await captureClaimsDuring(lab, fixture.addresses, async () => {
    const fromMs = Date.now();
    await lab.freeze(pod);
    await sleep(forMs);
    const thawedMs = Date.now();
    // The kubelet may have killed it in the meantime.
    await lab.thaw(pod).catch(() => {});
    await sleep(3_000);
    return { fromMs, thawedMs, toMs: Date.now() };
  });
  const stale = countStaleFrames(claims, lab.node(VICTIM).mac, thawedMs);
  return { observations: { stale, replyGapMs: longestReplyGapMs(claims, fixture.addresses, fromMs, toMs) } };
}

/** Returns the speaker instance that holds the victim's Lease. */
async function instance({ berth }: MatrixFixture): Promise<string> {
  return (await berth.speakerLease(VICTIM))?.instance ?? "";
}

/** Longer than a client without a cached entry should ever wait, even on a loaded machine. */
const MAX_UNRESPONSIVE_MS = 8_000;
/** How long an unresponsive speaker has to come back. */
const RESTART_GRACE_MS = 2_000;

/**
 * Kills the victim's speaker while the clients keep resolving its addresses. The kubelet restarts it at once or after a
 * back-off; see `refreshSpeaker`.
 */
export async function killSpeaker(fixture: MatrixFixture): Promise<InjectedFault> {
  const { lab } = fixture.berth;
  const [pod, before] = [await speaker(fixture), await instance(fixture)];
  const [claims, { fromMs, backMs, toMs }] = await captureClaimsDuring(lab, fixture.addresses, async () => {
    const fromMs = Date.now();
    await lab.kill(pod);
    let backMs = Number.POSITIVE_INFINITY;
    for (; Date.now() < fromMs + MAX_UNRESPONSIVE_MS; await sleep(50))
      if (backMs > MAX_UNRESPONSIVE_MS && (await instance(fixture)) !== before) backMs = Date.now() - fromMs;
    return { fromMs, backMs, toMs: Date.now() };
  });
  const replyGapMs = longestReplyGapMs(claims, fixture.addresses, fromMs, toMs);
  return {
    observations: {
      replyGapMs,
      needlessTakeovers: backMs <= RESTART_GRACE_MS ? (await recordsOfOthers(fixture)).length : 0,
    },
  };
}

/** The records that do not name the victim. */
async function recordsOfOthers({ berth, addresses }: MatrixFixture): Promise<readonly (HolderRecord | undefined)[]> {
  const records = await Promise.all(addresses.map(async (address) => (await berth.vip(address)).status?.holder));
  return records.filter((holder) => holder?.node !== VICTIM);
}

export async function killNode(fixture: MatrixFixture): Promise<InjectedFault> {
  const { lab } = fixture.berth;
  // Find the processes first and kill them together, because the container runtime that lists them dies too.
  const own = await lab.processesOf(await speaker(fixture));
  for (const { pid } of own) process.kill(pid, "SIGKILL");
  await Promise.all([lab.pullCable(VICTIM), lab.killNodePrograms(VICTIM)]);
  const undo = async (): Promise<void> => {
    await lab.plugCable(VICTIM);
    await lab.restartNodePrograms(VICTIM);
  };
  return { undo };
}

/** Ends a long loss of the API server. The next run must not measure a kube-proxy that is still out of date. */
export async function reconnectNodes({ berth }: MatrixFixture): Promise<void> {
  await berth.lab.heal();
  await untilNodeWatchesResume(berth);
}

/** The new holders learn at their next Lease renewal that they can write. */
export function untilRecordsLeaveVictim(fixture: MatrixFixture): Promise<void> {
  const recorded = async () => !(await fixture.holders()).includes(VICTIM);
  return fixture.berth.lab.waitUntil("the holder records of the addresses taken over in the meantime", recorded, {
    timeoutMs: 20_000,
    everyMs: 200,
  });
}

export async function stopApiAndFailOver(fixture: MatrixFixture): Promise<InjectedFault> {
  const { lab } = fixture.berth;
  await lab.stopControlPlane();
  await lab.pullCable(VICTIM);
  await sleep(60_000);
  await lab.startControlPlane();
  await untilRecordsLeaveVictim(fixture);
  return { undo: () => reconnectNodes(fixture) };
}

/** Counts the addresses that another node took over while the victim's Node was still Ready. */
async function countEarlyTakeovers(fixture: MatrixFixture): Promise<number> {
  const { status } = await fixture.berth.lab.get<NodeObject>(`/api/v1/nodes/${VICTIM}`);
  const ready = status.conditions.find(({ type }) => type === "Ready");
  // The time is rounded down to whole seconds, so a takeover in the same second does not count as early.
  const lostMs = ready?.status === "True" ? Number.POSITIVE_INFINITY : Date.parse(ready?.lastTransitionTime ?? "");
  const taken = await recordsOfOthers(fixture);
  return taken.filter((holder) => !(Date.parse(holder?.since ?? "") >= lostMs)).length;
}

const notReady = ({ berth }: MatrixFixture): Promise<string> =>
  berth.kubectl("wait", "--for=condition=Ready=Unknown", `node/${VICTIM}`, "--timeout=120s");

export async function makeNotReady(fixture: MatrixFixture): Promise<InjectedFault> {
  const { berth } = fixture;
  await berth.lab.stopProgram(`kubelet-${VICTIM}`);
  await notReady(fixture);
  await sleep(5_000);
  return {
    observations: { early: await countEarlyTakeovers(fixture) },
    undo: async () => berth.lab.startProgram(`kubelet-${VICTIM}`),
  };
}

/** Cuts the victim off from the API server until its Node is NotReady and the other nodes have noticed. */
export async function cutOffFromApi(fixture: MatrixFixture): Promise<InjectedFault> {
  const { lab } = fixture.berth;
  await lab.cutFromApi(VICTIM);
  await notReady(fixture);
  await sleep(10_000);
  const early = await countEarlyTakeovers(fixture);
  await lab.restoreApi(VICTIM);
  return { observations: { early }, undo: () => reconnectNodes(fixture) };
}

const API_PAUSED_MS = 1_950;
const API_RUNNING_MS = 50;
/** A limit, so that a failure elsewhere does not leave the API server stopped. */
const API_PAUSES_MAX = 60;

/** Repeatedly pauses the API server, so that a request takes up to two seconds. Returns the function that ends this. */
function slowApi(lab: Lab): () => Promise<void> {
  const { pid } = lab.programProcess("kube-apiserver") ?? {};
  if (pid === undefined) throw new Error("the API server is not running");
  let isEnded = false;
  const done = (async () => {
    for (let round = 0; round < API_PAUSES_MAX && !isEnded; round++) {
      process.kill(pid, "SIGSTOP");
      await sleep(API_PAUSED_MS);
      process.kill(pid, "SIGCONT");
      await sleep(API_RUNNING_MS);
    }
  })();
  return async () => {
    isEnded = true;
    await done;
  };
}

export async function slowDownApi({ berth: { lab } }: MatrixFixture): Promise<InjectedFault> {
  const end = slowApi(lab);
  await sleep(2_000);
  await lab.pullCable(VICTIM);
  await sleep(5_000);
  await end();
  // The records lag behind the announcements, so let the delayed writes complete or be retried.
  await sleep(4_000);
  return {};
}

/**
 * Isolates the victim. The clients resolve the addresses on the other side of the partition, and on both once it heals.
 */
export async function partitionVictim({ berth: { lab }, addresses }: MatrixFixture): Promise<InjectedFault> {
  const others = lab.nodes.map(({ name }) => name).filter((name) => name !== VICTIM);
  const [claims, healedMs] = await captureClaimsDuring(lab, addresses, async () => {
    await lab.partition([VICTIM], [...others, "cp", "c1", "c2"]);
    await sleep(8_000);
    const now = Date.now();
    await lab.heal();
    await sleep(4_000);
    return now;
  });
  return { observations: { duplicateMs: duplicateClaimMs(claims, healedMs) } };
}

/** Drops a fifth of the frames that a node sends or receives. A frame that crosses two links is at risk only once. */
export async function dropFrames({ berth: { lab } }: MatrixFixture): Promise<InjectedFault> {
  const nodes = lab.nodes.map(({ name }) => name);
  const outside = ["cp", ...lab.clients.map(({ name }) => name)];
  const label = "a fifth";
  await lab.addFaults([
    { label, from: nodes, percent: 20 },
    { label, from: outside, to: nodes, percent: 20 },
  ]);
  await sleep(30_000);
  await lab.removeFaults(label);
  return {};
}

/** Deletes the victim's pod of the Services with policy Local. */
export async function removeLocalEndpoint({ berth }: MatrixFixture): Promise<InjectedFault> {
  const each = "jsonpath={range .items[*]}{.metadata.name} {.spec.nodeName}\n{end}";
  const all = await berth.kubectl("-n", ns, "get", "pods", "-l", "app=local", "-o", each);
  const line = all.split("\n").find((one) => one.endsWith(` ${VICTIM}`));
  await berth.kubectl("-n", ns, "delete", "pod", line?.split(" ")[0] ?? "", "--wait=true");
  return {};
}

export async function removeNodeAddress(fixture: MatrixFixture): Promise<InjectedFault> {
  const { lab } = fixture.berth;
  const run = (...argv: readonly string[]) => lab.exec(VICTIM, argv);
  const node = lab.node(VICTIM);
  const routes = (await run("ip", "route", "show")).stdout.split("\n").filter((line) => line.includes(" via "));
  const routes6 = (await run("ip", "-6", "route", "show")).stdout.split("\n").filter((line) => line.includes(" via "));
  await Promise.all([
    run("ip", "addr", "del", `${node.ipv4}/24`, "dev", "eth0"),
    run("ip", "addr", "del", `${node.ipv6}/64`, "dev", "eth0"),
  ]);
  const undo = async (): Promise<void> => {
    await run("ip", "addr", "add", `${node.ipv4}/24`, "dev", "eth0");
    await run("ip", "addr", "add", `${node.ipv6}/64`, "dev", "eth0", "nodad");
    for (const line of routes) await run("ip", "route", "replace", ...line.trim().split(/\s+/));
    for (const line of routes6) await run("ip", "-6", "route", "replace", ...line.trim().split(/\s+/));
  };
  return { undo };
}

/** Renames the interface while it is up. It keeps its addresses and routes. */
export async function renameInterface(fixture: MatrixFixture): Promise<InjectedFault> {
  const { lab } = fixture.berth;
  const rename = async (from: string, to: string): Promise<void> => {
    const { code, stderr } = await lab.exec(VICTIM, ["ip", "link", "set", from, "name", to]);
    if (code !== 0) throw new Error(`${from} was not renamed: ${stderr}`);
  };
  await rename("eth0", "lan0");
  await sleep(3_000);
  return { undo: () => rename("lan0", "eth0") };
}
