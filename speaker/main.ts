/**
 * The entry point of the speaker. It connects the protocols (see protocol.ts) to the watches, to the heartbeat and to
 * the start-up and shutdown sequences. Layer 2 always runs, because its main loop also produces the node info and
 * drives the shutdown.
 */
import { randomUUID } from "node:crypto";
import { createKubeApi } from "../lib/kube/client.ts";
import { loadKubeConfig } from "../lib/kube/kubeconfig.ts";
import { createLogLevelHandler } from "../lib/kube/log-level.ts";
import { instanceId, LEASE_EXPIRY_MS, type SpeakerLease } from "../lib/model/speaker-lease.ts";
import { systemClock } from "../lib/runtime/clock.ts";
import { BerthError } from "../lib/runtime/errors.ts";
import { startHealthServer } from "../lib/runtime/health.ts";
import { createLogger, type ProgramLogger } from "../lib/runtime/log.ts";
import { systemRandom } from "../lib/runtime/random.ts";
import { onShutdown } from "../lib/runtime/shutdown.ts";
import { type StartupSteps, startProgram } from "../lib/runtime/startup.ts";
import { createBgpProtocol } from "./bgp/io/protocol.ts";
import { readSpeakerFlags, type SpeakerFlags } from "./flags.ts";
import { type ProxyMonitor, startProxyMonitor } from "./host/proxy-monitor.ts";
import { Layer2Protocol } from "./layer2/io/protocol.ts";
import { tryPacketSocket } from "./layer2/sockets/packet-socket.ts";
import { Heartbeat } from "./lease/heartbeat-loop.ts";
import { LeaseOwner } from "./lease/lease-owner.ts";
import { serveMetrics } from "./lifecycle/metrics-server.ts";
import { speakerPreflight, takeOverProblem } from "./lifecycle/preflight.ts";
import { createNftablesProtocol } from "./nftables/io/protocol.ts";
import type { Protocol, ProtocolContext } from "./protocol.ts";
import { Watches } from "./watches.ts";

const POLL_MS = 5_000;
const flags = readSpeakerFlags(process.argv);
const log = createLogger({ name: "berth-speaker", level: flags.logLevel });
start(flags, log).catch((thrown) => {
  log.error({ error: BerthError.from(thrown) }, "Failed to start speaker");
  process.exit(1);
});

interface Speaker {
  readonly context: ProtocolContext;
  readonly watches: Watches;
  readonly layer2: Layer2Protocol;
  /** Including layer 2. */
  readonly protocols: readonly Protocol[];
}

async function start(flags: SpeakerFlags, log: ProgramLogger): Promise<void> {
  const { context, watches, layer2, protocols } = assemble(flags, log);
  const { node, instance, namespace, heartbeat } = context;
  setInterval(() => layer2.speaker.readKernel(), POLL_MS);
  for (const protocol of protocols) if (protocol.poll) setInterval(() => protocol.poll?.(), POLL_MS);
  if (flags.announceEvery > 0) setInterval(() => layer2.speaker.announceAgain(), flags.announceEvery * 1_000);
  onShutdown(async () => {
    await layer2.speaker.leave();
    // The heartbeat has usually stopped BGP by now, but not if the API server is unreachable.
    await Promise.all(protocols.map((protocol) => protocol.stop?.()));
  }, log);
  log.info({ node, instance, namespace }, "Starting speaker");
  const steps: StartupSteps = {
    preflight: () => speakerPreflight({ ...context, tryPacketSocket }),
    startWork: () => {
      watches.start();
      for (const protocol of protocols) protocol.start?.();
    },
    notReady: () => takeOverProblem(instance, heartbeat.lease, firstProblem(protocols, heartbeat.lease)),
    listen: () => openPorts(context, layer2),
  };
  await startProgram(flags.startupSocket, steps, log);
}

