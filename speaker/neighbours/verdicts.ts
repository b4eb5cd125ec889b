/**
 * What the detector tells of others, kept until it has not been repeated for a while, and which of it this node may act on
 * (election.md section 4, hazard E1).
 */
import { hasCarrier, type InterfaceInfo } from "../candidates/interfaces.ts";
import type { Verdict } from "../detector/types.ts";
import { hasMissedRenewal, type PeersState } from "../lease/peers.ts";
import type { BrokenPath, BrokenPaths } from "./broken-paths.ts";
import { type ConnectivityState, connectivityToPublish } from "./hearing.ts";
import { type Peers, peerInstance } from "./neighbours.ts";
import { parsePathKey, pathKey } from "./path.ts";

/** The worker repeats a verdict every second; one that it does not repeat has ended with the plan that it was about. */
export const VERDICT_TTL_MS = 3_000;

/** A verdict on one node as seen through one interface, weighed against what this node may conclude. */
export interface EvaluatedVerdict extends Omit<Verdict, "addresses" | "quietMs"> {
  /** Those that it does not answer for; of a node that is gone all, whatever stands here. */
  readonly addresses: ReadonlySet<string>;
  /** The process that was judged. */
  readonly instance: string;
  /** The time of the first word counts, as long as it is the same process that is judged. */
  readonly sinceMs: number;
  /** When the station was heard last, by this node's clock. */
  readonly lastReplyMs: number;
  /** When the detector last said so. What was written or heard after that it may not know. */
  readonly reportedMs: number;
  /** This node hears others, and enough of them (E1): only then does the verdict count. */
  readonly actionable: boolean;
  /** The path between the two is broken, and its silence here says little. */
  readonly brokenPath: { readonly untilMs: number; readonly isRenewingLease: boolean } | undefined;
}

/** By pathKey. BOUNDED by the stations that the detector was told to watch. */
export type Verdicts = ReadonlyMap<string, EvaluatedVerdict>;

interface VerdictState {
  readonly verdicts: Verdicts;
  readonly peers: Peers;
  readonly linksLoaded: boolean;
  readonly interfaces: readonly InterfaceInfo[];
}

/** Told again every second while it lasts. */
export function onVerdict(
  { verdicts, peers, linksLoaded, interfaces }: VerdictState,
  verdict: Verdict,
  now: number,
): Verdicts {
  // Told before the detector knew that the cable is out.
  if (linksLoaded && !hasCarrier(interfaces, verdict.interface)) return verdicts;
  const key = pathKey(verdict.node, verdict.interface);
  const instance = peerInstance(peers, verdict.node);
  const before = verdicts.get(key);
  const continues = before?.instance === instance && before.kind === verdict.kind;
  return new Map(verdicts).set(key, {
    ...verdict,
    addresses: new Set(verdict.addresses),
    instance,
    sinceMs: continues ? before.sinceMs : now,
    lastReplyMs: now - verdict.quietMs,
    reportedMs: now,
    actionable: false,
    brokenPath: undefined,
  });
}

/** What was found there says nothing any more once the own cable was out: the detector forgets its stations as well. By pathKey. */
export function keepPathsWithCarrier<T>(
  byPath: ReadonlyMap<string, T>,
  interfaces: readonly InterfaceInfo[],
): ReadonlyMap<string, T> {
  const kept = [...byPath].filter(([key]) => hasCarrier(interfaces, parsePathKey(key).ownInterface));
  return kept.length === byPath.size ? byPath : new Map(kept);
}

interface EvaluationState {
  readonly verdicts: Verdicts;
  readonly brokenPaths: BrokenPaths;
  readonly peers: Peers;
  readonly peerLeases: PeersState;
  readonly canEvaluateLeases: boolean;
  readonly apiUp: boolean;
}

