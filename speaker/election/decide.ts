/**
 * Who answers for an address, and why: the one decision of a step. What this node does follows from the role that it has just now.
 *
 *   role          the record names          this node   what it does
 *   holder        this node                 answers     goes on, or hands over where another one should have it    roles/holder.ts
 *   named         this node                 is silent   begins, comes back, or hands on                            roles/named.ts
 *   handing over  its successor             answers     until it hears the successor, a second at most             hand-over.ts
 *   taker         one that is lost, leaves  answers     has itself recorded                                        unrecorded.ts
 *   in line       another node, or nobody   is silent   takes what is lost when its turn comes                     roles/in-line.ts
 *
 * Beside these: a process that may not act for its node is silent, whoever waits for the outcome of a write decides nothing, and what is
 * deleted is given up.
 */
import { assertNever } from "../../lib/runtime/errors.ts";
import type { ExclusionReason, YieldReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { continueReading, needRead, release } from "./calls.ts";
import { type Draft, due, fallSilent, isMine, isUnrecorded, silenceConfirmed } from "./draft.ts";
import { continueHandOver, isSilencing } from "./hand-over.ts";
import { settleContest, settleDefence } from "./heard.ts";
import { beHolder } from "./roles/holder.ts";
import { standInLine } from "./roles/in-line.ts";
import { beNamed } from "./roles/named.ts";
import { askForStranger, noteIdle } from "./unheld.ts";
import { recordTaken } from "./unrecorded.ts";

type Role = "not-acting" | "handing-over" | "awaiting-write" | "giving-up" | "holder" | "named" | "taker" | "in-line";

export function decide(d: Draft): void {
  if (d.view.acting) {
    expire(d);
    mustFallSilent(d);
    noteIdle(d);
    askForStranger(d);
    if (d.s.handOver === undefined) continueReading(d);
  }
  const role = roleOf(d);
  switch (role) {
    case "not-acting":
      standDown(d);
      return;
    case "handing-over":
      continueHandOver(d);
      return;
    case "awaiting-write":
      return;
    case "giving-up":
      giveUp(d);
      return;
    case "holder":
      beHolder(d);
      return;
    case "named":
      beNamed(d);
      return;
    case "taker":
      recordTaken(d);
      return;
    case "in-line":
      standInLine(d);
      return;
    default:
      assertNever(role);
  }
}

/** The first that holds. */
function roleOf(d: Draft): Role {
  const { s, view } = d;
  if (!view.acting) return "not-acting";
  if (s.handOver !== undefined) return "handing-over";
  if (s.task.kind === "write") return "awaiting-write";
  if (s.deleting) return "giving-up";
  if (isMine(d)) return s.serving === undefined ? "named" : "holder";
  return s.unrecorded !== undefined && s.serving !== undefined ? "taker" : "in-line";
}

/** Another instance acts for this node, or none yet: nothing is answered, and nothing is believed afterwards without a read. */
function standDown(d: Draft): void {
  const { s } = d;
  if (s.serving !== undefined) fallSilent(d, "lease-lost");
  if (isMine(d) && s.record?.instance === d.view.instance) needRead(d, "was-silent");
  if (s.task.kind !== "write") s.task = { kind: "none" };
}

function expire(d: Draft): void {
  const { s } = d;
  // Whoever was passed over counts again when its time is over, also where nothing else happens: it may be the preferred one.
  if (s.skipped.length > 0) s.skipped = s.skipped.filter((one) => !due(d, one.untilMs));
  if (s.task.kind === "probe" && due(d, s.task.sinceMs + TIMES.probeLimitMs)) s.task = { kind: "none" };
  if (s.foreign !== undefined && s.serving !== undefined && due(d, s.foreign.sinceMs + TIMES.conflictHoldMs))
    s.foreign = undefined;
  settleDefence(d);
  settleContest(d);
}

/** What ends answering at once, whoever else could do it. */
function mustFallSilent(d: Draft): void {
  const { s, place } = d;
  if (s.serving === undefined) return;
  const { interface: name, mac } = s.serving;
  if (!isMine(d) && s.handOver === undefined && !isUnrecorded(d))
    fallSilent(d, s.record?.node === "" ? "released" : "record-names-other");
  else if (s.deleting) fallSilent(d, "deleted");
  else if (!place.standing.usable.some((one) => one.interface === name && one.mac === mac)) {
    fallSilent(d, "interface-unusable");
    needRead(d, "was-silent");
  } else if (isSilencing(place.standing.rule)) fallSilent(d, silencedBy(place.standing.rule));
}

function silencedBy(rule: ExclusionReason | undefined): YieldReason {
  return rule === "no-service" ? "not-candidate" : "no-endpoint";
}

/** The object is being deleted: silence first, then the record that says so; the controller then frees the address (A1). */
function giveUp(d: Draft): void {
  const { s } = d;
  if (s.task.kind !== "none") s.task = { kind: "none" };
  if (s.record?.node !== d.view.node || s.reading !== undefined || !silenceConfirmed(d)) return;
  release(d, "holder-released");
}
