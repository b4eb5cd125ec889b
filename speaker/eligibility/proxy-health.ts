/**
 * Decides from health checks whether this node's kube-proxy is ready. Until kube-proxy runs, a node has no forwarding
 * rules for a Service address, and would route packets for it back out to the network. A node without a ready
 * kube-proxy is therefore demoted: other nodes are preferred for announcing addresses. The functions are pure;
 * host/proxy-monitor.ts makes the requests.
 *
 * A healthy kube-proxy may not have rules for a new address yet. The sync time in its metrics (127.0.0.1:10249) would
 * show that, but we do not read it. Its health check also passes briefly before it writes its first rules, and for a
 * minute after a rule update fails. Cilium's agent reports ready before it forwards traffic, so after it has been
 * stopped, its node can get an address too early, unless the speaker is still in its start-up wait.
 */

/** How often kube-proxy is checked, and how long each check may take. */
export const PROXY_POLL_MS = 5_000;
export const PROXY_TIMEOUT_MS = 1_000;
/** The port of kube-proxy's `healthzBindAddress`, which by default listens on every address of the node. */
export const PROXY_PORT = 10_256;
/**
 * If the health port refuses connections for this long after `startProxyWait`, assume that the node has no kube-proxy
 * and count the node as ready. Cilium and others replace kube-proxy. The wait is long because a new node may pull
 * Berth's image well before kube-proxy's, and because Cilium's agent needs most of it to start forwarding. Waiting does
 * no harm in a new cluster without kube-proxy, where all nodes are demoted alike in the meantime.
 */
const ABSENT_AFTER_MS = 60_000;
/**
 * If connections are refused for this long after kube-proxy was last seen, assume that it was uninstalled. A
 * crash-looping kube-proxy is not mistaken for that, because the kubelet restarts it at least every five minutes.
 */
const REMOVED_AFTER_MS = 600_000;

/** The HTTP status, "refused" if nothing listens on the port, or "failed" after a timeout or an invalid response. */
export type ProxyCheckResult = number | "refused" | "failed";

export interface ProxyHealth {
  /** Something is listening on the port. */
  readonly present: boolean;
  /** When something was last listening, or else when the start-up wait began; Infinity before either. */
  readonly sinceMs: number;
  /** If connections are refused for this long after `sinceMs`, kube-proxy counts as not installed. */
  readonly absentAfterMs: number;
  /** kube-proxy is healthy, or counts as not installed. */
  readonly ready: boolean;
}

/** kube-proxy counts as not ready until the first result. */
export function initialProxyHealth(): ProxyHealth {
  return { present: false, sinceMs: Number.POSITIVE_INFINITY, absentAfterMs: ABSENT_AFTER_MS, ready: false };
}

/**
 * Begins the start-up wait, once this process has reached the API server. It connects through a Service, so until then
 * a replacement for kube-proxy has not even begun to start.
 */
export function startProxyWait(state: ProxyHealth, now: number): ProxyHealth {
  return { ...state, sinceMs: Math.min(state.sinceMs, now) };
}

/** "unknown" means that nothing listens on the health port, but kube-proxy may be starting or restarting. */
export type ProxyPresence = "present" | "absent" | "unknown";

export function proxyPresence(state: ProxyHealth, now: number): ProxyPresence {
  if (state.present) return "present";
  return now - state.sinceMs >= Math.max(state.absentAfterMs, ABSENT_AFTER_MS) ? "absent" : "unknown";
}

/**
 * Skips the start-up wait. Used when the previous speaker process on this node reported kube-proxy as ready a moment
 * ago. If the port refuses connections now, kube-proxy is either not installed or only restarting, so the node counts
 * as ready.
 */
export function assumeProxyReady(state: ProxyHealth): ProxyHealth {
  return state.present ? state : { ...state, absentAfterMs: 0, ready: true };
}

/**
 * Applies one round of checks. A round tries the loopback addresses and the node's own, because kube-proxy may listen
 * on only one of them. `results` has one entry for each.
 */
export function stepProxyHealth(state: ProxyHealth, results: readonly ProxyCheckResult[], now: number): ProxyHealth {
  if (results.every((result) => result === "refused"))
    return { ...state, present: false, ready: now - state.sinceMs >= state.absentAfterMs };
  return { present: true, sinceMs: now, absentAfterMs: REMOVED_AFTER_MS, ready: results.includes(200) };
}
