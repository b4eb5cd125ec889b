/**
 * Stores the failure detector's verdicts, and decides which ones this node may act on. The main thread judges only here
 * whether a verdict is outdated: `isCurrent` for the peer as a whole, and `appliesToAddress` for one of its addresses.
 *
 * A node with a dead port sees every peer as gone, and must not take over their addresses. The replies of witnesses
 * (detector/witnesses.ts) show whether this node is still connected.
 *
 * Limits:
 * - If only one IP family fails between two nodes, addresses move back and forth.
 * - Berth misses a switch port that has link but has dropped all frames since the speaker started.
 * - If an address is announced on two networks, Berth detects a failure on only one of them.
 * - Without IPv6 link-local addresses on the nodes, IPv6 addresses move after a speaker crash only once the Lease
 *   expires.
 */

import { hasMissedRenewal, type PeersState } from "../../lease/peer-leases.ts";
import { hasCarrier, type InterfaceInfo } from "../candidates/interfaces.ts";
import type { Verdict } from "../detector/types.ts";
import { VERDICT_TTL_MS } from "../detector/types.ts";
import type { BrokenPath, BrokenPaths } from "./broken-paths.ts";
import { type ConnectivityState, connectivityToPublish } from "./connectivity.ts";
import { pathKey } from "./path.ts";
import { type Peers, peerInstance } from "./peers.ts";

/** A verdict on one peer as seen through one interface, and whether this node may act on it. */
export interface EvaluatedVerdict extends Omit<Verdict, "addresses" | "sinceLastReplyMs"> {
  /** The unresponsive addresses. If the node is gone, all its addresses are affected regardless of this set. */
  readonly addresses: ReadonlySet<string>;
  /** The ID of the peer's speaker process that the verdict is about. */
  readonly instance: string;
  /** When this kind of verdict was first reported for this process. */
  readonly sinceMs: number;
  /** When the peer last replied, on this node's clock. */
  readonly lastReplyMs: number;
  /**
   * When the detector last reported the verdict. It may be outdated if an address has moved or been announced since.
   */
  readonly reportedMs: number;
  /** Enough other hosts reply to this node to rule out a local fault. Only then does the verdict count. */
  readonly actionable: boolean;
  /**
   * Set if the path to the peer seems broken (broken-paths.ts), so that missing replies do not show that it is dead.
   */
  readonly brokenPath: { readonly untilMs: number; readonly isRenewingLease: boolean } | undefined;
}

/** Keyed by peer and local interface (see pathKey). Bounded by the hosts that the detector probes. */
export type Verdicts = ReadonlyMap<string, EvaluatedVerdict>;

interface VerdictState {
  readonly verdicts: Verdicts;
  readonly peers: Peers;
  readonly linksLoaded: boolean;
  readonly interfaces: readonly InterfaceInfo[];
}

/** Stores a verdict. The detector repeats it every second while it applies. */
export function onVerdict(
  { verdicts, peers, linksLoaded, interfaces }: VerdictState,
  verdict: Verdict,
  now: number,
): Verdicts {
  // The detector reported this before it learned of the carrier loss.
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
    lastReplyMs: now - verdict.sinceLastReplyMs,
    reportedMs: now,
    actionable: false,
    brokenPath: undefined,
  });
}

interface EvaluationState {
  readonly verdicts: Verdicts;
  readonly brokenPaths: BrokenPaths;
  readonly peers: Peers;
  readonly peerLeases: PeersState;
  /** This node sees its own Lease renewals in its watch, so the age of other Leases is meaningful. */
  readonly canEvaluateLeases: boolean;
  readonly apiUp: boolean;
}

/**
 * Drops expired verdicts and re-evaluates the rest. Returns the same map if nothing changed. Cheap when there are no
 * verdicts, which is almost always.
 */
export function evaluateVerdicts(state: EvaluationState, now: number): Verdicts {
  const { verdicts, peers, brokenPaths } = state;
  if (verdicts.size === 0) return verdicts;
  const kept = new Map<string, EvaluatedVerdict>();
  let changed = false;
  for (const [key, verdict] of verdicts) {
    if (!isCurrent(verdict, peers, now)) continue;
    const actionable = isActionable(state, verdict, now);
    const brokenPath = brokenPathDelay(state, verdict.node, brokenPaths.get(key), now);
    const isSame =
      verdict.actionable === actionable &&
      verdict.brokenPath?.untilMs === brokenPath?.untilMs &&
      verdict.brokenPath?.isRenewingLease === brokenPath?.isRenewingLease;
    kept.set(key, isSame ? verdict : { ...verdict, actionable, brokenPath });
    changed ||= !isSame;
  }
  return changed || kept.size < verdicts.size ? kept : verdicts;
}