/** Forgets what is no longer told and weighs the rest. The same map where nothing has changed; cheap while there is none, which is nearly always. */
export function evaluateVerdicts(state: EvaluationState, now: number): Verdicts {
  const { verdicts, peers, brokenPaths } = state;
  if (verdicts.size === 0) return verdicts;
  const kept = new Map<string, EvaluatedVerdict>();
  let changed = false;
  for (const [key, verdict] of verdicts) {
    // Another process than the one that was judged holds nothing of what that one held, and must be judged itself.
    const isCurrent =
      now - verdict.reportedMs <= VERDICT_TTL_MS && peerInstance(peers, verdict.node) === verdict.instance;
    const actionable = isCurrent && isActionable(state, verdict, now);
    const brokenPath = isCurrent ? brokenPathDelay(state, verdict.node, brokenPaths.get(key), now) : undefined;
    const isSame =
      verdict.actionable === actionable &&
      verdict.brokenPath?.untilMs === brokenPath?.untilMs &&
      verdict.brokenPath?.isRenewingLease === brokenPath?.isRenewingLease;
    if (isCurrent) kept.set(key, isSame ? verdict : { ...verdict, actionable, brokenPath });
    changed ||= !isCurrent || !isSame;
  }
  return changed ? kept : verdicts;
}

/** Where nobody else could take from it, it is left alone until then, as long as its Lease says that its process runs. */
function brokenPathDelay(
  state: EvaluationState,
  node: string,
  path: BrokenPath | undefined,
  now: number,
): EvaluatedVerdict["brokenPath"] {
  if (path === undefined) return undefined;
  return {
    untilMs: path.untilMs,
    isRenewingLease: hasFreshLease(state, node) && !hasMissedRenewal(state.peerLeases, node, now),
  };
}

/** Its Lease is fresh by the word of an API server that is there now. */
function hasFreshLease({ canEvaluateLeases, apiUp, peers }: EvaluationState, node: string): boolean {
  return canEvaluateLeases && apiUp && peers.get(node)?.lease === "fresh";
}

/**
 * Whoever hears the judged node itself has proven its hearing. Otherwise another station must have answered. While the judged Lease is
 * fresh, so that both sides of a split act by one API server, only the side that sees more than half of the stations that count may take;
 * where no third one counts, that Lease must miss a renewal. That takes up to 7 s; judged sooner, addresses would move whenever the API server is slow
 * for a moment. More frequent renewals would shorten it, at the API server's cost. And a node that dies within 10 s after another one, where the two
 * leave no majority, is found when the first Lease has run out.
 */
function isActionable(state: EvaluationState, verdict: EvaluatedVerdict, now: number): boolean {
  const { node, seen, stations } = verdict;
  if (!isUnreachable(verdict)) return true;
  if (isLocallyIsolated(verdict)) return false;
  if (!hasNoWitness(verdict)) {
    if (!hasFreshLease(state, node) || seen * 2 > stations) return true;
  }
  return stations <= 2 && hasMissedRenewal(state.peerLeases, node, now);
}

/** Whether nothing at all is heard from the node: the verdict then needs witnesses, and covers all its addresses. */
export function isUnreachable({ kind, isKernelUnknown }: EvaluatedVerdict): boolean {
  return kind === "gone" || (kind === "silent" && isKernelUnknown === true);
}

/** Nobody answers this node. */
function hasNoWitness({ seen, beside }: EvaluatedVerdict): boolean {
  return seen + beside <= 1;
}

/** And somebody beside the judged one should have. */
function isLocallyIsolated(verdict: EvaluatedVerdict): boolean {
  return hasNoWitness(verdict) && verdict.stations > 2;
}

/** Own interfaces on which this node hears nobody: verdicts that it may not act on, and what it has found without one. */
export function isolatedInterfaces(state: ConnectivityState & { readonly verdicts: Verdicts }): readonly string[] {
  const withoutConnectivity = Object.entries(connectivityToPublish(state)).flatMap(([name, connected]) =>
    connected ? [] : [name],
  );
  const unwitnessed = [...state.verdicts.values()].filter(
    (verdict) => verdict.kind === "gone" && isLocallyIsolated(verdict),
  );
  return [...new Set([...withoutConnectivity, ...unwitnessed.map((verdict) => verdict.interface)])].sort();
}
