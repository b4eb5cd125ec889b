/**
 * The program that api.ts starts in a separate network namespace. It builds one cluster from a real API server, the
 * shipped controller and the speakers of api-speakers.ts, and prints its figures.
 *
 *     node api-inside.ts CLUSTER_BINARY SIZE_AS_JSON
 */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { getPriority, setPriority } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { KubeApi } from "../../../lib/kube/api.ts";
import { createKubeApi } from "../../../lib/kube/client.ts";
import { loadKubeConfig } from "../../../lib/kube/kubeconfig.ts";
import { apiPath } from "../../../lib/kube/path.ts";
import { fields, items } from "../../../lib/model/decode.ts";
import { mayLeaveLayer2 } from "../../../lib/model/layer2-group.ts";
import { API_VERSION } from "../../../lib/model/meta.ts";
import { parseSpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { waitFor } from "../../lab/host/run.ts";
import { ApiServer, prepareNamespace } from "../burst/api-server.ts";
import { MeasuredController } from "../burst/controller.ts";
import { formatFigure, type Measurement, sum, tenths } from "../figures.ts";
import { cpuSeconds } from "../processes.ts";
import { API_SCALE, type ClusterSize } from "./api.ts";
import { createCluster, LEASES_PATH, nodeName, ROUTER, SERVICES, startKubelets } from "./api-cluster.ts";
import { longestGapSeconds, type SpeakerHistory, secondsUntilFirst } from "./api-history.ts";
import { slowClockFlag } from "./api-slow-clock.ts";

const IDLE_S = 9;
/** One renewal interval, so that each sample has one renewal by each speaker. */
const SAMPLE_S = 3;
const START_LIMIT_MS = 60_000;
const RESTART_LIMIT_MS = 60_000;
/** Below the server's priority, because real speakers do not compete with it for CPU. */
const SPEAKER_NICENESS = 5;
/** The layer 2 speakers have their own processes, so that parsing their lists does not delay the others' renewals. */
const SPEAKERS_PER_PROCESS = { layer2: 34, others: 250 };

const [cluster = "", sizeJson = ""] = process.argv.slice(2);
const size: ClusterSize = JSON.parse(sizeJson);
const name = `${API_SCALE}/${size.nodes}:${size.layer2Nodes}`;
const nodeFlags = [slowClockFlag(size.slowdown)];
const processes: ChildProcess[] = [];

const nowMs = (): number => Date.now() / size.slowdown;

/** The bytes that a process has read and written, which are nearly all TLS records; see proc_pid_io(5). */
function megabytesOf(pid: number | undefined): number {
  const counters = readFileSync(`/proc/${pid}/io`, "utf8").matchAll(/^[rw]char: (\d+)/gm);
  return sum([...counters].map(([, bytes]) => Number(bytes))) / 1e6;
}

const speakerMegabytes = (): number => sum(processes.map(({ pid }) => megabytesOf(pid)));

async function readHistories(): Promise<readonly SpeakerHistory[]> {
  const requestHistories = async (child: ChildProcess): Promise<SpeakerHistory[]> => {
    child.send("report");
    const [histories] = await once(child, "message", { signal: AbortSignal.timeout(START_LIMIT_MS) });
    return histories;
  };
  return (await Promise.all(processes.map(requestHistories))).flat();
}

/** Polls until every node's speaker meets the condition, or for `limitMs`. Returns how many do not. */
async function countUnmet(
  limitMs: number,
  isMet: (history: SpeakerHistory, index: number) => boolean,
): Promise<number> {
  for (const deadline = nowMs() + limitMs; ; await sleep(1_000)) {
    const unmet = size.nodes - (await readHistories()).filter(isMet).length;
    if (unmet === 0 || nowMs() >= deadline) return unmet;
  }
}

async function readCounters(server: ApiServer) {
  const histories = await readHistories();
  return {
    histories,
    atMs: nowMs(),
    megabytes: speakerMegabytes(),
    requests: sum(histories.map(({ requests }) => requests)),
    timeouts: sum(histories.map(({ timeouts }) => timeouts)),
    serverCpuS: server.cpuSeconds("kube-apiserver"),
    etcdCpuS: server.cpuSeconds("etcd"),
    speakersCpuS: sum(processes.map(({ pid = 0 }) => cpuSeconds(pid))),
  };
}

async function startController(server: ApiServer): Promise<MeasuredController> {
  const controller = MeasuredController.start(server, nodeFlags);
  await controller.settled(SERVICES);
  return controller;
}

async function startSpeakers(server: ApiServer): Promise<void> {
  for (let first = 0; first < size.nodes; ) {
    const count =
      first < size.layer2Nodes
        ? Math.min(SPEAKERS_PER_PROCESS.layer2, size.layer2Nodes - first)
        : Math.min(SPEAKERS_PER_PROCESS.others, size.nodes - first);
    const args = [server.speakerKubeconfig, first, count, size.slowdown].map(String);
    const child = fork(new URL("api-speakers.ts", import.meta.url), args, { execArgv: nodeFlags });
    processes.push(child);
    await once(child, "message");
    setPriority(child.pid ?? 0, Math.min(getPriority() + SPEAKER_NICENESS, 19));
    first += count;
  }
  await countUnmet(START_LIMIT_MS, ({ renewedMs }) => renewedMs.length > 0);
}

/** The controller writes the BGPPeer's status until it lists every node, and each such write goes to all speakers. */
async function untilSessionsAreReported(admin: KubeApi): Promise<void> {
  const isReported = async (): Promise<true | undefined> => {
    const peer = await admin.get(apiPath(API_VERSION, "bgppeers", { name: ROUTER.name }));
    return fields(fields(peer)["status"])["sessions"] === `${size.nodes}/${size.nodes}` || undefined;
  };
  const timeoutMs = START_LIMIT_MS * size.slowdown;
  await waitFor("the BGPPeer's status to list all nodes", isReported, { timeoutMs, everyMs: 1_000 });
  await sleep(SAMPLE_S * 1_000 * size.slowdown);
}

/** The samples are the traffic of the speakers and one controller replica, in both directions. */
async function measureIdle(server: ApiServer, controller: MeasuredController): Promise<Measurement> {
  const before = await readCounters(server);
  const controllerBefore = { megabytes: megabytesOf(controller.pid), cpuS: cpuSeconds(controller.pid) };
  const traffic = (): number => speakerMegabytes() + megabytesOf(controller.pid);
  const samples: number[] = [];
  while (samples.length < IDLE_S / SAMPLE_S) {
    const [startedMs, megabytes] = [nowMs(), traffic()];
    await sleep(SAMPLE_S * 1_000 * size.slowdown);
    samples.push(((traffic() - megabytes) * 1_000) / (nowMs() - startedMs));
  }
  const after = await readCounters(server);
  const perSecond = (difference: number): number => (difference * 1_000) / (after.atMs - before.atMs);
  const millicores = (cpuS: number): number => Math.round(perSecond(cpuS) * 1_000);
  const gaps = after.histories.map(({ renewedMs }) => longestGapSeconds(renewedMs, before.atMs, after.atMs));
  const also = {
    speakersKBPerS: Math.round(perSecond(after.megabytes - before.megabytes) * 1_000),
    controllerKBPerS: Math.round(perSecond(megabytesOf(controller.pid) - controllerBefore.megabytes) * 1_000),
    requestsPerS: tenths(perSecond(after.requests - before.requests)),
    serverMillicores: millicores(after.serverCpuS - before.serverCpuS),
    etcdMillicores: millicores(after.etcdCpuS - before.etcdCpuS),
    speakersMillicores: millicores(after.speakersCpuS - before.speakersCpuS),
    controllerMillicores: millicores(cpuSeconds(controller.pid) - controllerBefore.cpuS),
    longestGapS: tenths(Math.max(...gaps)),
    timeouts: after.timeouts - before.timeouts,
  };
  return { samples, also };
}

/**
 * The samples are the seconds from killing the server until each speaker renews its Lease again. The totals cover the
 * time until all have also reopened their watches (`watchingS`). `unrecovered` counts those that did not in time.
 */
async function measureRestart(server: ApiServer): Promise<Measurement> {
  const before = await readCounters(server);
  const killedMs = nowMs();
  // Responses that were already on their way do not count.
  const isAfterKill = (timeMs: number): boolean => timeMs > killedMs + 1_000;
  await server.restart();
  const readyMs = nowMs();
  const unrecovered = await countUnmet(RESTART_LIMIT_MS, ({ watchingMs }) => watchingMs.some(isAfterKill));
  const after = await readCounters(server);
  const seconds = (after.atMs - before.atMs) / 1_000;
  const until = (timesMs: readonly number[]): number =>
    secondsUntilFirst(timesMs.filter(isAfterKill), killedMs) ?? seconds;
  const longestGap = (renewedMs: readonly number[]) => longestGapSeconds(renewedMs, before.atMs, after.atMs);
  const laterGap = (renewedMs: readonly number[]): number => {
    const later = renewedMs.filter(isAfterKill);
    return longestGapSeconds(later, later[0] ?? after.atMs, after.atMs);
  };
  const also = {
    readyS: tenths((readyMs - killedMs) / 1_000),
    watchingS: tenths(Math.max(...after.histories.map(({ watchingMs }) => until(watchingMs)))),
    longestGapS: tenths(Math.max(...after.histories.map(({ renewedMs }) => longestGap(renewedMs)))),
    longestLaterGapS: tenths(Math.max(...after.histories.map(({ renewedMs }) => laterGap(renewedMs)))),
    unrecovered,
    seconds: tenths(seconds),
    megabytes: Math.round(after.megabytes - before.megabytes),
    requests: after.requests - before.requests,
    serverCpuS: tenths(after.serverCpuS),
    speakersCpuS: tenths(after.speakersCpuS - before.speakersCpuS),
  };
  return { samples: after.histories.map(({ renewedMs }) => until(renewedMs)), also };
}

await prepareNamespace();
console.error(`bench: ${name}`);
const server = await ApiServer.start(cluster, { slowdown: size.slowdown });
try {
  const admin = createKubeApi({ config: loadKubeConfig(server.adminKubeconfig), userAgent: "kubelet" });
  await createCluster(admin, size);
  const nodeBytes = JSON.stringify(await admin.get(apiPath("v1", "nodes", { name: nodeName(0) }))).length;
  const firstController = await startController(server);
  const isAnnotated = async (): Promise<true | undefined> => {
    const leases = items(fields(await admin.get(LEASES_PATH))["items"]).flatMap((raw) => parseSpeakerLease(raw) ?? []);
    // While no speaker is running, the controller keeps one extra node in the group.
    return leases.filter((lease) => !mayLeaveLayer2(lease)).length <= size.layer2Nodes + 1 || undefined;
  };
  await waitFor("the controller to annotate the Leases", isAnnotated, { timeoutMs: START_LIMIT_MS, everyMs: 1_000 });
  // The speakers start sooner if the controller does not take CPU time from them.
  await firstController.stop();
  startKubelets(admin, size);
  await startSpeakers(server);
  const controller = await startController(server);
  const unsettled = await countUnmet(
    START_LIMIT_MS,
    ({ watchingMs, isInLayer2 }, index) => watchingMs.length > 0 && isInLayer2 === index < size.layer2Nodes,
  );
  await untilSessionsAreReported(admin);
  const { samples, also } = await measureIdle(server, controller);
  console.log(
    formatFigure({
      name: `${name}/rest`,
      unit: "MB/s",
      samples,
      also: { ...also, unsettled, nodeBytes, slowdown: size.slowdown },
    }),
  );
  console.log(formatFigure({ name: `${name}/restart`, unit: "s", ...(await measureRestart(server)) }));
} finally {
  await server.stop();
}
process.exit(0);
