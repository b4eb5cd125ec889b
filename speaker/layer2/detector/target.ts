/** The failure detector's state for one target, and basic operations on it. */
import type { DetectorProbe, ProbeKind, SegmentPlan, TargetPlan, VerdictKind } from "./types.ts";

/**
 * The probe interval while the target is healthy. Probes rotate through its VIPs, so each VIP is probed once a minute
 * if there are 600, and every 200 s if there are 2,000. It can take that long to notice that a single VIP is
 * unresponsive. The rate does not grow with the number of VIPs, so that the probe traffic that a node receives stays
 * bounded.
 */
export const STEADY_INTERVAL_MS = 100;
export const BURST_INTERVAL_MS = 10;
/** A probe is lost if no reply arrives within this time. Slow round trips in the last minute raise the timeout. */
export const REPLY_TIMEOUT_MIN_MS = 50;
const REPLY_TIMEOUT_MAX_MS = 1_000;
/**
 * Consecutive lost probes that lead to a verdict. Fewer would move addresses on a lossy link. In simulation, with 20 %
 * loss in each direction, one monitor reaches a false verdict on one target every 8 to 15 days. With the intervals
 * above, a dead node is detected after 240 to 340 ms, depending on when between two probes it dies (over 200 such
 * moments: p50 292 ms, p99 339 ms).
 */
export const LOSSES_FOR_VERDICT = 16;
/** The fifth probe of a burst is broadcast and serves as an alarm: other nodes that receive it probe the target too. */
export const ALARM_PROBE_NUMBER = 5;
/** This many probes at the end of a burst are broadcast, for different addresses. */
export const FINAL_BROADCAST_PROBES = 3;
/** The most probes that one burst sends for the target's own address, in addition to those for its VIPs. */
export const NODE_PROBES_PER_BURST = 4;
/**
 * Alarms start at most one burst per target in this interval. A verdict that still holds is reported again at the same
 * interval.
 */
export const REPEAT_INTERVAL_MS = 1_000;
/** Lost probes are remembered for this long, so that a late reply still gives a round-trip time. */
const KEEP_LOST_PROBES_MS = 1_000;
/** How often each target's own address is probed. A target must have replied once before it can be declared failed. */
export const KEEPALIVE_INTERVAL_MS = 3_000;
/**
 * If a target replies after missing at least this many probes over at least this time, it is reported as recovered,
 * even if there was no verdict. It may have been frozen, like a paused VM, and missed gratuitous ARPs in the meantime.
 */
export const ABSENCE_MIN_MS = 1_500;
export const ABSENCE_MIN_LOSSES = 4;
const RTT_BUCKET_MS = 30_000;
/** Enough for 16 losses, as many late replies, and the witness and node probes. */
const MAX_PENDING_PROBES = 64;

interface PendingProbe {
  readonly address: string;
  readonly kind: ProbeKind;
  readonly sentMs: number;
  /** The probe has timed out. It is kept to measure the round trip of a late reply. */
  readonly isLost: boolean;
}

export interface Burst {
  readonly startedMs: number;
  /** The address whose probe was lost, or that the alarm was about. */
  readonly suspect: string;
  /** The target replied for another VIP, so only the suspect address is probed from now on. */
  readonly isSuspectOnly: boolean;
  readonly startedByAlarm: boolean;
  /** `lost` and `sent` count the burst's probes for VIPs. */
  readonly lost: number;
  readonly sent: number;
  /** `nodeSent`, `nodeLost` and `nodeReplied` describe the burst's probes for the target's own address. */
  readonly nodeSent: number;
  readonly nodeLost: number;
  readonly nodeReplied: boolean;
  /** The target keys of the witnesses. Empty until they are first probed. */
  readonly witnesses: readonly string[];
  /** When the burst's next probe is due. */
  readonly dueAt: number;
}

export interface ActiveVerdict {
  readonly kind: VerdictKind;
  /** The target's VIPs that count as unresponsive. */
  readonly addresses: readonly string[];
  /** The target keys of the witnesses. Only their replies since `witnessesProbedMs` count in the next report. */
  readonly witnesses: readonly string[];
  readonly witnessesProbedMs: number;
  /** When the verdict is next reported. Infinity if it is reported only once and expires at `untilMs`. */
  readonly reportAt: number;
  /** When the verdict expires. Infinity on a monitor, which keeps it until the target replies. */
  readonly untilMs: number;
  /** Consecutive lost probes for the node address. Enough of them turn `silent` into `gone`. */
  readonly nodeLost: number;
  /** When a monitor next broadcasts a probe as an alarm. */
  readonly alarmAt: number;
  /**
   * This process has stalled since its last probe, so the target may have recovered unnoticed. The verdict is repeated
   * only after one more probe is lost.
   */
  readonly needsRecheck: boolean;
}

/**
 * The last verdict reported to the main thread, which acts on it until `untilMs`. It is remembered separately because
 * the detector may drop its own verdict earlier, and a reply from the target must still retract the reported one.
 */
interface ReportedVerdict {
  readonly kind: VerdictKind;
  readonly addresses: readonly string[];
  readonly untilMs: number;
}

