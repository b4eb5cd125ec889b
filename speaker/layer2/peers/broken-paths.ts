/**
 * Remembers the peers to which this node's network path seems broken, so that the two do not keep taking addresses from
 * each other.
 *
 * A fault such as a bad member of a link aggregation can cut the path between just two nodes, while all others reach
 * both. Each of the two then declares the other gone and takes the addresses back, over and over. Before broken paths
 * were tracked, three addresses on three nodes moved about 50 times in 30 s.
 *
 * The remedy has three parts:
 * - When a peer declares this node gone although it is running, this node stores an entry for the path to that peer.
 * - This node probes the peer at once. Any reply shows that the path works, and removes the entry.
 * - While the entry exists, this node leaves any take-over from that peer to the other nodes, which can tell whether
 *   the peer is really dead. If there are no other nodes, this node takes over itself, but only after a delay. The
 *   delay doubles each time the peer declares this node gone again (election/holder-failure.ts).
 *
 * The cost is a slower failover if the peer really dies while the entry exists. Nodes take over in a fixed order,
 * 100 ms apart, so the failover is 100 ms slower if this node was first in that order. The cost is higher in a cluster
 * of two nodes. There a failover is normally fast because replies from the gateway show that this node's own link
 * works. With an entry, this node also waits for the peer to miss a Lease renewal, which takes up to 7 s by default.
 *
 * A path that is broken for only one IP family is not covered, and still moves addresses back and forth. The peer then
 * gets replies over the other family, so it takes single addresses without declaring this node gone.
 *
 * Rejected alternatives:
 * - Letting nodes that still reach a peer veto a take-over from it. That needs a new kind of frame, and every failover
 *   would have to wait for a possible veto.
 * - Treating a probe received from the peer as proof that the peer works. A peer that can no longer receive anything
 *   still sends probes.
 * - Only delaying the take-over. That slows the failover if the peer dies, and if it does not, the address moves again
 *   when the delay ends.
 * - Leaving out the immediate probe. Briefly unplugging this node's cable also creates an entry. Without the probe,
 *   that entry could outlast the fault by ten minutes, during which a failover from that peer would be 100 ms slower.
 */

import { scaleToLease } from "../../../lib/model/lease-seconds.ts";
import { backoffMs } from "../../../lib/rate/backoff.ts";
import { hasMissedRenewal, leaseSecondsOf, type PeersState } from "../../lease/peer-leases.ts";
import { type NodeInterface, sharesSegment } from "../candidates/interfaces.ts";
import { TIMES } from "../times.ts";
import { probeablePeerAddresses } from "./kernel-address.ts";
import { parsePathKey } from "./path.ts";
import { type Peers, peerInstance } from "./peers.ts";

/** A peer declared this node gone and has not replied to a probe since. */
export interface BrokenPath {
  /** The ID of the peer's speaker process. The entry does not apply to a later process. */
  readonly instance: string;
  /** When the path was first suspected. */
  readonly sinceMs: number;
  /** If no other node could take over from the peer, this node does not do so before this time. */
  readonly untilMs: number;
  /**
   * How often the peer has declared this node gone again after `untilMs`. Each time doubles the delay until the next
   * `untilMs`.
   */
  readonly count: number;
  /** The path has been broken for long enough to report it to the operator. */
  readonly isReported: boolean;
}

/** Keyed by `pathKey`. Bounded by the nodes with a Lease times the local interfaces. */
export type BrokenPaths = ReadonlyMap<string, BrokenPath>;

interface PathState {
  readonly brokenPaths: BrokenPaths;
  readonly peers: Peers;
  readonly interfaces: readonly NodeInterface[];
  /** The arp_ignore sysctl of each local interface. */
  readonly arpIgnore: ReadonlyMap<string, number>;
  /** The local interfaces on which the speaker receives ARP and NDP. */
  readonly listening: { readonly interfaces: readonly string[] };
}

/**
 * Adds or extends the entries for the peers that declared this node gone and took over its addresses. Losing many
 * addresses at once counts as one event. The failure detector probes the peer as soon as it learns of a new entry.
 */
export function onDeclaredUnreachable(state: PathState, pathKeys: ReadonlySet<string>, now: number): BrokenPaths {
  const probeable = [...pathKeys].filter((key) => canProbePath(state, key));
  if (probeable.length === 0) return state.brokenPaths;
  const paths = new Map(state.brokenPaths);
  for (const key of probeable) paths.set(key, extendBrokenPath(paths.get(key), peerInstanceOnPath(state, key), now));
  return paths;
}

function extendBrokenPath(known: BrokenPath | undefined, instance: string, now: number): BrokenPath {
  if (known !== undefined && now < known.untilMs) return known;
  const count = known === undefined ? 0 : known.count + 1;
  const delayMs = backoffMs({ minMs: TIMES.brokenPathBackoffMs, maxMs: TIMES.brokenPathBackoffMaxMs }, count);
  return { instance, sinceMs: now, isReported: false, ...known, untilMs: now + delayMs, count };
}

/** Drops paths that no longer apply, and marks long-lasting ones for reporting. */
export function refreshBrokenPaths(state: PathState & { readonly peerLeases: PeersState }, now: number): BrokenPaths {
  const { brokenPaths, peerLeases } = state;
  if (brokenPaths.size === 0) return brokenPaths;
  const kept = new Map<string, BrokenPath>();
  let changed = false;
  for (const [key, path] of brokenPaths) {
    const isKept = peerInstanceOnPath(state, key) === path.instance && canProbePath(state, key);
    const { node } = parsePathKey(key);
    const reportMs = scaleToLease(TIMES.brokenPathReportMs, leaseSecondsOf(peerLeases, peerLeases.peers.get(node)));
    const hasLasted = now >= path.sinceMs + reportMs && !hasMissedRenewal(peerLeases, node, now);
    const shouldReport = isKept && hasLasted && !path.isReported;
    if (isKept) kept.set(key, shouldReport ? { ...path, isReported: true } : path);
    changed ||= !isKept || shouldReport;
  }
  return changed ? kept : brokenPaths;
}

/**
 * Whether a working path would produce a reply: both ends have carrier, the peer's Lease is fresh, and there is an
 * address to probe.
 */
function canProbePath(
  { peers, interfaces, listening, arpIgnore }: Omit<PathState, "brokenPaths">,
  key: string,
): boolean {
  const { node, ownInterface } = parsePathKey(key);
  const own = interfaces.find((local) => local.carrier && local.name === ownInterface);
  const peer = peers.get(node);
  if (own === undefined || !listening.interfaces.includes(own.name) || peer?.lease !== "fresh") return false;
  const peerInterfaces = peer.speaker?.interfaces ?? [];
  return peerInterfaces.some(
    (remote) =>
      remote.carrier &&
      sharesSegment(own, remote) &&
      probeablePeerAddresses(own, remote, peerInterfaces, arpIgnore) !== undefined,
  );
}

function peerInstanceOnPath({ peers }: Pick<PathState, "peers">, key: string): string {
  return peerInstance(peers, parsePathKey(key).node);
}

/**
 * The keys of the broken paths to report to the operator. Leaves out the local interfaces on which no host replies at
 * all, since the fault there is not specific to one peer.
 */
export function reportedBrokenPaths(
  brokenPaths: BrokenPaths,
  isolatedInterfaceNames: readonly string[],
): readonly string[] {
  const reported = [...brokenPaths].filter(([, path]) => path.isReported).map(([key]) => key);
  return reported.filter((key) => !isolatedInterfaceNames.includes(parsePathKey(key).ownInterface)).sort();
}
