/**
 * The detector of one node: watches other nodes on the wire and says which of them are silent (election.md section 4).
 *
 * What comes of a verdict is decided by the election, on the main thread. A plan in the worker ("if X dies, these are mine") would save a
 * millisecond, and be a second election that can disagree with the first. A main thread that stands still delays a take-over by so long.
 */
import { assertNever } from "../../lib/runtime/errors.ts";
import { rendezvousWeight } from "../candidates/rendezvous.ts";
import { startBurst, type TargetContext } from "./burst.ts";
import {
  type ConnectivityMap,
  connectivityEffects,
  discountStall,
  recordLosses,
  recordReply,
  resetLosses,
  retainInterfaces,
} from "./hearing.ts";
import { isProbedContinuously } from "./judged.ts";
import {
  type ActiveVerdict,
  canBeDeclaredFailed,
  discardPendingProbes,
  isFromTarget,
  KEEPALIVE_INTERVAL_MS,
  type MutableTarget,
  nextVip,
  nodeAddress,
  probeableVips,
  REPEAT_INTERVAL_MS,
  STEADY_INTERVAL_MS,
  startProbe,
  type Target,
  targetKey,
} from "./station.ts";
import type {
  Alarm,
  DetectorEffect,
  DetectorInput,
  LivenessReply,
  SegmentPlan,
  TargetPlan,
  WatchPlan,
} from "./types.ts";
import { keepaliveDelayMs, onReply, targetWakeAt, tickTarget } from "./watch.ts";

export interface DetectorState {
  /** By interface, node and MAC. BOUNDED by the plan. */
  readonly targets: ReadonlyMap<string, Target>;
  readonly connectivity: ConnectivityMap;
  /** When the last step asked to be called again. */
  readonly dueMs: number;
}

export interface DetectorStep {
  readonly state: DetectorState;
  /** In this order. */
  readonly effects: readonly DetectorEffect[];
  /** Monotonic milliseconds; undefined when nothing is watched. */
  readonly wakeAt: number | undefined;
}

/** Whom it does not know yet this node asks in no more than so many questions a second: a large segment is not flooded at each start. */
const FIRST_PROBE_SPACING_MS = 30;
/** A step that comes so late was kept from running: that time does not count against pending probes (E5). */
export const STALL_THRESHOLD_MS = 20;

/** One step: what all its parts work on. */
interface StepContext {
  /** As they are now: the state's own map until the first of them changes, for most steps concern one of hundreds. */
  targets: ReadonlyMap<string, Target>;
  modifiedCopy: Map<string, Target> | undefined;
  connectivity: ConnectivityMap;
  readonly effects: DetectorEffect[];
  readonly now: number;
  readonly isLate: boolean;
}

export function createDetector(): DetectorState {
  return { targets: new Map(), connectivity: new Map(), dueMs: Number.POSITIVE_INFINITY };
}

/** `now` in monotonic milliseconds. Of one turn: `heard` with all that has arrived, and then `tick`. */
export function stepDetector(state: DetectorState, input: DetectorInput, now: number): DetectorStep {
  const effects: DetectorEffect[] = [];
  const isLate = now - state.dueMs > STALL_THRESHOLD_MS;
  const { targets, connectivity } = state;
  const step: StepContext = { targets, connectivity, modifiedCopy: undefined, effects, now, isLate };
  switch (input.type) {
    case "plan":
      step.targets = applyPlan(state, input.plan, now);
      step.connectivity = retainInterfaces(
        connectivity,
        input.plan.segments.map((segment) => segment.interface),
      );
      break;
    case "heard":
      for (const reply of input.replies) onLivenessReply(step, reply);
      for (const alarm of input.alarms) onAlarm(step, alarm);
      break;
    case "gap":
      discardAllPendingProbes(step);
      step.connectivity = resetLosses(connectivity);
      break;
    case "tick":
      if (isLate) {
        extendDeadlines(step, now - state.dueMs);
        step.connectivity = discountStall(connectivity, now - state.dueMs);
      }
      tickAll(step);
      break;
    default:
      return assertNever(input);
  }
  return finishStep(step);
}

function storeTarget(step: StepContext, target: Target): void {
  step.modifiedCopy ??= new Map(step.targets);
  step.modifiedCopy.set(target.key, target);
  step.targets = step.modifiedCopy;
}

function finishStep({ targets, connectivity, effects }: StepContext): DetectorStep {
  let earliest = Number.POSITIVE_INFINITY;
  for (const target of targets.values()) earliest = Math.min(earliest, targetWakeAt(target));
  return {
    state: { targets, connectivity, dueMs: earliest },
    effects,
    wakeAt: earliest === Number.POSITIVE_INFINITY ? undefined : earliest,
  };
}

/** What was learned of a station stays; a verdict on one that holds nothing any more ends by itself. */
function applyPlan(state: DetectorState, plan: WatchPlan, now: number): ReadonlyMap<string, Target> {
  const targets = new Map<string, Target>();
  const targetCount = plan.segments.reduce((sum, segment) => sum + segment.targets.length, 0);
  for (const segment of plan.segments) {
    for (const targetPlan of segment.targets) {
      const key = targetKey(segment.interface, targetPlan);
      const before = state.targets.get(key);
      const target =
        before === undefined
          ? createTarget(key, segment, targetPlan, targetCount, now)
          : updateTarget(before, segment, targetPlan, now);
      targets.set(key, target);
    }
  }
  return targets;
}