export interface Target {
  readonly key: string;
  /** What the main thread knows about the target. */
  readonly plan: TargetPlan;
  /**
   * The local interface through which the target is probed, with this node's IPv4 and IPv6 link-local address on it.
   */
  readonly segment: Pick<SegmentPlan, "interface" | "address4" | "linkLocal">;
  /** Those of the target's VIPs that this node can probe. */
  readonly vips: readonly string[];
  /** Taken from the plan or, for the gateway, learned from its reply. "" while unknown. */
  readonly mac: string;
  /** When the target last replied to a probe from this node. Undefined if it never has. */
  readonly lastReplyMs: number | undefined;
  /**
   * The target has replied for a VIP at least once. Until then the only possible verdict is `gone`: if the network
   * filters replies for VIPs, every node would otherwise find every other `silent` and take over its addresses.
   */
  readonly hasSpeakerReplied: boolean;
  /** Its kernel has replied for the current `nodeAddress`. */
  readonly hasKernelReplied: boolean;
  /** The number of consecutive lost probes of any kind, and when the first was lost. */
  readonly lossStreak: { readonly count: number; readonly sinceMs: number };
  /** The index in `vips` of the next address to probe. */
  readonly nextVipIndex: number;
  /** When the next VIP probe outside a burst is due. Infinity if none is scheduled. */
  readonly dueAt: number;
  /** When the next periodic probe of the node address is due. */
  readonly keepaliveAt: number;
  /** In the order of sending. Bounded by MAX_PENDING_PROBES. */
  readonly pending: readonly PendingProbe[];
  readonly burst: Burst | undefined;
  /** When the last burst started. -Infinity if there has been none. */
  readonly lastBurstMs: number;
  /** When the target's recovery was last reported. */
  readonly lastRecoveryMs: number;
  readonly verdict: ActiveVerdict | undefined;
  /** Cleared when the target's recovery is reported. */
  readonly reported: ReportedVerdict | undefined;
  /** The worst round-trip time of the current 30 s bucket and of the previous one. */
  readonly rtt: { readonly sinceMs: number; readonly worstMs: number; readonly previousWorstMs: number };
}

type Writable<T> = { -readonly [K in keyof T]: T[K] };
export type MutableTarget = Writable<Target>;

export function targetKey(ownInterface: string, plan: TargetPlan): string {
  return `${ownInterface} ${plan.node} ${plan.node === "" ? plan.address4 || plan.linkLocal : plan.mac}`;
}

/**
 * Whether a frame with this source MAC comes from the target. A bond may send from the MAC of any of its members
 * (`bondMacs`).
 */
export function isFromTarget({ mac, plan }: Target, sender: string): boolean {
  return mac === sender || plan.bondMacs?.includes(sender) === true;
}

/**
 * The last steady tick at or before `latestMs`. A node sends all its steady probes and keepalives in these ticks,
 * because its idle CPU time depends mostly on how often it wakes.
 *
 * Nodes do not align their ticks with each other, although that would save more wake-ups. The first monitor to lose a
 * probe alerts the others, so monitors that are kept in lockstep would detect a failure later on average.
 */
export function steadyTickBy(phaseMs: number, latestMs: number): number {
  return phaseMs + Math.floor((latestMs - phaseMs) / STEADY_INTERVAL_MS) * STEADY_INTERVAL_MS;
}

function replyTimeoutMs(target: Target): number {
  const worst = Math.max(target.rtt.worstMs, target.rtt.previousWorstMs);
  return Math.min(REPLY_TIMEOUT_MAX_MS, Math.max(REPLY_TIMEOUT_MIN_MS, 3 * worst));
}

/** The address that the target's kernel replies for even if its speaker is down. "" if this node cannot probe one. */
export function nodeAddress({ plan, segment }: Target): string {
  if (plan.address4 !== "") return plan.address4;
  return plan.linkLocal !== "" && segment.linkLocal !== "" ? plan.linkLocal : "";
}

/**
 * Whether the target is sure to reply to a probe for `nodeAddress` while it is reachable. If the address belongs to
 * another of the target's interfaces (`isBorrowed`), the target must have replied for it at least once.
 */
export function canProbeNodeAddress(target: Target): boolean {
  return target.plan.isBorrowed === true ? target.hasKernelReplied : nodeAddress(target) !== "";
}

/** Whether the target's speaker or kernel has replied before. Otherwise missing replies prove nothing. */
export function canBeDeclaredFailed(target: Target): boolean {
  return target.hasSpeakerReplied || (target.lastReplyMs !== undefined && canProbeNodeAddress(target));
}

/**
 * The VIPs that this node can probe. IPv6 probes need link-local addresses on both sides. If that rules out all of the
 * target's VIPs, or it has none and `probesNodeAddress` is set, its node address is probed in their place.
 */
export function probeableVips(target: Target): readonly string[] {
  const { plan, segment } = target;
  if (plan.vips.length === 0 && plan.probesNodeAddress !== true) return plan.vips;
  const canProbeIpv6 = plan.linkLocal !== "" && segment.linkLocal !== "";
  const vips = canProbeIpv6 ? plan.vips : plan.vips.filter((address) => !address.includes(":"));
  return vips.length === 0 && target.hasKernelReplied ? [nodeAddress(target)] : vips;
}

