/**
 * Decides what this node does about one address. The action depends on the node's role, which follows from whether it
 * is announcing the address and from the record:
 *
 * - holder (holder.ts): the record names this node and it is announcing. It continues, or hands the address over to
 *   another node.
 * - named (named.ts): the record names this node but it is not announcing. It starts, resumes or declines.
 * - handing-over (hand-over.ts): the record names a successor. This node keeps announcing until it sees the successor's
 *   announcement, for one second at most.
 * - unrecorded-holder (take-over.ts): this node is announcing, but the record still names a node that failed or is
 *   shutting down. It writes itself into the record.
 * - standby (standby.ts): the record names another node or none. If the address needs a new holder, this node takes
 *   over unless a better-ranked node does.
 *
 * Three more roles take precedence:
 *
 * - not-acting: this process does not hold its node's Lease, or is still starting. It announces nothing.
 * - awaiting-write: a write of the record is in flight, and no decision is made until it ends.
 * - deleting: the VirtualIP is being deleted. The holder stops announcing and clears its name from the record.
 */
import { assertNever } from "../../../lib/runtime/errors.ts";
import type { ExclusionReason, WithdrawalReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { advancePendingRead, releaseAddress, requestRead } from "./api-calls.ts";
import {
  type ElectionContext,
  endTask,
  endTaskUnlessWriting,
  isDueElseWake,
  isRecordedHolder,
  isTakeOverUnrecorded,
  isWithdrawalConfirmed,
  stopAnnouncing,
} from "./context.ts";
import { probeForForeignHost, trackIdleTime } from "./foreign-host-check.ts";
import { continueHandOver, requiresImmediateWithdrawal } from "./hand-over.ts";
import { runHolderRole } from "./holder.ts";
import { runNamedRole } from "./named.ts";
import { reannounceAfterTakeOverRace, sendDefenceIfDue } from "./received-frames.ts";
import { runStandbyRole } from "./standby.ts";
import { recordTakeOver } from "./take-over.ts";

type Role =
  | "not-acting"
  | "handing-over"
  | "awaiting-write"
  | "deleting"
  | "holder"
  | "named"
  | "unrecorded-holder"
  | "standby";

export function decide(context: ElectionContext): void {
  if (context.view.acting) {
    processTimers(context);
    withdrawIfRequired(context);
    trackIdleTime(context);
    probeForForeignHost(context);
    if (context.state.handOver === undefined) advancePendingRead(context);
  }
  const role = currentRole(context);
  switch (role) {
    case "not-acting":
      deactivate(context);
      return;
    case "handing-over":
      continueHandOver(context);
      return;
    case "awaiting-write":
      return;
    case "deleting":
      releaseDeletedAddress(context);
      return;
    case "holder":
      runHolderRole(context);
      return;
    case "named":
      runNamedRole(context);
      return;
    case "unrecorded-holder":
      recordTakeOver(context);
      return;
    case "standby":
      runStandbyRole(context);
      return;
    default:
      assertNever(role);
  }
}

/** The first matching role wins. */
function currentRole(context: ElectionContext): Role {
  const { state, view } = context;
  if (!view.acting) return "not-acting";
  if (state.handOver !== undefined) return "handing-over";
  if (state.task.kind === "write") return "awaiting-write";
  if (state.deleting) return "deleting";
  if (isRecordedHolder(context)) return state.announcing === undefined ? "named" : "holder";
  return state.unrecorded !== undefined && state.announcing !== undefined ? "unrecorded-holder" : "standby";
}

/**
 * Stops announcing, because this process does not hold its node's Lease or is still starting. The record may change in
 * the meantime, so this process must read the record again before it resumes.
 */
function deactivate(context: ElectionContext): void {
  const { state } = context;
  if (state.announcing !== undefined) stopAnnouncing(context, "lease-lost");
  if (isRecordedHolder(context) && state.record?.instance === context.view.instance)
    requestRead(context, "after-withdrawal");
  endTaskUnlessWriting(context);
}

function processTimers(context: ElectionContext): void {
  const { state } = context;
  // Run again when a node stops being skipped, even if nothing else happens, because the pool may prefer that node.
  if (state.skippedNodes.length > 0)
    state.skippedNodes = state.skippedNodes.filter((skipped) => !isDueElseWake(context, skipped.untilMs));
  if (state.task.kind === "probe" && isDueElseWake(context, state.task.sinceMs + TIMES.probeTimeoutMs))
    endTask(context);
  // Forget a foreign host that has not been seen using the address for a while.
  if (
    state.foreignHost !== undefined &&
    state.announcing !== undefined &&
    isDueElseWake(context, state.foreignHost.sinceMs + TIMES.conflictExpiryMs)
  )
    state.foreignHost = undefined;
  sendDefenceIfDue(context);
  reannounceAfterTakeOverRace(context);
}

/** Stops announcing in the cases that cannot wait for a successor. */
function withdrawIfRequired(context: ElectionContext): void {
  const { state, placement } = context;
  if (state.announcing === undefined) return;
  const { interface: name, mac } = state.announcing;
  if (!isRecordedHolder(context) && state.handOver === undefined && !isTakeOverUnrecorded(context))
    stopAnnouncing(context, state.record?.node === "" ? "released" : "record-names-other");
  else if (state.deleting) stopAnnouncing(context, "deleted");
  else if (!placement.eligibility.usable.some((usable) => usable.interface === name && usable.mac === mac)) {
    stopAnnouncing(context, "interface-unusable");
    requestRead(context, "after-withdrawal");
  } else if (requiresImmediateWithdrawal(placement.eligibility.exclusion))
    stopAnnouncing(context, withdrawalReasonFor(placement.eligibility.exclusion));
}

/** The only possible exclusions here are "no-service" and a missing endpoint. */
function withdrawalReasonFor(exclusion: ExclusionReason | undefined): WithdrawalReason {
  return exclusion === "no-service" ? "not-candidate" : "no-endpoint";
}

/**
 * The VirtualIP is being deleted. Clear this node from the record only after the worker has confirmed that it stopped,
 * because the controller may then assign the address to another Service.
 */
function releaseDeletedAddress(context: ElectionContext): void {
  const { state } = context;
  endTask(context);
  if (state.record?.node !== context.view.node || state.pendingRead !== undefined || !isWithdrawalConfirmed(context))
    return;
  releaseAddress(context, "holder-released");
}
