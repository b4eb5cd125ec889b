/**
 * The named role: the record names this node, but it is not announcing. It has either only just been named, or has
 * stopped temporarily. It starts announcing, or declines by passing the address to another candidate.
 */

import type { Holder } from "../../../lib/model/virtual-ip.ts";
import { type Candidate, rankOf } from "../candidates/order.ts";
import { forwardingFromMs } from "../peers/cluster-link.ts";
import { TIMES } from "../times.ts";
import { advancePendingRead, claimAddress, requestRead } from "./api-calls.ts";
import { bestSuccessor, ownCandidate } from "./candidate-order.ts";
import { announceAsHolder, deferredSuccessor, type ElectionContext, isDueElseWake } from "./context.ts";
import { declineAddress, shouldLetNewHolderWrite } from "./hand-over.ts";
import { startProbe } from "./probe.ts";

export function runNamedRole(context: ElectionContext): void {
  const { state, placement } = context;
  const { record } = state;
  if (record === undefined || shouldLetNewHolderWrite(context)) return;
  const iface = ownCandidate(context);
  if (iface === undefined) {
    declineAddress(context);
    return;
  }
  // A node that is shutting down cannot hand over without the API server, so it resumes unless a peer has the address.
  const mustResume = !context.view.hasApi && state.pendingRead?.reason === "after-withdrawal";
  if (context.view.handingOverAll && !mustResume && bestSuccessor(context) !== undefined) {
    declineAddress(context);
    return;
  }
  if (state.pendingRead !== undefined) {
    if (state.pendingRead.reason === "after-withdrawal") resumeWithoutApi(context);
    return;
  }
  if (deferredSuccessor(context) !== undefined) {
    // The wait is short, because an unannounced address is worse than a needless move.
    const latestMs = context.view.clusterLink.sinceMs + TIMES.startupSettleMs;
    if (isDueElseWake(context, Math.min(forwardingFromMs(context.view, iface.interface), latestMs)))
      startProbe(context, "after-link-loss");
    return;
  }
  // The epoch went backwards, so etcd was restored. Probe, and then rewrite the record with a new highest epoch.
  if (state.highestEpoch > record.epoch) {
    startProbe(context, "taken-back");
    return;
  }
  const recordedInterface = placement.eligibility.usable.find(
    (usable) => usable.interface === record.interface && usable.mac === record.mac,
  );
  if (recordedInterface === undefined) {
    // Rewrite the record with an interface that is still usable.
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
  // The address went unannounced for a long time because it had no endpoints. Check that no other host has started to
  // use it, unless a previous holder (`from`) is handing it over.
  if (state.idleEndedMs !== undefined && record.from === "") {
    startProbe(context, "after-idle");
    return;
  }
  // The record already existed when this process started. The previous speaker on this node had the address, so it has
  // not moved. Mark the epoch as reported, so that no event about a move is emitted. Still announce the address,
  // because the previous speaker may have stopped doing so.
  if (record.instance !== context.view.instance && state.recordSource === "start")
    state.reportedEpoch = Math.max(state.reportedEpoch, record.epoch);
  announceAsHolder(context, recordedInterface);
}

/**
 * Whether this node should decline because it is isolated and the next candidate is not. The node that wrote the record
 * did not know about the isolation yet.
 *
 * This node declines only an address that it has not announced yet.
 */
function shouldDeclineAsIsolated(context: ElectionContext, iface: Candidate, record: Holder): boolean {
  const isNew = record.instance === context.view.instance && record.epoch > context.state.reportedEpoch;
  return isNew && iface.isolated && context.view.hasApi && bestSuccessor(context)?.isolated === false;
}

/**
 * Whether the record came from a watch event just after this process stalled. Such an event may have been queued during
 * the stall, so it may be arbitrarily old.
 */
function mayRecordBeStale(context: ElectionContext): boolean {
  const { recordSource, recordSeenMs } = context.state;
  const { stalledMs } = context.view;
  return recordSource !== "response" && recordSeenMs >= stalledMs && recordSeenMs <= stalledMs + TIMES.stallBacklogMs;
}

/**
 * This node stopped announcing, and the API server is too slow or unavailable to confirm the record. After a delay that
 * grows with its rank, it probes the address, and resumes if no other node replies.
 */
function resumeWithoutApi(context: ElectionContext): void {
  const { state } = context;
  const pendingRead = state.pendingRead;
  if (pendingRead === undefined || state.task.kind === "probe") return;
  if (context.view.hasApi && !pendingRead.failed) return;
  const rank = rankOf(context.placement, context.view.node);
  // A pseudo-random delay of under 50 ms, so that two nodes do not resume together.
  const jitterMs = (state.lastRequestId * 37 + rank * 13) % 50;
  if (isDueElseWake(context, pendingRead.sinceMs + (rank + 1) * TIMES.resumeRankDelayMs + jitterMs))
    startProbe(context, "resume-without-api");
}
