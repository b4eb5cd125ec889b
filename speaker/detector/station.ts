/** What the detector knows of one station, and the small steps on it. Times in monotonic milliseconds. */
import type { LivenessProbe, ProbeKind, SegmentPlan, TargetPlan, VerdictKind } from "./types.ts";

/**
 * At rest a question for one of the station's addresses, by turns: each of 600 has its turn once a minute, each of 2,000 every 200 s, and so late it
 * may be found that one of them alone is silent. More questions would break the bound of each node (E6).
 */
export const STEADY_INTERVAL_MS = 100;
export const BURST_INTERVAL_MS = 10;
/** An answer that takes longer counts as missing, until the round trips of the last minute say otherwise. */
export const REPLY_TIMEOUT_MIN_MS = 50;
export const REPLY_TIMEOUT_MAX_MS = 1_000;
/**
 * Losses in a row that make a verdict: at 20 % loss each way a false one in 8 to 15 days of a stream (test/sim/detector/false-verdicts.test.ts). With
 * the times above a dead node is found after 240 to 340 ms (computed over 200 phases: p50 292 ms, p99 339 ms).
 */
export const LOSSES_FOR_VERDICT = 16;
/** The fifth question of a burst goes to everybody: the alarm. */
export const ALARM_PROBE_NUMBER = 5;
/** So many of the last questions go to everybody, for different addresses. */
export const FINAL_BROADCAST_PROBES = 3;
export const NODE_PROBES_PER_BURST = 4;
/** A pair has at most one burst in this time by alarm, and a verdict is told again as often. */
export const REPEAT_INTERVAL_MS = 1_000;
/** Questions that found no answer are kept so long: a late one tells the round trip. */
const KEEP_LOST_PROBES_MS = 1_000;
/** Each station's own address is asked for this often, so that it has been heard before it is to be judged. */
export const KEEPALIVE_INTERVAL_MS = 3_000;
/** A station that was not heard for so long, and so often, was away: it may have missed what was announced (F2). */
export const ABSENCE_MIN_MS = 1_500;
export const ABSENCE_MIN_LOSSES = 4;
const RTT_BUCKET_MS = 30_000;
/** Wherever the list may grow, it ends here: 16 losses, as many late ones, witnesses' and node questions. */
const MAX_PENDING_PROBES = 64;

export interface PendingProbe {
  readonly address: string;
  readonly kind: ProbeKind;
  readonly sentMs: number;
  /** Judged as missing; kept for its round trip. */
  readonly isLost: boolean;
}

export interface Burst {
  readonly startedMs: number;
  /** The address that was missed, or that the alarm was about. */
  readonly suspect: string;
  /** Another address was answered: only the suspect is followed. */
  readonly isSuspectOnly: boolean;
  readonly startedByAlarm: boolean;
  readonly lost: number;
  readonly sent: number;
  readonly nodeSent: number;
  readonly nodeLost: number;
  readonly nodeReplied: boolean;
  readonly witnesses: readonly string[];
  readonly dueAt: number;
}

export interface ActiveVerdict {
  readonly kind: VerdictKind;
  readonly addresses: readonly string[];
  readonly witnesses: readonly string[];
  readonly witnessesProbedMs: number;
  /** When the verdict is told next; Infinity: it was told once and is forgotten at `untilMs`. */
  readonly reportAt: number;
  readonly untilMs: number;
  readonly nodeLost: number;
  readonly alarmAt: number;
  /** This node did not run since it asked last: the verdict is told again after one more question is lost. */
  readonly isStale: boolean;
}

/** What the main thread goes on by: the verdict as it was told last, though it may have been dropped here without an answer. */
export interface ReportedVerdict {
  readonly kind: VerdictKind;
  readonly addresses: readonly string[];
  readonly untilMs: number;
}

export interface Target {
  readonly key: string;
  readonly plan: TargetPlan;
  readonly segment: Pick<SegmentPlan, "interface" | "address4" | "linkLocal">;
  /** Those of its addresses that this node can ask for. */
  readonly vips: readonly string[];
  /** Of the plan, or for the gateway as its answer told. */
  readonly mac: string;
  /** The last answer to one of this node's own questions; undefined: never heard. */
  readonly lastReplyMs: number | undefined;
  /**
   * It has answered for an address of a Service here at least once. Else the network may let nobody hear such answers, and everybody
   * would take from everybody: only the verdict `gone` is possible then (E3).
   */
  readonly hasSpeakerReplied: boolean;
  /** Its kernel has replied for the present `nodeAddress`. */
  readonly hasKernelReplied: boolean;
  /** Questions of any kind that were lost in a row, and since when. */
  readonly lossStreak: { readonly count: number; readonly sinceMs: number };
  /** Place in the rotation. */
  readonly nextVipIndex: number;
  readonly dueAt: number;
  readonly keepaliveAt: number;
  /** In the order of sending. BOUNDED by PENDING_MAX. */
  readonly pending: readonly PendingProbe[];
  readonly burst: Burst | undefined;
  readonly lastBurstMs: number;
  /** When it was last told that the station is back. */
  readonly lastRecoveryMs: number;
  readonly verdict: ActiveVerdict | undefined;
  /** Undefined after it was told that the station is back. */
  readonly reported: ReportedVerdict | undefined;
  /** Worst round trip of the present half minute and of the one before. */
  readonly rtt: { readonly sinceMs: number; readonly worstMs: number; readonly previousWorstMs: number };
}

