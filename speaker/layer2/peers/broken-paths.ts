/**
 * Tracks broken paths between this node and a peer, caused for example by a bad member of a link aggregation. Each of
 * the two declares the other gone, while all other nodes reach both. The sign that distinguishes this from a dead peer
 * is that the peer took over addresses from this running node and has not replied since. Without this rule, three
 * addresses on three nodes moved about 50 times in 30 s.
 *
 * Rejected alternatives:
 * - A veto by nodes that can reach the holder. It needs an extra frame, and every failover would wait for it. Seeing
 *   the holder's probes is no substitute, because a node that receives nothing still sends them.
 * - A delay alone. It either slows the failover when the peer dies, or the address moves again when it ends.
 * - Waiting for the detector instead of probing the peer at once. For ten minutes after a cable was unplugged, every
 *   failure would be detected 100 ms later.
 *
 * The cost: if the peer dies while the path is broken, failover takes 100 ms longer where this node would have been
 * first, and up to 7 s with two nodes and a gateway. A path that is broken for only one IP family still moves addresses
 * back and forth, because that verdict is about addresses and not the node.
 */

import { hasMissedRenewal, type PeersState } from "../../lease/peer-leases.ts";
import { type NodeInterface, sharesSegment } from "../candidates/interfaces.ts";
import { TIMES } from "../times.ts";
import { kernelAddresses } from "./kernel-address.ts";
import { parsePathKey } from "./path.ts";
import { type Peers, peerInstance } from "./peers.ts";

/** A peer declared this node gone and has not replied to a probe since. */
export interface BrokenPath {
  /** The peer's speaker process. The entry does not apply to a later process. */
  readonly instance: string;
  /** When the path was first suspected. */
  readonly sinceMs: number;
  /** If no other node could take over from the peer, this node does not do so before this time. */
  readonly untilMs: number;
  /** How many times the peer declared this node gone again after that delay. */
  readonly count: number;
  /** The path has been broken for long enough to report it to the operator. */
  readonly isReported: boolean;
}

/** Keyed by pathKey. Bounded by the nodes with a Lease times the local interfaces. */
export type BrokenPaths = ReadonlyMap<string, BrokenPath>;

interface PathState {
  readonly brokenPaths: BrokenPaths;
  readonly peers: Peers;
  readonly interfaces: readonly NodeInterface[];
  readonly arpIgnore: ReadonlyMap<string, number>;
  readonly listening: { readonly interfaces: readonly string[] };
}

/**
 * Records that peers took over addresses from this node. Many addresses at once count as one event. The watch plan then
 * has each of these peers probed at once.
 */
export function onDeclaredUnreachable(state: PathState, keys: ReadonlySet<string>, now: number): BrokenPaths {
  const probeable = [...keys].filter((key) => canProbePath(state, key));
  if (probeable.length === 0) return state.brokenPaths;
  const paths = new Map(state.brokenPaths);
  for (const key of probeable) paths.set(key, extendBrokenPath(paths.get(key), peerInstanceOnPath(state, key), now));
  return paths;
}

function extendBrokenPath(known: BrokenPath | undefined, instance: string, now: number): BrokenPath {
  if (known !== undefined && now < known.untilMs) return known;
  const count = known === undefined ? 0 : known.count + 1;
  const delayMs = Math.min(TIMES.brokenPathBackoffMs * 2 ** count, TIMES.brokenPathBackoffMaxMs);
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
    const hasLasted =
      now >= path.sinceMs + TIMES.brokenPathReportMs && !hasMissedRenewal(peerLeases, parsePathKey(key).node, now);
    const shouldReport = isKept && hasLasted && !path.isReported;
    if (isKept) kept.set(key, shouldReport ? { ...path, isReported: true } : path);
    changed ||= !isKept || shouldReport;
  }
  return changed ? kept : brokenPaths;
}

/** Returns the map without `key`, or the same map if the key is absent. */
export function withoutPath<T>(paths: ReadonlyMap<string, T>, key: string): ReadonlyMap<string, T> {
  if (!paths.has(key)) return paths;
  const kept = new Map(paths);
  kept.delete(key);
  return kept;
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
      kernelAddresses(own, remote, peerInterfaces, arpIgnore) !== undefined,
  );
}

function peerInstanceOnPath({ peers }: Pick<PathState, "peers">, key: string): string {
  return peerInstance(peers, parsePathKey(key).node);
}

/** The keys of the broken paths to report, except on interfaces where this node is isolated. */
export function reportedBrokenPaths(brokenPaths: BrokenPaths, isolatedNames: readonly string[]): readonly string[] {
  const reported = [...brokenPaths].filter(([, path]) => path.isReported).map(([key]) => key);
  return reported.filter((key) => !isolatedNames.includes(parsePathKey(key).ownInterface)).sort();
}
