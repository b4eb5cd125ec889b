/** The question on the wire before an address is taken that somebody may still answer for, and what its answers mean (election.md section 7). */
import type { MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { claimAddress, releaseAddress, requestRead } from "./calls.ts";
import { announceAsHolder, type ElectionContext, isDueElseWake, isRecordedHolder, scheduleWake } from "./draft.ts";
import { nextConflictBackoffMs } from "./heard.ts";
import type { Input } from "./inputs.ts";
import { ownCandidate } from "./line.ts";
import { detectedHolderFailure } from "./lost.ts";
import type { ProbeReason } from "./state.ts";
import { handleForeignHostProbeResult } from "./unheld.ts";
import { takeOverNow } from "./unrecorded.ts";

type ProbeResult = Extract<Input, { type: "probed" }>;

export function onProbeResult(context: ElectionContext, result: ProbeResult): void {
  const { state } = context;
  if (handleForeignHostProbeResult(context, result)) return;
  const task = state.task;
  if (task.kind !== "probe" || task.id !== result.id) return;
  state.task = { kind: "none" };
  if (!result.sent) {
    retryAfter(context, TIMES.leaseRankDelayMs);
    return;
  }
  const peerMacs = result.replies.filter(
    (mac) => (context.view.macOwners.get(mac) ?? context.view.node) !== context.view.node,
  );
  const foreignMacs = result.replies.filter((mac) => !context.view.macOwners.has(mac) && mac !== state.record?.mac);
  if (task.reason === "resume-without-api") {
    onResumeProbeResult(context, peerMacs);
    return;
  }
  if (task.reason === "after-idle") {
    onIdleProbeResult(context, peerMacs, foreignMacs[0]);
    return;
  }
  const holderMac = findHolderReply(context, result.replies);
  if (holderMac !== undefined) {
    // Its speaker lives and is cut off from the API only: nothing moves until its Node is not ready either (E10).
    const peer = context.view.peers.get(state.record?.node ?? "");
    if (peer?.node?.ready === true) {
      // Or a switch answers in its name what is asked of everybody, as EVPN and access points do; what is for its MAC alone they pass on (E12).
      if (task.to === undefined) startProbe(context, task.reason, holderMac);
      else retryAfter(context, TIMES.cutOffRetryMs);
      return;
    }
  } else if (peerMacs.some((mac) => couldBeHolder(context, mac))) {
    requestRead(context, "write-outcome");
    retryAfter(context, TIMES.peerRetryMs);
    return;
  }
  const mac = foreignMacs[0];
  if (mac !== undefined) state.foreignHost = { mac, sinceMs: context.now };
  if ((state.record?.node ?? "") === "" && mac !== undefined) {
    retryAfter(context, nextConflictBackoffMs(context));
    return;
  }
  if (mac === undefined) state.foreignHost = undefined;
  takeOverAfterProbe(context, task.reason);
}

/** The MAC by which the node that the record names has answered: the recorded one, or another of its interfaces. */
function findHolderReply(context: ElectionContext, replies: readonly string[]): string | undefined {
  const { record } = context.state;
  if (record === undefined || record.node === "" || record.node === context.view.node) return undefined;
  return replies.find((mac) => mac === record.mac || context.view.macOwners.get(mac) === record.node);
}

/**
 * Whoever is cut off from the API on a node that is not ready cannot read who holds now, and yields to an announcement (E10, rule
 * Y): waiting for its silence would be waiting for ever.
 */
function couldBeHolder(context: ElectionContext, mac: string): boolean {
  const peer = context.view.peers.get(context.view.macOwners.get(mac) ?? "");
  return peer !== undefined && (peer.lease === "fresh" || peer.node?.ready === true);
}

/** Without the API: nobody else answers, so the former holder goes on, and reads as soon as it can. */
function onResumeProbeResult(context: ElectionContext, peerMacs: readonly string[]): void {
  const iface = ownCandidate(context);
  if (peerMacs.length > 0 || iface === undefined || !isRecordedHolder(context)) {
    retryAfter(context, TIMES.peerRetryMs);
    return;
  }
  context.state.pendingRead = undefined;
  requestRead(context, "write-outcome");
  announceAsHolder(context, iface);
}

/**
 * Nobody could answer for the address for a while. Whoever has taken it meanwhile keeps it until it gives it up: released, the address has no
 * holder whose silence the others would take for his end.
 */
function onIdleProbeResult(context: ElectionContext, peerMacs: readonly string[], mac: string | undefined): void {
  const { state } = context;
  if (peerMacs.some((peerMac) => couldBeHolder(context, peerMac))) {
    requestRead(context, "write-outcome");
    retryAfter(context, TIMES.peerRetryMs);
    return;
  }
  if (mac === undefined) state.idleEndedMs = undefined;
  state.foreignHost = mac === undefined ? undefined : { mac, sinceMs: context.now };
  if (mac !== undefined && !releaseAddress(context, "address-in-use")) retryAfter(context, TIMES.peerRetryMs);
}

/** What the wire has found it proves by itself, and what this node had is its own. */
const REASONS_NEEDING_CONNECTIVITY: ReadonlySet<ProbeReason> = new Set([
  "first-holder",
  "holder-lease-expired",
  "holder-node-gone",
]);

function takeOverAfterProbe(context: ElectionContext, reason: MoveReason): void {
  const iface = ownCandidate(context);
  // Whoever hears nobody has not heard an answer either (E1).
  if (iface === undefined || (iface.isolated && REASONS_NEEDING_CONNECTIVITY.has(reason))) return;
  // Without the API the wire alone lets this node answer, as long as it says so.
  if (context.view.hasApi) claimAddress(context, iface, reason);
  else if (detectedHolderFailure(context, iface) !== undefined) takeOverNow(context, iface, reason);
}

function retryAfter(context: ElectionContext, delayMs: number): void {
  context.state.retryAtMs = Math.max(context.state.retryAtMs, context.now + delayMs);
}

/**
 * Asks the wire who answers for the address, where this node would answer itself; not before the pause after a failure. With `to` only
 * that MAC.
 */
export function startProbe(context: ElectionContext, reason: ProbeReason, to?: string): void {
  const { state } = context;
  const iface = ownCandidate(context);
  if (iface === undefined || state.task.kind === "probe" || !isDueElseWake(context, state.retryAtMs)) return;
  state.lastRequestId += 1;
  state.task = { kind: "probe", reason, id: state.lastRequestId, sinceMs: context.now, to };
  scheduleWake(context, context.now + TIMES.probeTimeoutMs);
  context.effects.push({
    type: "probe",
    id: state.lastRequestId,
    address: state.address,
    interface: iface.interface,
    to,
  });
}