type Writable<T> = { -readonly [K in keyof T]: T[K] };
export type MutableTarget = Writable<Target>;

export function targetKey(ownInterface: string, plan: TargetPlan): string {
  return `${ownInterface} ${plan.node} ${plan.node === "" ? plan.address4 || plan.linkLocal : plan.mac}`;
}

/** Whether a frame with this MAC is from the station. */
export function isFromTarget({ mac, plan }: Target, sender: string): boolean {
  return mac === sender || plan.bondMacs?.includes(sender) === true;
}

/** How long an answer of this station may take. */
export function replyTimeoutMs(target: Target): number {
  const worst = Math.max(target.rtt.worstMs, target.rtt.previousWorstMs);
  return Math.min(REPLY_TIMEOUT_MAX_MS, Math.max(REPLY_TIMEOUT_MIN_MS, 3 * worst));
}

/** The address that its kernel answers for, whatever becomes of its speaker; "" if this node cannot ask for one. */
export function nodeAddress({ plan, segment }: Target): string {
  if (plan.address4 !== "") return plan.address4;
  return plan.linkLocal !== "" && segment.linkLocal !== "" ? plan.linkLocal : "";
}

/** Whether a probe for `nodeAddress` must get a reply while the node is reachable. */
export function canProbeKernel(target: Target): boolean {
  return target.plan.isBorrowed === true ? target.hasKernelReplied : nodeAddress(target) !== "";
}

/** Whether its speaker or its kernel has replied before, so that silence means something (E3). */
export function canBeDeclaredFailed(target: Target): boolean {
  return target.hasSpeakerReplied || (target.lastReplyMs !== undefined && canProbeKernel(target));
}

/** IPv6 probes need link-local addresses. If that leaves none of a holder's addresses, its kernel is watched instead. */
export function probeableVips(target: Target): readonly string[] {
  const { plan, segment } = target;
  if (plan.vips.length === 0 || (plan.linkLocal !== "" && segment.linkLocal !== "")) return plan.vips;
  const vips = plan.vips.filter((address) => !address.includes(":"));
  return vips.length === 0 && target.hasKernelReplied ? [nodeAddress(target)] : vips;
}

/** Notes the question as under way and gives the frame to send. */
export function startProbe(
  target: MutableTarget,
  kind: ProbeKind,
  address: string,
  isBroadcast: boolean,
  now: number,
): LivenessProbe {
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

/** Takes the questions whose time is over as lost, and forgets those that no late answer can belong to. Returns the newly lost. */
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

/** Nothing that is under way proves anything any more: it is neither lost nor answered. */
export function discardPendingProbes(target: MutableTarget): void {
  target.pending = target.pending.filter((probe) => probe.isLost);
}

/** When the first open question is lost. */
export function nextTimeoutAt(target: Target): number {
  for (const probe of target.pending) if (!probe.isLost) return probe.sentMs + replyTimeoutMs(target);
  return Number.POSITIVE_INFINITY;
}

/**
 * Takes the question that this answer belongs to from the list and learns the round trip; undefined for an answer to none. Losses
 * count in a row: whatever else was asked about the same before the answer came does not count after it. ARP numbers no question, so the late
 * answer of a station with a single address may be taken for that to a newer one, and the trip for a shorter one.
 */
export function matchReply(
  target: MutableTarget,
  address: string,
  now: number,
  isLate: boolean,
): PendingProbe | undefined {
  // Of several the newest: the trip is no longer than it says, so that a lost frame does not stretch the window.
  const found =
    target.pending.findLast((probe) => probe.address === address && !probe.isLost) ??
    target.pending.findLast((probe) => probe.address === address);
  if (found === undefined) return undefined;
  const { burst } = target;
  const shouldKeep = (probe: PendingProbe): boolean => {
    // An address that is followed alone is judged by its own answers only.
    const isForSuspect = burst?.isSuspectOnly === true && probe.address === burst.suspect && address !== burst.suspect;
    const isForFailedVip =
      target.verdict?.kind === "addresses" &&
      probe.address !== address &&
      target.verdict.addresses.includes(probe.address);
    return probe.isLost || probe.kind !== found.kind || isForSuspect || isForFailedVip;
  };
  target.pending = target.pending.filter((probe) => probe !== found && shouldKeep(probe));
  target.lastReplyMs = now;
  // An answer that this node left waiting says nothing about the station.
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

/** The next target in the rotation that `skip` does not refuse; undefined when it refuses all. */
export function nextVip(target: MutableTarget, skip: (address: string) => boolean): string | undefined {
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
