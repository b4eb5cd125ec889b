/**
 * Voluntary moves: the holder hands the address over although it could keep it, because the pool prefers another node
 * or the holder's node has a fault.
 *
 * Every move breaks open connections, so the delay before a voluntary move doubles each time. This backoff never delays
 * the take-over of an address that is not being announced.
 */

import { backoffMs } from "../../../lib/rate/backoff.ts";
import { AGENT_RESTART_MS } from "../../eligibility/node.ts";
import { type Candidate, type CandidateFilter, isDrainedAndReplaceable } from "../candidates/order.ts";
import { type FaultReason, isVoluntary } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { handOverTo } from "./api-calls.ts";
import { bestSuccessor, bestSuccessors, ownCandidate } from "./candidate-order.ts";
import { type ElectionContext, isDueElseWake } from "./context.ts";
import type { PreferredCandidate } from "./state.ts";

/** Several candidates are tracked, so that a flapping one cannot hide a stable one behind it. */
const MAX_PREFERRED_CANDIDATES = 3;

/** Called for a holder that is still eligible. Hands over if there is a better node and the delay has passed. */
export function considerVoluntaryMove(context: ElectionContext): void {
  const own = ownCandidate(context);
  if (own === undefined) return;
  const isHealthy: CandidateFilter = (candidate) => !candidate.demoted;
  const healthy = mustLeaveNotReadyNode(context) ? bestSuccessor(context, isHealthy) : undefined;
  if (healthy !== undefined) {
    handOverTo(context, healthy, "hand-over-node-not-ready");
    return;
  }
  // The address moves to a node that is drained or has the exclude label only if this node is isolated.
  const isEligible: CandidateFilter = (candidate) =>
    isHealthy(candidate) && (own.isolated || candidate.lastResort <= own.lastResort);
  const fault = announcingInterfaceFault(context) ?? isolationFault(context, own);
  handOverIfFaultPersists(context, fault, fault && bestSuccessor(context, isEligible));
  // Only if no operation is in progress, such as the write for a hand-over that was just started.
  if (context.state.task.kind === "none") handOverIfOtherPreferred(context, own, isEligible);
}

/**
 * Kubernetes' node controller marks the Node as not Ready first, and its pods next. Their endpoints are then removed
 * and the node drops their traffic. So an address with externalTrafficPolicy Local can either move now without an
 * outage, or a moment later with one. The end of an API server outage can also cause this move: all Nodes are then
 * NotReady, and another may become Ready before the holder's does.
 *
 * Other addresses move only if kube-proxy has stopped too, as it does with k3s. The node's rules then no longer follow
 * the endpoints. A Node takes 40 s or more to turn NotReady, so these moves need no delay of their own.
 */
function mustLeaveNotReadyNode({ placement: { eligibility }, view }: ElectionContext): boolean {
  return !eligibility.isReady && (eligibility.isLocal || view.hasProxyStopped);
}

/**
 * Handles faults that break traffic but leave the node eligible. If no other node is healthy, the holder stays, because
 * the router may be what failed. The delay before the move starts only once another node is healthy: when the router
 * recovers, another node may notice a moment before the holder, which must not cause a move.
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
  // Every move waits a short time, in case the fault clears or appears on other nodes too. After a recent voluntary
  // move, the backoff applies as well.
  const { count, atMs } = recentVoluntaryMoves(context);
  const notBeforeMs = count === 0 ? 0 : atMs + voluntaryBackoffMs(count - 1);
  if (isDueElseWake(context, Math.max(state.fault.sinceMs + faultDelayMs(fault), notBeforeMs)))
    handOverTo(context, next, fault);
}

/**
 * The fault, if any, of the interface on which this node announces the address. The `fault` in this node's `Candidate`
 * cannot be used, because it describes the node's best interface, which may be a different one.
 */
function announcingInterfaceFault(context: ElectionContext): FaultReason | undefined {
  return context.placement.eligibility.usable.find((usable) => usable.interface === context.state.announcing?.interface)
    ?.fault;
}

/**
 * Reports a fault if no host has replied to this node since it began announcing the address. The other nodes then
 * cannot have received anything from it as the holder. They declare a holder failed only if it has replied to them
 * before, so they will not take over. This node must therefore hand over by itself.
 *
 * If other nodes have seen it announce, the decision is theirs. They detect the failure in a third of a second, and in
 * a network partition they take over only on the side with a majority of the hosts. A hand-over by the isolated node
 * would move addresses even when no side has a majority.
 */
function isolationFault(context: ElectionContext, own: Candidate): FaultReason | undefined {
  const { announcing } = context.state;
  if (announcing === undefined || !own.isolated || own.interface !== announcing.interface) return undefined;
  const lastReplyMs = context.view.connectivity.get(announcing.interface)?.lastReplyMs;
  return lastReplyMs !== undefined && lastReplyMs < announcing.sinceMs ? "hand-over-isolated" : undefined;
}

/**
 * Network plugins set NetworkUnavailable whenever their agent starts, although traffic flows. That must not cause a
 * move, so this fault has to last longer than the others.
 */
function faultDelayMs(fault: FaultReason): number {
  if (fault === "hand-over-agent-not-ready") return AGENT_RESTART_MS;
  return fault === "hand-over-network-unavailable" ? TIMES.voluntaryBackoffMs : TIMES.faultSettleMs;
}

/**
 * Hands over to a preferred node once it has been a candidate for the whole backoff, without interruption or a speaker
 * restart.
 *
 * If the user chose this holder with the move-to annotation, the address stays until the record changes or the node is
 * drained. The record's reason, "hand-over-asked", marks that choice. The choice is therefore forgotten if the record
 * is rewritten after a speaker crash. Checking the annotation instead would survive a crash, but would also pin an
 * address that happens to return to that node months later.
 */
function handOverIfOtherPreferred(context: ElectionContext, own: Candidate, isEligible: CandidateFilter): void {
  const { state } = context;
  if (
    state.record?.reason === "hand-over-asked" &&
    !isDrainedAndReplaceable(own, context.placement.candidates.values())
  )
    return;
  const preferred = bestSuccessors(
    context,
    MAX_PREFERRED_CANDIDATES,
    (candidate) => isPreferred(candidate, own) && isEligible(candidate),
  );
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
 * Increments the count of voluntary moves if the reason in a newly received record is a voluntary one. Every speaker
 * sees every record, so the next holder has the count too. A restarted speaker starts from zero, so one move may come
 * early. Storing the count in the record would survive restarts, but would add a field that means nothing to users.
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
  return backoffMs({ minMs: TIMES.voluntaryBackoffMs, maxMs: TIMES.voluntaryBackoffMaxMs }, moves);
}
