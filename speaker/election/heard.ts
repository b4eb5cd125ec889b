/**
 * What is heard of others about an address: of other nodes (election.md section 7, rule Y), and of hosts that are none (RFC 5227). One hears
 * announcements, and answers to one's own questions; replies between others do not pass a switch.
 */
import { FRAMES_PER_SECOND } from "../frames/announcer.ts";
import type { MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { requestRead } from "./calls.ts";
import { type ElectionContext, isDueElseWake, stopAnnouncing } from "./draft.ts";
import { handleFrameFromLeavingNode, isTakenOverDuringShutdown } from "./hand-over.ts";
import type { Input } from "./inputs.ts";
import type { Announcing } from "./state.ts";
import { onForeignHostSeen } from "./unheld.ts";

type FrameInput = Extract<Input, { type: "heard" }>;

/** Probes of others are neither conflict nor evidence of anything on the wire (section 9). */
export function onFrameReceived(context: ElectionContext, mac: string, how: FrameInput["how"]): void {
  const { state, view } = context;
  const owner = view.macOwners.get(mac);
  if (owner === view.node) return;
  if (how === "probe") {
    if (owner !== undefined) onPeerProbe(context);
    return;
  }
  if (how === "instead") {
    // A kernel that answers for the address by itself is no candidate, and has taken nothing (E12). A burst asks everybody for four addresses at most: of
    // more that another one has taken, a node that was paused takes the rest, and yields to the next round, 1.1 s later.
    const hasTakenOver =
      state.announcing === undefined && context.placement.ordered.some((candidate) => candidate.node === owner);
    if (hasTakenOver && owner !== undefined) noteReplyFromNewHolder(context, owner);
    return;
  }
  if (owner !== undefined && how === "announcement") {
    state.lastAnnouncer = { node: owner, atMs: context.now };
    state.idleEndedMs = undefined;
  }
  if (state.announcing === undefined) {
    if (owner === undefined) onForeignHostSeen(context);
    return;
  }
  if (owner === undefined) {
    defendAddress(context, mac);
    return;
  }
  if (state.handOver !== undefined) {
    if (owner === state.handOver.to) stopAnnouncing(context, "successor-heard");
    return;
  }
  const isLateFromPredecessor = owner === state.record?.from && isJustAfterHandOver(context, state.announcing);
  if (how === "announcement" && !isLateFromPredecessor && isTakenOverDuringShutdown(context, owner)) {
    stopAnnouncing(context, "successor-heard");
    return;
  }
  // The record that is being written may have reached the successor before its answer reached this node (F10).
  if (state.task.kind === "write" && state.task.action === "hand-over") state.seenDuringWrite = owner;
  if (isLateFromPredecessor) return;
  if (handleFrameFromLeavingNode(context, owner, how)) return;
  if (how === "announcement" && resolveTakeOverRace(context, owner)) return;
  if (state.pendingRead?.reason !== "peer-announced") requestRead(context, "peer-announced");
}

/**
 * Replies prolong the belief only in a node that was heard to announce. Any other is probed when the belief ends, which
 * makes it announce (onAsked).
 */
function noteReplyFromNewHolder({ state, now }: ElectionContext, node: string): void {
  const known = state.lastAnnouncer;
  if (known?.node !== node || known.atMs < state.recordSeenMs)
    state.lastAnnouncer = { node, atMs: now, onlyReplied: true };
  else if (known.onlyReplied !== true) state.lastAnnouncer = { node, atMs: now };
}

/**
 * Rounds of the predecessor may be under way when it has named this node, and say nothing. The record keeps its name for good: whoever
 * begins to answer again under a record of before hears it as anybody else, or both would go on (rule Y).
 */
function isJustAfterHandOver(context: ElectionContext, { sinceMs }: Announcing): boolean {
  return context.now < Math.min(context.state.recordSeenMs, sinceMs) + TIMES.declineDelayMs;
}

/**
 * Two answer for what a third has lost, since the second in line began before it could hear the first: no record can tell yet. The one
 * that comes later yields at once, and the other lets it; both would, if they waited for a slow API server (E7). Where they do not
 * agree on who comes first they hear each other again in the next round.
 */
function resolveTakeOverRace(context: ElectionContext, owner: string): boolean {
  const { state, placement, view } = context;
  if (state.unrecorded === undefined || state.announcing === undefined || owner === state.record?.node) return false;
  const [ownRank, otherRank] = [view.node, owner].map((node) =>
    placement.ordered.findIndex((candidate) => candidate.node === node),
  );
  if (ownRank === undefined || otherRank === undefined || ownRank < 0 || otherRank < 0) return false;
  if (otherRank > ownRank) {
    const isInGracePeriod = context.now < state.announcing.sinceMs + takeOverGraceMs(context);
    if (isInGracePeriod) state.unrecorded = { ...state.unrecorded, contested: true };
    return isInGracePeriod;
  }
  stopAnnouncing(context, "first-in-line-heard");
  return true;
}

/** For so long another one that has begun as well may not have heard this node: its announcements of all that it has taken leave at their pace, two of each. */
function takeOverGraceMs({ view }: ElectionContext): number {
  return Math.min(TIMES.handOverTimeoutMs, TIMES.inFlightGraceMs + (view.unrecordedCount * 2_000) / FRAMES_PER_SECOND);
}

/**
 * Whoever was let goes on if a record names it that this node could not read, and all that the two have said may have come within that time. What
 * this node says now is answered, and the answer is not let any more (rule Y); one that only missed it yields.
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
  context.effects.push({
    type: "announce",
    address: state.address,
    interface: announcing.interface,
    reason: unrecorded.reason,
  });
}

/**
 * A peer that asks before it takes finds no record that names this node. Usually this node has lost its way to the API server; but a
 * store that was put back by less than a renewal shows itself in no resourceVersion, and then only a read does (F6).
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
  // The peer will leave the address to this node. Clients may still use a holder that this node never learned of.
  if (context.view.hasApi) return;
  context.effects.push({
    type: "announce",
    address: state.address,
    interface: state.announcing.interface,
    reason: "taken-back",
  });
}

/**
 * Whoever was away may have been on another side of a split segment, or stopped without a trace in any clock, and answer on for what
 * it has lost: it must hear at once who answers now (F2).
 */
export function onPeerReturned(context: ElectionContext): void {
  const { state } = context;
  if (state.announcing === undefined || state.handOver !== undefined) return;
  context.effects.push({
    type: "announce",
    address: state.address,
    interface: state.announcing.interface,
    reason: "taken-back",
  });
}

/** The worker has dropped the address by itself; a read decides whether it is still this node's. */
export function onDroppedByWorker(context: ElectionContext): void {
  if (context.state.announcing === undefined) return;
  stopAnnouncing(context, "peer-announced-in-gap");
  requestRead(context, "after-withdrawal");
}

/** RFC 5227 section 2.4 (c): one announcement in ten seconds, never cease. An unknown MAC silences nobody (A4). */
function defendAddress(context: ElectionContext, mac: string): void {
  const { state } = context;
  // The first one is named until it is quiet: strangers that take turns must not cost a write of the condition each time.
  const previous = state.foreignHost;
  if (previous === undefined || previous.mac === mac || context.now >= previous.sinceMs + TIMES.conflictExpiryMs)
    state.foreignHost = { mac, sinceMs: context.now };
  state.defencePendingSinceMs ??= context.now;
  sendDefenceIfDue(context);
}

/**
 * The announcement that is owed, once ten seconds are over since the last, and the host has had the time to say all it says when it comes
 * up. There is only one, and the last word stands in every neighbour cache until that gives up on it, which takes a minute. Sent at once, it
 * is outdone by the host's next one, and clients are without an answer for 8 to 10 s; a second one would break the rule.
 */
export function sendDefenceIfDue(context: ElectionContext): void {
  const { state } = context;
  if (state.defencePendingSinceMs === undefined) return;
  const dueMs = Math.max(state.defendedMs + TIMES.defendIntervalMs, state.defencePendingSinceMs + TIMES.defendDelayMs);
  if (state.announcing !== undefined && !isDueElseWake(context, dueMs)) return;
  state.defencePendingSinceMs = undefined;
  if (state.announcing === undefined) return;
  state.defendedMs = context.now;
  const reason = (state.record?.reason ?? "first-holder") as MoveReason;
  context.effects.push({
    type: "announce",
    address: state.address,
    interface: state.announcing.interface,
    reason,
    once: true,
  });
}

export function nextConflictBackoffMs(context: ElectionContext): number {
  context.state.failures = Math.min(context.state.failures + 1, 10);
  return Math.min(TIMES.conflictRetryMs * 2 ** (context.state.failures - 1), TIMES.conflictRetryMaxMs);
}
