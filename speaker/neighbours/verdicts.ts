/**
 * What the detector tells of others, kept until it has not been repeated for a while, and which of it this node may act on
 * (election.md section 4, hazard E1).
 */
import { hasCarrier, type InterfaceFacts } from "../candidates/interfaces.ts";
import type { Verdict } from "../detector/types.ts";
import { hasMissedRenewal, type PeersState } from "../lease/peers.ts";
import type { BrokenPath, BrokenPaths } from "./broken-paths.ts";
import { type HearingState, hearingTold } from "./hearing.ts";
import { instanceOf, type Neighbours } from "./neighbours.ts";
import { pathKey, pathOf } from "./path.ts";

/** The worker repeats a verdict every second; one that it does not repeat has ended with the plan that it was about. */
export const VERDICT_MS = 3_000;

/** A verdict on one node as seen through one interface, weighed against what this node may conclude. */
export interface WeighedVerdict extends Omit<Verdict, "addresses" | "quietMs"> {
  /** Those that it does not answer for; of a node that is gone all, whatever stands here. */
  readonly addresses: ReadonlySet<string>;
  /** The process that was judged. */
  readonly instance: string;
  /** The time of the first word counts, as long as it is the same process that is judged. */
  readonly sinceMs: number;
  /** When the station was heard last, by this node's clock. */
  readonly heardMs: number;
  /** When the detector last said so. What was written or heard after that it may not know. */
  readonly toldMs: number;
  /** This node hears others, and enough of them (E1): only then does the verdict count. */
  readonly proven: boolean;
  /** The path between the two is broken, and its silence here says little. */
  readonly brokenPath: { readonly untilMs: number; readonly renews: boolean } | undefined;
}

/** By pathKey. BOUNDED by the stations that the detector was told to watch. */
export type Verdicts = ReadonlyMap<string, WeighedVerdict>;

interface Telling {
  readonly verdicts: Verdicts;
  readonly neighbours: Neighbours;
  readonly linked: boolean;
  readonly interfaces: readonly InterfaceFacts[];
}

/** Told again every second while it lasts. */
export function onVerdict(
  { verdicts, neighbours, linked, interfaces }: Telling,
  verdict: Verdict,
  now: number,
): Verdicts {
  // Told before the detector knew that the cable is out.
  if (linked && !hasCarrier(interfaces, verdict.interface)) return verdicts;
  const key = pathKey(verdict.node, verdict.interface);
  const instance = instanceOf(neighbours, verdict.node);
  const before = verdicts.get(key);
  const goesOn = before?.instance === instance && before.kind === verdict.kind;
  return new Map(verdicts).set(key, {
    ...verdict,
    addresses: new Set(verdict.addresses),
    instance,
    sinceMs: goesOn ? before.sinceMs : now,
    heardMs: now - verdict.quietMs,
    toldMs: now,
    proven: false,
    brokenPath: undefined,
  });
}

/** What was found there says nothing any more once the own cable was out: the detector forgets its stations as well. By pathKey. */
export function withCarrier<T>(found: ReadonlyMap<string, T>, live: readonly InterfaceFacts[]): ReadonlyMap<string, T> {
  const kept = [...found].filter(([key]) => hasCarrier(live, pathOf(key).ownInterface));
  return kept.length === found.size ? found : new Map(kept);
}

interface Weighing {
  readonly verdicts: Verdicts;
  readonly brokenPaths: BrokenPaths;
  readonly neighbours: Neighbours;
  readonly peers: PeersState;
  readonly judging: boolean;
  readonly apiUp: boolean;
}

/** Forgets what is no longer told and weighs the rest. The same map where nothing has changed; cheap while there is none, which is nearly always. */
export function weigh(state: Weighing, now: number): Verdicts {
  const { verdicts, neighbours, brokenPaths } = state;
  if (verdicts.size === 0) return verdicts;
  const kept = new Map<string, WeighedVerdict>();
  let changed = false;
  for (const [key, one] of verdicts) {
    // Another process than the one that was judged holds nothing of what that one held, and must be judged itself.
    const isCurrent = now - one.toldMs <= VERDICT_MS && instanceOf(neighbours, one.node) === one.instance;
    const proven = isCurrent && isProven(state, one, now);
    const brokenPath = isCurrent ? silenceOf(state, one.node, brokenPaths.get(key), now) : undefined;
    const isSame =
      one.proven === proven &&
      one.brokenPath?.untilMs === brokenPath?.untilMs &&
      one.brokenPath?.renews === brokenPath?.renews;
    if (isCurrent) kept.set(key, isSame ? one : { ...one, proven, brokenPath });
    changed ||= !isCurrent || !isSame;
  }
  return changed ? kept : verdicts;
}

/** Where nobody else could take from it, it is left alone until then, as long as its Lease says that its process runs. */
function silenceOf(
  state: Weighing,
  node: string,
  path: BrokenPath | undefined,
  now: number,
): WeighedVerdict["brokenPath"] {
  if (path === undefined) return undefined;
  return { untilMs: path.untilMs, renews: isFresh(state, node) && !hasMissedRenewal(state.peers, node, now) };
}

/** Its Lease is fresh by the word of an API server that is there now. */
function isFresh({ judging, apiUp, neighbours }: Weighing, node: string): boolean {
  return judging && apiUp && neighbours.get(node)?.lease === "fresh";
}

/**
 * Whoever hears the judged node itself has proven its hearing. Otherwise another station must have answered. While the judged Lease is
 * fresh, so that both sides of a split act by one API server, only the side that sees more than half of the stations that count may take;
 * where no third one counts, that Lease must miss a renewal. That takes up to 7 s; judged sooner, addresses would move whenever the API server is slow
 * for a moment. More frequent renewals would shorten it, at the API server's cost. And a node that dies within 10 s after another one, where the two
 * leave no majority, is found when the first Lease has run out.
 */
function isProven(state: Weighing, verdict: WeighedVerdict, now: number): boolean {
  const { node, seen, stations } = verdict;
  if (!isUnreachable(verdict)) return true;
  if (isDeaf(verdict)) return false;
  if (!isAlone(verdict)) {
    if (!isFresh(state, node) || seen * 2 > stations) return true;
  }
  return stations <= 2 && hasMissedRenewal(state.peers, node, now);
}

/** Whether nothing at all is heard from the node: the verdict then needs witnesses, and covers all its addresses. */
export function isUnreachable({ kind, isKernelUnknown }: WeighedVerdict): boolean {
  return kind === "gone" || (kind === "silent" && isKernelUnknown === true);
}

/** Nobody answers this node. */
function isAlone({ seen, beside }: WeighedVerdict): boolean {
  return seen + beside <= 1;
}

/** And somebody beside the judged one should have. */
function isDeaf(verdict: WeighedVerdict): boolean {
  return isAlone(verdict) && verdict.stations > 2;
}

/** Own interfaces on which this node hears nobody: verdicts that it may not act on, and what it has found without one. */
export function isolatedOn(state: HearingState & { readonly verdicts: Verdicts }): readonly string[] {
  const told = Object.entries(hearingTold(state)).flatMap(([name, hears]) => (hears ? [] : [name]));
  const alone = [...state.verdicts.values()].filter((one) => one.kind === "gone" && isDeaf(one));
  return [...new Set([...told, ...alone.map((one) => one.interface)])].sort();
}
