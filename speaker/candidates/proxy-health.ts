/**
 * Whether kube-proxy of this node translates what arrives (election.md section 3, E14): a node that is up before it gives traffic
 * back to the wire. Pure; shell/host/proxy-monitor.ts asks. That kube-proxy already knows a new address this does not say; the sync time in its metrics
 * (127.0.0.1:10249) would.
 */

/** Every 5 s, each answer within 1 s. */
export const PROXY_POLL_MS = 5_000;
export const PROXY_TIMEOUT_MS = 1_000;
/** kube-proxy's `healthzBindAddress`, by default on every address of the node. */
export const PROXY_PORT = 10_256;
/**
 * Refused for so long from the start of the speaker: there is no kube-proxy here (Cilium and others do without). On a new node the speaker's image
 * may be there long before kube-proxy's; where none ever comes all nodes are demoted alike, which costs nothing.
 */
const ABSENT_AFTER_MS = 60_000;
/** Refused for so long after it was there: it was taken away. One that crashes again and again is started every five minutes at least. */
const REMOVED_AFTER_MS = 600_000;

/** The status, "refused" when nothing listens there, "failed" for no answer in time or one that cannot be read. */
export type ProxyCheckResult = number | "refused" | "failed";

export interface ProxyHealth {
  /** Somebody listens there. */
  readonly present: boolean;
  /** When somebody last did; before that, when this process began to ask. */
  readonly sinceMs: number;
  /** Refused for so long since then, there is none. */
  readonly absentAfterMs: number;
  readonly ready: boolean;
}

/** Not ready before the first answer. */
export function initialProxyHealth(now: number): ProxyHealth {
  return { present: false, sinceMs: now, absentAfterMs: ABSENT_AFTER_MS, ready: false };
}

/** The speaker before this one has just said that the node was ready: a port that refuses now refused that one, too, or is being restarted. */
export function assumeProxyReady(state: ProxyHealth): ProxyHealth {
  return state.present ? state : { ...state, absentAfterMs: 0, ready: true };
}

/** One round: the answers of the addresses that were asked. It may listen on one of them only. */
export function stepProxyHealth(state: ProxyHealth, results: readonly ProxyCheckResult[], now: number): ProxyHealth {
  if (results.every((result) => result === "refused"))
    return { ...state, present: false, ready: now - state.sinceMs >= state.absentAfterMs };
  return { present: true, sinceMs: now, absentAfterMs: REMOVED_AFTER_MS, ready: results.includes(200) };
}