/** Records a probe as pending and returns what to send. */
export function startProbe(
  target: MutableTarget,
  kind: ProbeKind,
  address: string,
  isBroadcast: boolean,
  now: number,
): DetectorProbe {
  const kept = target.pending.length < MAX_PENDING_PROBES ? target.pending : target.pending.slice(1);
  target.pending = [...kept, { address, kind, sentMs: now, isLost: false }];
  const isIpv6 = address.includes(":");
  return {
    interface: target.segment.interface,
    address,
    source: isIpv6 ? target.segment.linkLocal : target.segment.address4 || "0.0.0.0",
    mac: isBroadcast ? "" : target.mac,
    destination: isIpv6 && !isBroadcast && target.mac !== "" ? target.plan.linkLocal : "",
  };
}

/** Marks timed-out probes as lost and forgets those too old to get a late reply. Returns the newly lost probes. */
export function expireProbes(target: MutableTarget, now: number): readonly PendingProbe[] {
  const first = target.pending[0];
  if (first === undefined || (now < first.sentMs + REPLY_TIMEOUT_MIN_MS && !first.isLost)) return [];
  const timeoutMs = replyTimeoutMs(target);
  const lost = target.pending.filter((probe) => !probe.isLost && now >= probe.sentMs + timeoutMs);
  const kept = target.pending.filter((probe) => now < probe.sentMs + Math.max(KEEP_LOST_PROBES_MS, timeoutMs));
  target.pending = kept.map((probe) =>
    !probe.isLost && now >= probe.sentMs + timeoutMs ? { ...probe, isLost: true } : probe,
  );
  if (lost.length > 0) {
    const { count, sinceMs } = target.lossStreak;
    target.lossStreak = { count: count + lost.length, sinceMs: count === 0 ? now : sinceMs };
  }
  return lost;
}

/** Discards the probes that are still in flight, so that they count as neither lost nor answered. */
export function discardPendingProbes(target: MutableTarget): void {
  target.pending = target.pending.filter((probe) => probe.isLost);
}

/** When the oldest probe in flight times out. */
export function nextTimeoutAt(target: Target): number {
  for (const probe of target.pending) if (!probe.isLost) return probe.sentMs + replyTimeoutMs(target);
  return Number.POSITIVE_INFINITY;
}

/**
 * Removes and returns the probe that a reply belongs to, and records the round-trip time. Returns undefined if no probe
 * matches.
 *
 * Only consecutive losses count, so earlier probes of the same kind are discarded too. ARP has no sequence numbers: if
 * a target has a single address, a late reply may be matched to a newer probe, which underestimates the round trip.
 */
export function matchReply(
  target: MutableTarget,
  address: string,
  now: number,
  isLate: boolean,
): PendingProbe | undefined {
  // Match the newest probe, so that a lost frame cannot inflate the round-trip time and with it the timeout.
  const found =
    target.pending.findLast((probe) => probe.address === address && !probe.isLost) ??
    target.pending.findLast((probe) => probe.address === address);
  if (found === undefined) return undefined;
  const { burst } = target;
  const shouldKeep = (probe: PendingProbe): boolean => {
    // If a single VIP is under suspicion or has been declared failed, keep its probes. A reply for another VIP says
    // nothing about that one.
    const isForSuspect = burst?.isSuspectOnly === true && probe.address === burst.suspect && address !== burst.suspect;
    const isForFailedVip =
      target.verdict?.kind === "addresses" &&
      probe.address !== address &&
      target.verdict.addresses.includes(probe.address);
    return probe.isLost || probe.kind !== found.kind || isForSuspect || isForFailedVip;
  };
  target.pending = target.pending.filter((probe) => probe !== found && shouldKeep(probe));
  target.lastReplyMs = now;
  // If this node was late in reading the reply, the delay says nothing about the target.
  if (!isLate) recordRoundTrip(target, now - found.sentMs, now);
  return found;
}

function recordRoundTrip(target: MutableTarget, roundTripMs: number, now: number): void {
  const { sinceMs, worstMs, previousWorstMs } = target.rtt;
  if (now - sinceMs < RTT_BUCKET_MS) {
    if (roundTripMs > worstMs) target.rtt = { sinceMs, worstMs: roundTripMs, previousWorstMs };
    return;
  }
  const isNextBucket = now - sinceMs < 2 * RTT_BUCKET_MS;
  target.rtt = { sinceMs: now, worstMs: roundTripMs, previousWorstMs: isNextBucket ? worstMs : 0 };
}

/** Advances the rotation and returns the next VIP that is not skipped, or undefined if all are. */
export function nextVip(target: MutableTarget, skip: (address: string) => boolean = () => false): string | undefined {
  const { vips } = target;
  for (let step = 0; step < vips.length; step++) {
    const index = (target.nextVipIndex + step) % vips.length;
    const address = vips[index] as string;
    if (skip(address)) continue;
    target.nextVipIndex = (index + 1) % vips.length;
    return address;
  }
  return undefined;
}
