/**
 * The failure detector, a pure state machine that runs in the worker. Each step takes one input and returns effects:
 * probes to send and reports for the main thread. Times are monotonic milliseconds. This folder uses these terms:
 *
 * - Targets are the peers and the gateway, which are probed with ARP and NDP. The main thread lists them in the probe
 *   plan, where the gateway's `node` is "".
 * - A target's VIPs are the Service addresses that it holds. Its speaker replies for those, and its kernel for its node
 *   address.
 * - Three nodes, a target's monitors, probe it continuously (monitor.ts). Other nodes only send it occasional
 *   keepalives.
 * - A lost probe starts a burst of rapid probes (burst.ts). One of these is broadcast as an alarm, which makes the
 *   other nodes run a burst too.
 * - If the whole burst is lost, the detector reports a verdict (verdict.ts).
 * - Witnesses are other hosts, probed during a burst to show that this node itself is still connected (witnesses.ts).
 *   Those that count towards a majority are voters.
 *
 * The main thread decides which node takes the VIPs over. Deciding that in advance and acting on it in the worker would
 * save a millisecond, but the two threads could then disagree. The cost is that a stalled main thread delays a takeover
 * for as long as it stalls.
 */
import { assertNever } from "../../../lib/runtime/errors.ts";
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
} from "./connectivity.ts";
import { choosePhaseMs, keepaliveDelayMs, onReply, targetWakeAt, tickTarget } from "./monitor.ts";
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
  steadyTickBy,
  type Target,
  targetKey,
} from "./target.ts";
import type {
  Alarm,
  DetectorEffect,
  DetectorInput,
  DetectorReply,
  ProbePlan,
  SegmentPlan,
  TargetPlan,
} from "./types.ts";
import { isProbedContinuously } from "./verdict.ts";

export interface DetectorState {
  /** Keyed by interface, node and MAC. Bounded by the probe plan. */
  readonly targets: ReadonlyMap<string, Target>;
  /** For each interface, whether any host replies to this node's probes. */
  readonly connectivity: ConnectivityMap;
  /** The offset of the steady ticks from the multiples of STEADY_INTERVAL_MS. See `steadyTickBy`. */
  readonly phaseMs: number;
  /** The wake-up time that the last step requested. */
  readonly dueMs: number;
}

interface DetectorStep {
  readonly state: DetectorState;
  /** To be executed in order. */
  readonly effects: readonly DetectorEffect[];
  /** Monotonic milliseconds; undefined when nothing is monitored. */
  readonly wakeAt: number | undefined;
}

/** The average spacing of the first probes to new targets, so that a start-up does not flood a large segment. */
const FIRST_PROBE_SPACING_MS = 30;
/**
 * A step that runs more than this after its due time means that this process was stalled. The delay does not count
 * against pending probes. Otherwise CPU load on this node would look like lost probes and cause a failover.
 */
export const STALL_THRESHOLD_MS = 20;

/** The working state of one step. */
interface StepContext {
  /**
   * The current targets. The map is copied on the first change, since most steps concern one target out of hundreds.
   */
  targets: ReadonlyMap<string, Target>;
  modifiedCopy: Map<string, Target> | undefined;
  connectivity: ConnectivityMap;
  phaseMs: number;
  readonly effects: DetectorEffect[];
  readonly now: number;
  readonly isLate: boolean;
}

export function createDetector(): DetectorState {
  return { targets: new Map(), connectivity: new Map(), phaseMs: 0, dueMs: Number.POSITIVE_INFINITY };
}

