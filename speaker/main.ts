/**
 * The entry point of the speaker. It connects the protocols (see protocol.ts) to the watches, to the heartbeat and to
 * the start-up and shutdown sequences.
 */
import { randomUUID } from "node:crypto";
import { createKubeApi } from "../lib/kube/client.ts";
import { loadKubeConfig } from "../lib/kube/kubeconfig.ts";
import { createLogLevelHandler } from "../lib/kube/log-level.ts";
import { setUserTimeout } from "../lib/kube/user-timeout.ts";
import { instanceId } from "../lib/model/speaker-lease.ts";
import { startHealthServer } from "../lib/program/health.ts";
import { onShutdown } from "../lib/program/shutdown.ts";
import { type StartupSteps, startProgram } from "../lib/program/startup.ts";
import { systemClock } from "../lib/runtime/clock.ts";
import { BerthError } from "../lib/runtime/errors.ts";
import { createLogger, type ProgramLogger } from "../lib/runtime/log.ts";
import { systemRandom } from "../lib/runtime/random.ts";
import { createBgpProtocol } from "./bgp/io/protocol.ts";
import { createDhcpProtocol } from "./dhcp/io/protocol.ts";
import { readSpeakerFlags, type SpeakerFlags } from "./flags.ts";
import { createProxyMonitor } from "./host/proxy-monitor.ts";
import { createIpv6PrefixProtocol } from "./ipv6-prefixes/io/protocol.ts";
import { Layer2Protocol } from "./layer2/io/protocol.ts";
import { Heartbeat } from "./lease/heartbeat-loop.ts";
import { LeaseOwner } from "./lease/lease-owner.ts";
import { serveMetrics } from "./lifecycle/metrics-server.ts";
import { speakerPreflight, takeOverProblem } from "./lifecycle/preflight.ts";
import { createNftablesProtocol, createSteeringProtocol } from "./nftables/io/protocol.ts";
import type { Protocol, ProtocolContext } from "./protocol.ts";
import { tryPacketSocket } from "./sockets/packet-socket.ts";
import { Watches } from "./watches.ts";

const POLL_MS = 5_000;
const flags = readSpeakerFlags(process.argv);
const log = createLogger({ name: "berth-speaker", level: flags.logLevel });
start(flags, log).catch((thrown) => {
  log.error({ error: BerthError.from(thrown) }, "Failed to start speaker");
  process.exit(1);
});

/**
 * Every call reaches the protocols in this order. BGP and layer 2 both defer their work with setImmediate, so the order
 * also decides which of them handles an event first.
 */
function createProtocols(context: ProtocolContext): readonly Protocol[] {
  const layer2 = new Layer2Protocol(context);
  return [
    createBgpProtocol(context),
    layer2,
    createNftablesProtocol(context, layer2),
    createSteeringProtocol(context, layer2),
    createIpv6PrefixProtocol(context, layer2),
    createDhcpProtocol(context, layer2),
  ];
}

async function start(flags: SpeakerFlags, log: ProgramLogger): Promise<void> {
  const context = createContext(flags, log, (call) => protocols.forEach(call));
  const protocols = createProtocols(context);
  const { node, instance, namespace, heartbeat, watches, proxy } = context;
  proxy.start();
  for (const protocol of protocols) if (protocol.poll) setInterval(() => protocol.poll?.(), POLL_MS);
  onShutdown(async () => {
    await Promise.all(protocols.map((protocol) => protocol.leave?.()));
    // The heartbeat has usually stopped BGP by now, but not if the API server is unreachable.
    await Promise.all(protocols.map((protocol) => protocol.stop?.()));
  }, log);
  log.info({ node, instance, namespace }, "Starting speaker");
  const firstProblem = (check: (protocol: Protocol) => string | undefined): string | undefined =>
    protocols.map(check).find((problem) => problem !== undefined);
  const readinessProblem = () => firstProblem((protocol) => protocol.notReady?.());
  const livenessProblem = () => firstProblem((protocol) => protocol.notAlive?.());
  const steps: StartupSteps = {
    preflight: () => speakerPreflight({ ...context, tryPacketSocket }),
    startWork: () => {
      watches.start();
      for (const protocol of protocols) protocol.start?.();
    },
    notReady: () => {
      const problem = readinessProblem() ?? firstProblem((protocol) => protocol.takeOverProblem?.(heartbeat.lease));
      return takeOverProblem(instance, heartbeat.lease, problem);
    },
    listen: async () => {
      const health = { readinessProblem, livenessProblem, log };
      await startHealthServer({ ...health, port: flags.probePort, host: "127.0.0.1" });
      const pod = { namespace, name: flags.podName, uid: flags.podUid };
      serveMetrics({
        ...health,
        host: flags.healthHost,
        port: flags.healthPort,
        api: context.api,
        clock: systemClock,
        pod,
      });
    },
  };
  await startProgram(flags.startupSocket, steps, log);
}

/** Creates the shared components. None of them calls `forEachProtocol` before it has been started. */
function createContext(
  flags: SpeakerFlags,
  log: ProgramLogger,
  forEachProtocol: (call: (protocol: Protocol) => void) => void,
): ProtocolContext {
  const { nodeName: node, namespace } = flags;
  const instance = instanceId(flags.podUid, randomUUID());
  const api = createKubeApi({
    config: loadKubeConfig(flags.kubeconfig),
    userAgent: "berth-speaker",
    onConnect: setUserTimeout,
  });
  const deps = { clock: systemClock, random: systemRandom, log };
  const common = { ...deps, api, namespace, node, instance };
  const leaseOwner = new LeaseOwner(common);
  const heartbeat = new Heartbeat({
    ...common,
    leaseSeconds: flags.leaseSeconds,
    onEvent: (event) => {
      forEachProtocol((protocol) => protocol.onHeartbeatEvent?.(event));
      watches.onHeartbeatEvent(event);
    },
  });
  const watches = new Watches({
    ...common,
    deps,
    cachesBackends: flags.avoidDeadNodes,
    post: (event) => forEachProtocol((protocol) => protocol.onWatchEvent?.(event)),
    onLease: (name, lease) => {
      forEachProtocol((protocol) => protocol.onLease?.(name, lease));
      if (name !== node) return;
      heartbeat.observeLease(lease);
      leaseOwner.observeLease(lease);
      if (lease !== undefined) forEachProtocol((protocol) => protocol.onOwnLease?.(lease));
    },
    onScope: (scope) => forEachProtocol((protocol) => protocol.onScope?.(scope)),
    onLogLevel: createLogLevelHandler(log, node),
  });
  const proxy = createProxyMonitor({
    ...deps,
    onReady: (isReady) => forEachProtocol((protocol) => protocol.onProxyReady?.(isReady)),
    onSeen: (isSeen) => heartbeat.setProxySeen(isSeen),
  });
  const relistIfStale = (all: boolean): void => {
    watches.relistIfStale(all);
    if (all) forEachProtocol((protocol) => protocol.relistIfStale?.());
  };
  return { ...common, flags, heartbeat, watches, proxy, relistIfStale };
}
