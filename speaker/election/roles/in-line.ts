/** Another node has the address by the record, or nobody: this one takes it when it is lost and its turn has come (election.md sections 5 and 10). */
import { findCondition } from "../../../lib/model/conditions.ts";
import type { MoveReason } from "../../reasons.ts";
import { TIMES } from "../../times.ts";
import { claim, pass, release } from "../calls.ts";
import { type Draft, due, type On, silenceConfirmed } from "../draft.ts";
import { takeLeft } from "../hand-over.ts";
import { firstRankOf, isIsolated, ownCandidate, rankOf, successor } from "../line.ts";
import { holderLost, isLeftToNeighbours, type LostOnWire, lostOnWire } from "../lost.ts";
import { startProbe } from "../question.ts";
import { takeNow } from "../unrecorded.ts";

interface Want {
  readonly why: MoveReason;
  /** Before this time the ones that come first have their chance. */
  readonly notBeforeMs: number;
  /** Somebody may still answer: ask the wire first. */
  readonly probeFirst: boolean;
}

export function standInLine(d: Draft): void {
  const { s } = d;
  const on = ownCandidate(d);
  const lost = on === undefined ? undefined : lostOnWire(d, on);
  if (on !== undefined && lost !== undefined) {
    takeOnWire(d, on, lost);
    return;
  }
  if (on !== undefined) promptResumedHolder(d, on);
  if (on !== undefined && takeLeft(d, on)) return;
  if (s.record?.node === d.view.node && (on === undefined || d.view.stopping)) {
    giveUpFormer(d);
    return;
  }
  const sinceMs = s.task.kind === "wait" ? s.task.sinceMs : d.now;
  const want = s.reading === undefined && on !== undefined ? wanted(d, sinceMs) : undefined;
  if (want === undefined) {
    if (s.task.kind !== "write") s.task = { kind: "none" };
    return;
  }
  if (s.task.kind === "probe") return;
  if (s.task.kind !== "wait" || s.task.why !== want.why) s.task = { kind: "wait", why: want.why, sinceMs: d.now };
  if (!due(d, want.notBeforeMs)) return;
  if (want.probeFirst) startProbe(d, want.why);
  else if (on !== undefined) claim(d, on, want.why);
}

/**
 * The recorded holder is alive, but another node announced the address last and has gone quiet. A holder that was paused
 * cannot learn that without the API server, and clients keep the other node's MAC. One probe makes it announce (onAsked).
 */
function promptResumedHolder(d: Draft, on: On): void {
  const { s } = d;
  const { announcer, record } = s;
  if (d.view.hasApi || announcer === undefined || announcer.holderPrompted === true) return;
  if (announcer.node === record?.node || announcer.atMs < s.recordSeenMs) return;
  if (!due(d, announcer.atMs + TIMES.announcedMs)) return;
  s.announcer = { ...announcer, holderPrompted: true };
  // The replies do not matter, so no task waits for them.
  s.serial += 1;
  d.effects.push({ type: "probe", id: s.serial, address: s.address, interface: on.interface, to: undefined });
}

/** Why this node would be the holder, or undefined when the address is in good hands. */
function wanted(d: Draft, sinceMs: number): Want | undefined {
  const { record } = d.s;
  if (!d.view.hasApi || d.view.stopping) return undefined;
  // Released means that no node answers: the silence was confirmed before it was written. A foreign host may, as before the first use.
  if (record === undefined) return firstHolder(d, "first-holder", sinceMs);
  if (record.node === "") return firstHolder(d, "holder-released", sinceMs);
  // A former instance of this node: its kernel still forwards and its flows live, so nobody else is as good (F8).
  if (record.node === d.view.node) return { why: "same-node-restart", notBeforeMs: sinceMs, probeFirst: true };
  if (isIsolated(d)) return undefined;
  const why = holderLost(d, record.node);
  if (why === "holder-lease-expired" && isLeftToNeighbours(d, record)) return undefined;
  const rank = rankOf(d, record.node);
  return why && { why, notBeforeMs: sinceMs + rank * TIMES.rankMs, probeFirst: true };
}

function firstHolder(d: Draft, why: MoveReason, sinceMs: number): Want | undefined {
  const rank = firstRankOf(d);
  if (rank < 0) return undefined;
  // One candidate asks the foreign host again and again, not every candidate.
  if (rank > 0 && findCondition(d.s.conditions, "Conflict")?.status === "True") return undefined;
  // The turns begin when all have settled; within that time the first to start would come before the first in line.
  const notBeforeMs = Math.max(sinceMs, d.view.actingSinceMs + TIMES.settleMs, isHeardMs(d)) + rank * TIMES.rankMs;
  return { why, notBeforeMs, probeFirst: true };
}

/** Before the first address ever nobody has listened; where nobody hears anybody then, all take as ever (E3). */
function isHeardMs(d: Draft): number {
  const own = ownCandidate(d);
  if (own === undefined || own.hears !== undefined || d.place.ordered.length < 2) return 0;
  return (d.view.hearing.get(own.interface)?.sinceMs ?? 0) + TIMES.settleMs;
}

/** The record names a former instance of this node, which is no candidate any more: hand on, or say that nobody holds. */
function giveUpFormer(d: Draft): void {
  const { s } = d;
  if (s.task.kind !== "none") s.task = { kind: "none" };
  if (s.reading !== undefined || !silenceConfirmed(d)) return;
  const next = successor(d);
  if (next !== undefined) pass(d, next, d.view.stopping ? "hand-over-shutdown" : "hand-over-not-candidate");
  else if (!d.view.stopping) release(d, "holder-not-candidate");
}

export function takeOnWire(d: Draft, on: On, lost: LostOnWire): void {
  const { s } = d;
  if (s.task.kind === "write") return;
  if (s.task.kind === "probe" && lost.probeFirst) return;
  if (s.task.kind !== "none") s.task = { kind: "none" };
  if (!due(d, lost.notBeforeMs)) return;
  if (lost.probeFirst) startProbe(d, lost.why);
  else takeNow(d, on, lost.why);
}
