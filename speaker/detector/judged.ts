/** A station that was judged: the verdict is told again while it lasts, and ends with the first answer. */
import { assertNever } from "../../lib/runtime/errors.ts";
import { applyReplyToBurst, sendProbe, type TargetContext } from "./burst.ts";
import {
  type ActiveVerdict,
  type Burst,
  canProbeKernel,
  type MutableTarget,
  nextVip,
  nodeAddress,
  REPEAT_INTERVAL_MS,
  STEADY_INTERVAL_MS,
  type Target,
} from "./station.ts";
import type { VerdictKind } from "./types.ts";
import { countWitnessReplies, selectWitnesses } from "./witnesses.ts";

/** The main thread goes on so long by what it was told last (weighing.ts); whom this node does not watch it knows as judged no longer. */
const VERDICT_TTL_MS = 3_000;
/**
 * A silent speaker has two seconds to come back (election.md section 5). Whoever watches it asks all that time; of the others each asks so long
 * after its verdict, and for so long, that the last answer comes before it may take: three times, for they may be hundreds (E6). Hundreds ask
 * this one station more than 300 times in a second then; its kernel takes them.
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
  const isWatcher = target.plan.watched;
  target.verdict = {
    kind,
    addresses,
    witnesses: burst.witnesses,
    // Only what was answered since the first miss: an answer from before it may be older than the fault (E1).
    witnessesProbedMs: burst.startedMs,
    reportAt: Number.POSITIVE_INFINITY,
    untilMs: isWatcher ? Number.POSITIVE_INFINITY : now + VERDICT_TTL_MS,
    nodeLost: 0,
    alarmAt: now + REPEAT_INTERVAL_MS,
    isStale: false,
  };
  if (isWatcher) target.dueAt = now;
  else target.dueAt = kind === "gone" ? Number.POSITIVE_INFINITY : now + RECHECK_DELAY_MS;
  reportVerdict(context, target.verdict);
}

/** Tells the verdict, asks the witnesses anew, and says it again in a second. */
export function reportVerdict(context: TargetContext, verdict: ActiveVerdict): void {
  const { target, now } = context;
  const witnessCounts = countWitnessReplies(context.targets, target, verdict.witnesses, verdict.witnessesProbedMs);
  const { kind, addresses } = verdict;
  const quietMs = now - (target.lastReplyMs ?? now);
  const report = {
    node: target.plan.node,
    interface: target.segment.interface,
    kind,
    addresses,
    ...witnessCounts,
    quietMs,
  };
  context.effects.push({
    type: "verdict",
    verdict: canProbeKernel(target) ? report : { ...report, isKernelUnknown: true },
  });
  target.reported = { kind, addresses, untilMs: now + VERDICT_TTL_MS };
  const isWatcher = target.plan.watched;
  const witnesses = selectWitnesses(context.targets, target);
  if (isWatcher) context.nodesToProbe.push(...witnesses);
  target.verdict = {
    ...verdict,
    witnesses,
    witnessesProbedMs: now,
    reportAt: isWatcher ? now + REPEAT_INTERVAL_MS : Number.POSITIVE_INFINITY,
  };
}

/** An address and, where its node is in question, its own address by turns; once a second everybody is asked: later candidates hear it. */
export function probeFailedTarget(context: TargetContext, verdict: ActiveVerdict): void {
  const { target, now } = context;
  if (!isProbedContinuously(target) && verdict.untilMs !== Number.POSITIVE_INFINITY) {
    recheckUnwatchedTarget(context, verdict);
    return;
  }
  target.dueAt = now + STEADY_INTERVAL_MS;
  const address = nextVip(target, () => false);
  const isAlarm = target.plan.watched && verdict.kind !== "addresses" && now >= verdict.alarmAt;
  if (isAlarm && target.verdict !== undefined)
    target.verdict = { ...target.verdict, alarmAt: now + REPEAT_INTERVAL_MS };
  if (address !== undefined) sendProbe(context, "vip", address, isAlarm);
  if (verdict.kind === "addresses") {
    // The rotation alone may not return to a silent address before it is taken over.
    const failedVip = verdict.addresses[Math.floor(now / STEADY_INTERVAL_MS) % verdict.addresses.length];
    if (failedVip !== undefined && failedVip !== address) sendProbe(context, "vip", failedVip, false);
  }
  const nodeIp = nodeAddress(target);
  if (nodeIp !== "" && verdict.kind !== "addresses") sendProbe(context, "node", nodeIp, false);
}

function recheckUnwatchedTarget(context: TargetContext, verdict: ActiveVerdict): void {
  const { target, now } = context;
  const isLast = now >= verdict.untilMs - VERDICT_TTL_MS + RECHECK_DELAY_MS + RECHECK_DURATION_MS;
  target.dueAt = isLast ? Number.POSITIVE_INFINITY : now + STEADY_INTERVAL_MS;
  const address = nextVip(target, (vip) => verdict.kind === "addresses" && !verdict.addresses.includes(vip));
  if (address !== undefined) sendProbe(context, "vip", address, false);
}

export function clearVerdict(target: MutableTarget, now: number): void {
  target.verdict = undefined;
  target.burst = undefined;
  target.dueAt = isProbedContinuously(target) ? now + STEADY_INTERVAL_MS : Number.POSITIVE_INFINITY;
}

/** Whether this node asks for its addresses all the time. */
export function isProbedContinuously(target: Target): boolean {
  return target.vips.length > 0 && target.plan.watched;
}

export function applyReplyToVerdict(
  context: TargetContext,
  verdict: ActiveVerdict,
  probeKind: "vip" | "node",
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
      // It may have been told of one that is not judged here any more.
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
 * A verdict that was dropped because of a new plan was not taken back: should its addresses be silent still, nothing is lost. An answer
 * that would have ended it ends it all the same.
 */
export function endsReportedVerdict(
  { reported }: Target,
  probeKind: "vip" | "node",
  address: string,
  now: number,
): boolean {
  if (reported === undefined || now >= reported.untilMs) return false;
  if (reported.kind === "addresses") return reported.addresses.includes(address);
  return reported.kind === "gone" || probeKind === "vip";
}

export function reportRecovery(context: TargetContext): void {
  const { target, now } = context;
  if (target.verdict !== undefined) clearVerdict(target, now);
  target.reported = undefined;
  target.lastRecoveryMs = now;
  context.effects.push({ type: "back", node: target.plan.node, interface: target.segment.interface });
}