/** In each iteration of the worker's loop, pass the received replies and alarms (input "heard") before the "tick". */
export function stepDetector(state: DetectorState, input: DetectorInput, now: number): DetectorStep {
  const effects: DetectorEffect[] = [];
  const isLate = now - state.dueMs > STALL_THRESHOLD_MS;
  const { targets, connectivity, phaseMs } = state;
  const step: StepContext = { targets, connectivity, phaseMs, modifiedCopy: undefined, effects, now, isLate };
  switch (input.type) {
    case "plan":
      step.targets = applyPlan(state, input.plan, now);
      step.phaseMs = choosePhaseMs(phaseMs, [...targets.values()], [...step.targets.values()]);
      step.connectivity = retainInterfaces(
        connectivity,
        input.plan.segments.map((segment) => segment.interface),
      );
      break;
    case "heard":
      for (const reply of input.replies) onDetectorReply(step, reply);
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

function finishStep({ targets, connectivity, phaseMs, effects }: StepContext): DetectorStep {
  let earliest = Number.POSITIVE_INFINITY;
  for (const target of targets.values()) earliest = Math.min(earliest, targetWakeAt(target));
  return {
    state: { targets, connectivity, phaseMs, dueMs: earliest },
    effects,
    wakeAt: earliest === Number.POSITIVE_INFINITY ? undefined : earliest,
  };
}

/**
 * Switches to a new probe plan and keeps what was learned about each target. A verdict on a target that no longer holds
 * any VIP needs no handling here, because the target's next tick drops it.
 */
function applyPlan(state: DetectorState, plan: ProbePlan, now: number): ReadonlyMap<string, Target> {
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
  // A target's three monitors must not probe in lockstep. Hashing this node's address gives each a different phase.
  const spread = rendezvousWeight(key, `${segment.address4} ${segment.linkLocal}`) / 2 ** 32;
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
    keepaliveAt: now + spread * Math.max(STEADY_INTERVAL_MS, targetCount * FIRST_PROBE_SPACING_MS),
    pending: [],
    burst: undefined,
    lastBurstMs: Number.NEGATIVE_INFINITY,
    lastRecoveryMs: Number.NEGATIVE_INFINITY,
    verdict: undefined,
    reported: undefined,
    rtt: { sinceMs: now, worstMs: 0, previousWorstMs: 0 },
  };
  target.vips = probeableVips(target);
  return isProbedContinuously(target) ? { ...target, dueAt: now + spread * STEADY_INTERVAL_MS } : target;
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
    /**
     * Probe at once if the target has just declared this node gone, to see whether frames pass in only one direction.
     */
    keepaliveAt: plan.reportedUsGone && !before.plan.reportedUsGone ? now : before.keepaliveAt,
  };
  if (!isProbedContinuously(target)) {
    // Only a monitor reports its verdict repeatedly. This node needs a tick only so that its verdict can expire.
    return target.verdict === undefined ? { ...target, dueAt: Number.POSITIVE_INFINITY } : target;
  }
  return target.dueAt > now + STEADY_INTERVAL_MS ? { ...target, dueAt: now } : target;
}

/**
 * What remains of a verdict after the probe plan has changed the target's VIPs.
 * - A VIP that the target no longer holds is removed from the verdict. If the VIP comes back, only a new burst can
 *   declare it failed. A VIP that is reassigned to the same target is removed too, because the plan omits it until the
 *   target announces it.
 * - A `silent` verdict ends if the target holds new VIPs. Its speaker may have recovered unnoticed, and those VIPs have
 *   not been probed.
 */
function remainingVerdict(
  verdict: ActiveVerdict | undefined,
  vips: readonly string[],
  { monitored }: TargetPlan,
): ActiveVerdict | undefined {
  if (verdict === undefined || verdict.kind === "gone") return verdict;
  if (verdict.kind === "silent") {
    // With no VIPs left, the next tick drops the verdict without repeating it. It is kept until then, so that a reply
    // that is in flight still leads to a report of recovery.
    if (vips.length === 0) return verdict;
    // Only a monitor drops the verdict. Any other node does not probe continuously and would not detect the failure
    // again, so it keeps the verdict and probes the target again before the verdict expires.
    if (monitored && vips.some((address) => !verdict.addresses.includes(address))) return undefined;
  }
  const addresses = verdict.addresses.filter((address) => vips.includes(address));
  return addresses.length === 0 ? undefined : { ...verdict, addresses };
}

function modifyTarget(step: StepContext, target: Target, change: (context: TargetContext) => void): void {
  const { targets, effects, now, isLate, phaseMs } = step;
  const updated: MutableTarget = { ...target };
  const nodesToProbe: string[] = [];
  change({ target: updated, now, isLate, phaseMs, effects, targets, nodesToProbe });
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
  if (step.connectivity === previous) return;
  step.effects.push(...connectivityEffects(previous, step.connectivity, interfaceName, step.targets, step.now));
}

function probeNodeAddress(step: StepContext, key: string): void {
  const target = step.targets.get(key);
  if (target === undefined) return;
  const nodeIp = nodeAddress(target);
  if (nodeIp === "") return;
  const updated: MutableTarget = { ...target };
  // The probe is broadcast if the target's MAC is unknown.
  step.effects.push({ type: "send-probe", probe: startProbe(updated, "node", nodeIp, updated.mac === "", step.now) });
  storeTarget(step, updated);
}

/**
 * A reply only counts if it comes from the target's MAC, since a switch or another kernel may reply for a dead holder.
 * Any host that replies for the gateway's address is taken to be the gateway.
 */
