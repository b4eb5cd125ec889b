/**
 * Handles the ARP and NDP frames about an address that come from peers and from foreign hosts (RFC 5227). This node
 * receives announcements, probes, and the replies to its own probes. It does not receive replies to other hosts,
 * because the switch sends those only to their destination.
 */

import { backoffMs } from "../../../lib/rate/backoff.ts";
import { compareCandidates } from "../candidates/order.ts";
import { FRAMES_PER_SECOND } from "../outgoing/announcer.ts";
import { recordedMoveReason } from "../reasons.ts";
import type { ClaimKind } from "../responder/responder.ts";
import { TIMES } from "../times.ts";
import { requestRead } from "./api-calls.ts";
import { type ElectionContext, isDueElseWake, reannounce, stopAnnouncing } from "./context.ts";
import { onForeignHostSeen } from "./foreign-host-check.ts";
import { handleFrameFromLeavingNode, isTakenOverDuringShutdown } from "./hand-over.ts";
import type { Announcing } from "./state.ts";

export function onFrameReceived(context: ElectionContext, mac: string, frameKind: ClaimKind): void {
  const { state, view } = context;
  const senderNode = view.macOwners.get(mac);
  if (senderNode === view.node) return;
  if (frameKind === "probe") {
    if (senderNode !== undefined) onPeerProbe(context);
    return;
  }
  if (frameKind === "takeover-reply") {
    // This node probed the unresponsive holder, and another node replied. If that node is a candidate, it has taken
    // over. Otherwise its kernel may be replying by itself.
    //
    // The new holder receives only those probes that are broadcast, and this node broadcasts probes for at most four of
    // a holder's addresses. Suppose that this node was paused while another took over ten addresses. It learns of four
    // of them here, and takes the other six itself. It withdraws from those at the other node's next round of
    // announcements, 1.1 s later.
    const hasTakenOver =
      state.announcing === undefined && senderNode !== undefined && context.placement.candidates.has(senderNode);
    if (hasTakenOver) noteReplyFromNewHolder(context, senderNode);
    return;
  }
  if (senderNode !== undefined && frameKind === "announcement") {
    state.lastAnnouncer = { node: senderNode, atMs: context.now };
    // A peer now announces the address, so the probe that follows an idle period is not needed.
    state.idleEndedMs = undefined;
  }
  if (state.announcing === undefined) {
    if (senderNode === undefined) onForeignHostSeen(context);
    return;
  }
  if (senderNode === undefined) {
    defendAddress(context, mac);
    return;
  }
  if (state.handOver !== undefined) {
    if (senderNode === state.handOver.to) stopAnnouncing(context, "successor-heard");
    return;
  }
  const isLateFromPredecessor = senderNode === state.record?.from && isJustAfterHandOver(context, state.announcing);
  // If this process is shutting down, a candidate may take the address over without waiting for the record.
  if (frameKind === "announcement" && !isLateFromPredecessor && isTakenOverDuringShutdown(context, senderNode)) {
    stopAnnouncing(context, "successor-heard");
    return;
  }
  // The successor may see the new record before this node gets the response to its write.
  if (state.task.kind === "write" && state.task.action === "hand-over") state.announcerDuringWrite = senderNode;
  if (isLateFromPredecessor) return;
  if (handleFrameFromLeavingNode(context, senderNode, frameKind)) return;
  if (frameKind === "announcement" && resolveTakeOverRace(context, senderNode)) return;
  if (state.pendingRead?.reason !== "peer-announced") requestRead(context, "peer-announced");
}

/**
 * Notes a reply from a node that seems to have taken the address over. This node trusts that node to hold the address
 * for `TIMES.trustAnnouncementMs` after `lastAnnouncer.atMs`. Further replies restart that period only if the new
 * holder was also seen announcing. Otherwise the period runs out and this node probes the new holder. During an API
 * outage, that probe makes the new holder announce (see onPeerProbe).
 */
function noteReplyFromNewHolder({ state, now }: ElectionContext, node: string): void {
  const known = state.lastAnnouncer;
  if (known?.node !== node || known.atMs < state.recordSeenMs)
    state.lastAnnouncer = { node, atMs: now, onlyReplied: true };
  else if (known.onlyReplied !== true) state.lastAnnouncer = { node, atMs: now };
}

/**
 * Just after a hand-over, the previous holder's announcements may still be in flight and are ignored. This needs a time
 * limit, because the record names the previous holder (in `from`) until it is next written. If that node announces much
 * later, it must be treated like any other peer, or both would keep announcing. The limit reuses `declineDelayMs`, the
 * time for which the previous holder may take the address back from a successor that cannot announce it.
 */
function isJustAfterHandOver(context: ElectionContext, { sinceMs }: Announcing): boolean {
  return context.now < Math.min(context.state.recordSeenMs, sinceMs) + TIMES.declineDelayMs;
}

/**
 * Two nodes took over from the same failed holder, because the second candidate started before it saw the first. The
 * record names neither yet. The lower-ranked node withdraws at once, and the higher-ranked one ignores the other's
 * announcement for a grace period. If both read the record instead, a slow API server would make both time out and
 * withdraw. If they disagree on their ranks and both continue, they see each other again in the next round of
 * announcements. Returns whether the announcement was handled.
 */
function resolveTakeOverRace(context: ElectionContext, senderNode: string): boolean {
  const { state, placement, view } = context;
  if (state.unrecorded === undefined || state.announcing === undefined || senderNode === state.record?.node)
    return false;
  const [own, other] = [placement.candidates.get(view.node), placement.candidates.get(senderNode)];
  if (own === undefined || other === undefined) return false;
  if (compareCandidates(placement, own, other) < 0) {
    const isInGracePeriod = context.now < state.announcing.sinceMs + takeOverGraceMs(context);
    if (isInGracePeriod) state.unrecorded = { ...state.unrecorded, contested: true };
    return isInGracePeriod;
  }
  stopAnnouncing(context, "first-in-line-heard");
  return true;
}

