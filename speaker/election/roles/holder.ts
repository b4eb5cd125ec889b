/** The record names this node, and it answers: it goes on, or hands over (election.md section 8). */
import { mustStayDrained } from "../../candidates/order.ts";
import type { ExclusionReason } from "../../reasons.ts";
import { TIMES } from "../../times.ts";
import { moveByChoice } from "../by-choice.ts";
import { claim, pass } from "../calls.ts";
import { type Draft, due, fallSilent } from "../draft.ts";
import { handOverReason } from "../hand-over.ts";
import { ownCandidate, successor, successors } from "../line.ts";

export function beHolder(d: Draft): void {
  const { s, place } = d;
  if (s.reading !== undefined || s.record === undefined) return;
  const { rule } = place.standing;
  const next = successor(d);
  if (rule !== undefined) {
    if (next !== undefined) pass(d, next, handOverReason(rule));
    else if (mayBeReleased(rule)) fallSilent(d, "not-candidate");
  } else if (d.view.stopping) {
    // Without a successor the address is answered until the process ends. All who have seen the mark in the Lease start by themselves.
    if (next !== undefined && due(d, d.view.markedMs + TIMES.markMs)) pass(d, next, "hand-over-shutdown");
  } else if (s.topEpoch > s.record.epoch && s.serving !== undefined) {
    claim(d, s.serving, "taken-back");
  } else if (!obeyLabel(d) && !obeyWish(d)) moveByChoice(d);
}

/** At once, as long as that node may have it. */
function obeyWish(d: Draft): boolean {
  const to = successors(d).find(
    (one) => one.node === d.s.moveTo && !one.isolated && !mustStayDrained(one, d.place.ordered),
  );
  if (to !== undefined) pass(d, to, "hand-over-asked");
  return to !== undefined;
}

/**
 * The exclude label, or the mark of a drain, came while this node answered, often before maintenance: it hands over at once to whoever may answer without it. Where nobody
 * may it stays, and who comes later gets the address by choice.
 */
function obeyLabel(d: Draft): boolean {
  const { serving } = d.s;
  const lastResort = ownCandidate(d)?.lastResort ?? 0;
  if (serving === undefined || serving.lastResort === lastResort) return false;
  const next = successor(d);
  if (lastResort > serving.lastResort && next !== undefined && next.lastResort < lastResort && !next.isolated) {
    pass(d, next, d.place.standing.isDrained ? "hand-over-drained" : "hand-over-not-candidate");
    return true;
  }
  d.s.serving = { ...serving, lastResort };
  return false;
}

/**
 * What somebody decided about the node is obeyed; what only happens to it silences nobody while traffic is carried. Where the
 * kernel answers, a silent speaker takes nothing from anybody, and the record can say that nobody announces the address.
 */
function mayBeReleased(rule: ExclusionReason): boolean {
  return (
    rule === "node-selector" || rule === "exclude-label" || rule === "out-of-service" || rule === "answered-by-kernel"
  );
}
