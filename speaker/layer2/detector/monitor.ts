/**
 * Monitors one target. A healthy target is probed every 100 ms, a lost probe starts a burst, and sixteen consecutive
 * losses lead to a verdict.
 *
 * The functions modify a copy of the target, and append effects to the context.
 */
import { advanceBurst, applyReplyToBurst, burstWakeAt, sendProbe, startBurst, type TargetContext } from "./burst.ts";
import {
  ABSENCE_MIN_LOSSES,
  ABSENCE_MIN_MS,
  type ActiveVerdict,
  type Burst,
  canBeDeclaredFailed,
  canProbeNodeAddress,
  expireProbes,
  LOSSES_FOR_VERDICT,
  type MutableTarget,
  matchReply,
  nextTimeoutAt,
  nextVip,
  nodeAddress,
  probeableVips,
  REPEAT_INTERVAL_MS,
  REPLY_TIMEOUT_MIN_MS,
  STEADY_INTERVAL_MS,
  steadyTickBy,
  type Target,
} from "./target.ts";
import type { ProbeKind } from "./types.ts";
import {
  applyReplyToVerdict,
  clearVerdict,
  declareFailed,
  endsReportedVerdict,
  isProbedContinuously,
  probeFailedTarget,
  reportRecovery,
  reportVerdict,
} from "./verdict.ts";

/** A gateway's recovery is reported at most once in this interval. */
const GATEWAY_RECOVERY_INTERVAL_MS = 30_000;
/** At most ten keepalives are sent per second in total. */
const KEEPALIVE_SPACING_MS = 100;
/** A node that has been gone for longer than this is assumed to be switched off rather than paused. */
const PAUSE_MAX_MS = 600_000;
/**
 * The probe interval for a node that may be paused. Once it is back, two nodes announce its former addresses until the
 * next probe, and for 200 ms more. The rest of the 1.2 s that docs/architecture.md allows is for scheduling delays.
 */
const PAUSED_INTERVAL_MS = 500;

/** The time until a target's next keepalive. */
export function keepaliveDelayMs(intervalMs: number, targetCount: number): number {
  return Math.max(intervalMs, targetCount * KEEPALIVE_SPACING_MS);
}

/**
 * The phase of the steady ticks after the probe plan has changed. The first target that is probed continuously sets it,
 * and it stays for as long as any target is.
 */
export function choosePhaseMs(phaseMs: number, before: readonly Target[], after: readonly Target[]): number {
  const first = before.some(isProbedContinuously) ? undefined : after.find(isProbedContinuously);
  return first === undefined ? phaseMs : Math.floor(first.dueAt) % STEADY_INTERVAL_MS;
}

/** Handles timed-out probes, then sends the probes that are due. */
export function tickTarget(context: TargetContext): void {
  const { target, now } = context;
  for (const lost of expireProbes(target, now)) onLoss(context, lost.kind, lost.address);
  if (target.verdict !== undefined) tickFailedTarget(context, target.verdict);
  else if (target.burst !== undefined) tickBurst(context, target.burst);
  else if (now >= target.dueAt) tickSteady(context);
  if (mayBePaused(target, now)) {
    const paused = [...context.targets.values()].filter((other) => mayBePaused(other, now));
    const delayMs = keepaliveDelayMs(PAUSED_INTERVAL_MS, paused.length);
    target.keepaliveAt = Math.min(target.keepaliveAt, steadyTickBy(context.phaseMs, now + delayMs));
  }
}

/**
 * Whether the target is gone but may only be paused, like a suspended VM, or cut off. When it returns it goes on
 * replying for addresses that other nodes have since taken over. It is therefore probed more often, to notice its
 * return within half a second on a segment of any size.
 *
 * After PAUSE_MAX_MS, or if this speaker restarted during the pause, it gets only the usual keepalives: 0.1 s apart per
 * target, and at least a second. During an API outage, the resumed node replies for its former addresses until that
 * probe.
 */
function mayBePaused({ reported, lossStreak }: Target, now: number): boolean {
  return reported?.kind === "gone" && lossStreak.count > 0 && now < lossStreak.sinceMs + PAUSE_MAX_MS;
}

function tickSteady(context: TargetContext): void {
  const { target, now } = context;
  const address = nextVip(target);
  target.dueAt = steadyTickBy(context.phaseMs, now + STEADY_INTERVAL_MS);
  if (address !== undefined) sendProbe(context, "vip", address);
}

function onLoss(context: TargetContext, kind: ProbeKind, address: string): void {
  const { target } = context;
  const { burst, verdict } = target;
  if (kind === "node") {
    target.keepaliveAt = Math.min(
      target.keepaliveAt,
      context.now + keepaliveDelayMs(REPEAT_INTERVAL_MS, context.targets.size),
    );
    if (verdict !== undefined) target.verdict = { ...verdict, nodeLost: verdict.nodeLost + 1 };
    if (burst !== undefined) target.burst = { ...burst, nodeLost: burst.nodeLost + 1 };
    return;
  }
  if (verdict !== undefined && (verdict.kind !== "addresses" || verdict.addresses.includes(address))) return;
  if (burst !== undefined) {
    if (!burst.isSuspectOnly || address === burst.suspect) target.burst = { ...burst, lost: burst.lost + 1 };
    return;
  }
  // A target that has never replied cannot be declared failed, since its missing replies prove nothing.
  if (!target.vips.includes(address) || !canBeDeclaredFailed(target)) return;
  // If the target has never replied for any VIP, the network may be filtering replies for VIPs, and this loss proves
  // nothing. Probe its node address instead, and start a burst only once sixteen probes in a row, of either kind, are
  // lost.
  if (target.hasSpeakerReplied || target.lossStreak.count >= LOSSES_FOR_VERDICT) startBurst(context, address, "loss");
  else context.nodesToProbe.push(target.key);
}

