/**
 * Voluntary moves: the holder (the node that announces an address) hands the address over although it could keep it,
 * because the pool prefers another node or the holder's node has a fault.
 *
 * Every move breaks open connections, so the delay before a voluntary move doubles each time. This backoff never delays
 * the take-over of an address that is not being announced.
 */
import { type Candidate, mustStayDrained } from "../candidates/order.ts";
import { type FaultReason, isVoluntary } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { handOverTo } from "./api-calls.ts";
import { availableSuccessors, ownCandidate } from "./candidate-order.ts";
import { type ElectionContext, isDueElseWake } from "./context.ts";
import type { PreferredCandidate } from "./state.ts";

/** Several candidates are tracked, so that a flapping one cannot hide a stable one behind it. */
const MAX_PREFERRED_CANDIDATES = 3;

/** Called for a holder that is still eligible. Hands over if there is a better node and the delay has passed. */
export function considerVoluntaryMove(context: ElectionContext): void {
  const own = ownCandidate(context);
  if (own === undefined) return;
  const healthy = availableSuccessors(context).filter((candidate) => !candidate.demoted);
  if (healthy[0] !== undefined && isAboutToLoseEndpoints(context)) {
    handOverTo(context, healthy[0], "hand-over-node-not-ready");
    return;
  }
  // Do not move to a node that ranks lower because of the exclude label or a drain, unless this node is isolated.
  const eligible = own.isolated ? healthy : healthy.filter((candidate) => candidate.lastResort <= own.lastResort);
  handOverIfFaultPersists(context, announcingInterfaceFault(context) ?? isolationFault(context, own), eligible[0]);
  if (context.state.task.kind === "none") handOverIfOtherPreferred(context, own, eligible);
}

/**
 * The node controller marks the Node as not Ready first, and its pods next. Their endpoints are then removed and the
 * node drops their traffic. So an address with externalTrafficPolicy Local can either move now without a gap, or a
 * moment later with one. An API server outage also causes this move: afterwards all Nodes are NotReady, some for longer
 * than others.
 */
function isAboutToLoseEndpoints(context: ElectionContext): boolean {
  return context.placement.eligibility.isLocal && !context.placement.eligibility.isReady;
}

/**
 * Handles faults that break traffic but leave the node eligible. If no other node is healthy, the holder stays, because
 * the router may be what failed. The timer does not run in that case either: when the router recovers, one node notices
 * a moment before the others.
 */
function handOverIfFaultPersists(
  context: ElectionContext,
  fault: FaultReason | undefined,
  next: Candidate | undefined,
): void {
  const { state } = context;
  if (fault === undefined || next === undefined) {
    state.fault = undefined;
    return;
  }
  if (state.fault?.reason !== fault) state.fault = { reason: fault, sinceMs: context.now };
  // The first move waits only for the fault to clear or to show on other nodes too. Later moves also use the backoff.
  const { count, atMs } = recentVoluntaryMoves(context);
  const notBeforeMs = count === 0 ? 0 : atMs + voluntaryBackoffMs(count - 1);
  if (isDueElseWake(context, Math.max(state.fault.sinceMs + faultDelayMs(fault), notBeforeMs)))
    handOverTo(context, next, fault);
}

/** The address may be announced on an interface other than the best one, which is the one that peers evaluate. */
function announcingInterfaceFault(context: ElectionContext): FaultReason | undefined {
  return context.placement.eligibility.usable.find((usable) => usable.interface === context.state.announcing?.interface)
    ?.fault;
}

/**
 * Reports a fault if no host has replied to this node since it began announcing the address. No peer can have seen it
 * announce, and the failure detector never declares a node failed that it has not seen.
 *
 * If peers have seen it announce, the decision is theirs: they detect the failure in a third of a second and apply the
 * majority rule for partitions. A record written by the isolated node would move addresses even when no side has a
 * majority.
 */
function isolationFault(context: ElectionContext, own: Candidate): FaultReason | undefined {
  const { announcing } = context.state;
  if (announcing === undefined || !own.isolated || own.interface !== announcing.interface) return undefined;
  const heardMs = context.view.connectivity.get(announcing.interface)?.lastReplyMs;
  return heardMs !== undefined && heardMs < announcing.sinceMs ? "hand-over-isolated" : undefined;
}

/**
 * Network plugins set NetworkUnavailable whenever their agent starts, although traffic flows. That must not cause a
 * move.
 */
function faultDelayMs(fault: FaultReason): number {
  return fault === "hand-over-network-unavailable" ? TIMES.voluntaryBackoffMs : TIMES.faultSettleMs;
}

/**
 * Hands over to a preferred node once it has been a candidate for the whole backoff, without a gap or a speaker
 * restart.
 *
 * A holder that the user chose counts as preferred until the record changes or the node is drained. Relying on the
 * move-to annotation instead would survive a crash, but could not distinguish it from a return to that node months
 * later.
 */
function handOverIfOtherPreferred(context: ElectionContext, own: Candidate, candidates: readonly Candidate[]): void {
  const { state } = context;
  if (state.record?.reason === "hand-over-asked" && !mustStayDrained(own, context.placement.ordered)) return;
  const preferred = candidates.filter((candidate) => isPreferred(candidate, own)).slice(0, MAX_PREFERRED_CANDIDATES);
  state.preferredCandidates = preferred.map((candidate): PreferredCandidate => {
    const known = state.preferredCandidates.find(
      (previous) => previous.node === candidate.node && previous.instance === candidate.instance,
    );
    return known ?? { node: candidate.node, instance: candidate.instance, sinceMs: context.now };
  });
  const waitMs = voluntaryBackoffMs(recentVoluntaryMoves(context).count);
  const index = state.preferredCandidates.findIndex((entry) => isDueElseWake(context, entry.sinceMs + waitMs));
  const target = preferred[index];
  // Wait for a better candidate that is at least halfway through its delay. Otherwise two nodes that appear together
  // would cause two moves.
  const isBest = state.preferredCandidates.findIndex((entry) => context.now >= entry.sinceMs + waitMs / 2) === index;
  if (target !== undefined && isBest) handOverTo(context, target, "hand-over-preferred");
}

/** Compares by drain and exclude label first, then by the pool's preference. */
function isPreferred(candidate: Candidate, own: Candidate): boolean {
  return candidate.lastResort === own.lastResort
    ? candidate.preference > own.preference
    : candidate.lastResort < own.lastResort;
}

/**
 * Counts the move in the new record if it was voluntary. Every speaker sees every record, so the next holder has the
 * count too. A restarted speaker starts from zero, so one move may come early. Storing the count in the record would
 * survive restarts, but would add a field that means nothing to users.
 */
export function countVoluntaryMove(context: ElectionContext): void {
  if (isVoluntary(context.state.record?.reason ?? ""))
    context.state.voluntaryMoves = { count: recentVoluntaryMoves(context).count + 1, atMs: context.now };
}

function recentVoluntaryMoves(context: ElectionContext): { readonly count: number; readonly atMs: number } {
  const { voluntaryMoves } = context.state;
  return context.now - voluntaryMoves.atMs < TIMES.voluntaryBackoffResetMs
    ? voluntaryMoves
    : { count: 0, atMs: voluntaryMoves.atMs };
}

function voluntaryBackoffMs(moves: number): number {
  return Math.min(TIMES.voluntaryBackoffMs * 2 ** moves, TIMES.voluntaryBackoffMaxMs);
}
