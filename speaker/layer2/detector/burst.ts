/**
 * A burst probes one target every 10 ms, until it replies or sixteen probes in a row are lost. A monitor broadcasts the
 * fifth probe as the alarm. A burst also probes the target's node address, and the witnesses.
 */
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
} from "./target.ts";
import type { DetectorEffect, ProbeKind } from "./types.ts";
import { selectWitnesses } from "./witnesses.ts";

/** What is needed to update one target in one step of the detector. */
export interface TargetContext {
  readonly target: MutableTarget;
  readonly now: number;
  /** This step ran later than scheduled, so replies may have waited in the receive queue. */
  readonly isLate: boolean;
  /** See `steadyTickBy`. */
  readonly phaseMs: number;
  readonly effects: DetectorEffect[];
  /** All targets, as they were before this step. */
  readonly targets: ReadonlyMap<string, Target>;
  /** Keys of the targets, usually witnesses, whose node address is to be probed after this step. */
  readonly nodesToProbe: string[];
}

/**
 * The witnesses are split into this many groups. With each of the last twelve probes of a burst, this node also probes
 * one group. Each witness is therefore probed up to three times. Most bursts end with a reply within the first four
 * probes, and so cause no witness traffic.
 */
const WITNESS_GROUPS = 4;

export function sendProbe(context: TargetContext, kind: ProbeKind, address: string, isBroadcast = false): void {
  context.effects.push({
    type: "send-probe",
    probe: startProbe(context.target, kind, address, isBroadcast, context.now),
  });
}

/** `suspectVip` is the VIP whose probe was lost, or that the alarm was about. */
export function startBurst(context: TargetContext, suspectVip: string, cause: "loss" | "alarm"): void {
  const { target, now } = context;
  const startedByAlarm = cause === "alarm";
  target.burst = {
    startedMs: now,
    suspect: suspectVip,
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

/** Sends the next probe of the burst, if one is due and not all have been sent. */
export function advanceBurst(context: TargetContext, before: Burst): void {
  const { target, now } = context;
  let burst = before;
  const inFlight = target.pending.filter((probe) => probe.kind === "vip" && !probe.isLost).length;
  if (now < burst.dueAt) return;
  burst = { ...burst, dueAt: now + BURST_INTERVAL_MS };
  target.burst = burst;
  if (burst.lost + inFlight >= LOSSES_FOR_VERDICT) return;
  const unansweredProbes = burst.lost + inFlight;
  const isAlarm = !burst.startedByAlarm && burst.sent + 1 === ALARM_PROBE_NUMBER;
  const isBroadcast =
    !burst.isSuspectOnly &&
    mayBroadcast(target) &&
    (isAlarm || unansweredProbes >= LOSSES_FOR_VERDICT - FINAL_BROADCAST_PROBES);
  const address = burst.isSuspectOnly
    ? burst.suspect
    : nextVip(
        target,
        (vip) => isDeclaredFailed(target, vip) || (target.vips.length > 1 && repeatsLostProbe(target, vip)),
      );
  sendProbe(context, "vip", address ?? burst.suspect, isBroadcast);
  burst = { ...burst, sent: burst.sent + 1 };
  target.burst = probeNodeAndWitnesses(context, burst, unansweredProbes);
}

/**
 * Whether this node may broadcast probes for the target. Only its three monitors may.
 *
 * Unicast probes are lost if a switch has learned the target's MAC on the wrong port. A broadcast still reaches the
 * target, and the switch relearns the port from the reply. The monitors' broadcasts are enough for that. If every node
 * broadcast four probes of its burst, one failure among 300 nodes would send each node 1,200 broadcasts in a second.
 */
function mayBroadcast(target: Target): boolean {
  return target.plan.monitored;
}

/**
 * Whether this is the second probe of the burst and would go to the VIP whose lost probe started it. Later probes need
 * no such check, because they take the target's VIPs in turn.
 */
function repeatsLostProbe(target: Target, address: string): boolean {
  return target.burst?.sent === 1 && address === target.burst.suspect;
}

/**
 * The burst skips a VIP that is already declared failed: its losses do not count, and it is probed every 100 ms anyway.
 */
function isDeclaredFailed(target: Target, address: string): boolean {
  return target.verdict?.addresses.includes(address) === true;
}

/**
 * Probes the witnesses. Four times per burst, also probes the target's node address. A monitor broadcasts the fourth of
 * those probes.
 */
function probeNodeAndWitnesses(context: TargetContext, before: Burst, unansweredProbes: number): Burst {
  const nodeIp = nodeAddress(context.target);
  const burst = probeWitnesses(context, before, unansweredProbes);
  const isDue =
    unansweredProbes >= LOSSES_FOR_VERDICT - 1 || burst.sent % (LOSSES_FOR_VERDICT / NODE_PROBES_PER_BURST) === 2;
  if (nodeIp === "" || burst.isSuspectOnly || burst.nodeSent >= NODE_PROBES_PER_BURST || !isDue) return burst;
  sendProbe(context, "node", nodeIp, mayBroadcast(context.target) && burst.nodeSent === NODE_PROBES_PER_BURST - 1);
  return { ...burst, nodeSent: burst.nodeSent + 1 };
}

function probeWitnesses(context: TargetContext, burst: Burst, unansweredProbes: number): Burst {
  if (unansweredProbes < ALARM_PROBE_NUMBER - 1) return burst;
  const witnesses = burst.witnesses.length > 0 ? burst.witnesses : selectWitnesses(context.targets, context.target);
  const hasNotReplied = (key: string): boolean =>
    (context.targets.get(key)?.lastReplyMs ?? Number.NEGATIVE_INFINITY) < burst.startedMs;
  context.nodesToProbe.push(
    ...witnesses.filter(
      (key, index) => index % WITNESS_GROUPS === unansweredProbes % WITNESS_GROUPS && hasNotReplied(key),
    ),
  );
  return { ...burst, witnesses };
}

export function applyReplyToBurst(target: MutableTarget, kind: ProbeKind, address: string): void {
  const { burst } = target;
  if (burst === undefined) return;
  if (kind === "node") target.burst = { ...burst, nodeReplied: true };
  else if (address === burst.suspect) target.burst = undefined;
  else if (!burst.isSuspectOnly) {
    // The target replied for another VIP, so its speaker is alive. From now on probe only the VIP that started the
    // burst, and do not count the other VIPs' losses.
    target.burst = { ...burst, isSuspectOnly: true, lost: 1, sent: Math.max(burst.sent, ALARM_PROBE_NUMBER) };
  }
}

/** When the next probe is due. Infinity once all have been sent and only their replies or timeouts remain. */
export function burstWakeAt(target: Target, burst: Burst): number {
  const inFlight = target.pending.filter((probe) => probe.kind === "vip" && !probe.isLost).length;
  return burst.lost + inFlight >= LOSSES_FOR_VERDICT ? Number.POSITIVE_INFINITY : burst.dueAt;
}
