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
import { instanceOf, type Neighbours } from "./neighbours.ts";
import { pathOf } from "./path.ts";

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

interface PathFacts {
  readonly brokenPaths: BrokenPaths;
  readonly neighbours: Neighbours;
  readonly interfaces: readonly NodeInterface[];
  readonly arpIgnore: ReadonlyMap<string, number>;
  readonly listening: { readonly interfaces: readonly string[] };
}

/** Peers have taken what this node held: many addresses at once are one loss. Each is asked at once (watch-plan.ts). */
export function onMissed(state: PathFacts, keys: ReadonlySet<string>, now: number): BrokenPaths {
  const asked = [...keys].filter((key) => isAskable(state, key));
  if (asked.length === 0) return state.brokenPaths;
  const paths = new Map(state.brokenPaths);
  for (const key of asked) paths.set(key, missedAgain(paths.get(key), processOf(state, key), now));
  return paths;
}

function missedAgain(known: BrokenPath | undefined, instance: string, now: number): BrokenPath {
  if (known !== undefined && now < known.untilMs) return known;
  const count = known === undefined ? 0 : known.count + 1;
  const pauseMs = Math.min(TIMES.apartMs * 2 ** count, TIMES.apartMaxMs);
  return { instance, sinceMs: now, isReported: false, ...known, untilMs: now + pauseMs, count };
}

/** What time and the Leases make of it. */
export function stillBroken(state: PathFacts & { readonly peers: PeersState }, now: number): BrokenPaths {
  const { brokenPaths, peers } = state;
  if (brokenPaths.size === 0) return brokenPaths;
  const kept = new Map<string, BrokenPath>();
  let changed = false;
  for (const [key, one] of brokenPaths) {
    const isKept = processOf(state, key) === one.instance && isAskable(state, key);
    const isLong = now >= one.sinceMs + TIMES.brokenMs && !hasMissedRenewal(peers, pathOf(key).node, now);
    const grows = isKept && isLong && !one.isReported;
    if (isKept) kept.set(key, grows ? { ...one, isReported: true } : one);
    changed ||= !isKept || grows;
  }
  return changed ? kept : brokenPaths;
}

/** The map without one path: that peer is heard, or nothing is said of it any more. */
export function without<T>(paths: ReadonlyMap<string, T>, key: string): ReadonlyMap<string, T> {
  if (!paths.has(key)) return paths;
  const kept = new Map(paths);
  kept.delete(key);
  return kept;
}

/** Whether an answer must come if the path carries both ways: cables are in, the Lease is fresh, and both have an address to ask for. */
function isAskable(
  { neighbours, interfaces, listening, arpIgnore }: Omit<PathFacts, "brokenPaths">,
  key: string,
): boolean {
  const { node, ownInterface } = pathOf(key);
  const own = interfaces.find((one) => one.carrier && one.name === ownInterface);
  const peer = neighbours.get(node);
  if (own === undefined || !listening.interfaces.includes(own.name) || peer?.lease !== "fresh") return false;
  const all = peer.speaker?.interfaces ?? [];
  return all.some(
    (one) => one.carrier && sharesSegment(own, one) && kernelAddresses(own, one, all, arpIgnore) !== undefined,
  );
}

function processOf({ neighbours }: Pick<PathFacts, "neighbours">, key: string): string {
  return instanceOf(neighbours, pathOf(key).node);
}

/** Peers that find this node gone while it runs, and that do not answer it, by pathKey; not where this node hears nobody. */
export function reportedPaths(brokenPaths: BrokenPaths, isolatedOn: readonly string[]): readonly string[] {
  const reported = [...brokenPaths].filter(([, one]) => one.isReported).map(([key]) => key);
  return reported.filter((key) => !isolatedOn.includes(pathOf(key).ownInterface)).sort();
}
