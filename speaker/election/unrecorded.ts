/** Answering before a record says so: of a node that is lost, or leaves. The record follows, and whoever it names in the end has the address. */
import type { MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { claim, needRead, nextEpoch } from "./calls.ts";
import type { Draft, On } from "./draft.ts";
import { begin, fallSilent } from "./draft.ts";

/**
 * Starts to answer what the wire says is lost, before any record says so (election.md section 5): the record follows, and whoever
 * it names in the end has it. `from` names a holder that is shutting down and announces until it hears this node.
 */
export function serveUnrecorded(d: Draft, on: On, why: MoveReason, from = ""): void {
  const { record } = d.s;
  if (record === undefined) return;
  d.s.unrecorded = { epoch: record.epoch, from, why, sinceMs: d.now };
  begin(d, on, why, nextEpoch(d));
}

/** A lost node's addresses are answered at once and recorded afterwards; a single address has the time to be recorded first. */
export function takeNow(d: Draft, on: On, why: MoveReason): void {
  if (why === "holder-address-silent" && d.view.hasApi) {
    claim(d, on, why);
    return;
  }
  // What was to be read was about a silence that has ended; the record is read when the API server answers again.
  if (d.s.reading !== undefined) {
    d.s.reading = undefined;
    needRead(d, "write-outcome");
  }
  serveUnrecorded(d, on, why);
  recordTaken(d);
}

/** Answered without a record: the record follows as soon as the API server takes it, by compare-and-set like any other. */
export function recordTaken(d: Draft): void {
  const { s } = d;
  const { unrecorded, serving, record, announcer } = s;
  if (unrecorded === undefined || serving === undefined || s.reading !== undefined || s.task.kind === "write") return;
  // It is alive after all, and it has the record: an unrecorded holder loses to any (rule Y).
  const aliveMs = unrecorded.from === "" ? unrecorded.sinceMs : unrecorded.sinceMs + TIMES.crossMs;
  if (announcer !== undefined && announcer.node === record?.node && announcer.atMs >= aliveMs) {
    fallSilent(d, "record-names-other");
    return;
  }
  claim(d, serving, unrecorded.why, unrecorded.from);
}
