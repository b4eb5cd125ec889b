/**
 * Paths between this node and another one that are broken (election.md section 5), as by a bad member of a link aggregation: each finds the other
 * gone, while everybody else hears both. That a peer has taken addresses from this node, which runs, and does not answer it since, is what tells
 * it from a peer that died. Without this rule three addresses on three nodes moved some 50 times in 30 s.
 *
 * Other ways, and what speaks against them:
 * - A veto of those who hear the holder: it would take a frame of its own, and every death would wait for it. That a node is heard asking does not
 *   speak for it either: one that is deaf asks as well.
 * - A pause alone: it delays the death of the peer, or moves again at its end.
 * - To wait for the detector instead of asking the peer at once: for ten minutes after a cable was out each death is found 100 ms later.
 *
 * The price: if the peer dies while the path is broken, the others take 100 ms later where this node would have been the first; of two nodes with a
 * gateway the other one takes up to 7 s. A path that is broken for one family alone still moves addresses to and fro, since a verdict is about addresses.
 */
import { type NodeInterface, sharesSegment } from "../candidates/interfaces.ts";
import { hasMissedRenewal, type PeersState } from "../lease/peers.ts";
import { TIMES } from "../times.ts";
import { kernelAddresses } from "./kernel-address.ts";
import { type Peers, peerInstance } from "./neighbours.ts";
import { parsePathKey } from "./path.ts";

/** A peer has found this node gone, and has not answered a question of this node since it is known. */
export interface BrokenPath {
  /** The process of the peer: another one has found nobody gone. */
  readonly instance: string;
  /** Since when, without an answer. */
  readonly sinceMs: number;
  /** Where nobody else could take from that peer, this node leaves it alone until then. */
  readonly untilMs: number;
  /** How often that was in vain: the peer has found this node gone again afterwards. */
  readonly count: number;
  /** It has lasted so long that an operator is told. */
  readonly isReported: boolean;
}

/** By pathKey. BOUNDED by the nodes that have a Lease and the interfaces of this one. */
export type BrokenPaths = ReadonlyMap<string, BrokenPath>;

interface PathState {
  readonly brokenPaths: BrokenPaths;
  readonly peers: Peers;
  readonly interfaces: readonly NodeInterface[];
  readonly arpIgnore: ReadonlyMap<string, number>;
  readonly listening: { readonly interfaces: readonly string[] };
}

/** Peers have taken what this node held: many addresses at once are one loss. Each is asked at once (watch-plan.ts). */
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

/** What time and the Leases make of it. */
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

/** The map without one path: that peer is heard, or nothing is said of it any more. */
export function withoutPath<T>(paths: ReadonlyMap<string, T>, key: string): ReadonlyMap<string, T> {
  if (!paths.has(key)) return paths;
  const kept = new Map(paths);
  kept.delete(key);
  return kept;
}

/** Whether an answer must come if the path carries both ways: cables are in, the Lease is fresh, and both have an address to ask for. */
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

/** Peers that find this node gone while it runs, and that do not answer it, by pathKey; not where this node hears nobody. */
export function reportedBrokenPaths(brokenPaths: BrokenPaths, isolatedNames: readonly string[]): readonly string[] {
  const reported = [...brokenPaths].filter(([, path]) => path.isReported).map(([key]) => key);
  return reported.filter((key) => !isolatedNames.includes(parsePathKey(key).ownInterface)).sort();
}
