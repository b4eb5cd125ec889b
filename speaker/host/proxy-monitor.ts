/**
 * Polls the health endpoint of this node's kube-proxy and reports changes in readiness. `stepProxyHealth` interprets
 * the results.
 */
import { networkInterfaces } from "node:os";
import { probeHealth } from "../../lib/program/health-probe.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import { type Scheduler, systemScheduler } from "../../lib/runtime/scheduler.ts";
import {
  assumeProxyReady,
  initialProxyHealth,
  PROXY_POLL_MS,
  PROXY_PORT,
  PROXY_TIMEOUT_MS,
  type ProxyCheckResult,
  type ProxyHealth,
  type ProxyPresence,
  proxyPresence,
  startProxyWait,
  stepProxyHealth,
} from "../eligibility/proxy-health.ts";

interface ProxyMonitorOptions {
  readonly clock: Clock;
  readonly log: Logger;
  /** The node's own addresses, in case kube-proxy listens on only one of them. */
  readonly addresses?: () => readonly string[];
  /** Called once at the start, and then on each change. */
  readonly onReady: (ready: boolean) => void;
  /** Called with false at the start, and with true when something first listens on the health port. */
  readonly onSeen?: (isSeen: boolean) => void;
  readonly scheduler?: Scheduler;
  readonly checkHealth?: (host: string) => Promise<ProxyCheckResult>;
}

const LOOPBACKS: readonly string[] = ["127.0.0.1", "::1"];
/** The most node addresses that are tried. A node has only a few that kube-proxy could be bound to. */
const ADDRESSES_MAX = 8;

export interface ProxyMonitor {
  /** Checks at once, and again 5 s after each round ends. */
  start(): void;
  /**
   * Begins the start-up wait. Until it ends, a closed health port means that kube-proxy is not ready yet. Afterwards it
   * means that kube-proxy is not installed. Call this once the API server has been reached.
   */
  startWait(): void;
  /** Cuts that wait short. Call this if the previous speaker on this node reported kube-proxy as ready a moment ago. */
  assumeReady(): void;
  presence(): ProxyPresence;
  /** Whether kube-proxy has listened on its health port, and no longer does. Its rules remain in the kernel. */
  hasStopped(): boolean;
  stop(): void;
}

export function createProxyMonitor(options: ProxyMonitorOptions): ProxyMonitor {
  const { clock, log, onReady, addresses = ownAddresses, scheduler = systemScheduler } = options;
  const checkHealth = options.checkHealth ?? ((host) => probeHealth(host, PROXY_PORT, "/healthz", PROXY_TIMEOUT_MS));
  let health: ProxyHealth = initialProxyHealth();
  let healthyHost: string | undefined;
  let isSeen = false;
  let stopped = false;
  let cancel = (): void => {};
  const setHealth = (next: ProxyHealth): void => {
    const hasChanged = next.ready !== health.ready;
    health = next;
    if (health.present && !isSeen) options.onSeen?.(true);
    isSeen ||= health.present;
    if (!hasChanged) return;
    log.info({ ready: health.ready, present: health.present }, "kube-proxy health changed");
    onReady(health.ready);
  };
  /** One healthy response decides a round, so the other addresses are tried only if the last healthy one fails. */
  const checkHosts = async (): Promise<readonly ProxyCheckResult[]> => {
    const first = healthyHost;
    const firstResults = first === undefined ? [] : [await checkHealth(first)];
    if (firstResults.includes(200)) return firstResults;
    const hosts = [...LOOPBACKS, ...addresses().slice(0, ADDRESSES_MAX)].filter((host) => host !== first);
    const results = await Promise.all(hosts.map(checkHealth));
    healthyHost = hosts[results.indexOf(200)];
    return [...firstResults, ...results];
  };
  const poll = async (): Promise<void> => {
    const results = await checkHosts();
    if (stopped) return;
    setHealth(stepProxyHealth(health, results, clock.monotonicMs()));
    cancel = scheduler.after(PROXY_POLL_MS, () => void poll());
  };
  return {
    start: () => {
      onReady(health.ready);
      options.onSeen?.(false);
      void poll();
    },
    startWait: () => setHealth(startProxyWait(health, clock.monotonicMs())),
    assumeReady: () => setHealth(assumeProxyReady(health)),
    presence: () => proxyPresence(health, clock.monotonicMs()),
    hasStopped: () => isSeen && !health.present,
    stop: () => {
      stopped = true;
      cancel();
    },
  };
}

/** The node's own addresses, without loopback and link-local ones. Read on every call, because they can change. */
function ownAddresses(): readonly string[] {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return all.filter((info) => !info.internal && !info.address.startsWith("fe80:")).map((info) => info.address);
}
