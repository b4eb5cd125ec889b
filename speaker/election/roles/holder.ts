/** The record names this node, and it answers: it goes on, or hands over (election.md section 8). */
import { mustStayDrained } from "../../candidates/order.ts";
import type { ExclusionReason } from "../../reasons.ts";
import { TIMES } from "../../times.ts";
import { considerVoluntaryMove } from "../by-choice.ts";
import { claimAddress, handOverTo } from "../calls.ts";
import { type ElectionContext, isDueElseWake, stopAnnouncing } from "../draft.ts";
import { handOverReason } from "../hand-over.ts";
import { availableSuccessors, bestSuccessor, ownCandidate } from "../line.ts";

export function runHolderRole(context: ElectionContext): void {
  const { state, placement } = context;
  if (state.pendingRead !== undefined || state.record === undefined) return;
  const { exclusion } = placement.eligibility;
  const next = bestSuccessor(context);
  if (exclusion !== undefined) {
    if (next !== undefined) handOverTo(context, next, handOverReason(exclusion));
    else if (shouldWithdrawWithoutSuccessor(exclusion)) stopAnnouncing(context, "not-candidate");
  } else if (context.view.handingOverAll) {
    // Without a successor the address is answered until the process ends. All who have seen the mark in the Lease start by themselves.
    if (next !== undefined && isDueElseWake(context, context.view.leavingPublishedMs + TIMES.leavingGraceMs))
      handOverTo(context, next, "hand-over-shutdown");
  } else if (state.highestEpoch > state.record.epoch && state.announcing !== undefined) {
    claimAddress(context, state.announcing, "taken-back");
  } else if (!handOverIfExcludedOrDrained(context) && !handOverIfRequested(context)) considerVoluntaryMove(context);
}

/** At once, as long as that node may have it. */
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
 * The exclude label, or the mark of a drain, came while this node answered, often before maintenance: it hands over at once to whoever may answer without it. Where nobody
 * may it stays, and who comes later gets the address by choice.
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
 * What somebody decided about the node is obeyed; what only happens to it silences nobody while traffic is carried. Where the
 * kernel answers, a silent speaker takes nothing from anybody, and the record can say that nobody announces the address.
 */
function shouldWithdrawWithoutSuccessor(exclusion: ExclusionReason): boolean {
  return (
    exclusion === "node-selector" ||
    exclusion === "exclude-label" ||
    exclusion === "out-of-service" ||
    exclusion === "answered-by-kernel"
  );
}
