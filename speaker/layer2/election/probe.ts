/**
 * Probes an address before taking it, in case another host still announces it, and acts on the replies. A reply can
 * come from the holder, from another peer, or from a foreign host.
 *
 * Departures from RFC 5227 section 2.1 and RFC 4862 section 5.4: there is no probe at a failover, because failure
 * detection has already probed the address. When a link comes back up, the speaker rereads the record instead, which
 * shows whether the address moved. Conflicts are still detected while announcing.
 */

import { rankOf } from "../candidates/order.ts";
import { linkSettledMs } from "../peers/cluster-link.ts";
import { cutOffFromMs, isKubeletRenewing, mayBeReconnecting } from "../peers/cut-off.ts";
import type { Peer } from "../peers/peers.ts";
import type { MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { canWriteRecord, claimAddress, handOverTo, releaseAddress, requestRead } from "./api-calls.ts";
import { ownCandidate, responsiveFilter } from "./candidate-order.ts";
import {
  announceAsHolder,
  deferredSuccessor,
  type ElectionContext,
  endTask,
  isDueElseWake,
  isRecordedHolder,
  scheduleWake,
} from "./context.ts";
import { handlePeriodicCheckResult } from "./foreign-host-check.ts";
import { detectedHolderFailure } from "./holder-failure.ts";
import { nextConflictBackoffMs } from "./received-frames.ts";
import type { ProbeReason } from "./state.ts";
import { takeOverNow } from "./take-over.ts";
import type { Input } from "./types.ts";

type ProbeResult = Extract<Input, { type: "probed" }>;

export function onProbeResult(context: ElectionContext, result: ProbeResult): void {
  const { state } = context;
  // The periodic check for foreign hosts sends probes of its own, and handles their results.
  if (handlePeriodicCheckResult(context, result)) return;
  const task = state.task;
  if (task.kind !== "probe" || task.id !== result.id) return;
  endTask(context);
  if (!result.sent) {
    retryAfter(context, TIMES.unsentProbeRetryMs);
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
  checkKubelets(context, peerMacs);
  if (task.reason === "after-idle") onIdleProbeResult(context, peerMacs, foreignMacs[0]);
  else if (task.reason === "after-link-loss") onLinkLossProbeResult(context, peerMacs);
  else onClaimProbeResult(context, { reason: task.reason, to: task.to }, { ...result, peerMacs, foreignMacs });
}

function onClaimProbeResult(
  context: ElectionContext,
  task: { readonly reason: MoveReason; readonly to: string | undefined },
  { replies, peerMacs, foreignMacs }: Readonly<Record<"replies" | "peerMacs" | "foreignMacs", readonly string[]>>,
): void {
  const { state } = context;
  const holderMac = findHolderReply(context, replies);
  if (holderMac !== undefined) {
    // The holder's speaker is alive and has only lost the API server. Do not move the address while it may recover,
    // unless its kubelet still reaches the API server. Probe it again every `cutOffRetryMs`.
    const peer = context.view.peers.get(state.record?.node ?? "");
    if (peer !== undefined && mayRecover(context, peer)) {
      if (mayReplaceCutOffHolder(context, peer.name)) takeOverAfterProbe(context, "holder-speaker-cut-off");
      // A switch may reply to broadcasts on the holder's behalf, as EVPN fabrics and access points do. They forward
      // unicast, so confirm with a probe to the holder's MAC.
      else if (task.to === undefined) startProbe(context, task.reason, holderMac);
      else retryAfter(context, TIMES.cutOffRetryMs);
      return;
    }
  } else if (peerMacs.some((mac) => couldBeHolder(context, mac))) {
    // Another peer announces the address, so this node's copy of the record may be out of date. Read it again.
    requestRead(context, "refresh");
    retryAfter(context, TIMES.peerRetryMs);
    return;
  } else if (task.reason === "holder-lease-expired" && retryIfLinkUnsettled(context)) return;
  const foreignMac = foreignMacs[0];
  if (foreignMac !== undefined) state.foreignHost = { mac: foreignMac, sinceMs: context.now };
  if ((state.record?.node ?? "") === "" && foreignMac !== undefined) {
    retryAfter(context, nextConflictBackoffMs(context));
    return;
  }
  if (foreignMac === undefined) state.foreignHost = undefined;
  takeOverAfterProbe(context, task.reason);
}

/** The holder may be alive behind a switch that has just rebooted. Returns whether this node must probe again. */
function retryIfLinkUnsettled(context: ElectionContext): boolean {
  const waitMs = linkSettledMs(context.view, ownCandidate(context)?.interface ?? "") - context.now;
  if (waitMs > 0) retryAfter(context, Math.min(waitMs, TIMES.peerRetryMs));
  return waitMs > 0;
}

/** Completes a deferred hand-over if the successor has taken the address, and cancels it if no peer has. */
function onLinkLossProbeResult(context: ElectionContext, peerMacs: readonly string[]): void {
  const next = deferredSuccessor(context);
  const holderMacs = peerMacs.filter((mac) => couldBeHolder(context, mac));
  if (next === undefined || holderMacs.length === 0) context.state.deferredHandOver = undefined;
  else if (holderMacs.includes(next.mac)) handOverTo(context, next, "hand-over-not-candidate");
  else retryAfter(context, TIMES.peerRetryMs);
}

/** The MAC with which the recorded holder replied: the one in the record, or that of another of its interfaces. */
function findHolderReply(context: ElectionContext, replies: readonly string[]): string | undefined {
  const { record } = context.state;
  if (record === undefined || record.node === "" || record.node === context.view.node) return undefined;
  return replies.find((mac) => mac === record.mac || context.view.macOwners.get(mac) === record.node);
}

/**
 * Whether a peer that has stopped renewing its Lease may still regain the API server. A NotReady Node suggests that it
 * will not, but only once the peer has had time to reconnect. It gets that time only if it could then keep the address.
 * With externalTrafficPolicy Local, for example, a NotReady node has no endpoints and would withdraw on reconnecting.
 */
function mayRecover(context: ElectionContext, { name, node }: Peer): boolean {
  if (node?.ready === true) return true;
  return context.placement.exclusionOf(name) === "speaker-lease-expired" && isInReconnectGrace(context, name);
}

function isInReconnectGrace(context: ElectionContext, node: string): boolean {
  const { connectivity, peerLeases } = context.view;
  const linkUpMs = connectivity.get(ownCandidate(context)?.interface ?? "")?.sinceMs ?? Number.NEGATIVE_INFINITY;
  return mayBeReconnecting(peerLeases, node, linkUpMs, context.now);
}

/** Asks whether the kubelet still renews on each Ready node that replied although its speaker's Lease has expired. */
function checkKubelets(context: ElectionContext, peerMacs: readonly string[]): void {
  const { view, effects } = context;
  for (const mac of peerMacs) {
    const peer = view.peers.get(view.macOwners.get(mac) ?? "");
    if (peer?.lease === "expired" && peer.node?.ready === true && !isInReconnectGrace(context, peer.name))
      effects.push({ type: "read-kubelet-lease", node: peer.name });
  }
}

/**
 * A holder whose speaker is cut off probably forwards nothing (see peers/cut-off.ts). That is not certain, so only
 * healthy candidates replace it.
 */
function mayReplaceCutOffHolder(context: ElectionContext, holder: string): boolean {
  const { view, placement, now } = context;
  const check = view.kubeletChecks.get(holder);
  if (!isKubeletRenewing(check, now)) return false;
  const isResponsive = responsiveFilter(context, holder);
  const rank = rankOf(placement, view.node, (candidate) => !candidate.demoted && isResponsive(candidate));
  return rank >= 0 && now >= cutOffFromMs(check) + rank * TIMES.cutOffRankDelayMs;
}

/**
 * Whether the peer with this MAC may rightly be announcing the address. One with an expired Lease does not count if it
 * is unlikely to recover or its speaker is cut off. It cannot read the record and stops only when it sees another node
 * announce, so waiting for it to stop would never end.
 */
function couldBeHolder(context: ElectionContext, mac: string): boolean {
  const peer = context.view.peers.get(context.view.macOwners.get(mac) ?? "");
  if (peer === undefined || context.now >= cutOffFromMs(context.view.kubeletChecks.get(peer.name))) return false;
  return peer.lease === "fresh" || mayRecover(context, peer);
}

/**
 * This node is the recorded holder, had stopped announcing, and cannot reach the API server. If no peer replied, it
 * resumes announcing and reads the record as soon as it can.
 */
function onResumeProbeResult(context: ElectionContext, peerMacs: readonly string[]): void {
  const iface = ownCandidate(context);
  if (peerMacs.length > 0 || iface === undefined || !isRecordedHolder(context)) {
    retryAfter(context, TIMES.peerRetryMs);
    return;
  }
  context.state.pendingRead = undefined;
  requestRead(context, "refresh");
  announceAsHolder(context, iface);
}

/**
 * The address was unannounced for a while for lack of endpoints. A foreign host that took it in the meantime keeps it.
 * This node then clears its name from the record, so that peers do not mistake its missing replies for a failure.
 */
function onIdleProbeResult(
  context: ElectionContext,
  peerMacs: readonly string[],
  foreignMac: string | undefined,
): void {
  const { state } = context;
  if (peerMacs.some((peerMac) => couldBeHolder(context, peerMac))) {
    requestRead(context, "refresh");
    retryAfter(context, TIMES.peerRetryMs);
    return;
  }
  // While `idleEndedMs` is set, the address must be probed before it is announced again.
  if (foreignMac === undefined) state.idleEndedMs = undefined;
  state.foreignHost = foreignMac === undefined ? undefined : { mac: foreignMac, sinceMs: context.now };
  if (foreignMac !== undefined && !releaseAddress(context, "address-in-use")) retryAfter(context, TIMES.peerRetryMs);
}

/**
 * An isolated node must not claim an address for these reasons, because its own probe would be the only evidence. The
 * remaining reasons have more support. Either this node's continuous probing has found the holder unresponsive, or the
 * record shows that the address was released or belongs to this node.
 */
const REASONS_NEEDING_CONNECTIVITY: ReadonlySet<ProbeReason> = new Set([
  "first-holder",
  "holder-lease-expired",
  "holder-node-gone",
]);

function takeOverAfterProbe(context: ElectionContext, reason: MoveReason): void {
  const iface = ownCandidate(context);
  // An isolated node would not have received a reply, so its probe proves nothing.
  if (iface === undefined || (iface.isolated && REASONS_NEEDING_CONNECTIVITY.has(reason))) return;
  // Announce before the record is written only while the failure detector still reports the holder as failed.
  if (canWriteRecord(context) || detectedHolderFailure(context, iface) === undefined)
    claimAddress(context, iface, reason);
  else takeOverNow(context, iface, reason);
}

function retryAfter(context: ElectionContext, delayMs: number): void {
  context.state.retryAtMs = Math.max(context.state.retryAtMs, context.now + delayMs);
}

/**
 * Probes the address on the interface where this node would announce it, once any retry delay has passed. With
 * `unicastMac`, the probe is sent to that MAC only.
 */
export function startProbe(context: ElectionContext, reason: ProbeReason, unicastMac?: string): void {
  const { state } = context;
  const iface = ownCandidate(context);
  if (iface === undefined || state.task.kind === "probe" || !isDueElseWake(context, state.retryAtMs)) return;
  state.lastRequestId += 1;
  state.task = { kind: "probe", reason, id: state.lastRequestId, sinceMs: context.now, to: unicastMac };
  scheduleWake(context, context.now + TIMES.probeTimeoutMs);
  context.effects.push({
    type: "probe",
    id: state.lastRequestId,
    address: state.address,
    interface: iface.interface,
    to: unicastMac,
  });
}
