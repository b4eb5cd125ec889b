/**
 * The entry point of the speaker, which runs on every node and announces Service addresses by ARP, NDP and BGP. Reads the
 * flags, starts the components, and passes the node's addresses on at shutdown. The components are:
 * - `speaker`: runs the main loop that decides which addresses this node announces;
 * - `bgp`: opens BGP sessions and announces routes;
 * - `nftables`: keeps connections across moves and replies to ping, if one of the two is turned on;
 * - `frames`: the connection to the frame worker, the thread that sends and receives the frames;
 * - `heartbeat`: acquires and renews this node's Lease, which names the active speaker process (`instance`);
 * - `watches`: the informers for the API objects.
 */
import { randomUUID } from "node:crypto";
import { networkInterfaces } from "node:os";
import type { KubeApi } from "../lib/kube/api.ts";
import { createKubeApi } from "../lib/kube/client.ts";
import { loadKubeConfig } from "../lib/kube/kubeconfig.ts";
import { createLogLevelHandler } from "../lib/kube/log-level.ts";
import { NFTABLES_FEATURES } from "../lib/model/nftables-report.ts";
import { instanceId, LEASE_EXPIRY_MS } from "../lib/model/speaker-lease.ts";
import { checkCrds, VIRTUAL_IP_CRD_FOR_NFTABLES } from "../lib/preflight/crds.ts";
import { systemClock } from "../lib/runtime/clock.ts";
import { BerthError } from "../lib/runtime/errors.ts";
import { startHealthServer } from "../lib/runtime/health.ts";
import { createLogger, type Logger, type ProgramLogger } from "../lib/runtime/log.ts";
import { systemRandom } from "../lib/runtime/random.ts";
import { onShutdown } from "../lib/runtime/shutdown.ts";
import { type StartupSteps, startProgram } from "../lib/runtime/startup.ts";
import { BgpSpeaker } from "./bgp/io/bgp-speaker.ts";
import { createBgpEngine } from "./bgp/io/tcp-engine.ts";
import { uplinkTargets } from "./eligibility/uplink.ts";
import { readSpeakerFlags, type SpeakerFlags } from "./flags.ts";
import { listDefaultGateways } from "./host/gateways.ts";
import { readRouteTable } from "./host/proc-files.ts";
import { type ProxyMonitor, startProxyMonitor } from "./host/proxy-monitor.ts";
import { startUplinkMonitor } from "./host/uplink-monitor.ts";
import { heartbeatEventToInputs } from "./layer2/io/heartbeat-inputs.ts";
import { Layer2Membership } from "./layer2/io/layer2-membership.ts";
import { Layer2Speaker } from "./layer2/io/layer2-speaker.ts";
import { tryPacketSocket } from "./layer2/sockets/packet-socket.ts";
import { FramePort } from "./layer2/worker/frame-port.ts";
import { createHeartbeat, type Heartbeat, type HeartbeatEvent } from "./lease/heartbeat-loop.ts";
import { LeaseOwner, type LeaseOwnerOptions } from "./lease/lease-owner.ts";
import { serveMetrics } from "./lifecycle/metrics-server.ts";
import { speakerPreflight, takeOverProblem } from "./lifecycle/preflight.ts";
import { NftablesKeeper } from "./nftables/io/keeper.ts";
import { hasNetAdmin, readTcpLoose, runNft } from "./nftables/io/kernel.ts";
import { deleteUnusedTables } from "./nftables/io/unused-tables.ts";
import { exitImmediately } from "./sockets/libc.ts";
import { createWatches, type Watches } from "./watches.ts";

const KERNEL_POLL_MS = 5_000;
const flags = readSpeakerFlags(process.argv);
const log = createLogger({ name: "berth-speaker", level: flags.logLevel });
start(flags, log).catch((thrown) => {
  log.error({ error: BerthError.from(thrown) }, "Failed to start speaker");
  process.exit(1);
});

