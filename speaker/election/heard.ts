/**
 * What is heard of others about an address: of other nodes (election.md section 7, rule Y), and of hosts that are none (RFC 5227). One hears
 * announcements, and answers to one's own questions; replies between others do not pass a switch.
 */
import { FRAMES_PER_SECOND } from "../frames/announcer.ts";
import type { MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { needRead } from "./calls.ts";
import { type Draft, due, fallSilent } from "./draft.ts";
import { hearLeaver, isTakenOver } from "./hand-over.ts";
import type { Input } from "./inputs.ts";
import type { Serving } from "./state.ts";
import { hearStranger } from "./unheld.ts";

type HeardInput = Extract<Input, { type: "heard" }>;

/** Probes of others are neither conflict nor evidence of anything on the wire (section 9). */
export function onHeard(d: Draft, mac: string, how: HeardInput["how"]): void {
  const { s, view } = d;
  const owner = view.macOwners.get(mac);
  if (owner === view.node) return;
  if (how === "probe") {
    if (owner !== undefined) onAsked(d);
    return;
  }
  if (how === "instead") {
    // A kernel that answers for the address by itself is no candidate, and has taken nothing (E12). A burst asks everybody for four addresses at most: of
    // more that another one has taken, a node that was paused takes the rest, and yields to the next round, 1.1 s later.
    const hasTaken = s.serving === undefined && d.place.ordered.some((one) => one.node === owner);
    if (hasTaken && owner !== undefined) believeReply(d, owner);
    return;
  }
  if (owner !== undefined && how === "announcement") {
    s.announcer = { node: owner, atMs: d.now };
    s.resumedMs = undefined;
  }
  if (s.serving === undefined) {
    if (owner === undefined) hearStranger(d);
    return;
  }
  if (owner === undefined) {
    defend(d, mac);
    return;
  }
  if (s.handOver !== undefined) {
    if (owner === s.handOver.to) fallSilent(d, "successor-heard");
    return;
  }
  const isOldRound = owner === s.record?.from && hasJustBegun(d, s.serving);
  if (how === "announcement" && !isOldRound && isTakenOver(d, owner)) {
    fallSilent(d, "successor-heard");
    return;
  }
  // The record that is being written may have reached the successor before its answer reached this node (F10).
  if (s.task.kind === "write" && s.task.act === "pass") s.heardEarly = owner;
  if (isOldRound) return;
  if (hearLeaver(d, owner, how)) return;
  if (how === "announcement" && yieldByRank(d, owner)) return;
  if (s.reading?.why !== "peer-heard") needRead(d, "peer-heard");
}

/**
 * Replies prolong the belief only in a node that was heard to announce. Any other is probed when the belief ends, which
 * makes it announce (onAsked).
 */
function believeReply({ s, now }: Draft, node: string): void {
  const known = s.announcer;
  if (known?.node !== node || known.atMs < s.recordSeenMs) s.announcer = { node, atMs: now, onlyReplied: true };
  else if (known.onlyReplied !== true) s.announcer = { node, atMs: now };
}

/**
 * Rounds of the predecessor may be under way when it has named this node, and say nothing. The record keeps its name for good: whoever
 * begins to answer again under a record of before hears it as anybody else, or both would go on (rule Y).
 */
function hasJustBegun(d: Draft, { sinceMs }: Serving): boolean {
  return d.now < Math.min(d.s.recordSeenMs, sinceMs) + TIMES.declineMs;
}

/**
 * Two answer for what a third has lost, since the second in line began before it could hear the first: no record can tell yet. The one
 * that comes later yields at once, and the other lets it; both would, if they waited for a slow API server (E7). Where they do not
 * agree on who comes first they hear each other again in the next round.
 */
function yieldByRank(d: Draft, owner: string): boolean {
  const { s, place, view } = d;
  if (s.unrecorded === undefined || s.serving === undefined || owner === s.record?.node) return false;
  const [own, other] = [view.node, owner].map((node) => place.ordered.findIndex((one) => one.node === node));
  if (own === undefined || other === undefined || own < 0 || other < 0) return false;
  if (other > own) {
    const isLet = d.now < s.serving.sinceMs + crossingMs(d);
    if (isLet) s.unrecorded = { ...s.unrecorded, contested: true };
    return isLet;
  }
  fallSilent(d, "first-in-line-heard");
  return true;
}

/** For so long another one that has begun as well may not have heard this node: its announcements of all that it has taken leave at their pace, two of each. */
function crossingMs({ view }: Draft): number {
  return Math.min(TIMES.handOverMs, TIMES.crossMs + (view.unrecorded * 2_000) / FRAMES_PER_SECOND);
}

/**
 * Whoever was let goes on if a record names it that this node could not read, and all that the two have said may have come within that time. What
 * this node says now is answered, and the answer is not let any more (rule Y); one that only missed it yields.
 */
export function settleContest(d: Draft): void {
  const { s } = d;
  const { unrecorded, serving } = s;
  if (unrecorded?.contested !== true || serving === undefined || !due(d, serving.sinceMs + crossingMs(d))) return;
  s.unrecorded = { ...unrecorded, contested: false };
  d.effects.push({ type: "announce", address: s.address, interface: serving.interface, reason: unrecorded.why });
}

/**
 * A peer that asks before it takes finds no record that names this node. Usually this node has lost its way to the API server; but a
 * store that was put back by less than a renewal shows itself in no resourceVersion, and then only a read does (F6).
 */
function onAsked(d: Draft): void {
  const { s, now } = d;
  if (s.serving === undefined || s.handOver !== undefined || s.unrecorded !== undefined || s.reading !== undefined)
    return;
  if (now < s.askedMs + TIMES.askedMs) return;
  s.askedMs = now;
  needRead(d, "peer-asks");
  // The peer will leave the address to this node. Clients may still use a holder that this node never learned of.
  if (d.view.hasApi) return;
  d.effects.push({ type: "announce", address: s.address, interface: s.serving.interface, reason: "taken-back" });
}

/**
 * Whoever was away may have been on another side of a split segment, or stopped without a trace in any clock, and answer on for what
 * it has lost: it must hear at once who answers now (F2).
 */
export function onBack(d: Draft): void {
  const { s } = d;
  if (s.serving === undefined || s.handOver !== undefined) return;
  d.effects.push({ type: "announce", address: s.address, interface: s.serving.interface, reason: "taken-back" });
}

/** The worker has dropped the address by itself; a read decides whether it is still this node's. */
export function onLost(d: Draft): void {
  if (d.s.serving === undefined) return;
  fallSilent(d, "peer-announced-in-gap");
  needRead(d, "was-silent");
}

/** RFC 5227 section 2.4 (c): one announcement in ten seconds, never cease. An unknown MAC silences nobody (A4). */
function defend(d: Draft, mac: string): void {
  const { s } = d;
  // The first one is named until it is quiet: strangers that take turns must not cost a write of the condition each time.
  const before = s.foreign;
  if (before === undefined || before.mac === mac || d.now >= before.sinceMs + TIMES.conflictHoldMs)
    s.foreign = { mac, sinceMs: d.now };
  s.owesDefenceMs ??= d.now;
  settleDefence(d);
}

/**
 * The announcement that is owed, once ten seconds are over since the last, and the host has had the time to say all it says when it comes
 * up. There is only one, and the last word stands in every neighbour cache until that gives up on it, which takes a minute. Sent at once, it
 * is outdone by the host's next one, and clients are without an answer for 8 to 10 s; a second one would break the rule.
 */
export function settleDefence(d: Draft): void {
  const { s } = d;
  if (s.owesDefenceMs === undefined) return;
  const dueMs = Math.max(s.defendedMs + TIMES.defendMs, s.owesDefenceMs + TIMES.defendAfterMs);
  if (s.serving !== undefined && !due(d, dueMs)) return;
  s.owesDefenceMs = undefined;
  if (s.serving === undefined) return;
  s.defendedMs = d.now;
  const reason = (s.record?.reason ?? "first-holder") as MoveReason;
  d.effects.push({ type: "announce", address: s.address, interface: s.serving.interface, reason, once: true });
}

export function conflictPause(d: Draft): number {
  d.s.failures = Math.min(d.s.failures + 1, 10);
  return Math.min(TIMES.conflictRetryMs * 2 ** (d.s.failures - 1), TIMES.conflictRetryMaxMs);
}
