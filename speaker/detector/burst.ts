/** The burst of questions after a miss or an alarm, and who is asked beside (election.md section 4). */
import {
  ALARM_PROBE_NUMBER,
  BURST_INTERVAL_MS,
  type Burst,
  FINAL_BROADCAST_PROBES,
  LOSSES_FOR_VERDICT,
  type MutableTarget,
  NODE_PROBES_PER_BURST,
  nextVip,
  nodeAddress,
  startProbe,
  type Target,
} from "./station.ts";
import type { DetectorEffect } from "./types.ts";
import { selectWitnesses } from "./witnesses.ts";

export interface TargetContext {
  readonly target: MutableTarget;
  readonly now: number;
  /** This step came later than it was asked for: what it finds may have waited. */
  readonly isLate: boolean;
  readonly effects: DetectorEffect[];
  /** All stations, as they were before this step. */
  readonly targets: ReadonlyMap<string, Target>;
  /** Witnesses that are to be asked for their own address. */
  readonly nodesToProbe: string[];
}

/**
 * The witnesses are asked in so many parts, one with each question of the burst from the alarm on: each of them three times until the
 * last question, unless it has answered. Before the alarm most bursts have ended by an answer, and nobody needs a witness (E6).
 */
const WITNESS_GROUPS = 4;

export function sendProbe(context: TargetContext, kind: "vip" | "node", address: string, isBroadcast: boolean): void {
  context.effects.push({
    type: "send-probe",
    probe: startProbe(context.target, kind, address, isBroadcast, context.now),
  });
}

export function startBurst(context: TargetContext, suspect: string, startedByAlarm: boolean): void {
  const { target, now } = context;
  target.burst = {
    startedMs: now,
    suspect,
    isSuspectOnly: false,
    startedByAlarm,
    lost: startedByAlarm ? 0 : 1,
    sent: startedByAlarm ? 0 : 1,
    nodeSent: 0,
    nodeLost: 0,
    nodeReplied: false,
    witnesses: [],
    dueAt: now,
  };
  target.lastBurstMs = now;
}

/** The next question of the burst, if it is time and not all are out. */
export function advanceBurst(context: TargetContext, before: Burst): void {
  const { target, now } = context;
  let burst = before;
  const inFlight = target.pending.filter((probe) => probe.kind === "vip" && !probe.isLost).length;
  if (now < burst.dueAt) return;
  burst = { ...burst, dueAt: now + BURST_INTERVAL_MS };
  target.burst = burst;
  if (burst.lost + inFlight >= LOSSES_FOR_VERDICT) return;
  const position = burst.lost + inFlight;
  const isAlarm = !burst.startedByAlarm && burst.sent + 1 === ALARM_PROBE_NUMBER;
  const isBroadcast =
    !burst.isSuspectOnly &&
    mayBroadcast(target) &&
    (isAlarm || position >= LOSSES_FOR_VERDICT - FINAL_BROADCAST_PROBES);
  const address = burst.isSuspectOnly
    ? burst.suspect
    : nextVip(
        target,
        (vip) => isDeclaredFailed(target, vip) || (target.vips.length > 1 && repeatsLostProbe(target, vip)),
      );
  sendProbe(context, "vip", address ?? burst.suspect, isBroadcast);
  burst = { ...burst, sent: burst.sent + 1 };
  target.burst = probeNodeAndWitnesses(context, burst, position);
}

/**
 * Everybody hears what is asked of everybody, so only the watchers ask so, who are three; all others may run a burst at once (E6). Theirs
 * is no less sure: a station that lives answers the watchers, and by that every switch learns anew where it is. If all asked so, one death among 300
 * nodes would have each of them receive 1,200 broadcasts in a second.
 */
function mayBroadcast(target: Target): boolean {
  return target.plan.watched;
}

/** The rotation goes through different addresses by itself; only right after the miss it must not begin with the same one. */
function repeatsLostProbe(target: Target, address: string): boolean {
  return target.burst?.sent === 1 && address === target.burst.suspect;
}

/** Its losses do not count, and its answers come with the questions of every 100 ms. */
function isDeclaredFailed(target: Target, address: string): boolean {
  return target.verdict?.addresses.includes(address) === true;
}

/** Beside the addresses: the station's own address four times, the last time everybody, and the witnesses. */
function probeNodeAndWitnesses(context: TargetContext, before: Burst, position: number): Burst {
  const nodeIp = nodeAddress(context.target);
  const burst = probeWitnesses(context, before, position);
  const isDue = position >= LOSSES_FOR_VERDICT - 1 || burst.sent % (LOSSES_FOR_VERDICT / NODE_PROBES_PER_BURST) === 2;
  if (nodeIp === "" || burst.isSuspectOnly || burst.nodeSent >= NODE_PROBES_PER_BURST || !isDue) return burst;
  sendProbe(context, "node", nodeIp, mayBroadcast(context.target) && burst.nodeSent === NODE_PROBES_PER_BURST - 1);
  return { ...burst, nodeSent: burst.nodeSent + 1 };
}

function probeWitnesses(context: TargetContext, burst: Burst, position: number): Burst {
  if (position < ALARM_PROBE_NUMBER - 1) return burst;
  const witnesses = burst.witnesses.length > 0 ? burst.witnesses : selectWitnesses(context.targets, context.target);
  const hasNotReplied = (key: string): boolean =>
    (context.targets.get(key)?.lastReplyMs ?? Number.NEGATIVE_INFINITY) < burst.startedMs;
  context.nodesToProbe.push(
    ...witnesses.filter((key, index) => index % WITNESS_GROUPS === position % WITNESS_GROUPS && hasNotReplied(key)),
  );
  return { ...burst, witnesses };
}

export function applyReplyToBurst(target: MutableTarget, kind: "vip" | "node", address: string): void {
  const { burst } = target;
  if (burst === undefined) return;
  if (kind === "node") target.burst = { ...burst, nodeReplied: true };
  else if (address === burst.suspect) target.burst = undefined;
  else if (!burst.isSuspectOnly) {
    // Its speaker lives. Losses of other addresses do not count against the one that is followed from here on.
    target.burst = { ...burst, isSuspectOnly: true, lost: 1, sent: Math.max(burst.sent, ALARM_PROBE_NUMBER) };
  }
}

/** All questions of the burst are out: only their answers or their losses matter. */
export function burstWakeAt(target: Target, burst: Burst): number {
  const inFlight = target.pending.filter((probe) => probe.kind === "vip" && !probe.isLost).length;
  return burst.lost + inFlight >= LOSSES_FOR_VERDICT ? Number.POSITIVE_INFINITY : burst.dueAt;
}
