/**
 * Decides from health checks whether this node's kube-proxy is ready. A node that announces an address before
 * kube-proxy runs sends its traffic back out to the network. The functions are pure; the proxy monitor makes the
 * requests.
 *
 * A healthy kube-proxy may not have rules for a new address yet. The sync time in its metrics (127.0.0.1:10249) would
 * show that, but we do not read it.
 */

/** How often kube-proxy is checked, and how long each check may take. */
export const PROXY_POLL_MS = 5_000;
export const PROXY_TIMEOUT_MS = 1_000;
/** The port of kube-proxy's `healthzBindAddress`, which by default listens on every address of the node. */
export const PROXY_PORT = 10_256;
/**
 * If connections are refused for this long after the speaker starts, assume that the node has no kube-proxy (Cilium and
 * others replace it). On a new node the speaker's image may arrive long before kube-proxy's. In a cluster without
 * kube-proxy all nodes are demoted alike in the meantime, which does no harm.
 */
const ABSENT_AFTER_MS = 60_000;
/**
 * If connections are refused for this long after kube-proxy was seen, assume that it was uninstalled. One that is
 * crash-looping is restarted at least every five minutes.
 */
const REMOVED_AFTER_MS = 600_000;

/** The HTTP status, "refused" if nothing listens on the port, or "failed" after a timeout or an invalid response. */
export type ProxyCheckResult = number | "refused" | "failed";

export interface ProxyHealth {
  /** Something is listening on the port. */
  readonly present: boolean;
  /** When something was last listening, or when checks began if nothing ever was. */
  readonly sinceMs: number;
  /** If connections are refused for this long after `sinceMs`, kube-proxy counts as not installed. */
  readonly absentAfterMs: number;
  readonly ready: boolean;
}

/** kube-proxy counts as not ready until the first result. */
export function initialProxyHealth(now: number): ProxyHealth {
  return { present: false, sinceMs: now, absentAfterMs: ABSENT_AFTER_MS, ready: false };
}

/**
 * Applies when the previous speaker reported kube-proxy as ready a moment ago. If the port refuses connections now,
 * kube-proxy is either not installed or restarting, so there is no need to wait.
 */
export function assumeProxyReady(state: ProxyHealth): ProxyHealth {
  return state.present ? state : { ...state, absentAfterMs: 0, ready: true };
}

/** Applies one round of checks, with one result per address tried. kube-proxy may listen on only one of them. */
export function stepProxyHealth(state: ProxyHealth, results: readonly ProxyCheckResult[], now: number): ProxyHealth {
  if (results.every((result) => result === "refused"))
    return { ...state, present: false, ready: now - state.sinceMs >= state.absentAfterMs };
  return { present: true, sinceMs: now, absentAfterMs: REMOVED_AFTER_MS, ready: results.includes(200) };
}
