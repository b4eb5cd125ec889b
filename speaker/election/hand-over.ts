/**
 * Planned moves (election.md section 8): the record names the successor, and the one before answers until it hears it. A node that leaves says so
 * in its Lease, one write for all its addresses (F5): each is announced at once by the first in line, the leaver falls silent as it hears that,
 * and the records follow. With a slow API server a record for each would come too late for most.
 */
import type { Place } from "../candidates/place.ts";
import { type ExclusionReason, lacksEndpoint, type MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { claim, pass, release } from "./calls.ts";
import { type Draft, due, fallSilent, type On, silenceConfirmed } from "./draft.ts";
import type { View } from "./inputs.ts";
import { fitsInLot, ownCandidate, rankOf, successor } from "./line.ts";
import type { AddressState } from "./state.ts";
import { recordTaken, serveUnrecorded } from "./unrecorded.ts";

/**
 * Begins to answer what the record's holder is about to leave. False when that is not this node's to do. Where the first in line has a fresh Lease and no
 * process that runs, the address is silent for 30 to 60 ms, until the next record stands.
 */
export function takeLeft(d: Draft, on: On): boolean {
  const { s, view } = d;
  const { record, announcer } = s;
  const peer = view.neighbours.get(record?.node ?? "");
  if (record === undefined || peer?.speaker?.leaving !== true || peer.lease !== "fresh" || record.node === view.node)
    return false;
  if (s.skipped.some((one) => one.node === record.node && one.untilMs > d.now)) return false;
  if (!view.hasApi || view.ending || s.deleting || s.reading !== undefined || rankOf(d, record.node) !== 0)
    return false;
  // Somebody else has it already, and the record will say so; if it does not, that one has given up or gone.
  const isTaken = announcer !== undefined && announcer.node !== record.node && announcer.atMs >= s.recordSeenMs;
  if (isTaken && !due(d, announcer.atMs + TIMES.announcedMs)) return false;
  // Who was stopped sees a backlog: the node may have left, and come back, long ago.
  if (!due(d, view.stalledMs + TIMES.backlogMs) || s.task.kind === "write" || !fitsInLot(d, view.node)) return true;
  serveUnrecorded(d, on, "hand-over-shutdown", record.node);
  recordTaken(d);
  return true;
}

/**
 * The node that was said to leave announces, or answers a question: for a moment that was under way. One that announces after that goes on, and its
 * Lease speaks of the past, as in a store that was put back. False when this says nothing of it: somebody else was heard, or a late answer.
 */
export function hearLeaver(d: Draft, owner: string, how: "announcement" | "answer"): boolean {
  const { s } = d;
  if (s.unrecorded === undefined || s.unrecorded.from !== owner) return false;
  if (d.now < s.unrecorded.sinceMs + TIMES.crossMs) return true;
  if (how === "answer") return false;
  fallSilent(d, "record-names-other");
  s.skipped = [...s.skipped, { node: owner, untilMs: d.now + TIMES.skipMs }];
  return true;
}

/** This process ends, and a candidate was heard to announce the address: it has it, whatever the record says yet. */
export function isTakenOver(d: Draft, owner: string): boolean {
  const { view, place, s } = d;
  const passesToAnother = s.task.kind === "write" && s.task.act === "pass" && s.task.to !== owner;
  return view.ending && !passesToAnother && owner !== view.node && place.ordered.some((one) => one.node === owner);
}

/** Whoever announced it when this process ended writes the record; a write of this one would only stand in its way. */
export function isLeftToTaker(d: Draft): boolean {
  const { announcer, recordSeenMs, serving } = d.s;
  if (!d.view.ending || serving !== undefined || announcer === undefined || announcer.node === d.view.node)
    return false;
  return announcer.atMs >= recordSeenMs && !due(d, announcer.atMs + TIMES.announcedMs);
}

/** The record names the successor, this node answers until it hears it, or until the time is over (section 8). */
export function continueHandOver(d: Draft): void {
  const { s } = d;
  const handing = s.handOver;
  if (handing === undefined || !due(d, handing.untilMs)) return;
  fallSilent(d, "hand-over-timeout");
  s.skipped = [...s.skipped, { node: handing.to, untilMs: d.now + TIMES.skipMs }];
  const on = ownCandidate(d);
  // Whoever hears nobody does not hear its successor either, which does hear others (E1).
  if (on?.isolated === true) return;
  const next = successor(d);
  if (next !== undefined && (on === undefined || d.view.stopping))
    pass(d, next, d.view.stopping ? "hand-over-shutdown" : "hand-over-not-candidate");
  // A leaving node without a next one has it until it ends. Not from one that has named itself: that one would again, and both answer each time.
  else if (on !== undefined && (handing.named || !d.view.stopping)) claim(d, on, "taken-back");
}

/** Holder by record, unable to hold: hands on, or says that nobody holds. A predecessor that still answers gets time to take it back. */
export function decline(d: Draft): void {
  const { s } = d;
  const from = s.record?.from ?? "";
  if (from !== "" && from !== d.view.node && !due(d, s.recordSeenMs + TIMES.declineMs)) return;
  if (s.reading !== undefined && s.reading.why !== "was-silent") return;
  if (s.task.kind !== "none") s.task = { kind: "none" };
  if (!silenceConfirmed(d)) return;
  const next = successor(d);
  const { rule } = d.place.standing;
  const why = d.view.stopping ? "hand-over-shutdown" : handOverReason(rule);
  if (next !== undefined) pass(d, next, why);
  // Without an endpoint nobody could hold it. Released, it would move to the first in line whenever its only pod restarts.
  else if (d.view.stopping || !lacksEndpoint(rule)) release(d, "holder-not-candidate");
}

export function handOverReason(rule: ExclusionReason | undefined): MoveReason {
  return rule === "local-endpoint-terminating" || isSilencing(rule)
    ? "hand-over-no-endpoint"
    : "hand-over-not-candidate";
}

/**
 * No traffic could be carried: answering would only draw it here (F12). The successor waits until it is named. If the first in line claimed as soon as
 * it saw the endpoint go, the median gap would be 30 ms instead of 51, and the longest no shorter (simulated, 20 runs). And records and endpoints
 * come by different watches: whoever is behind with endpoints would take what has just moved.
 */
export function isSilencing(rule: ExclusionReason | undefined): boolean {
  return rule === "no-service" || lacksEndpoint(rule);
}

/** Whether a leaving node is done with the address: silent by the worker's word, nothing under way, or nobody to hand it to. */
export function maySettle(state: AddressState, place: Place, view: View): boolean {
  if (state.task.kind === "write" || state.handOver !== undefined) return false;
  if (state.serving === undefined) return view.appliedGeneration >= state.silentGeneration;
  return !place.ordered.some((one) => one.node !== view.node);
}
