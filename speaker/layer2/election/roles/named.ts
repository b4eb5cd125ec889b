/**
 * The named role: the holder record names this node but it is not announcing, because it was only just named or
 * withdrew temporarily. It starts, resumes or declines.
 */
import type { Holder } from "../../../../lib/model/virtual-ip.ts";
import type { Candidate } from "../../candidates/order.ts";
import { TIMES } from "../../times.ts";
import { advancePendingRead, claimAddress, requestRead } from "../api-calls.ts";
import { bestSuccessor, ownCandidate } from "../candidate-order.ts";
import { announceAsHolder, type ElectionContext, isDueElseWake } from "../context.ts";
import { declineAddress, shouldLetNewHolderWrite } from "../hand-over.ts";
import { startProbe } from "../probe.ts";

export function runNamedRole(context: ElectionContext): void {
  const { state, placement } = context;
  const { record } = state;
  if (record === undefined || shouldLetNewHolderWrite(context)) return;
  const iface = ownCandidate(context);
  if (iface === undefined) {
    declineAddress(context);
    return;
  }
  if (context.view.handingOverAll && bestSuccessor(context) !== undefined) {
    declineAddress(context);
    return;
  }
  if (state.pendingRead !== undefined) {
    if (state.pendingRead.reason === "after-withdrawal") resumeWithoutApi(context);
    return;
  }
  if (state.highestEpoch > record.epoch) {
    startProbe(context, "taken-back");
    return;
  }
  const recordedInterface = placement.eligibility.usable.find(
    (usable) => usable.interface === record.interface && usable.mac === record.mac,
  );
  if (recordedInterface === undefined) {
    claimAddress(context, iface, "interface-changed");
    return;
  }
  if (mayRecordBeStale(context)) {
    requestRead(context, "after-withdrawal");
    advancePendingRead(context);
    return;
  }
  if (shouldDeclineAsIsolated(context, iface, record)) {
    declineAddress(context);
    return;
  }
  if (state.idleEndedMs !== undefined && record.from === "") {
    startProbe(context, "after-idle");
    return;
  }
  // Inheriting the previous process's record is not reported as a move. The address is announced anyway, because that
  // process may have withdrawn it.
  if (record.instance !== context.view.instance && state.recordSource === "start")
    state.reportedEpoch = Math.max(state.reportedEpoch, record.epoch);
  announceAsHolder(context, recordedInterface);
}

/**
 * The record's writer did not yet know that this node is isolated, and the next candidate is not. Addresses that this
 * node has already announced are kept.
 */
function shouldDeclineAsIsolated(context: ElectionContext, iface: Candidate, record: Holder): boolean {
  const isNew = record.instance === context.view.instance && record.epoch > context.state.reportedEpoch;
  return isNew && iface.isolated && context.view.hasApi && bestSuccessor(context)?.isolated === false;
}

/** The record came from a watch event that was queued while this process was stalled, so it may be arbitrarily old. */
function mayRecordBeStale(context: ElectionContext): boolean {
  const { recordSource, recordSeenMs } = context.state;
  const { stalledMs } = context.view;
  return recordSource !== "answer" && recordSeenMs >= stalledMs && recordSeenMs <= stalledMs + TIMES.stallBacklogMs;
}

/**
 * This node withdrew, and the API server is unavailable or too slow. After a delay by rank it probes, and resumes if no
 * peer replies.
 */
function resumeWithoutApi(context: ElectionContext): void {
  const { state } = context;
  const pendingRead = state.pendingRead;
  if (pendingRead === undefined || state.task.kind === "probe") return;
  if (context.view.hasApi && !pendingRead.failed) return;
  const rank = context.placement.ordered.findIndex((candidate) => candidate.node === context.view.node);
  const jitterMs = (state.lastRequestId * 37 + rank * 13) % 50;
  if (isDueElseWake(context, pendingRead.sinceMs + (rank + 1) * TIMES.resumeRankDelayMs + jitterMs))
    startProbe(context, "resume-without-api");
}