function tickBurst(context: TargetContext, burst: Burst): void {
  const areNodeProbesResolved = burst.isSuspectOnly || burst.nodeReplied || burst.nodeLost >= burst.nodeSent;
  if (burst.lost >= LOSSES_FOR_VERDICT && areNodeProbesResolved) concludeBurst(context, burst);
  else advanceBurst(context, burst);
}

function concludeBurst(context: TargetContext, burst: Burst): void {
  const { target } = context;
  target.burst = undefined;
  if (burst.isSuspectOnly) {
    const failedVips = new Set([...(target.verdict?.addresses ?? []), burst.suspect]);
    const haveAllFailed = target.vips.every((address) => failedVips.has(address));
    declareFailed(context, haveAllFailed ? "silent" : "addresses", [...failedVips].sort(), burst);
    return;
  }
  // If its kernel cannot be probed, assume that the node is alive. The verdict is then `silent`, after which other
  // nodes wait longer before taking over than after `gone`.
  const isGone = canProbeNodeAddress(target) && !burst.nodeReplied;
  if (isGone || target.hasSpeakerReplied) declareFailed(context, isGone ? "gone" : "silent", target.vips, burst);
}

function tickFailedTarget(context: TargetContext, before: ActiveVerdict): void {
  const { target, now } = context;
  if (now >= before.untilMs || target.vips.length === 0) {
    clearVerdict(target, now);
    return;
  }
  // While some VIPs are declared failed, a burst may be running for another one.
  if (target.burst !== undefined) tickBurst(context, target.burst);
  if (target.verdict?.needsRecheck === true) recheckAfterStall(target, target.verdict, now);
  let verdict = target.verdict;
  if (verdict === undefined) return;
  // The kernel has stopped replying too.
  if (verdict.kind === "silent" && verdict.nodeLost >= LOSSES_FOR_VERDICT && canProbeNodeAddress(target)) {
    verdict = { ...verdict, kind: "gone" };
    reportVerdict(context, verdict);
  } else if (now >= verdict.reportAt) reportVerdict(context, verdict);
  if (now < target.dueAt) return;
  probeFailedTarget(context, target.verdict ?? verdict);
}

/**
 * The target may have recovered while this node was stalled. Probe it before repeating a verdict that could start a
 * takeover.
 */
function recheckAfterStall(target: MutableTarget, verdict: ActiveVerdict, now: number): void {
  target.verdict = {
    ...verdict,
    needsRecheck: false,
    reportAt: Math.max(verdict.reportAt, now + REPLY_TIMEOUT_MIN_MS),
  };
  if (isProbedContinuously(target)) target.dueAt = now;
}

/** Handles a reply from the target's MAC. */
export function onReply(context: TargetContext, address: string): void {
  const { target, now } = context;
  const isFirst = target.lastReplyMs === undefined;
  const probe = matchReply(target, address, now, context.isLate);
  if (probe === undefined) return;
  const { node, reportedUsGone } = target.plan;
  if ((isFirst && node !== "") || reportedUsGone)
    context.effects.push({ type: "peer-reached", node, interface: target.segment.interface });
  if (address === nodeAddress(target)) noteKernelReply(target, now);
  else if (probe.kind === "vip") target.hasSpeakerReplied = true;
  const { count, sinceMs } = target.lossStreak;
  target.lossStreak = { count: 0, sinceMs: now };
  const wasAbsent = count >= ABSENCE_MIN_LOSSES && now - sinceMs >= ABSENCE_MIN_MS;
  const shouldReportRecovery = wasAbsent && (target.plan.node !== "" || mayReportGatewayRecovery(target, now));
  if (target.verdict === undefined && (shouldReportRecovery || endsReportedVerdict(target, probe.kind, address, now)))
    reportRecovery(context);
  if (target.verdict !== undefined) {
    applyReplyToVerdict(context, target.verdict, probe.kind, address);
    return;
  }
  applyReplyToBurst(target, probe.kind, address);
}

function noteKernelReply(target: MutableTarget, now: number): void {
  if (target.hasKernelReplied) return;
  target.hasKernelReplied = true;
  // If none of the target's VIPs can be probed, its node address takes their place once the kernel has replied.
  target.vips = probeableVips(target);
  if (isProbedContinuously(target)) target.dueAt = Math.min(target.dueAt, now + STEADY_INTERVAL_MS);
}

/**
 * A gateway that replies again suggests that a network partition has healed. Hosts on the other side missed this node's
 * gratuitous ARPs meanwhile. Reporting the recovery makes this node announce its addresses again. The reports are
 * rate-limited so that a flapping gateway cannot make the nodes announce endlessly.
 */
function mayReportGatewayRecovery(target: Target, now: number): boolean {
  return now >= target.lastRecoveryMs + GATEWAY_RECOVERY_INTERVAL_MS;
}

/** When the target next needs a tick. */
export function targetWakeAt(target: Target): number {
  let earliest = Math.min(nextTimeoutAt(target), target.keepaliveAt);
  if (target.verdict !== undefined)
    earliest = Math.min(earliest, target.verdict.reportAt, target.verdict.untilMs, target.dueAt);
  if (target.burst !== undefined) earliest = Math.min(earliest, burstWakeAt(target, target.burst));
  if (target.verdict === undefined && target.burst === undefined) earliest = Math.min(earliest, target.dueAt);
  return earliest;
}