function assemble(flags: SpeakerFlags, log: ProgramLogger): Speaker {
  const { nodeName: node, namespace } = flags;
  const instance = instanceId(flags.podUid, randomUUID());
  const api = createKubeApi({ config: loadKubeConfig(flags.kubeconfig), userAgent: "berth-speaker" });
  const deps = { clock: systemClock, random: systemRandom, log };
  const common = { ...deps, api, namespace, node, instance };
  const heartbeat = new Heartbeat({
    ...common,
    onEvent: (event) => {
      for (const listener of [bgp, layer2, watches, nftables]) listener.onHeartbeatEvent(event);
    },
  });
  const context: ProtocolContext = { ...common, flags, heartbeat };
  const bgp = createBgpProtocol(context);
  const layer2: Layer2Protocol = new Layer2Protocol(context, {
    setScope: (scope) => watches.setScope(scope),
    relistIfStale: (all) => {
      watches.relistIfStale(all);
      if (all) for (const protocol of protocols) protocol.relistIfStale?.();
    },
    onReady: () => startHeartbeat(context, layer2, proxy),
    onStep: () => nftables.onLayer2Step?.(),
  });
  const proxy = startProxyMonitor({
    ...deps,
    onReady: (isReady) => {
      for (const listener of [layer2, bgp]) listener.onProxyReady(isReady);
    },
    onSeen: (isSeen) => heartbeat.setProxySeen(isSeen),
  });
  const nftables = createNftablesProtocol(context, layer2.speaker, proxy);
  const protocols: readonly Protocol[] = [bgp, nftables, layer2];
  const leaseOwner = new LeaseOwner(common);
  const watches = new Watches({
    ...common,
    deps,
    post: (event) => {
      for (const protocol of protocols) protocol.onWatchEvent?.(event);
    },
    onLease: (name, lease) => {
      layer2.onLease(name, lease);
      if (name !== node) return;
      heartbeat.observeLease(lease);
      leaseOwner.observeLease(lease);
      if (lease !== undefined) layer2.membership.onOwnLease(lease);
    },
    onScope: (scope) => layer2.membership.onScope(scope),
    onLogLevel: createLogLevelHandler(log, node),
  });
  return { context, watches, layer2, protocols };
}

/** Starts at the end, with layer 2, because the problems of the others mean little until the caches have synced. */
function firstProblem(protocols: readonly Protocol[], lease: SpeakerLease | undefined): string | undefined {
  for (const protocol of protocols.toReversed()) {
    const problem = protocol.takeOverProblem?.(lease);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

async function openPorts({ flags, api, clock, log }: ProtocolContext, { speaker }: Layer2Protocol): Promise<void> {
  const health = { readinessProblem: () => speaker.notReady(), livenessProblem: () => speaker.notAlive(), log };
  await startHealthServer({ ...health, port: flags.probePort, host: "127.0.0.1" });
  const { healthHost: host, healthPort: port, namespace, podName, podUid } = flags;
  serveMetrics({ ...health, host, port, api, clock, pod: { namespace, name: podName, uid: podUid } });
}

/**
 * Starts the heartbeat once the previous process's Lease is known. That Lease may list lost uplinks, which the uplink
 * check posts to the main loop. setImmediate lets the loop process the list first, so that the first Lease write does
 * not report those uplinks as working.
 */
function startHeartbeat({ flags, heartbeat }: ProtocolContext, layer2: Layer2Protocol, proxy: ProxyMonitor): void {
  proxy.startWait();
  if (wasProxyReady(layer2.ownLease)) proxy.assumeReady();
  if (flags.uplinkCheck) layer2.startUplinkCheck();
  setImmediate(() => heartbeat.start());
}

/**
 * Whether the previous speaker reported kube-proxy as ready. Its Lease is trusted only if it was renewed so recently
 * that the node cannot have rebooted since.
 */
function wasProxyReady(lease: SpeakerLease | undefined): boolean {
  if (lease === undefined || !lease.nodeInfo.proxyReady) return false;
  return Math.abs(systemClock.wallMs() - Date.parse(lease.renewTime)) < LEASE_EXPIRY_MS;
}