function createTarget(key: string, segment: SegmentPlan, plan: TargetPlan, targetCount: number, now: number): Target {
  // Three watchers of one station must not ask in step; the own address makes their phases differ.
  const phase = rendezvousWeight(key, `${segment.address4} ${segment.linkLocal}`) / 2 ** 32;
  const target: MutableTarget = {
    key,
    plan,
    segment: { interface: segment.interface, address4: segment.address4, linkLocal: segment.linkLocal },
    vips: [],
    mac: plan.mac,
    lastReplyMs: undefined,
    hasSpeakerReplied: false,
    hasKernelReplied: false,
    lossStreak: { count: 0, sinceMs: now },
    nextVipIndex: 0,
    dueAt: Number.POSITIVE_INFINITY,
    keepaliveAt: now + phase * Math.max(STEADY_INTERVAL_MS, targetCount * FIRST_PROBE_SPACING_MS),
    pending: [],
    burst: undefined,
    lastBurstMs: Number.NEGATIVE_INFINITY,
    lastRecoveryMs: Number.NEGATIVE_INFINITY,
    verdict: undefined,
    reported: undefined,
    rtt: { sinceMs: now, worstMs: 0, previousWorstMs: 0 },
  };
  target.vips = probeableVips(target);
  return isProbedContinuously(target) ? { ...target, dueAt: now + phase * STEADY_INTERVAL_MS } : target;
}

function updateTarget(before: Target, segment: SegmentPlan, plan: TargetPlan, now: number): Target {
  const planned: MutableTarget = {
    ...before,
    plan,
    segment: { interface: segment.interface, address4: segment.address4, linkLocal: segment.linkLocal },
  };
  planned.hasKernelReplied &&= nodeAddress(planned) === nodeAddress(before);
  const vips = probeableVips(planned);
  const target: Target = {
    ...planned,
    vips,
    nextVipIndex: vips.length === 0 ? 0 : before.nextVipIndex % vips.length,
    burst: before.burst !== undefined && vips.includes(before.burst.suspect) ? before.burst : undefined,
    verdict: remainingVerdict(before.verdict, vips, plan),
    keepaliveAt: plan.reportedUsGone && !before.plan.reportedUsGone ? now : before.keepaliveAt,
  };
  if (!isProbedContinuously(target)) {
    // A verdict that is told once is forgotten by time; nothing else is under way.
    return target.verdict === undefined ? { ...target, dueAt: Number.POSITIVE_INFINITY } : target;
  }
  return target.dueAt > now + STEADY_INTERVAL_MS ? { ...target, dueAt: now } : target;
}

/**
 * An address that it holds no more is not silent there; should it come back to the station, it must be missed anew. So must one that was
 * given to it again just now, which no plan has until it is announced. And a speaker that was silent may be back without a word: what it holds by
 * now has not been asked for.
 */
function remainingVerdict(
  verdict: ActiveVerdict | undefined,
  vips: readonly string[],
  { watched }: TargetPlan,
): ActiveVerdict | undefined {
  if (verdict === undefined || verdict.kind === "gone") return verdict;
  if (verdict.kind === "silent") {
    // It is told no more, and forgotten with the next tick; an answer that is under way still ends it.
    if (vips.length === 0) return verdict;
    // Whoever only looked for itself would not miss anything by itself: it asks once more before its time.
    if (watched && vips.some((address) => !verdict.addresses.includes(address))) return undefined;
  }
  const addresses = verdict.addresses.filter((address) => vips.includes(address));
  return addresses.length === 0 ? undefined : { ...verdict, addresses };
}

function modifyTarget(step: StepContext, target: Target, change: (context: TargetContext) => void): void {
  const { targets, effects, now, isLate } = step;
  const updated: MutableTarget = { ...target };
  const nodesToProbe: string[] = [];
  change({ target: updated, now, isLate, effects, targets, nodesToProbe });
  storeTarget(step, updated);
  updateConnectivity(step, target, updated);
  for (const key of nodesToProbe) probeNodeAddress(step, key);
}

function updateConnectivity(step: StepContext, before: Target, after: Target): void {
  const previous = step.connectivity;
  const interfaceName = after.segment.interface;
  const lost = after.lossStreak.count - before.lossStreak.count;
  if (after.lastReplyMs !== before.lastReplyMs) step.connectivity = recordReply(previous, before);
  else if (lost > 0) step.connectivity = recordLosses(previous, after, lost, step.targets, step.now);
  step.effects.push(...connectivityEffects(previous, step.connectivity, interfaceName, step.targets, step.now));
}