async function start(options: SpeakerFlags, log: ProgramLogger): Promise<void> {
  const node = options.nodeName;
  const instance = instanceId(options.podUid, randomUUID());
  const config = loadKubeConfig(options.kubeconfig);
  const api = createKubeApi({ config, userAgent: "berth-speaker" });
  const frames = new FramePort();
  const common = { api, namespace: options.namespace, node, instance, clock: systemClock, log };
  const heartbeat = createHeartbeat({
    ...common,
    random: systemRandom,
    onEvent: (event) => {
      onHeartbeatEvent(event, speaker, bgp, watches);
      if (nftables !== undefined) nftables.onHeartbeatEvent(event);
      else if (event.type === "acting" && hasNetAdmin()) void deleteUnusedTables(runNft, log);
    },
  });
  const bgp = createBgpSpeaker(options, instance, api, heartbeat, log);
  const speaker = new Layer2Speaker({
    node,
    instance,
    announcesDespiteExcludeLabel: !options.strictExcludeLabel,
    podName: options.podName,
    api,
    clock: systemClock,
    log,
    frames,
    heartbeat: {
      setNodeInfo: (nodeInfo) => heartbeat.setNodeInfo(nodeInfo),
      send: (input) => (input === "shutdown" ? heartbeat.shutdown() : heartbeat.release()),
    },
    relistIfStale: (all) => relistIfStale(all, watches, bgp),
    onReady: () => startHeartbeat(speaker, heartbeat, proxy, options.uplinkCheck, log),
    onStep: () => nftables?.onLayer2Step(),
    connectionDrainMs: options.keepConnections ? options.connectionDrainSeconds * 1_000 : undefined,
  });
  const proxy = startHostMonitors(speaker, bgp, heartbeat, log);
  const nftables = startNftables(options, common, speaker, proxy, heartbeat);
  const watches = connectWatches(common, speaker, heartbeat, [bgp, nftables]);
  if (options.announceEvery > 0) setInterval(() => speaker.announceAgain(), options.announceEvery * 1_000);
  handleExits(speaker, bgp, frames, log);
  log.info({ node, instance, namespace: options.namespace }, "Starting speaker");
  // `notReady` returns why this process cannot yet replace the previous one on this node. The pod's startup probe asks
  // on `startupSocket` whether all of these steps have finished.
  const steps: StartupSteps = {
    preflight: () => speakerPreflight({ ...common, tryPacketSocket }),
    startWork: () => {
      watches.start();
      bgp.start();
    },
    notReady: () =>
      takeOverProblem(instance, heartbeat.lease, speaker.notReady() ?? bgp.takeOverProblem(heartbeat.lease)),
    listen: () => openPorts(options, speaker, api, log),
  };
  await startProgram(options.startupSocket, steps, log);
}

function createBgpSpeaker(
  options: SpeakerFlags,
  instance: string,
  api: KubeApi,
  heartbeat: Heartbeat,
  log: Logger,
): BgpSpeaker {
  const { nodeName: node, namespace, strictExcludeLabel } = options;
  return new BgpSpeaker({
    node,
    instance,
    strictExcludeLabel,
    api,
    namespace,
    deps: { clock: systemClock, random: systemRandom, log },
    createEngine: (onChange, internalIps) => createBgpEngine({ node, internalIps, clock: systemClock, log, onChange }),
    readGateways: () => listDefaultGateways(readRouteTable()),
    readLease: () => heartbeat.lease,
    onReport: (report) => heartbeat.setBgpReport(report),
  });
}

function startNftables(
  options: SpeakerFlags,
  common: LeaseOwnerOptions & { readonly instance: string },
  speaker: Layer2Speaker,
  proxy: ProxyMonitor,
  heartbeat: Heartbeat,
): NftablesKeeper | undefined {
  const features = NFTABLES_FEATURES.filter((feature) => options[feature]);
  if (features.length === 0) return undefined;
  const keeper = new NftablesKeeper({
    ...common,
    features,
    podName: options.podName,
    clock: systemClock,
    runNft,
    checkCrd: () => checkCrds(common.api, [VIRTUAL_IP_CRD_FOR_NFTABLES]),
    readLayer2: () => speaker.state,
    readHost: () => ({ links: speaker.links, proxy: proxy.presence(), isTcpLoose: readTcpLoose() }),
    onReport: (report) => heartbeat.setNftablesReport(report),
  });
  setInterval(() => keeper.poll(), KERNEL_POLL_MS);
  return keeper;
}

function handleExits(speaker: Layer2Speaker, bgp: BgpSpeaker, frames: FramePort, log: Logger): void {
  speaker.onForcedExit(async () => {
    // Another process has taken this node's Lease, or the frame worker has died or hung. Exit, so that the container is
    // restarted.
    await frames.close();
    exitImmediately(1);
  });
  onShutdown(async () => {
    await speaker.leave();
    // The heartbeat has usually stopped BGP by now, but not if the API server is unreachable.
    await Promise.all([bgp.stop("withdraw"), frames.close()]);
  }, log);
}

/** Passes the watches' events to the components. Those for layer 2 go through the group membership. */
function connectWatches(
  common: LeaseOwnerOptions & { readonly log: ProgramLogger },
  speaker: Layer2Speaker,
  heartbeat: Heartbeat,
  others: readonly (BgpSpeaker | NftablesKeeper | undefined)[],
): Watches {
  const { node, log } = common;
  // Sets the ownerReference of this node's Lease, so that the Lease is deleted with the Node.
  const leaseOwner = new LeaseOwner(common);
  const membership = new Layer2Membership({
    node,
    clock: systemClock,
    log,
    post: (event) => speaker.post(event),
    readKernel: () => speaker.state,
    setScope: (scope) => watches.setScope(scope),
    publish: (isInLayer2) => heartbeat.setInLayer2(isInLayer2),
  });
  setInterval(() => membership.poll(), KERNEL_POLL_MS);
  const watches = createWatches({
    ...common,
    deps: { clock: systemClock, random: systemRandom, log },
    post: (event) => {
      for (const other of others) other?.onWatchEvent(event);
      membership.onWatchEvent(event);
    },
    onLogLevel: createLogLevelHandler(log, node),
    onLease: (name, lease) => {
      speaker.post({ type: "lease", input: lease ? { type: "lease", lease } : { type: "gone", node: name } });
      if (name !== node) return;
      heartbeat.observeLease(lease);
      leaseOwner.observeLease(lease);
      if (lease !== undefined) membership.onOwnLease(lease);
    },
    onScope: (scope) => membership.onScope(scope),
  });
  return watches;
}

