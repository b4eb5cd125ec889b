/** The question on the wire before an address is taken that somebody may still answer for, and what its answers mean (election.md section 7). */
import type { MoveReason } from "../reasons.ts";
import { TIMES } from "../times.ts";
import { claim, needRead, release } from "./calls.ts";
import { type Draft, due, isMine, serve, wake } from "./draft.ts";
import { conflictPause } from "./heard.ts";
import type { Input } from "./inputs.ts";
import { ownCandidate } from "./line.ts";
import { lostOnWire } from "./lost.ts";
import type { ProbeWhy } from "./state.ts";
import { onStrangerAsked } from "./unheld.ts";
import { takeNow } from "./unrecorded.ts";

type ProbeAnswers = Extract<Input, { type: "probed" }>;

export function onProbed(d: Draft, probed: ProbeAnswers): void {
  const { s } = d;
  if (onStrangerAsked(d, probed)) return;
  const task = s.task;
  if (task.kind !== "probe" || task.id !== probed.id) return;
  s.task = { kind: "none" };
  if (!probed.sent) {
    retry(d, TIMES.rankMs);
    return;
  }
  const peers = probed.answers.filter((mac) => (d.view.macOwners.get(mac) ?? d.view.node) !== d.view.node);
  const foreign = probed.answers.filter((mac) => !d.view.macOwners.has(mac) && mac !== s.record?.mac);
  if (task.why === "come-back") {
    onComeBack(d, peers);
    return;
  }
  if (task.why === "was-idle") {
    onAskedAfterIdle(d, peers, foreign[0]);
    return;
  }
  const holder = answerOfHolder(d, probed.answers);
  if (holder !== undefined) {
    // Its speaker lives and is cut off from the API only: nothing moves until its Node is not ready either (E10).
    const peer = d.view.neighbours.get(s.record?.node ?? "");
    if (peer?.node?.ready === true) {
      // Or a switch answers in its name what is asked of everybody, as EVPN and access points do; what is for its MAC alone they pass on (E12).
      if (task.to === undefined) startProbe(d, task.why, holder);
      else retry(d, TIMES.cutOffRetryMs);
      return;
    }
  } else if (peers.some((mac) => mayHold(d, mac))) {
    needRead(d, "write-outcome");
    retry(d, TIMES.peerRetryMs);
    return;
  }
  const mac = foreign[0];
  if (mac !== undefined) s.foreign = { mac, sinceMs: d.now };
  if ((s.record?.node ?? "") === "" && mac !== undefined) {
    retry(d, conflictPause(d));
    return;
  }
  if (mac === undefined) s.foreign = undefined;
  take(d, task.why);
}

/** The MAC by which the node that the record names has answered: the recorded one, or another of its interfaces. */
function answerOfHolder(d: Draft, answers: readonly string[]): string | undefined {
  const { record } = d.s;
  if (record === undefined || record.node === "" || record.node === d.view.node) return undefined;
  return answers.find((mac) => mac === record.mac || d.view.macOwners.get(mac) === record.node);
}

/**
 * Whoever is cut off from the API on a node that is not ready cannot read who holds now, and yields to an announcement (E10, rule
 * Y): waiting for its silence would be waiting for ever.
 */
function mayHold(d: Draft, mac: string): boolean {
  const peer = d.view.neighbours.get(d.view.macOwners.get(mac) ?? "");
  return peer !== undefined && (peer.lease === "fresh" || peer.node?.ready === true);
}

/** Without the API: nobody else answers, so the former holder goes on, and reads as soon as it can. */
function onComeBack(d: Draft, peers: readonly string[]): void {
  const on = ownCandidate(d);
  if (peers.length > 0 || on === undefined || !isMine(d)) {
    retry(d, TIMES.peerRetryMs);
    return;
  }
  d.s.reading = undefined;
  needRead(d, "write-outcome");
  serve(d, on);
}

/**
 * Nobody could answer for the address for a while. Whoever has taken it meanwhile keeps it until it gives it up: released, the address has no
 * holder whose silence the others would take for his end.
 */
function onAskedAfterIdle(d: Draft, peers: readonly string[], mac: string | undefined): void {
  const { s } = d;
  if (peers.some((one) => mayHold(d, one))) {
    needRead(d, "write-outcome");
    retry(d, TIMES.peerRetryMs);
    return;
  }
  if (mac === undefined) s.resumedMs = undefined;
  s.foreign = mac === undefined ? undefined : { mac, sinceMs: d.now };
  if (mac !== undefined && !release(d, "address-in-use")) retry(d, TIMES.peerRetryMs);
}

/** What the wire has found it proves by itself, and what this node had is its own. */
const BY_LEASE: ReadonlySet<ProbeWhy> = new Set(["first-holder", "holder-lease-expired", "holder-node-gone"]);

function take(d: Draft, why: MoveReason): void {
  const on = ownCandidate(d);
  // Whoever hears nobody has not heard an answer either (E1).
  if (on === undefined || (on.isolated && BY_LEASE.has(why))) return;
  // Without the API the wire alone lets this node answer, as long as it says so.
  if (d.view.hasApi) claim(d, on, why);
  else if (lostOnWire(d, on) !== undefined) takeNow(d, on, why);
}

function retry(d: Draft, pauseMs: number): void {
  d.s.retryAtMs = Math.max(d.s.retryAtMs, d.now + pauseMs);
}

/**
 * Asks the wire who answers for the address, where this node would answer itself; not before the pause after a failure. With `to` only
 * that MAC.
 */
export function startProbe(d: Draft, why: ProbeWhy, to?: string): void {
  const { s } = d;
  const on = ownCandidate(d);
  if (on === undefined || s.task.kind === "probe" || !due(d, s.retryAtMs)) return;
  s.serial += 1;
  s.task = { kind: "probe", why, id: s.serial, sinceMs: d.now, to };
  wake(d, d.now + TIMES.probeLimitMs);
  d.effects.push({ type: "probe", id: s.serial, address: s.address, interface: on.interface, to });
}
