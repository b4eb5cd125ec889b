/**
 * The standby role: the record names another speaker, or none. If the address has no working holder, the candidates
 * take turns to claim it. Each waits for a time that grows with its rank.
 */
import { findCondition } from "../../../lib/model/conditions.ts";
import type { MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { claimAddress, handOverTo, releaseAddress } from "./api-calls.ts";
import { bestSuccessor, isIsolated, ownCandidate, ownRankForUnheldAddress, ownRankWithout } from "./candidate-order.ts";
import {
  type ElectionContext,
  endTask,
  endTaskUnlessWriting,
  isDueElseWake,
  isWithdrawalConfirmed,
  type LocalInterface,
} from "./context.ts";
import { takeOverFromLeavingNode } from "./hand-over.ts";
import {
  type DetectedFailure,
  detectedHolderFailure,
  holderFailureByLease,
  shouldDeferToHolderSegment,
} from "./holder-failure.ts";
import { startProbe } from "./probe.ts";
import { takeOverNow } from "./take-over.ts";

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
    endTaskUnlessWriting(context);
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
 * Makes the recorded holder announce again during an API outage. The holder may have been paused while another node
 * announced the address for a time. Clients then still use the other node's MAC, and the resumed holder cannot know it.
 * One ARP or NDP probe is enough, because a holder without API access announces again whenever another node probes its
 * address.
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
  // If the record is missing or names no node, no node is announcing, because a holder stops before it clears its name.
  // This node still probes first, since a foreign host may be using the address.
  if (record === undefined) return planUnheldClaim(context, "first-holder", sinceMs);
  if (record.node === "") return planUnheldClaim(context, "holder-released", sinceMs);
  // The record names a previous speaker on this node. The kernel still forwards and connections are intact, so this
  // node is the best choice. It probes first, in case a peer announces the address, and claims it under a new epoch.
  if (record.node === context.view.node) return { reason: "same-node-restart", notBeforeMs: sinceMs, probeFirst: true };
  // No other host replies to this node, so its own link may be broken.
  if (isIsolated(context)) return undefined;
  const reason = holderFailureByLease(context, record.node);
  if (reason === undefined) return undefined;
  // A node on another L2 segment cannot probe the holder, so it leaves the claim to candidates on the holder's segment.
  if (reason === "holder-lease-expired" && shouldDeferToHolderSegment(context, record)) return undefined;
  const rank = ownRankWithout(context, record.node);
  return { reason, notBeforeMs: sinceMs + rank * TIMES.leaseRankDelayMs, probeFirst: true };
}

function planUnheldClaim(context: ElectionContext, reason: MoveReason, sinceMs: number): ClaimPlan | undefined {
  const rank = ownRankForUnheldAddress(context);
  if (rank < 0) return undefined;
  // While a foreign host uses the address, only the first candidate keeps probing it.
  if (rank > 0 && findCondition(context.state.conditions, "Conflict")?.status === "True") return undefined;
  // Turns start only after speakers that start together have had time to appear. Otherwise the first speaker to start
  // would get the address, not the first candidate.
  const notBeforeMs =
    Math.max(sinceMs, context.view.actingSinceMs + TIMES.startupSettleMs, connectivityKnownAtMs(context)) +
    rank * TIMES.leaseRankDelayMs;
  return { reason, notBeforeMs, probeFirst: true };
}

/**
 * A claim waits until this node knows whether other hosts reply to it. Returns the time at which the claim proceeds
 * even without a reply, or 0 if there is no need to wait. The wait affects the cluster's first address, because nodes
 * begin to probe each other only once an address exists.
 */
function connectivityKnownAtMs(context: ElectionContext): number {
  const own = ownCandidate(context);
  if (own === undefined || own.hasConnectivity !== undefined || context.placement.candidates.size < 2) return 0;
  return (context.view.connectivity.get(own.interface)?.sinceMs ?? 0) + TIMES.startupSettleMs;
}

/**
 * The record names a previous speaker on this node, and the node is ineligible or shutting down. Hand over, or release
 * the record.
 */
function giveUpPreviousInstanceRecord(context: ElectionContext): void {
  const { state } = context;
  endTask(context);
  if (state.pendingRead !== undefined || !isWithdrawalConfirmed(context)) return;
  const next = bestSuccessor(context);
  if (next !== undefined)
    handOverTo(context, next, context.view.handingOverAll ? "hand-over-shutdown" : "hand-over-not-candidate");
  else if (!context.view.handingOverAll) releaseAddress(context, "holder-not-candidate");
}

function takeOverFromFailedHolder(context: ElectionContext, iface: LocalInterface, failure: DetectedFailure): void {
  const { state } = context;
  if (state.task.kind === "write") return;
  if (state.task.kind === "probe" && failure.probeFirst) return;
  endTask(context);
  if (!isDueElseWake(context, failure.notBeforeMs)) return;
  if (failure.probeFirst) startProbe(context, failure.reason);
  else takeOverNow(context, iface, failure.reason);
}
