/** Answering before a record says so: of a node that is lost, or leaves. The record follows, and whoever it names in the end has the address. */
import type { MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { claimAddress, nextEpoch, requestRead } from "./calls.ts";
import type { ElectionContext, LocalInterface } from "./draft.ts";
import { startAnnouncing, stopAnnouncing } from "./draft.ts";

/**
 * Starts to answer what the wire says is lost, before any record says so (election.md section 5): the record follows, and whoever
 * it names in the end has it. `from` names a holder that is shutting down and announces until it hears this node.
 */
export function announceBeforeRecord(
  context: ElectionContext,
  iface: LocalInterface,
  reason: MoveReason,
  from = "",
): void {
  const { record } = context.state;
  if (record === undefined) return;
  context.state.unrecorded = { epoch: record.epoch, from, reason, sinceMs: context.now };
  startAnnouncing(context, iface, reason, nextEpoch(context));
}

/** A lost node's addresses are answered at once and recorded afterwards; a single address has the time to be recorded first. */
export function takeOverNow(context: ElectionContext, iface: LocalInterface, reason: MoveReason): void {
  if (reason === "holder-address-silent" && context.view.hasApi) {
    claimAddress(context, iface, reason);
    return;
  }
  // What was to be read was about a silence that has ended; the record is read when the API server answers again.
  if (context.state.pendingRead !== undefined) {
    context.state.pendingRead = undefined;
    requestRead(context, "write-outcome");
  }
  announceBeforeRecord(context, iface, reason);
  recordTakeOver(context);
}

/** Answered without a record: the record follows as soon as the API server takes it, by compare-and-set like any other. */
export function recordTakeOver(context: ElectionContext): void {
  const { state } = context;
  const { unrecorded, announcing, record, lastAnnouncer } = state;
  if (
    unrecorded === undefined ||
    announcing === undefined ||
    state.pendingRead !== undefined ||
    state.task.kind === "write"
  )
    return;
  // It is alive after all, and it has the record: an unrecorded holder loses to any (rule Y).
  const holderAliveAfterMs = unrecorded.from === "" ? unrecorded.sinceMs : unrecorded.sinceMs + TIMES.inFlightGraceMs;
  if (lastAnnouncer !== undefined && lastAnnouncer.node === record?.node && lastAnnouncer.atMs >= holderAliveAfterMs) {
    stopAnnouncing(context, "record-names-other");
    return;
  }
  claimAddress(context, announcing, unrecorded.reason, unrecorded.from);
}