/** Relists the Leases when their watch seems dead, and with `all` the other resources too. */
function relistIfStale(all: boolean, watches: Watches, bgp: BgpSpeaker): void {
  watches.relistIfStale(all);
  if (all) bgp.relistIfStale();
}

async function openPorts(options: SpeakerFlags, speaker: Layer2Speaker, api: KubeApi, log: Logger): Promise<void> {
  const health = { readinessProblem: () => speaker.notReady(), livenessProblem: () => speaker.notAlive(), log };
  await startHealthServer({ ...health, port: options.probePort, host: "127.0.0.1" });
  const { healthHost: host, healthPort: port, namespace, podName, podUid } = options;
  serveMetrics({ ...health, host, port, api, clock: systemClock, pod: { namespace, name: podName, uid: podUid } });
}

/**
 * Starts the heartbeat once the previous process's Lease is known. That Lease may list lost uplinks, which are
 * interfaces whose gateway stopped replying. `watchUplink` posts that list to the main loop. setImmediate lets the loop
 * process the list first, so that the first Lease write does not report those uplinks as working.
 */
function startHeartbeat(
  speaker: Layer2Speaker,
  heartbeat: Heartbeat,
  proxy: ProxyMonitor,
  uplinkCheck: boolean,
  log: Logger,
): void {
  proxy.startWait();
  if (wasProxyReady(speaker)) proxy.assumeReady();
  if (uplinkCheck) watchUplink(speaker, log);
  setImmediate(() => heartbeat.start());
}

/** Polls the kernel's settings and kube-proxy's health until the process exits. */
function startHostMonitors(speaker: Layer2Speaker, bgp: BgpSpeaker, heartbeat: Heartbeat, log: Logger): ProxyMonitor {
  const onReady = (ready: boolean): void => {
    speaker.post({ type: "proxy", ready });
    bgp.onProxyReady(ready);
  };
  setInterval(() => {
    speaker.readKernel();
    bgp.poll();
  }, KERNEL_POLL_MS);
  const onSeen = (isSeen: boolean): void => heartbeat.setProxySeen(isSeen);
  return startProxyMonitor({ clock: systemClock, log, addresses: ownAddresses, onReady, onSeen });
}

/**
 * Whether the previous speaker reported kube-proxy as ready. Its Lease is trusted only if it was renewed so recently
 * that the node cannot have rebooted since.
 */
function wasProxyReady(speaker: Layer2Speaker): boolean {
  const { node, peerLeases } = speaker.state;
  const lease = peerLeases.peers.get(node)?.lease;
  if (lease === undefined || !lease.nodeInfo.proxyReady) return false;
  return Math.abs(systemClock.wallMs() - Date.parse(lease.renewTime)) < LEASE_EXPIRY_MS;
}

/** Pings the default gateways until the process exits. */
function watchUplink(speaker: Layer2Speaker, log: Logger): void {
  const { node, peerLeases } = speaker.state;
  startUplinkMonitor({
    log,
    initiallyLost: peerLeases.peers.get(node)?.lease.nodeInfo.uplinkLost ?? [],
    interfaces: () => speaker.state.interfaces.map((iface) => iface.name),
    /** `listening.interfaces` are the interfaces on which the speaker receives ARP and NDP. */
    targets: () => uplinkTargets(speaker.state.listening.interfaces, speaker.state.gateways),
    onLost: (interfaces) => speaker.post({ type: "uplink", lost: interfaces }),
  });
}

/** The node's own addresses, without loopback and link-local ones. Read on every call, because they can change. */
function ownAddresses(): readonly string[] {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return all.filter((info) => !info.internal && !info.address.startsWith("fe80:")).map((info) => info.address);
}

function onHeartbeatEvent(event: HeartbeatEvent, speaker: Layer2Speaker, bgp: BgpSpeaker, watches: Watches): void {
  bgp.onHeartbeatEvent(event);
  for (const input of heartbeatEventToInputs(event)) speaker.post(input);
  // `restored` means that the API server is reachable again.
  if (event.type === "api-responded" && event.restored) watches.retryNow();
  // A rollback means that etcd was restored from a backup.
  if (event.type === "rollback") watches.relist();
}
