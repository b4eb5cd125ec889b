/**
 * Hand-overs. The holder writes the successor into the record, and keeps announcing until it sees the successor's
 * announcement.
 *
 * A node that is shutting down instead marks its Lease as leaving, which is one write for all its addresses. The first
 * candidate for each address announces it at once, the leaving node withdraws when it sees that, and the records are
 * written afterwards. With a slow API server, writing each record first would be too late for most addresses.
 */
import type { Candidate } from "../candidates/order.ts";
import type { Placement } from "../candidates/placement.ts";
import { hasRenewedSinceLinkChange } from "../peers/cluster-link.ts";
import { type ExclusionReason, lacksEndpoint, type MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { claimAddress, handOverTo, releaseAddress } from "./api-calls.ts";
import { bestSuccessor, hasAnnounceBudget, ownCandidate, ownRankWithout } from "./candidate-order.ts";
import {
  deferredSuccessor,
  type ElectionContext,
  endTask,
  isDueElseWake,
  isWithdrawalConfirmed,
  type LocalInterface,
  scheduleWake,
  stopAnnouncing,
} from "./context.ts";
import type { AddressState } from "./state.ts";
import { announceBeforeRecord, recordTakeOver } from "./take-over.ts";
import type { SpeakerView } from "./types.ts";

/**
 * Starts announcing an address whose holder is shutting down. Returns false if this node is not the one to do so, and
 * true if it is, even if it has to wait.
 *
 * This node may not be the first candidate, and that candidate's speaker may be dead while its Lease is still fresh.
 * The leaving node then waits in vain for an announcement, times out, and writes the next candidate into the record.
 * The address is unannounced for the 30 to 60 ms that this write takes to reach the next candidate.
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
  // If another node has already taken over, it should appear in the record soon. If it does not, it has given up or
  // failed, and this node takes over.
  const isTaken =
    lastAnnouncer !== undefined && lastAnnouncer.node !== record.node && lastAnnouncer.atMs >= state.recordSeenMs;
  if (isTaken && !isDueElseWake(context, lastAnnouncer.atMs + TIMES.trustAnnouncementMs)) return false;
  // Wait if this process stalled recently. The watch then delivers old events, so the holder may have left and returned
  // long ago. Also wait for a write in progress, and until the rate limit on announcements allows another address.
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
 * Handles an announcement or a probe reply from the leaving node that this node took over from. Just after the
 * take-over, such frames may have been in flight, and are ignored. A later announcement means that the node is staying
 * and its Lease is out of date, for example after etcd was restored, so this node withdraws.
 *
 * Returns false if the frame was not handled: it came from another node, or is a probe reply after the grace period.
 */
export function handleFrameFromLeavingNode(
  context: ElectionContext,
  senderNode: string,
  frameKind: "announcement" | "reply",
): boolean {
  const { state } = context;
  if (state.unrecorded === undefined || state.unrecorded.from !== senderNode) return false;
  if (context.now < state.unrecorded.sinceMs + TIMES.inFlightGraceMs) return true;
  if (frameKind === "reply") return false;
  stopAnnouncing(context, "record-names-other");
  state.skippedNodes = [...state.skippedNodes, { node: senderNode, untilMs: context.now + TIMES.skipNodeMs }];
  return true;
}

/**
 * Whether this process is shutting down and `senderNode`, which announced the address, is a candidate. If so, that node
 * has the address even if the record does not say so yet.
 */
export function isTakenOverDuringShutdown(context: ElectionContext, senderNode: string): boolean {
  const { view, placement, state } = context;
  const isHandingToAnother =
    state.task.kind === "write" && state.task.action === "hand-over" && state.task.to !== senderNode;
  return (
    view.shutdownRequested && !isHandingToAnother && senderNode !== view.node && placement.candidates.has(senderNode)
  );
}

/**
 * Whether this process is shutting down and another node has recently taken over the address. That node will write the
 * record, and a write from this node would only conflict with it.
 */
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

/**
 * The record names the successor and this node is still announcing. If the successor's announcement is not seen in
 * time, this node withdraws, skips that successor for a while, and either tries the next one or takes the address back.
 */
export function continueHandOver(context: ElectionContext): void {
  const { state } = context;
  const handOver = state.handOver;
  if (handOver === undefined || !isDueElseWake(context, handOver.untilMs)) return;
  stopAnnouncing(context, "hand-over-timeout");
  state.skippedNodes = [...state.skippedNodes, { node: handOver.to, untilMs: context.now + TIMES.skipNodeMs }];
  const iface = ownCandidate(context);
  // An isolated node cannot see its successor announce, so the timeout says nothing about the successor.
  if (iface?.isolated === true) return;
  const next = bestSuccessor(context);
  if (next !== undefined && (iface === undefined || context.view.handingOverAll))
    handOverTo(context, next, context.view.handingOverAll ? "hand-over-shutdown" : "hand-over-not-candidate");
  // Take the address back; a leaving node with no other successor keeps it until it exits. The exception is when this
  // node is leaving and the successor wrote the record itself. That successor is running and would take over again, so
  // the address would move back and forth, with both nodes announcing it.
  else if (iface !== undefined && (handOver.writtenByThisNode || !context.view.handingOverAll))
    claimAddress(context, iface, "taken-back");
}

/**
 * The record names this node, but this node cannot hold the address. It hands the address over, or else clears its name
 * from the record. The previous holder (`from`) may still be announcing, so it first gets time to take the address
 * back.
 */
export function declineAddress(context: ElectionContext): void {
  const { state } = context;
  const previousHolder = state.record?.from ?? "";
  if (
    previousHolder !== "" &&
    previousHolder !== context.view.node &&
    !isDueElseWake(context, state.recordSeenMs + TIMES.declineDelayMs)
  )
    return;
  if (state.pendingRead !== undefined && state.pendingRead.reason !== "after-withdrawal") return;
  endTask(context);
  if (!isWithdrawalConfirmed(context)) return;
  const next = bestSuccessor(context);
  if (deferHandOver(context, next)) return;
  // The API server may be gone with the interface. A write would then hang, and delay resuming when the link is back.
  if (state.pendingRead !== undefined && context.placement.eligibility.usable.length === 0) return;
  const { exclusion } = context.placement.eligibility;
  const reason = context.view.handingOverAll ? "hand-over-shutdown" : handOverReason(exclusion);
  if (next !== undefined) handOverTo(context, next, reason);
  // Without endpoints no node could hold the address, so this node stays in the record. Otherwise the address would
  // move to the first candidate whenever the Service's only pod restarts.
  else if (context.view.handingOverAll || !lacksEndpoint(exclusion)) releaseAddress(context, "holder-not-candidate");
}

/**
 * Keeps this node in the record while its cluster link is down, unless the successor still reaches the API server. If
 * the switch is rebooting, the address need not move. If only this node's cable is out, the successor takes over by
 * itself. When the link is back, this node probes the address to see whether the successor has it. Returns whether the
 * hand-over is deferred.
 */
function deferHandOver(context: ElectionContext, next: Candidate | undefined): boolean {
  const { state, view, placement } = context;
  const to = deferredSuccessor(context) ?? next;
  if (view.clusterLink.isUp || placement.eligibility.usable.length > 0 || view.handingOverAll) return false;
  if (to === undefined || state.record === undefined || hasRenewedSinceLinkChange(view, (next ?? to).node))
    return false;
  state.deferredHandOver = { epoch: state.record.epoch, to };
  // Poll, because a peer's Lease renewal does not trigger the election.
  scheduleWake(context, context.now + TIMES.peerRetryMs);
  return true;
}

export function handOverReason(exclusion: ExclusionReason | undefined): MoveReason {
  return exclusion === "local-endpoint-terminating" || requiresImmediateWithdrawal(exclusion)
    ? "hand-over-no-endpoint"
    : "hand-over-not-candidate";
}

/**
 * Whether the node could not deliver any traffic, so that announcing would only attract packets to drop.
 *
 * The address is then unannounced until the record names a successor. The first candidate could instead take it as soon
 * as it sees the holder's endpoint disappear, but that gains little: in 20 simulated runs the median outage fell from
 * 51 ms to 30 ms, and the longest was no shorter. It is also unsafe. Records and endpoints arrive through different
 * watches, so a node with outdated endpoints would take an address that has just moved.
 */
export function requiresImmediateWithdrawal(exclusion: ExclusionReason | undefined): boolean {
  return exclusion === "no-service" || lacksEndpoint(exclusion);
}

/**
 * Whether a node that is shutting down has finished with the address: no write or hand-over is in progress, and either
 * there is no other candidate or the withdrawal is confirmed.
 */
export function isReadyForShutdown(state: AddressState, placement: Placement, view: SpeakerView): boolean {
  if (state.task.kind === "write" || state.handOver !== undefined) return false;
  if (state.announcing === undefined) return view.appliedGeneration >= state.withdrawnGeneration;
  return !placement.candidates.keys().some((node) => node !== view.node);
}