/** A verdict expires unless it is repeated, and does not carry over to a new speaker process on the node. */
function isCurrent(verdict: EvaluatedVerdict, peers: Peers, now: number): boolean {
  return now - verdict.reportedMs <= VERDICT_TTL_MS && peerInstance(peers, verdict.node) === verdict.instance;
}

/**
 * Whether the verdict says anything about this address of the peer. `heldAtMs` is when this node saw the peer's record
 * or its last announcement. A verdict from before then does not count, since the speaker may have restarted. If the
 * peer's node is alive, the verdict covers only the addresses that were probed.
 *
 * This check has a gap. The detector runs in another thread and learns of a new record a moment later, so a verdict
 * that it reports in between passes the check, and can count for up to a second.
 */
export function appliesToAddress(verdict: EvaluatedVerdict, address: string, heldAtMs: number): boolean {
  return verdict.reportedMs > heldAtMs && (isUnreachable(verdict) || verdict.addresses.has(address));
}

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

/** The Lease is fresh according to an API server that is currently reachable. */
function hasFreshLease({ canEvaluateLeases, apiUp, peers }: EvaluationState, node: string): boolean {
  return canEvaluateLeases && apiUp && peers.get(node)?.lease === "fresh";
}

/**
 * Whether this node may act on the verdict. If the peer's kernel or speaker still replies at all, this node is
 * evidently connected. Otherwise a witness must have replied. If the peer's Lease is fresh, the network may be
 * partitioned with both sides reaching the API server. This node may then act only if it sees more than half of the
 * voters.
 *
 * If this node and the peer are the only voters, neither has a majority. This node then waits for the peer to miss a
 * Lease renewal, which takes up to 7 s by default. Acting sooner would move addresses whenever the API server is briefly
 * slow, and more frequent renewals would add API load.
 *
 * A dead node stays a voter until its Lease expires. If a second node dies in that time, the survivors may
 * have no majority. They then act on the second failure only when the first node's Lease expires.
 */
function isActionable(state: EvaluationState, verdict: EvaluatedVerdict, now: number): boolean {
  const { node, reachableVoters, voters } = verdict;
  if (!isUnreachable(verdict)) return true;
  if (isLocallyIsolated(verdict)) return false;
  if (!hasNoWitness(verdict)) {
    if (!hasFreshLease(state, node) || reachableVoters * 2 > voters) return true;
  }
  return voters <= 2 && hasMissedRenewal(state.peerLeases, node, now);
}

/**
 * Whether nothing at all is received from the peer. A `silent` verdict counts too if this node cannot probe the peer's
 * kernel. Such a verdict needs witnesses, and covers all the peer's addresses.
 */
export function isUnreachable({ kind, isKernelUnknown }: EvaluatedVerdict): boolean {
  return kind === "gone" || (kind === "silent" && isKernelUnknown === true);
}

/** No other host replies to this node. */
function hasNoWitness({ reachableVoters, reachableNonVoters }: EvaluatedVerdict): boolean {
  return reachableVoters + reachableNonVoters <= 1;
}

/** No host replies, although a voter other than the failed peer was probed. */
function isLocallyIsolated(verdict: EvaluatedVerdict): boolean {
  return hasNoWitness(verdict) && verdict.voters > 2;
}

/**
 * The local interfaces on which no host replies, according to the connectivity check or to verdicts without witnesses.
 */
export function isolatedInterfaces(state: ConnectivityState & { readonly verdicts: Verdicts }): readonly string[] {
  const withoutConnectivity = Object.entries(connectivityToPublish(state)).flatMap(([name, connected]) =>
    connected ? [] : [name],
  );
  const unwitnessed = [...state.verdicts.values()].filter(
    (verdict) => verdict.kind === "gone" && isLocallyIsolated(verdict),
  );
  return [...new Set([...withoutConnectivity, ...unwitnessed.map((verdict) => verdict.interface)])].sort();
}