function onDetectorReply(step: StepContext, reply: DetectorReply): void {
  let isFromPeer = false;
  let isForSuspectTarget = false;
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
  // A peer replied to a broadcast probe for a VIP of the unresponsive target, so that peer has taken the VIP over.
  if (isFromPeer && isForSuspectTarget) step.effects.push({ type: "heard", kind: "takeover-reply", ...reply });
}

/**
 * A peer's probes for this VIP are being lost, so this node checks the VIP's holder with a burst of its own, at most
 * once a second per target. The limit matters on a segment of hundreds of nodes that loses a fifth of all frames: there
 * false alarms are common, and their number grows with the number of nodes.
 */
function onAlarm(step: StepContext, alarm: Alarm): void {
  const { targets, now } = step;
  const onSegment = [...targets.values()].filter((target) => target.segment.interface === alarm.interface);
  if (!onSegment.some((target) => isFromTarget(target, alarm.mac) && target.plan.node !== "")) return;
  for (const target of onSegment) {
    if (isFromTarget(target, alarm.mac) || !target.vips.includes(alarm.address)) continue;
    const isBusy = target.burst !== undefined || target.verdict !== undefined;
    if (isBusy || !canBeDeclaredFailed(target) || now < target.lastBurstMs + REPEAT_INTERVAL_MS) continue;
    modifyTarget(step, target, (context) => startBurst(context, alarm.address, "alarm"));
  }
}

/**
 * Extends the timeouts of a burst's probes by the time for which this process was stalled, since the same cause may
 * have delayed the probed node too. Discarding the probes instead would keep a busy node from ever counting enough
 * losses for a verdict. Probes outside a burst are left alone, because losing one of them merely starts a burst.
 */
function extendDeadlines(step: StepContext, stallMs: number): void {
  for (const target of step.targets.values()) {
    const updated: MutableTarget = { ...target };
    if (updated.burst !== undefined)
      updated.pending = updated.pending.map((probe) =>
        probe.isLost ? probe : { ...probe, sentMs: probe.sentMs + stallMs },
      );
    // The target may have recovered during the stall. A stale verdict is reported again only after a new probe.
    if (updated.verdict !== undefined && stallMs > STEADY_INTERVAL_MS)
      updated.verdict = { ...updated.verdict, needsRecheck: true };
    storeTarget(step, updated);
  }
}

function discardAllPendingProbes(step: StepContext): void {
  const { now } = step;
  for (const target of step.targets.values()) {
    const updated: MutableTarget = { ...target };
    discardPendingProbes(updated);
    // Count the discarded probes for the target's own IP as never sent, so that the burst does not wait for them.
    if (updated.burst !== undefined)
      updated.burst = { ...updated.burst, nodeSent: updated.burst.nodeLost, dueAt: Math.max(updated.burst.dueAt, now) };
    if (updated.verdict !== undefined) updated.verdict = { ...updated.verdict, needsRecheck: true };
    storeTarget(step, updated);
  }
}

function tickAll(step: StepContext): void {
  const { targets, now } = step;
  for (const key of targets.keys()) {
    // Read it again: it may have been probed as a witness for an earlier target in this loop.
    const target = step.targets.get(key);
    if (target === undefined || targetWakeAt(target) > now) continue;
    modifyTarget(step, target, (context) => {
      if (now >= context.target.keepaliveAt) sendKeepalive(context, targets.size);
      tickTarget(context);
    });
  }
}

/** Probes the target periodically. It must have replied before it can be declared failed or serve as a witness. */
function sendKeepalive(context: TargetContext, targetCount: number): void {
  const { target, now, nodesToProbe } = context;
  const needsSpeakerReply = target.lastReplyMs !== undefined && !target.hasSpeakerReplied && target.vips.length > 0;
  const isKnown = target.lastReplyMs !== undefined && target.lossStreak.count === 0 && !needsSpeakerReply;
  const delayMs = keepaliveDelayMs(isKnown ? KEEPALIVE_INTERVAL_MS : REPEAT_INTERVAL_MS, targetCount);
  target.keepaliveAt = steadyTickBy(context.phaseMs, now + delayMs);
  // Forget the MAC of an unresponsive gateway, in case it has changed. The next probe is then broadcast.
  if (
    target.plan.node === "" &&
    target.lastReplyMs !== undefined &&
    now - target.lastReplyMs > 3 * KEEPALIVE_INTERVAL_MS
  )
    target.mac = "";
  const address = needsSpeakerReply ? nextVip(target) : undefined;
  if (address === undefined) nodesToProbe.push(target.key);
  else context.effects.push({ type: "send-probe", probe: startProbe(target, "vip", address, false, now) });
}
