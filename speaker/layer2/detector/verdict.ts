/**
 * Handles a target that did not reply to a burst. Its monitors keep reporting their verdict until it replies. Other
 * nodes probe it only after an alarm, and report their verdict once. Each report says how many witnesses replied.
 */
import { assertNever } from "../../../lib/runtime/errors.ts";
import { applyReplyToBurst, sendProbe, type TargetContext } from "./burst.ts";
import {
  type ActiveVerdict,
  type Burst,
  canProbeNodeAddress,
  type MutableTarget,
  nextVip,
  nodeAddress,
  REPEAT_INTERVAL_MS,
  STEADY_INTERVAL_MS,
  type Target,
} from "./target.ts";
import type { VerdictKind } from "./types.ts";
import { type ProbeKind, VERDICT_TTL_MS } from "./types.ts";
import { countWitnessReplies, selectWitnesses } from "./witnesses.ts";

/**
 * How long after its verdict a node that is not a monitor probes the target again. This applies only if the target's
 * kernel still replies. Such a target has two seconds to recover before its addresses are taken over.
 *
 * The monitors probe throughout those two seconds. There may be hundreds of other nodes, so each sends only three
 * probes, 1.7 to 1.9 s after its verdict. The last reply then still arrives in time. The target can receive over 300
 * probes in a second, which its kernel can handle.
 */
const RECHECK_DELAY_MS = 1_700;
const RECHECK_DURATION_MS = 200;

export function declareFailed(
  context: TargetContext,
  kind: VerdictKind,
  addresses: readonly string[],
  burst: Burst,
): void {
  const { target, now } = context;
  const isMonitor = target.plan.monitored;
  target.verdict = {
    kind,
    addresses,
    witnesses: burst.witnesses,
    // Only count witness replies since the first loss. An earlier reply may predate a failure of this node's own port.
    witnessesProbedMs: burst.startedMs,
    reportAt: Number.POSITIVE_INFINITY,
    untilMs: isMonitor ? Number.POSITIVE_INFINITY : now + VERDICT_TTL_MS,
    nodeLost: 0,
    alarmAt: now + REPEAT_INTERVAL_MS,
    needsRecheck: false,
  };
  if (isMonitor) target.dueAt = now;
  else target.dueAt = kind === "gone" ? Number.POSITIVE_INFINITY : now + RECHECK_DELAY_MS;
  reportVerdict(context, target.verdict);
}

/** Reports the verdict. A monitor also probes the witnesses again and schedules the next report in a second. */
export function reportVerdict(context: TargetContext, verdict: ActiveVerdict): void {
  const { target, now } = context;
  const witnessCounts = countWitnessReplies(context.targets, target, verdict.witnesses, verdict.witnessesProbedMs);
  const { kind, addresses } = verdict;
  const sinceLastReplyMs = now - (target.lastReplyMs ?? now);
  const isMonitor = target.plan.monitored;
  const report = {
    node: target.plan.node,
    interface: target.segment.interface,
    kind,
    isMonitor,
    addresses,
    ...witnessCounts,
    sinceLastReplyMs,
  };
  context.effects.push({
    type: "verdict",
    verdict: canProbeNodeAddress(target) ? report : { ...report, isKernelUnknown: true },
  });
  target.reported = { kind, addresses, untilMs: now + VERDICT_TTL_MS };
  const witnesses = selectWitnesses(context.targets, target);
  if (isMonitor) context.nodesToProbe.push(...witnesses);
  target.verdict = {
    ...verdict,
    witnesses,
    witnessesProbedMs: now,
    reportAt: isMonitor ? now + REPEAT_INTERVAL_MS : Number.POSITIVE_INFINITY,
  };
}

/**
 * Probes the next VIP. If the verdict is `gone` or `silent`, also probes the node address. For those two kinds, a
 * monitor repeats the alarm once a second, for nodes that missed the first one.
 */
