/**
 * Planned moves (election.md section 8): the record names the successor, and the one before answers until it hears it. A node that leaves says so
 * in its Lease, one write for all its addresses (F5): each is announced at once by the first in line, the leaver falls silent as it hears that,
 * and the records follow. With a slow API server a record for each would come too late for most.
 */
import type { Placement } from "../candidates/place.ts";
import { type ExclusionReason, lacksEndpoint, type MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { claimAddress, handOverTo, releaseAddress } from "./calls.ts";
import {
  type ElectionContext,
  isDueElseWake,
  isWithdrawalConfirmed,
  type LocalInterface,
  stopAnnouncing,
} from "./draft.ts";
import type { SpeakerView } from "./inputs.ts";
import { bestSuccessor, hasAnnounceBudget, ownCandidate, ownRankWithout } from "./line.ts";
import type { AddressState } from "./state.ts";
import { announceBeforeRecord, recordTakeOver } from "./unrecorded.ts";

/**
 * Begins to answer what the record's holder is about to leave. False when that is not this node's to do. Where the first in line has a fresh Lease and no
 * process that runs, the address is silent for 30 to 60 ms, until the next record stands.
 */
export function takeOverFromLeavingNode(context: ElectionContext, iface: LocalInterface): boolean {
  const { state, view } = context;
  const { record, lastAnnouncer } = state;
  const peer = view.peers.get(record?.node ?? "");
  if (record === undefined || peer?.speaker?.leaving !== true || peer.lease !== "fresh" || record.node === view.node)
    return false;
  if (state.skippedNodes.some((skipped) => skipped.node === record.node && skipped.untilMs > context.now)) return false;
  if (
    !view.hasApi ||
    view.shutdownRequested ||
    state.deleting ||
    state.pendingRead !== undefined ||
    ownRankWithout(context, record.node) !== 0
  )
    return false;
  // Somebody else has it already, and the record will say so; if it does not, that one has given up or gone.
  const isTaken =
    lastAnnouncer !== undefined && lastAnnouncer.node !== record.node && lastAnnouncer.atMs >= state.recordSeenMs;
  if (isTaken && !isDueElseWake(context, lastAnnouncer.atMs + TIMES.trustAnnouncementMs)) return false;
  // Who was stopped sees a backlog: the node may have left, and come back, long ago.
  if (
    !isDueElseWake(context, view.stalledMs + TIMES.stallBacklogMs) ||
    state.task.kind === "write" ||
    !hasAnnounceBudget(context, view.node)
  )
    return true;
  announceBeforeRecord(context, iface, "hand-over-shutdown", record.node);
  recordTakeOver(context);
  return true;
}

/**
 * The node that was said to leave announces, or answers a question: for a moment that was under way. One that announces after that goes on, and its
 * Lease speaks of the past, as in a store that was put back. False when this says nothing of it: somebody else was heard, or a late answer.
 */
export function handleFrameFromLeavingNode(
  context: ElectionContext,
  owner: string,
  how: "announcement" | "answer",
): boolean {
  const { state } = context;
  if (state.unrecorded === undefined || state.unrecorded.from !== owner) return false;
  if (context.now < state.unrecorded.sinceMs + TIMES.inFlightGraceMs) return true;
  if (how === "answer") return false;
  stopAnnouncing(context, "record-names-other");
  state.skippedNodes = [...state.skippedNodes, { node: owner, untilMs: context.now + TIMES.skipNodeMs }];
  return true;
}

/** This process ends, and a candidate was heard to announce the address: it has it, whatever the record says yet. */
export function isTakenOverDuringShutdown(context: ElectionContext, owner: string): boolean {
  const { view, placement, state } = context;
  const isHandingToAnother =
    state.task.kind === "write" && state.task.action === "hand-over" && state.task.to !== owner;
  return (
    view.shutdownRequested &&
    !isHandingToAnother &&
    owner !== view.node &&
    placement.ordered.some((candidate) => candidate.node === owner)
  );
}

/** Whoever announced it when this process ended writes the record; a write of this one would only stand in its way. */
export function shouldLetNewHolderWrite(context: ElectionContext): boolean {
  const { lastAnnouncer, recordSeenMs, announcing } = context.state;
  if (
    !context.view.shutdownRequested ||
    announcing !== undefined ||
    lastAnnouncer === undefined ||
    lastAnnouncer.node === context.view.node
  )
    return false;
  return lastAnnouncer.atMs >= recordSeenMs && !isDueElseWake(context, lastAnnouncer.atMs + TIMES.trustAnnouncementMs);
}

/** The record names the successor, this node answers until it hears it, or until the time is over (section 8). */
export function continueHandOver(context: ElectionContext): void {
  const { state } = context;
  const handOver = state.handOver;
  if (handOver === undefined || !isDueElseWake(context, handOver.untilMs)) return;
  stopAnnouncing(context, "hand-over-timeout");
  state.skippedNodes = [...state.skippedNodes, { node: handOver.to, untilMs: context.now + TIMES.skipNodeMs }];
  const iface = ownCandidate(context);
  // Whoever hears nobody does not hear its successor either, which does hear others (E1).
  if (iface?.isolated === true) return;
  const next = bestSuccessor(context);
  if (next !== undefined && (iface === undefined || context.view.handingOverAll))
    handOverTo(context, next, context.view.handingOverAll ? "hand-over-shutdown" : "hand-over-not-candidate");
  // A leaving node without a next one has it until it ends. Not from one that has named itself: that one would again, and both answer each time.
  else if (iface !== undefined && (handOver.writtenByThisNode || !context.view.handingOverAll))
    claimAddress(context, iface, "taken-back");
}

/** Holder by record, unable to hold: hands on, or says that nobody holds. A predecessor that still answers gets time to take it back. */
export function declineAddress(context: ElectionContext): void {
  const { state } = context;
  const from = state.record?.from ?? "";
  if (from !== "" && from !== context.view.node && !isDueElseWake(context, state.recordSeenMs + TIMES.declineDelayMs))
    return;
  if (state.pendingRead !== undefined && state.pendingRead.reason !== "after-withdrawal") return;
  if (state.task.kind !== "none") state.task = { kind: "none" };
  if (!isWithdrawalConfirmed(context)) return;
  const next = bestSuccessor(context);
  const { exclusion } = context.placement.eligibility;
  const reason = context.view.handingOverAll ? "hand-over-shutdown" : handOverReason(exclusion);
  if (next !== undefined) handOverTo(context, next, reason);
  // Without an endpoint nobody could hold it. Released, it would move to the first in line whenever its only pod restarts.
  else if (context.view.handingOverAll || !lacksEndpoint(exclusion)) releaseAddress(context, "holder-not-candidate");
}

export function handOverReason(exclusion: ExclusionReason | undefined): MoveReason {
  return exclusion === "local-endpoint-terminating" || requiresImmediateWithdrawal(exclusion)
    ? "hand-over-no-endpoint"
    : "hand-over-not-candidate";
}

/**
 * No traffic could be carried: answering would only draw it here (F12). The successor waits until it is named. If the first in line claimed as soon as
 * it saw the endpoint go, the median gap would be 30 ms instead of 51, and the longest no shorter (simulated, 20 runs). And records and endpoints
 * come by different watches: whoever is behind with endpoints would take what has just moved.
 */
export function requiresImmediateWithdrawal(exclusion: ExclusionReason | undefined): boolean {
  return exclusion === "no-service" || lacksEndpoint(exclusion);
}

/** Whether a leaving node is done with the address: silent by the worker's word, nothing under way, or nobody to hand it to. */
export function isReadyForShutdown(state: AddressState, placement: Placement, view: SpeakerView): boolean {
  if (state.task.kind === "write" || state.handOver !== undefined) return false;
  if (state.announcing === undefined) return view.appliedGeneration >= state.withdrawnGeneration;
  return !placement.ordered.some((candidate) => candidate.node !== view.node);
}
