/**
 * The standby role: the holder record names another speaker or none. This node claims the address when it has no
 * working holder and this node's turn has come.
 */
import { findCondition } from "../../../../lib/model/conditions.ts";
import type { MoveReason } from "../../reasons.ts";
import { TIMES } from "../../times.ts";
import { claimAddress, handOverTo, releaseAddress } from "../api-calls.ts";
import {
  bestSuccessor,
  isIsolated,
  ownCandidate,
  ownRankForUnheldAddress,
  ownRankWithout,
} from "../candidate-order.ts";
import { type ElectionContext, isDueElseWake, isWithdrawalConfirmed, type LocalInterface } from "../context.ts";
import { takeOverFromLeavingNode } from "../hand-over.ts";
import {
  type DetectedFailure,
  detectedHolderFailure,
  holderFailureByLease,
  shouldDeferToHolderSegment,
} from "../holder-failure.ts";
import { startProbe } from "../probe.ts";
import { takeOverNow } from "../take-over.ts";

interface ClaimPlan {
  readonly reason: MoveReason;
  /** Until this time, higher-ranked candidates may claim the address. */
  readonly notBeforeMs: number;
  /** Probe first, because another host may still be announcing the address. */
  readonly probeFirst: boolean;
}

export function runStandbyRole(context: ElectionContext): void {
  const { state } = context;
  const iface = ownCandidate(context);
  const failure = iface === undefined ? undefined : detectedHolderFailure(context, iface);
  if (iface !== undefined && failure !== undefined) {
    takeOverFromFailedHolder(context, iface, failure);
    return;
  }
  if (iface !== undefined) promptResumedHolder(context, iface);
  if (iface !== undefined && takeOverFromLeavingNode(context, iface)) return;
  if (state.record?.node === context.view.node && (iface === undefined || context.view.handingOverAll)) {
    giveUpPreviousInstanceRecord(context);
    return;
  }
  const sinceMs = state.task.kind === "wait" ? state.task.sinceMs : context.now;
  const plan = state.pendingRead === undefined && iface !== undefined ? planClaim(context, sinceMs) : undefined;
  if (plan === undefined) {
    if (state.task.kind !== "write") state.task = { kind: "none" };
    return;
  }
  if (state.task.kind === "probe") return;
  if (state.task.kind !== "wait" || state.task.reason !== plan.reason)
    state.task = { kind: "wait", reason: plan.reason, sinceMs: context.now };
  if (!isDueElseWake(context, plan.notBeforeMs)) return;
  if (plan.probeFirst) startProbe(context, plan.reason);
  else if (iface !== undefined) claimAddress(context, iface, plan.reason);
}

/**
 * The recorded holder is alive, but another node announced the address last and has gone quiet. A holder that was
 * paused cannot learn that without the API server, and clients keep the other node's MAC. One probe makes it announce
 *.
 */
function promptResumedHolder(context: ElectionContext, iface: LocalInterface): void {
  const { state } = context;
  const { lastAnnouncer, record } = state;
  if (context.view.hasApi || lastAnnouncer === undefined || lastAnnouncer.holderPrompted === true) return;
  if (lastAnnouncer.node === record?.node || lastAnnouncer.atMs < state.recordSeenMs) return;
  if (!isDueElseWake(context, lastAnnouncer.atMs + TIMES.trustAnnouncementMs)) return;
  state.lastAnnouncer = { ...lastAnnouncer, holderPrompted: true };
  // The replies do not matter, so no task waits for them.
  state.lastRequestId += 1;
  context.effects.push({
    type: "probe",
    id: state.lastRequestId,
    address: state.address,
    interface: iface.interface,
    to: undefined,
  });
}

/** Why and when this node should claim the address; undefined if it should not. */
function planClaim(context: ElectionContext, sinceMs: number): ClaimPlan | undefined {
  const { record } = context.state;
  if (!context.view.hasApi || context.view.handingOverAll) return undefined;
  // No node announces a released address, because the withdrawal was confirmed first. A foreign host may, as before
  // first use.
  if (record === undefined) return planUnheldClaim(context, "first-holder", sinceMs);
  if (record.node === "") return planUnheldClaim(context, "holder-released", sinceMs);
  // The record names a previous speaker on this node. The kernel still forwards and connections are intact, so this
  // node is the best choice.
  if (record.node === context.view.node) return { reason: "same-node-restart", notBeforeMs: sinceMs, probeFirst: true };
  if (isIsolated(context)) return undefined;
  const reason = holderFailureByLease(context, record.node);
  if (reason === "holder-lease-expired" && shouldDeferToHolderSegment(context, record)) return undefined;
  const rank = ownRankWithout(context, record.node);
  return reason && { reason, notBeforeMs: sinceMs + rank * TIMES.leaseRankDelayMs, probeFirst: true };
}

function planUnheldClaim(context: ElectionContext, reason: MoveReason, sinceMs: number): ClaimPlan | undefined {
  const rank = ownRankForUnheldAddress(context);
  if (rank < 0) return undefined;
  // During a conflict only the first candidate keeps probing the foreign host.
  if (rank > 0 && findCondition(context.state.conditions, "Conflict")?.status === "True") return undefined;
  // Turns start after the settling time. Otherwise the first speaker to start would beat the first candidate.
  const notBeforeMs =
    Math.max(sinceMs, context.view.actingSinceMs + TIMES.startupSettleMs, connectivityKnownAtMs(context)) +
    rank * TIMES.leaseRankDelayMs;
  return { reason, notBeforeMs, probeFirst: true };
}

/**
 * Nodes only start listening when the first address exists, so wait for this node's connectivity to be known. If no
 * node gets a reply by then, claims proceed as usual.
 */
function connectivityKnownAtMs(context: ElectionContext): number {
  const own = ownCandidate(context);
  if (own === undefined || own.hasConnectivity !== undefined || context.placement.ordered.length < 2) return 0;
  return (context.view.connectivity.get(own.interface)?.sinceMs ?? 0) + TIMES.startupSettleMs;
}

/**
 * The record names a previous speaker on this node, and the node is ineligible or shutting down. Hand over, or release
 * the record.
 */
function giveUpPreviousInstanceRecord(context: ElectionContext): void {
  const { state } = context;
  if (state.task.kind !== "none") state.task = { kind: "none" };
  if (state.pendingRead !== undefined || !isWithdrawalConfirmed(context)) return;
  const next = bestSuccessor(context);
  if (next !== undefined)
    handOverTo(context, next, context.view.handingOverAll ? "hand-over-shutdown" : "hand-over-not-candidate");
  else if (!context.view.handingOverAll) releaseAddress(context, "holder-not-candidate");
}

export function takeOverFromFailedHolder(
  context: ElectionContext,
  iface: LocalInterface,
  failure: DetectedFailure,
): void {
  const { state } = context;
  if (state.task.kind === "write") return;
  if (state.task.kind === "probe" && failure.probeFirst) return;
  if (state.task.kind !== "none") state.task = { kind: "none" };
  if (!isDueElseWake(context, failure.notBeforeMs)) return;
  if (failure.probeFirst) startProbe(context, failure.reason);
  else takeOverNow(context, iface, failure.reason);
}