/**
 * For how long after a take-over a competing node may not yet have seen this node's announcement. Announcements are
 * rate-limited, so this grows with the number of addresses just taken over. The factor 2,000 is two frames per address
 * times 1,000 ms per second.
 */
function takeOverGraceMs({ view }: ElectionContext): number {
  return Math.min(TIMES.handOverTimeoutMs, TIMES.inFlightGraceMs + (view.unrecordedCount * 2_000) / FRAMES_PER_SECOND);
}

/**
 * Announces again after the grace period in which this node ignored a lower-ranked node's announcement. Both nodes may
 * have sent all their rounds within that period, and would otherwise never notice each other again. The other node may
 * have written itself into the record while this node cannot reach the API server. In that case the other node responds
 * with an announcement, which this node no longer ignores. If the other node had only missed this node's announcement,
 * it withdraws.
 */
export function reannounceAfterTakeOverRace(context: ElectionContext): void {
  const { state } = context;
  const { unrecorded, announcing } = state;
  if (
    unrecorded?.contested !== true ||
    announcing === undefined ||
    !isDueElseWake(context, announcing.sinceMs + takeOverGraceMs(context))
  )
    return;
  state.unrecorded = { ...unrecorded, contested: false };
  reannounce(context, unrecorded.reason);
}

/**
 * A peer probes an address before taking it over, so the peer no longer regards this node as a working holder. Usually
 * the cause is that this node has lost its API connection. But etcd may also have been restored from a backup with a
 * different record. The speaker normally detects a restore when the resourceVersion of its own Lease decreases, but
 * that does not happen if the backup is less than one Lease renewal old. Only reading the record then reveals it.
 */
function onPeerProbe(context: ElectionContext): void {
  const { state, now } = context;
  if (
    state.announcing === undefined ||
    state.handOver !== undefined ||
    state.unrecorded !== undefined ||
    state.pendingRead !== undefined
  )
    return;
  if (now < state.lastPeerProbeMs + TIMES.peerProbeReadIntervalMs) return;
  state.lastPeerProbeMs = now;
  requestRead(context, "peer-probed");
  // The peer will get a reply and leave the address to this node. Without the API server, this node cannot know whether
  // another node held the address meanwhile and clients still use that node's MAC, so it announces again.
  if (!context.view.hasApi) reannounce(context);
}

/**
 * A peer is replying again. It may have been across a partition, or in a paused VM whose clocks show no gap, and may
 * still be announcing addresses that it has lost. Announce at once so that it learns who holds this one.
 */
export function onPeerReturned(context: ElectionContext): void {
  if (context.state.handOver === undefined) reannounce(context);
}

/**
 * A peer announced the address while this process was stalled, so the frame worker withdrew the address by itself. This
 * node reads the record to learn whether it is still the holder.
 */
export function onDroppedByWorker(context: ElectionContext, mac: string): void {
  // The rate limit on reports may have hidden this peer behind an earlier one.
  const node = context.view.macOwners.get(mac);
  if (node !== undefined) context.state.lastAnnouncer = { node, atMs: context.now };
  if (context.state.announcing === undefined) return;
  stopAnnouncing(context, "peer-announced-in-gap");
  requestRead(context, "after-withdrawal");
}

/**
 * Defends the address against a foreign host as in RFC 5227 section 2.4 (c): at most one announcement in ten seconds,
 * and never withdraw. Otherwise two forged frames could take an address down.
 */
function defendAddress(context: ElectionContext, mac: string): void {
  const { state } = context;
  // Keep reporting the first host until it goes quiet, so that alternating hosts do not cause a condition write each
  // time.
  const previous = state.foreignHost;
  if (previous === undefined || previous.mac === mac || context.now >= previous.sinceMs + TIMES.conflictExpiryMs)
    state.foreignHost = { mac, sinceMs: context.now };
  state.defencePendingSinceMs ??= context.now;
  sendDefenceIfDue(context);
}

/**
 * Sends the pending defence (one announcement) once ten seconds have passed since the last one, and the foreign host
 * has had time to finish its start-up announcements.
 *
 * Clients keep the MAC from the last announcement that they saw until their neighbour cache entry expires, which takes
 * a minute. A defence sent at once would be overridden by the host's next announcement. The RFC forbids a second
 * defence within ten seconds, so clients would be cut off for 8 to 10 s.
 */
export function sendDefenceIfDue(context: ElectionContext): void {
  const { state } = context;
  if (state.defencePendingSinceMs === undefined) return;
  const dueMs = Math.max(
    state.lastDefenceMs + TIMES.defendIntervalMs,
    state.defencePendingSinceMs + TIMES.defendDelayMs,
  );
  if (state.announcing !== undefined && !isDueElseWake(context, dueMs)) return;
  state.defencePendingSinceMs = undefined;
  if (state.announcing === undefined) return;
  state.lastDefenceMs = context.now;
  const reason = recordedMoveReason(state.record);
  context.effects.push({
    type: "announce",
    address: state.address,
    interface: state.announcing.interface,
    reason,
    once: true,
  });
}

/** Counts one more probe that found a foreign host on the address, and returns the delay before the next probe. */
export function nextConflictBackoffMs(context: ElectionContext): number {
  context.state.failures = Math.min(context.state.failures + 1, 10);
  return backoffMs({ minMs: TIMES.conflictRetryMs, maxMs: TIMES.conflictRetryMaxMs }, context.state.failures - 1);
}
