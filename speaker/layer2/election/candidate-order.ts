/**
 * Queries on the candidates for an address. Two kinds are passed over: one that is skipped for a while after a
 * hand-over to or from it went wrong, and one that is unresponsive according to this node's failure detector.
 */
import { bestCandidates, type Candidate, type CandidateFilter, rankOf } from "../candidates/order.ts";
import { FRAMES_PER_SECOND } from "../outgoing/announcer.ts";
import { TIMES } from "../times.ts";
import { type ElectionContext, scheduleWake } from "./context.ts";
import type { AddressState } from "./state.ts";

/** The best candidate that is another node, is responsive, is not being skipped, and passes the filter. */
export function bestSuccessor(context: ElectionContext, filter?: CandidateFilter): Candidate | undefined {
  return bestSuccessors(context, 1, filter)[0];
}

/** The first `limit` such candidates, best first. */
export function bestSuccessors(
  context: ElectionContext,
  limit: number,
  filter: CandidateFilter = () => true,
): readonly Candidate[] {
  const isResponsive = responsiveFilter(context, context.view.node);
  const isSkipped = ({ node }: Candidate): boolean =>
    context.state.skippedNodes.some((entry) => entry.node === node && entry.untilMs > context.now);
  return bestCandidates(
    context.placement,
    limit,
    (candidate) => filter(candidate) && isResponsive(candidate) && !isSkipped(candidate),
  );
}

/** Passes the candidates other than `exceptNode` and those that the failure detector has declared failed. */
export function responsiveFilter(context: ElectionContext, exceptNode: string): CandidateFilter {
  // Verdicts are kept per local interface. If this node is no longer a candidate itself, take the interface on which it
  // still announces the address, or else the one that it would use.
  const interfaceName =
    ownCandidate(context)?.interface ??
    context.state.announcing?.interface ??
    context.placement.eligibility.usable[0]?.interface;
  const leftOut = new Set([exceptNode]);
  // After an "addresses" verdict, the candidate is still up.
  for (const verdict of context.view.verdicts.values())
    if (verdict.interface === interfaceName && verdict.actionable && verdict.kind !== "addresses")
      leftOut.add(verdict.node);
  return (candidate) => !leftOut.has(candidate.node);
}

export function ownCandidate(context: ElectionContext): Candidate | undefined {
  return context.placement.candidates.get(context.view.node);
}

/**
 * When an address needs a new holder, an isolated node lets the other candidates take it. One of them announces it
 * within 10 s, however long ago this node's port broke. That limit needs a working API server and a segment of at most
 * about thirty hosts. On a larger segment, a node takes longer to notice that it is isolated.
 */
export function isIsolated(context: ElectionContext): boolean {
  return ownCandidate(context)?.isolated === true;
}

/**
 * This node's zero-based position among the responsive candidates other than `exceptNode`; -1 if it is not one of them.
 */
export function ownRankWithout(context: ElectionContext, exceptNode: string): number {
  return rankOf(context.placement, context.view.node, responsiveFilter(context, exceptNode));
}

/**
 * This node's rank for an address without a holder. If any candidate has connectivity, those without it are left out.
 *
 * For `TIMES.startupSettleMs` after this node began probing, candidates whose connectivity is unknown are still
 * included. All nodes begin probing when the cluster's first address is created, and each learns its own result a
 * moment before it sees the others' results in their Leases. It would otherwise rank itself first.
 */
export function ownRankForUnheldAddress(context: ElectionContext): number {
  const isResponsive = responsiveFilter(context, "");
  const sinceMs =
    context.view.connectivity.get(ownCandidate(context)?.interface ?? "")?.sinceMs ?? Number.NEGATIVE_INFINITY;
  const isSettling = context.now < sinceMs + TIMES.startupSettleMs;
  const isConnected: CandidateFilter = (candidate) =>
    (candidate.hasConnectivity === true || (isSettling && candidate.hasConnectivity === undefined)) &&
    isResponsive(candidate);
  const anyIsConnected = context.placement.candidates.values().some(isConnected);
  return rankOf(context.placement, context.view.node, anyIsConnected ? isConnected : isResponsive);
}

/**
 * Whether `node` can take one more address and still announce it within `TIMES.announceBudgetMs`, given the rate limit
 * on announcements and the hand-overs to it that are in progress. If not, schedules a retry.
 */
export function hasAnnounceBudget(context: ElectionContext, node: string): boolean {
  if ((context.view.handOversInFlight.get(node) ?? 0) < (TIMES.announceBudgetMs * FRAMES_PER_SECOND) / 1_000)
    return true;
  scheduleWake(context, context.now + TIMES.announceBudgetMs / 2);
  return false;
}

/**
 * The node that this address is moving to; undefined if no hand-over is in progress. That is the successor while this
 * node hands the address over, and `ownNode` just after this node received it. The results for all addresses are
 * counted in `view.handOversInFlight`.
 */
export function handOverTarget(
  { announcing, handOver, task, unrecorded, record }: AddressState,
  ownNode: string,
  now: number,
): string | undefined {
  if (announcing === undefined) return undefined;
  const previousHolder = unrecorded?.from ?? (record?.node === ownNode ? record.from : "");
  if (previousHolder !== "" && now < announcing.sinceMs + TIMES.announceBudgetMs) return ownNode;
  // `handOver` is set once the record names the successor. Until then, `task` is the write that will name it.
  return handOver?.to ?? (task.kind === "write" && task.action === "hand-over" ? task.to : undefined);
}
