/**
 * Finds the peers whose speaker is cut off: it has lost the API server, although the node's kubelet has not.
 *
 * A speaker reaches the API server through the `kubernetes` Service, and the kubelet reaches it directly. So a node
 * with a cut-off speaker has probably lost kube-proxy's rules, as after a firewall reload, and forwards no Service's
 * traffic. If the kubelet has lost the API server too, the rules are probably intact.
 *
 * The Node's Ready condition takes 50 s to show the difference, so this node reads the kubelet's Lease. It does so only
 * while a peer with an expired Lease replies for an address. Watching the kubelets' Leases would add API traffic that
 * grows with the square of the number of nodes.
 *
 * Deleted rules are therefore noticed only in layer 2, only if the speaker loses the API server with them, and only if
 * the speakers may read the kubelets' Leases. Otherwise the node keeps its addresses.
 */
import { type PeersState, WATCH_LAG_MAX_MS } from "../../lease/peer-leases.ts";
import type { Peers } from "./peers.ts";

/** Many addresses may ask about the same peer. */
const READ_INTERVAL_MS = 2_000;
/** A kubelet renews every 10 s. The rest allows for the reads before and after a renewal. */
const KUBELET_SILENT_MS = 20_000;
/**
 * How long the speaker must stay away after its kubelet was seen to renew. When a whole node regains the API server,
 * the kubelet may be first. Reads begin when the speaker's Lease expires, so this node has by then renewed its own
 * Lease for at least 20 s while the peer has not.
 */
const CONFIRM_MS = 10_000;
/**
 * How long a speaker may take to return after an API outage. It may have to wait for its kube-proxy, whose watches back
 * off for up to a minute.
 */
const RECONNECT_MS = 60_000;

interface KubeletCheck {
  readonly requestedMs: number;
  readonly lastRead?: { readonly renewTime: string; readonly atMs: number };
  /** The latest unbroken series of renewals: when the first was seen, and a time before the last was made. */
  readonly renewals?: { readonly firstSeenMs: number; readonly lastAfterMs: number };
}

/** By node name. Has only peers whose speaker's Lease is expired. */
export type KubeletChecks = ReadonlyMap<string, KubeletCheck>;

/** Returns those of `nodes` whose kubelet's Lease must be read now. */
export function requestKubeletReads(
  kubeletChecks: KubeletChecks,
  nodes: ReadonlySet<string>,
  now: number,
): { readonly kubeletChecks: KubeletChecks; readonly toRead: readonly string[] } {
  const toRead = [...nodes].filter(
    (node) => now >= (kubeletChecks.get(node)?.requestedMs ?? Number.NEGATIVE_INFINITY) + READ_INTERVAL_MS,
  );
  if (toRead.length === 0) return { kubeletChecks, toRead };
  const requested = toRead.map((node) => [node, { ...kubeletChecks.get(node), requestedMs: now }] as const);
  return { kubeletChecks: new Map([...kubeletChecks, ...requested]), toRead };
}

/**
 * Whether this node has only just started, regained the API server or regained its carrier (at `linkUpMs`), and has not
 * seen the peer renew since.
 *
 * The carrier counts because the only API server may run on this node. This speaker then notices no outage while the
 * cable is out, but all other Leases expire and all other Nodes turn NotReady.
 */
export function mayBeReconnecting(
  { peers, countFromMs }: PeersState,
  node: string,
  linkUpMs: number,
  now: number,
): boolean {
  const sinceMs = Math.max(countFromMs, linkUpMs);
  // A renewal that arrives together with this node's first one may date from before the outage.
  const hasRenewed = (peers.get(node)?.changedMs ?? sinceMs) > sinceMs + WATCH_LAG_MAX_MS;
  return !hasRenewed && now < sinceMs + RECONNECT_MS;
}

/** `renewTime` is only compared with that of the previous read, so the nodes' clocks need not agree. */
export function onKubeletLease(
  checks: KubeletChecks,
  { node, renewTime }: { readonly node: string; readonly renewTime: string },
  now: number,
): KubeletChecks {
  const check = checks.get(node);
  if (check === undefined) return checks;
  const { lastRead, renewals } = check;
  const updated = { ...check, lastRead: { renewTime, atMs: now } };
  if (lastRead === undefined || lastRead.renewTime === renewTime) return new Map(checks).set(node, updated);
  const firstSeenMs = renewals !== undefined && isKubeletRenewing(check, now) ? renewals.firstSeenMs : now;
  return new Map(checks).set(node, { ...updated, renewals: { firstSeenMs, lastAfterMs: lastRead.atMs } });
}

/** Forgets a peer once it renews its Lease, or this node can no longer tell whether it does. */
export function keepExpiredPeers(checks: KubeletChecks, peers: Peers): KubeletChecks {
  const kept = [...checks].filter(([node]) => peers.get(node)?.lease === "expired");
  return kept.length === checks.size ? checks : new Map(kept);
}

/** From when the speaker counts as cut off; Infinity if its kubelet has not been seen to renew. */
export function cutOffFromMs(check: KubeletCheck | undefined): number {
  return (check?.renewals?.firstSeenMs ?? Number.POSITIVE_INFINITY) + CONFIRM_MS;
}

export function isKubeletRenewing(check: KubeletCheck | undefined, now: number): boolean {
  return check?.renewals !== undefined && now < check.renewals.lastAfterMs + KUBELET_SILENT_MS;
}
