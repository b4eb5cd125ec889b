/**
 * Who answers for an address, and why: the one decision of a step. What this node does follows from the role that it has just now.
 *
 *   role          the record names          this node   what it does
 *   holder        this node                 answers     goes on, or hands over where another one should have it    roles/holder.ts
 *   named         this node                 is silent   begins, comes back, or hands on                            roles/named.ts
 *   handing over  its successor             answers     until it hears the successor, a second at most             hand-over.ts
 *   taker         one that is lost, leaves  answers     has itself recorded                                        unrecorded.ts
 *   in line       another node, or nobody   is silent   takes what is lost when its turn comes                     roles/in-line.ts
 *
 * Beside these: a process that may not act for its node is silent, whoever waits for the outcome of a write decides nothing, and what is
 * deleted is given up.
 */
import { assertNever } from "../../lib/runtime/errors.ts";
import type { ExclusionReason, WithdrawalReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { advancePendingRead, releaseAddress, requestRead } from "./calls.ts";
import {
  type ElectionContext,
  isDueElseWake,
  isRecordedHolder,
  isTakeOverUnrecorded,
  isWithdrawalConfirmed,
  stopAnnouncing,
} from "./draft.ts";
import { continueHandOver, requiresImmediateWithdrawal } from "./hand-over.ts";
import { reannounceAfterTakeOverRace, sendDefenceIfDue } from "./heard.ts";
import { runHolderRole } from "./roles/holder.ts";
import { runStandbyRole } from "./roles/in-line.ts";
import { runNamedRole } from "./roles/named.ts";
import { probeForForeignHost, trackIdleTime } from "./unheld.ts";
import { recordTakeOver } from "./unrecorded.ts";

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

/** The first that holds. */
function currentRole(context: ElectionContext): Role {
  const { state, view } = context;
  if (!view.acting) return "not-acting";
  if (state.handOver !== undefined) return "handing-over";
  if (state.task.kind === "write") return "awaiting-write";
  if (state.deleting) return "deleting";
  if (isRecordedHolder(context)) return state.announcing === undefined ? "named" : "holder";
  return state.unrecorded !== undefined && state.announcing !== undefined ? "unrecorded-holder" : "standby";
}

/** Another instance acts for this node, or none yet: nothing is answered, and nothing is believed afterwards without a read. */
function deactivate(context: ElectionContext): void {
  const { state } = context;
  if (state.announcing !== undefined) stopAnnouncing(context, "lease-lost");
  if (isRecordedHolder(context) && state.record?.instance === context.view.instance)
    requestRead(context, "after-withdrawal");
  if (state.task.kind !== "write") state.task = { kind: "none" };
}

function processTimers(context: ElectionContext): void {
  const { state } = context;
  // Whoever was passed over counts again when its time is over, also where nothing else happens: it may be the preferred one.
  if (state.skippedNodes.length > 0)
    state.skippedNodes = state.skippedNodes.filter((skipped) => !isDueElseWake(context, skipped.untilMs));
  if (state.task.kind === "probe" && isDueElseWake(context, state.task.sinceMs + TIMES.probeTimeoutMs))
    state.task = { kind: "none" };
  if (
    state.foreignHost !== undefined &&
    state.announcing !== undefined &&
    isDueElseWake(context, state.foreignHost.sinceMs + TIMES.conflictExpiryMs)
  )
    state.foreignHost = undefined;
  sendDefenceIfDue(context);
  reannounceAfterTakeOverRace(context);
}

/** What ends answering at once, whoever else could do it. */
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

function withdrawalReasonFor(exclusion: ExclusionReason | undefined): WithdrawalReason {
  return exclusion === "no-service" ? "not-candidate" : "no-endpoint";
}

/** The object is being deleted: silence first, then the record that says so; the controller then frees the address (A1). */
function releaseDeletedAddress(context: ElectionContext): void {
  const { state } = context;
  if (state.task.kind !== "none") state.task = { kind: "none" };
  if (state.record?.node !== context.view.node || state.pendingRead !== undefined || !isWithdrawalConfirmed(context))
    return;
  releaseAddress(context, "holder-released");
}
