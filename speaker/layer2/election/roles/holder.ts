/** The holder role: the holder record names this node and it is announcing the address. It continues, or hands over. */
import { mustStayDrained } from "../../candidates/order.ts";
import type { ExclusionReason } from "../../reasons.ts";
import { TIMES } from "../../times.ts";
import { claimAddress, handOverTo } from "../api-calls.ts";
import { availableSuccessors, bestSuccessor, ownCandidate } from "../candidate-order.ts";
import { type ElectionContext, isDueElseWake, stopAnnouncing } from "../context.ts";
import { handOverReason } from "../hand-over.ts";
import { considerVoluntaryMove } from "../voluntary-moves.ts";

export function runHolderRole(context: ElectionContext): void {
  const { state, placement } = context;
  if (state.pendingRead !== undefined || state.record === undefined) return;
  const { exclusion } = placement.eligibility;
  const next = bestSuccessor(context);
  if (exclusion !== undefined) {
    if (next !== undefined) handOverTo(context, next, handOverReason(exclusion));
    else if (shouldWithdrawWithoutSuccessor(exclusion)) stopAnnouncing(context, "not-candidate");
  } else if (context.view.handingOverAll) {
    // Peers that see the leaving mark in the Lease take over by themselves, so give them time first. Without a
    // successor, keep announcing until the process exits.
    if (next !== undefined && isDueElseWake(context, context.view.leavingPublishedMs + TIMES.leavingGraceMs))
      handOverTo(context, next, "hand-over-shutdown");
  } else if (state.highestEpoch > state.record.epoch && state.announcing !== undefined) {
    claimAddress(context, state.announcing, "taken-back");
  } else if (!handOverIfExcludedOrDrained(context) && !handOverIfRequested(context)) considerVoluntaryMove(context);
}

/** Hands over at once to the node in the move-to annotation, if that node is eligible. */
function handOverIfRequested(context: ElectionContext): boolean {
  const to = availableSuccessors(context).find(
    (candidate) =>
      candidate.node === context.state.moveTo &&
      !candidate.isolated &&
      !mustStayDrained(candidate, context.placement.ordered),
  );
  if (to !== undefined) handOverTo(context, to, "hand-over-asked");
  return to !== undefined;
}

/**
 * If the node got the exclude label or was drained while announcing, often ahead of maintenance, hands over at once to
 * a candidate that ranks better in that respect. If there is none the address stays, and a candidate that appears later
 * gets it by a voluntary move.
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
 * An operator's decision about the node is obeyed even without a successor. A mere fault does not stop announcements
 * while traffic may still flow. If the kernel replies for the address by itself, withdrawing costs nothing and lets the
 * record show that no speaker announces it.
 */
function shouldWithdrawWithoutSuccessor(exclusion: ExclusionReason): boolean {
  return (
    exclusion === "node-selector" ||
    exclusion === "exclude-label" ||
    exclusion === "out-of-service" ||
    exclusion === "answered-by-kernel"
  );
}
