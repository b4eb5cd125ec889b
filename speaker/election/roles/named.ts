/** The record names this node, which is silent: just named, or silenced for a while. It begins, comes back, or hands on. */
import type { Holder } from "../../../lib/model/virtual-ip.ts";
import type { Candidate } from "../../candidates/order.ts";
import { TIMES } from "../../times.ts";
import { claim, continueReading, needRead } from "../calls.ts";
import { type Draft, due, serve } from "../draft.ts";
import { decline, isLeftToTaker } from "../hand-over.ts";
import { ownCandidate, successor } from "../line.ts";
import { startProbe } from "../question.ts";

export function beNamed(d: Draft): void {
  const { s, place } = d;
  const { record } = s;
  if (record === undefined || isLeftToTaker(d)) return;
  const on = ownCandidate(d);
  if (on === undefined) {
    decline(d);
    return;
  }
  if (d.view.stopping && successor(d) !== undefined) {
    decline(d);
    return;
  }
  if (s.reading !== undefined) {
    if (s.reading.why === "was-silent") comeBack(d);
    return;
  }
  if (s.topEpoch > record.epoch) {
    startProbe(d, "taken-back");
    return;
  }
  const named = place.standing.usable.find((one) => one.interface === record.interface && one.mac === record.mac);
  if (named === undefined) {
    claim(d, on, "interface-changed");
    return;
  }
  if (isBacklog(d)) {
    needRead(d, "was-silent");
    continueReading(d);
    return;
  }
  if (isLeftToNext(d, on, record)) {
    decline(d);
    return;
  }
  if (s.resumedMs !== undefined && record.from === "") {
    startProbe(d, "was-idle");
    return;
  }
  // Adopting the previous process's record is no move. It is announced anyway: that process may have been silent.
  if (record.instance !== d.view.instance && s.recordBy === "start") s.toldEpoch = Math.max(s.toldEpoch, record.epoch);
  serve(d, named);
}

/** Named by somebody who did not know yet that this node hears nobody, while the next in line does (E1). What it has answered for it goes on with. */
function isLeftToNext(d: Draft, on: Candidate, record: Holder): boolean {
  const isNew = record.instance === d.view.instance && record.epoch > d.s.toldEpoch;
  return isNew && on.isolated && d.view.hasApi && successor(d)?.isolated === false;
}

/** Named by an event that waited while this process was stopped: who knows how long ago that was (S3). */
function isBacklog(d: Draft): boolean {
  const { recordBy, recordSeenMs } = d.s;
  const { stalledMs } = d.view;
  return recordBy !== "answer" && recordSeenMs >= stalledMs && recordSeenMs <= stalledMs + TIMES.backlogMs;
}

/** Silent, and the API cannot be asked, or does not answer in time: after a pause by rank this node probes, and goes on if nobody else answers (rule Y). */
function comeBack(d: Draft): void {
  const { s } = d;
  const reading = s.reading;
  if (reading === undefined || s.task.kind === "probe") return;
  if (d.view.hasApi && !reading.failed) return;
  const rank = d.place.ordered.findIndex((one) => one.node === d.view.node);
  const jitterMs = (s.serial * 37 + rank * 13) % 50;
  if (due(d, reading.sinceMs + (rank + 1) * TIMES.comeBackRankMs + jitterMs)) startProbe(d, "come-back");
}
