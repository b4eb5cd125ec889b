/**
 * Keeps this node's copy of the holder record up to date from watch events, reads and the results of its own writes.
 */
import { requestedMoveTarget, type VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { assertNever } from "../../../lib/runtime/errors.ts";
import { TIMES } from "../times.ts";
import { backOffApiCalls, requestRead } from "./api-calls.ts";
import { type ElectionContext, endTask, isRecordedHolder, reannounce, stopAnnouncing } from "./context.ts";
import type { AddressState } from "./state.ts";
import { initialAddressState } from "./state.ts";
import type { ReadResult, WriteResult } from "./types.ts";
import { countVoluntaryMove } from "./voluntary-moves.ts";

/**
 * Handles a watch event or the response to a write. An epoch lower than the known one may come from a lagging server or
 * a restored etcd, so it only triggers a read.
 */
export function onVirtualIPObserved(
  context: ElectionContext,
  vip: VirtualIP,
  source: AddressState["recordSource"] = "watch",
): void {
  if (vip.meta.uid !== context.state.uid) {
    resetForRecreatedObject(context, vip);
    return;
  }
  if (epochOf(vip) < (context.state.record?.epoch ?? 0)) {
    requestRead(context, "lower-epoch");
    return;
  }
  applyVirtualIP(context, vip, source);
}

export function onReadResult(context: ElectionContext, id: number, result: ReadResult): void {
  const { state } = context;
  const pendingRead = state.pendingRead;
  if (pendingRead === undefined || pendingRead.id !== id) return;
  switch (result.kind) {
    case "failed":
      backOffApiCalls(context);
      state.pendingRead = { ...pendingRead, id: 0, failed: true };
      // A peer probed the address, and this node could not read the record to confirm that it is still the holder.
      // Without the API server, it cannot rule out that clients have learned another node's MAC, so it announces again.
      if (pendingRead.reason === "peer-probed" && !pendingRead.failed) reannounceIfHolder(context);
      return;
    case "gone":
      state.pendingRead = undefined;
      onObjectGone(context);
      return;
    case "found":
      if (result.vip.meta.uid !== state.uid) {
        resetForRecreatedObject(context, result.vip);
        return;
      }
      if (epochOf(result.vip) < (state.record?.epoch ?? 0) && state.recordSeenMs >= pendingRead.sinceMs) {
        // The higher epoch arrived after the read was sent, so the response is merely out of date. Read again.
        state.pendingRead = { ...pendingRead, id: 0, sinceMs: context.now };
        return;
      }
      state.pendingRead = undefined;
      applyVirtualIP(context, result.vip, "response");
      if (pendingRead.reason === "peer-announced") reannounceIfHolder(context);
      return;
    default:
      assertNever(result);
  }
}

export function onWriteResult(context: ElectionContext, epoch: number, result: WriteResult): void {
  const { state } = context;
  if (state.task.kind === "write" && state.task.epoch === epoch) endTask(context);
  switch (result.kind) {
    case "ok":
      state.failures = 0;
      state.retryAtMs = Math.min(state.retryAtMs, context.now);
      // A late response about an earlier object with the same name. Its record no longer applies.
      if (result.vip.meta.uid !== state.uid) return;
      onVirtualIPObserved(context, result.vip, "response");
      if (state.handOver?.epoch === epoch) state.handOver = { ...state.handOver, writtenByThisNode: true };
      return;
    case "refused":
    case "unknown":
      // Drop the intended write, and decide again after a fresh read.
      backOffApiCalls(context);
      requestRead(context, "refresh");
      return;
    default:
      assertNever(result);
  }
}

/** Copies the object into the state, including a record with a lower epoch that a read has confirmed. */
function applyVirtualIP(context: ElectionContext, vip: VirtualIP, source: AddressState["recordSource"]): void {
  const { state } = context;
  const previous = state.record;
  state.resourceVersion = vip.meta.resourceVersion;
  state.deleting = vip.meta.deletionTimestamp !== undefined;
  state.conditions = vip.conditions;
  state.record = vip.holder;
  state.moveTo = requestedMoveTarget(vip);
  state.highestEpoch = Math.max(state.highestEpoch, epochOf(vip));
  if (source === "response") state.recordSource = source;
  if (previous?.epoch === vip.holder?.epoch) return;
  state.recordSource = source;
  state.recordSeenMs = context.now;
  // Earlier failures concerned the old record, and must not delay the take-over of an unannounced address.
  state.failures = 0;
  state.handOver = undefined;
  // If this node began announcing long before the record named it, its announcements are over, and another node may
  // since have attracted the clients unnoticed.
  if (state.unrecorded !== undefined && context.now >= state.unrecorded.sinceMs + TIMES.trustAnnouncementMs)
    reannounceIfHolder(context);
  // If a read shows the same failed process under another epoch, the watch had missed that record, as it does after an
  // etcd restore. The take-over then continues: clients already use this node, and the holder may never learn of that.
  const isSameHolder =
    source === "response" && vip.holder?.mac === previous?.mac && vip.holder?.instance === previous?.instance;
  state.unrecorded = isSameHolder && state.unrecorded ? { ...state.unrecorded, epoch: epochOf(vip) } : undefined;
  state.preferredCandidates = [];
  state.fault = undefined;
  countVoluntaryMove(context);
  reportIfDeclaredUnreachable(context, previous);
  // The record has reached the epoch of the pending write, whichever node wrote it, so the response no longer matters.
  if (state.task.kind === "write" && epochOf(vip) >= state.task.epoch) endTask(context);
  // If the new record names a successor, and this node as the previous holder (`from`), a hand-over begins: this node
  // keeps announcing until it sees the successor announce.
  if (
    state.announcing === undefined ||
    isRecordedHolder(context) ||
    vip.holder?.from !== context.view.node ||
    vip.holder.node === ""
  )
    return;
  state.handOver = {
    to: vip.holder.node,
    epoch: vip.holder.epoch,
    untilMs: context.now + TIMES.handOverTimeoutMs,
    writtenByThisNode: false,
  };
  // The successor's announcement may already have arrived while this node was writing the record.
  if (state.announcerDuringWrite === vip.holder.node) stopAnnouncing(context, "successor-heard");
}

/**
 * Reports that a peer took the address because it found this node unreachable, although this node was running. If this
 * process recently stalled, the peer was right, so nothing is reported.
 */
function reportIfDeclaredUnreachable(context: ElectionContext, previous: AddressState["record"]): void {
  const { record } = context.state;
  if (
    previous === undefined ||
    record === undefined ||
    !context.view.acting ||
    context.now < context.view.stalledMs + TIMES.stallBacklogMs
  )
    return;
  const isOwn =
    previous.node === context.view.node && (previous.instance === context.view.instance || context.view.adopted);
  if (!isOwn || record.node === context.view.node || record.reason !== "holder-unreachable") return;
  context.effects.push({ type: "declared-unreachable", by: record.node, interface: previous.interface });
}

/** The VirtualIP was recreated, possibly for another Service. Stop announcing and discard the old object's state. */
function resetForRecreatedObject(context: ElectionContext, vip: VirtualIP): void {
  stopAnnouncing(context, "uid-changed");
  // Keep `withdrawnGeneration`. It is needed to tell when the worker has stopped replying.
  const { withdrawnGeneration } = context.state;
  Object.assign(context.state, initialAddressState(vip, context.now), {
    withdrawnGeneration,
    lastRequestId: context.state.lastRequestId,
  });
}

/** The VirtualIP no longer exists. The watch will report that too, which removes this address's state. */
function onObjectGone(context: ElectionContext): void {
  stopAnnouncing(context, "deleted");
  context.state.record = undefined;
  context.state.deleting = true;
}

function reannounceIfHolder(context: ElectionContext): void {
  if (isRecordedHolder(context)) reannounce(context);
}

function epochOf(vip: VirtualIP): number {
  return vip.holder?.epoch ?? 0;
}
