/** The holder role: the record names this node, and it is announcing the address. It continues, or hands over. */
import { isDrainedAndReplaceable } from "../candidates/order.ts";
import type { ExclusionReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { claimAddress, handOverTo } from "./api-calls.ts";
import { bestSuccessor, ownCandidate } from "./candidate-order.ts";
import { type ElectionContext, isDueElseWake, stopAnnouncing } from "./context.ts";
import { handOverReason } from "./hand-over.ts";
import { considerVoluntaryMove } from "./voluntary-moves.ts";

export function runHolderRole(context: ElectionContext): void {
  const { state, placement } = context;
  if (state.pendingRead !== undefined || state.record === undefined) return;
  const { exclusion } = placement.eligibility;
  trackDeselection(context);
  if (exclusion !== undefined) {
    const next = bestSuccessor(context);
    if (next !== undefined) handOverTo(context, next, handOverReason(exclusion));
    else if (shouldWithdrawWithoutSuccessor(exclusion) && !isWaitingForJoiningNode(context))
      stopAnnouncing(context, "not-candidate");
  } else if (context.view.handingOverAll) {
    // This node is shutting down and marks its Lease as leaving. Other nodes take over by themselves when they see that
    // mark, so wait a moment before handing over. Without a successor, keep announcing until the process exits.
    const next = bestSuccessor(context);
    if (next !== undefined && isDueElseWake(context, context.view.leavingPublishedMs + TIMES.leavingGraceMs))
      handOverTo(context, next, "hand-over-shutdown");
  } else if (state.highestEpoch > state.record.epoch && state.announcing !== undefined) {
    // The epoch went backwards, so etcd was restored. Rewrite the record with a new highest epoch.
    claimAddress(context, state.announcing, "taken-back");
  } else if (!handOverIfExcludedOrDrained(context) && !handOverIfRequested(context)) considerVoluntaryMove(context);
}

function trackDeselection({ state, placement, now }: ElectionContext): void {
  const { announcing } = state;
  const isDeselected = placement.eligibility.exclusion === "node-selector";
  if (announcing !== undefined && isDeselected !== (announcing.deselectedMs !== undefined))
    state.announcing = { ...announcing, deselectedMs: isDeselected ? now : undefined };
}

/**
 * An edit of a selector or of labels can select nodes whose speakers are outside the layer 2 group. Their Leases are
 * hidden until they have joined, so a deselected holder waits for them.
 */
function isWaitingForJoiningNode(context: ElectionContext): boolean {
  const sinceMs = context.state.announcing?.deselectedMs;
  return (
    sinceMs !== undefined &&
    context.placement.excluded().some(({ reason }) => reason === "no-speaker" || reason === "speaker-lease-expired") &&
    !isDueElseWake(context, sinceMs + TIMES.joinWaitMs)
  );
}

/**
 * Hands over at once to the candidate that a user named in the move-to annotation, unless it is isolated, or is drained
 * while another candidate is not. A speaker that reconnects to the API server may carry out a move that was cancelled
 * meanwhile.
 */
function handOverIfRequested(context: ElectionContext): boolean {
  if (!context.placement.candidates.has(context.state.moveTo ?? "")) return false;
  const requested = bestSuccessor(
    context,
    (candidate) =>
      candidate.node === context.state.moveTo &&
      !candidate.isolated &&
      !isDrainedAndReplaceable(candidate, context.placement.candidates.values()),
  );
  if (requested !== undefined) handOverTo(context, requested, "hand-over-asked");
  return requested !== undefined;
}

/**
 * Handles a node that gets the exclude-from-external-load-balancers label or the drained annotation while it announces
 * the address, often ahead of maintenance. This node hands over at once to a candidate with a lower `lastResort`, and
 * keeps the address if there is none. A candidate that appears later gets the address only after the usual delay for
 * moves to a preferred node.
 */
function handOverIfExcludedOrDrained(context: ElectionContext): boolean {
  const { announcing } = context.state;
  const lastResort = ownCandidate(context)?.lastResort ?? 0;
  if (announcing === undefined || announcing.lastResort === lastResort) return false;
  const next = bestSuccessor(context);
  if (lastResort > announcing.lastResort && next !== undefined && next.lastResort < lastResort && !next.isolated) {
    handOverTo(
      context,
      next,
      context.placement.eligibility.isDrained ? "hand-over-drained" : "hand-over-not-candidate",
    );
    return true;
  }
  context.state.announcing = { ...announcing, lastResort };
  return false;
}

/**
 * Whether to stop announcing although no other node can take over. An operator's decision about the node (a selector,
 * label or taint) is always obeyed. A mere fault is no reason to stop while traffic may still flow. If the address is
 * configured on this node, the kernel replies for it anyway, so stopping costs nothing and lets the record show that
 * Berth does not announce the address.
 */
function shouldWithdrawWithoutSuccessor(exclusion: ExclusionReason): boolean {
  return (
    exclusion === "node-selector" ||
    exclusion === "exclude-label" ||
    exclusion === "out-of-service" ||
    exclusion === "answered-by-kernel"
  );
}
