/**
 * The more complex faults of the matrix. Each breaks something on the victim node, and returns its observations and how
 * to undo the fault.
 */
import { berthNamespace, type VipObject } from "../../e2e/berth.ts";
import { countStaleFrames, duplicateClaimMs, longestReplyGapMs } from "./claims.ts";
import { type MatrixFixture, ns, VICTIM } from "./fixture.ts";
import type { Observations } from "./guarantees.ts";
import { captureClaimsDuring } from "./listening.ts";
import { slowApi } from "./loads.ts";

/** The result of injecting a fault. */
export interface InjectedFault {
  /** Undoes the fault, after the clients have finished. */
  readonly mend?: () => Promise<void>;
  readonly seen?: Observations;
}

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));
export const speaker = async ({ berth }: MatrixFixture) => ({
  node: VICTIM,
  pod: await berth.speakerOn(VICTIM),
  namespace: berthNamespace,
});

/** Freezes the victim's speaker for `forMs`, while the clients keep resolving its addresses. */
export async function freezeSpeaker(stage: MatrixFixture, forMs: number): Promise<InjectedFault> {
  const { lab } = stage.berth;
  const pod = await speaker(stage);
  const [claims, { fromMs, thawedMs, toMs }] = await captureClaimsDuring(lab, stage.addresses, async () => {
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
  return { seen: { stale, anew: longestReplyGapMs(claims, stage.addresses, fromMs, toMs) } };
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
export async function killSpeaker(stage: MatrixFixture): Promise<InjectedFault> {
  const { lab } = stage.berth;
  const [pod, before] = [await speaker(stage), await instance(stage)];
  const [claims, { fromMs, backMs, toMs }] = await captureClaimsDuring(lab, stage.addresses, async () => {
    const fromMs = Date.now();
    await lab.kill(pod);
    let backMs = Number.POSITIVE_INFINITY;
    for (; Date.now() < fromMs + MAX_UNRESPONSIVE_MS; await sleep(50))
      if (backMs > MAX_UNRESPONSIVE_MS && (await instance(stage)) !== before) backMs = Date.now() - fromMs;
    return { fromMs, backMs, toMs: Date.now() };
  });
  const anew = longestReplyGapMs(claims, stage.addresses, fromMs, toMs);
  return { seen: { anew, hasty: backMs <= RESTART_GRACE_MS ? (await recordsOfOthers(stage)).length : 0 } };
}

type HolderRecord = NonNullable<VipObject["status"]>["holder"];

/** The records that do not name the victim. */
async function recordsOfOthers({ berth, addresses }: MatrixFixture): Promise<readonly HolderRecord[]> {
  const records = await Promise.all(addresses.map(async (address) => (await berth.vip(address)).status?.holder));
  return records.filter((holder) => holder?.node !== VICTIM);
}

export async function killNode(stage: MatrixFixture): Promise<InjectedFault> {
  const { lab } = stage.berth;
  // Find the processes first and kill them together, because the container runtime that lists them dies too.
  const own = await lab.processesOf(await speaker(stage));
  for (const { pid } of own) process.kill(pid, "SIGKILL");
  await Promise.all([lab.pullCable(VICTIM), lab.killNodePrograms(VICTIM)]);
  const mend = async (): Promise<void> => {
    await lab.plugCable(VICTIM);
    await lab.restartNodePrograms(VICTIM);
  };
  return { mend };
}

export async function stopApiAndFailOver(stage: MatrixFixture): Promise<InjectedFault> {
  const { lab } = stage.berth;
  await lab.stopApiServer();
  await lab.pullCable(VICTIM);
  await sleep(60_000);
  await lab.startApiServer();
  // The new holders learn at their next Lease renewal that they can write.
  const recorded = async () => !(await stage.holders()).includes(VICTIM);
  await lab.waitUntil("the holder records of the addresses taken over in the meantime", recorded, {
    timeoutMs: 20_000,
    everyMs: 200,
  });
  return {};
}

interface NodeObject {
  readonly status: {
    readonly conditions: readonly {
      readonly type: string;
      readonly status: string;
      readonly lastTransitionTime: string;
    }[];
  };
}

/** Counts the addresses that another node took over while the victim's Node was still Ready. */
async function countEarlyTakeovers(stage: MatrixFixture): Promise<number> {
  const { status } = await stage.berth.lab.get<NodeObject>(`/api/v1/nodes/${VICTIM}`);
  const ready = status.conditions.find(({ type }) => type === "Ready");
  // The time is rounded down to whole seconds, so a takeover in the same second does not count as early.
  const lostMs = ready?.status === "True" ? Number.POSITIVE_INFINITY : Date.parse(ready?.lastTransitionTime ?? "");
  const taken = await recordsOfOthers(stage);
  return taken.filter((holder) => !(Date.parse(holder?.since ?? "") >= lostMs)).length;
}

const notReady = ({ berth }: MatrixFixture): Promise<string> =>
  berth.kubectl("wait", "--for=condition=Ready=Unknown", `node/${VICTIM}`, "--timeout=120s");

export async function makeNotReady(stage: MatrixFixture): Promise<InjectedFault> {
  const { berth } = stage;
  await berth.lab.stopProgram(`kubelet-${VICTIM}`);
  await notReady(stage);
  await sleep(5_000);
  return {
    seen: { early: await countEarlyTakeovers(stage) },
    mend: async () => berth.lab.startProgram(`kubelet-${VICTIM}`),
  };
}

/** Cuts the victim off from the API server until its Node is NotReady and the other nodes have noticed. */
export async function cutOffFromApi(stage: MatrixFixture): Promise<InjectedFault> {
  const { lab } = stage.berth;
  await lab.cutFromApi(VICTIM);
  await notReady(stage);
  await sleep(10_000);
  const early = await countEarlyTakeovers(stage);
  await lab.restoreApi(VICTIM);
  return { seen: { early } };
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
  return { seen: { double: duplicateClaimMs(claims, healedMs) } };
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

export async function removeNodeAddress(stage: MatrixFixture): Promise<InjectedFault> {
  const { lab } = stage.berth;
  const run = (...argv: readonly string[]) => lab.exec(VICTIM, argv);
  const node = lab.node(VICTIM);
  const routes = (await run("ip", "route", "show")).stdout.split("\n").filter((line) => line.includes(" via "));
  const routes6 = (await run("ip", "-6", "route", "show")).stdout.split("\n").filter((line) => line.includes(" via "));
  await Promise.all([
    run("ip", "addr", "del", `${node.ipv4}/24`, "dev", "eth0"),
    run("ip", "addr", "del", `${node.ipv6}/64`, "dev", "eth0"),
  ]);
  const mend = async (): Promise<void> => {
    await run("ip", "addr", "add", `${node.ipv4}/24`, "dev", "eth0");
    await run("ip", "addr", "add", `${node.ipv6}/64`, "dev", "eth0", "nodad");
    for (const line of routes) await run("ip", "route", "replace", ...line.trim().split(/\s+/));
    for (const line of routes6) await run("ip", "-6", "route", "replace", ...line.trim().split(/\s+/));
  };
  return { mend };
}

/** Renames the interface while it is up. It keeps its addresses and routes. */
export async function renameInterface(stage: MatrixFixture): Promise<InjectedFault> {
  const { lab } = stage.berth;
  const rename = async (from: string, to: string): Promise<void> => {
    const { code, stderr } = await lab.exec(VICTIM, ["ip", "link", "set", from, "name", to]);
    if (code !== 0) throw new Error(`${from} was not renamed: ${stderr}`);
  };
  await rename("eth0", "lan0");
  await sleep(3_000);
  return { mend: () => rename("lan0", "eth0") };
}