export function probeFailedTarget(context: TargetContext, verdict: ActiveVerdict): void {
  const { target, now } = context;
  if (!isProbedContinuously(target) && verdict.untilMs !== Number.POSITIVE_INFINITY) {
    recheckUnmonitoredTarget(context, verdict);
    return;
  }
  target.dueAt = now + STEADY_INTERVAL_MS;
  const address = nextVip(target);
  const isAlarm = target.plan.monitored && verdict.kind !== "addresses" && now >= verdict.alarmAt;
  if (isAlarm && target.verdict !== undefined)
    target.verdict = { ...target.verdict, alarmAt: now + REPEAT_INTERVAL_MS };
  if (address !== undefined) sendProbe(context, "vip", address, isAlarm);
  if (verdict.kind === "addresses") {
    // Probe a failed VIP as well. Taking all VIPs in turn may not reach it again before it is taken over.
    const failedVip = verdict.addresses[Math.floor(now / STEADY_INTERVAL_MS) % verdict.addresses.length];
    if (failedVip !== undefined && failedVip !== address) sendProbe(context, "vip", failedVip);
  }
  const nodeIp = nodeAddress(target);
  if (nodeIp !== "" && verdict.kind !== "addresses") sendProbe(context, "node", nodeIp);
}

function recheckUnmonitoredTarget(context: TargetContext, verdict: ActiveVerdict): void {
  const { target, now } = context;
  const isLast = now >= verdict.untilMs - VERDICT_TTL_MS + RECHECK_DELAY_MS + RECHECK_DURATION_MS;
  target.dueAt = isLast ? Number.POSITIVE_INFINITY : now + STEADY_INTERVAL_MS;
  const address = nextVip(target, (vip) => verdict.kind === "addresses" && !verdict.addresses.includes(vip));
  if (address !== undefined) sendProbe(context, "vip", address);
}

export function clearVerdict(target: MutableTarget, now: number): void {
  target.verdict = undefined;
  target.burst = undefined;
  target.dueAt = isProbedContinuously(target) ? now + STEADY_INTERVAL_MS : Number.POSITIVE_INFINITY;
}

/** Whether this node probes the target's VIPs continuously. */
export function isProbedContinuously(target: Target): boolean {
  return target.vips.length > 0 && target.plan.monitored;
}

export function applyReplyToVerdict(
  context: TargetContext,
  verdict: ActiveVerdict,
  probeKind: ProbeKind,
  address: string,
): void {
  const { target, now } = context;
  const { kind } = verdict;
  switch (kind) {
    case "gone":
      reportRecovery(context);
      return;
    case "silent":
      if (probeKind === "vip") reportRecovery(context);
      else target.verdict = { ...verdict, nodeLost: 0 };
      return;
    case "addresses": {
      applyReplyToBurst(target, probeKind, address);
      const addresses = verdict.addresses.filter((vip) => vip !== address);
      // The verdict last reported to the main thread may list a VIP that `verdict` no longer does, so check that one.
      if (target.reported?.addresses.includes(address) !== true) return;
      target.verdict = { ...verdict, addresses, reportAt: now };
      if (addresses.length === 0) reportRecovery(context);
      return;
    }
    default:
      assertNever(kind);
  }
}

/**
 * Whether a reply ends the verdict that was last reported to the main thread. When the target's list of VIPs changes,
 * the detector may drop a verdict without a report, since those addresses may still be unresponsive. The main thread
 * then still acts on it, and needs a report if the target replies.
 */
export function endsReportedVerdict({ reported }: Target, probeKind: ProbeKind, address: string, now: number): boolean {
  if (reported === undefined || now >= reported.untilMs) return false;
  if (reported.kind === "addresses") return reported.addresses.includes(address);
  return reported.kind === "gone" || probeKind === "vip";
}

/** Ends the verdict and reports that the target is replying again. */
export function reportRecovery(context: TargetContext): void {
  const { target, now } = context;
  if (target.verdict !== undefined) clearVerdict(target, now);
  target.reported = undefined;
  target.lastRecoveryMs = now;
  context.effects.push({ type: "peer-returned", node: target.plan.node, interface: target.segment.interface });
}
