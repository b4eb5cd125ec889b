/**
 * Takes over an address from a holder that has failed or is shutting down. This node announces first, and writes itself
 * into the record afterwards. If several nodes do so, the one that the record finally names keeps the address.
 */
import type { MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { canWriteRecord, claimAddress, nextEpoch, requestRead } from "./api-calls.ts";
import type { ElectionContext, LocalInterface } from "./context.ts";
import { startAnnouncing, stopAnnouncing } from "./context.ts";

/**
 * Starts announcing before the record names this node. If the holder is shutting down, `from` is its name. Such a
 * holder keeps announcing until it sees this node's announcement. If the holder failed, `from` is "".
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

/**
 * If the holder's node has failed, announces first and writes the record afterwards. If the holder is running and only
 * this address is unresponsive, there is time to write the record first.
 */
export function takeOverNow(context: ElectionContext, iface: LocalInterface, reason: MoveReason): void {
  if (reason === "holder-address-silent" && canWriteRecord(context)) {
    claimAddress(context, iface, reason);
    return;
  }
  // A pending read of the record would decide whether this node may announce again. That no longer matters, because
  // this node is about to announce anyway. Only refresh this node's copy once the API server responds.
  if (context.state.pendingRead !== undefined) {
    context.state.pendingRead = undefined;
    requestRead(context, "refresh");
  }
  announceBeforeRecord(context, iface, reason);
  recordTakeOver(context);
}

/**
 * Writes the record for an address that this node already announces, by compare-and-set, as soon as the API server
 * allows.
 */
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
  // If the recorded holder has announced since the take-over, it is alive after all, and keeps the address. A holder
  // that is shutting down gets a grace period, since it announces until it sees this node do so.
  const holderAliveAfterMs = unrecorded.from === "" ? unrecorded.sinceMs : unrecorded.sinceMs + TIMES.inFlightGraceMs;
  if (lastAnnouncer !== undefined && lastAnnouncer.node === record?.node && lastAnnouncer.atMs >= holderAliveAfterMs) {
    stopAnnouncing(context, "record-names-other");
    return;
  }
  claimAddress(context, announcing, unrecorded.reason, unrecorded.from);
}