function probeNodeAddress(step: StepContext, key: string): void {
  const target = step.targets.get(key);
  if (target === undefined) return;
  const nodeIp = nodeAddress(target);
  if (nodeIp === "") return;
  const updated: MutableTarget = { ...target };
  step.effects.push({ type: "send-probe", probe: startProbe(updated, "node", nodeIp, updated.mac === "", step.now) });
  storeTarget(step, updated);
}

/** An answer counts with the MAC of the station that was asked (E12); whoever answers for the gateway is the gateway. */
function onLivenessReply(step: StepContext, reply: LivenessReply): void {
  let [isFromPeer, isForSuspectTarget] = [false, false];
  for (const target of step.targets.values()) {
    if (target.segment.interface !== reply.interface) continue;
    const isGateway = target.plan.node === "" && nodeAddress(target) === reply.address;
    if (!isFromTarget(target, reply.mac) && !isGateway) {
      const isSuspect = target.burst !== undefined || target.verdict !== undefined;
      isForSuspectTarget ||= isSuspect && target.vips.includes(reply.address);
      continue;
    }
    isFromPeer ||= target.plan.node !== "";
    modifyTarget(step, target, (context) => {
      if (isGateway) context.target.mac = reply.mac;
      onReply(context, reply.address);
    });
  }
  // What goes to everybody another node has answered: it has taken the address from the one that is missed here.
  if (isFromPeer && isForSuspectTarget) step.effects.push({ type: "heard", how: "instead", ...reply });
}

/**
 * Somebody else misses the holder of this address: every candidate looks for itself, once a second at most (E6). On a segment of hundreds of nodes that
 * loses a fifth of all frames everywhere the alarms grow with the nodes.
 */
function onAlarm(step: StepContext, alarm: Alarm): void {
  const { targets, now } = step;
  const onSegment = [...targets.values()].filter((target) => target.segment.interface === alarm.interface);
  if (!onSegment.some((target) => isFromTarget(target, alarm.mac) && target.plan.node !== "")) return;
  for (const target of onSegment) {
    if (isFromTarget(target, alarm.mac) || !target.vips.includes(alarm.address)) continue;
    const isBusy = target.burst !== undefined || target.verdict !== undefined;
    if (isBusy || !canBeDeclaredFailed(target) || now < target.lastBurstMs + REPEAT_INTERVAL_MS) continue;
    modifyTarget(step, target, (context) => startBurst(context, alarm.address, true));
  }
}

/**
 * The stall may have delayed the probed node too, so a burst's probes get that much longer. They are not discarded: a
 * busy node would never count enough losses. Outside a burst a loss only starts one, and needs no such care.
 */
function extendDeadlines(step: StepContext, stallMs: number): void {
  for (const target of step.targets.values()) {
    const updated: MutableTarget = { ...target };
    if (updated.burst !== undefined)
      updated.pending = updated.pending.map((probe) =>
        probe.isLost ? probe : { ...probe, sentMs: probe.sentMs + stallMs },
      );
    if (updated.verdict !== undefined && stallMs > STEADY_INTERVAL_MS)
      updated.verdict = { ...updated.verdict, isStale: true };
    storeTarget(step, updated);
  }
}

function discardAllPendingProbes(step: StepContext): void {
  const { now } = step;
  for (const target of step.targets.values()) {
    const updated: MutableTarget = { ...target };
    discardPendingProbes(updated);
    if (updated.burst !== undefined)
      updated.burst = { ...updated.burst, nodeSent: updated.burst.nodeLost, dueAt: Math.max(updated.burst.dueAt, now) };
    if (updated.verdict !== undefined) updated.verdict = { ...updated.verdict, isStale: true };
    storeTarget(step, updated);
  }
}

function tickAll(step: StepContext): void {
  const { targets, now } = step;
  for (const key of targets.keys()) {
    // It may have been asked as a witness of one before it.
    const target = step.targets.get(key);
    if (target === undefined || targetWakeAt(target) > now) continue;
    modifyTarget(step, target, (context) => {
      if (now >= context.target.keepaliveAt) sendKeepalive(context, targets.size);
      tickTarget(context);
    });
  }
}

/** Asks for its own address now and then, so that it has been heard before it is to be judged, or to bear witness. */
function sendKeepalive(context: TargetContext, targetCount: number): void {
  const { target, now, nodesToProbe } = context;
  const needsSpeakerReply = target.lastReplyMs !== undefined && !target.hasSpeakerReplied && target.vips.length > 0;
  const isKnown = target.lastReplyMs !== undefined && target.lossStreak.count === 0 && !needsSpeakerReply;
  target.keepaliveAt = now + keepaliveDelayMs(isKnown ? KEEPALIVE_INTERVAL_MS : REPEAT_INTERVAL_MS, targetCount);
  // A gateway that moved to another MAC is looked for anew.
  if (
    target.plan.node === "" &&
    target.lastReplyMs !== undefined &&
    now - target.lastReplyMs > 3 * KEEPALIVE_INTERVAL_MS
  )
    target.mac = "";
  const address = needsSpeakerReply ? nextVip(target, () => false) : undefined;
  if (address === undefined) nodesToProbe.push(target.key);
  else context.effects.push({ type: "send-probe", probe: startProbe(target, "vip", address, false, now) });
}
