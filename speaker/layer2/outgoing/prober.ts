/**
 * Checks with ARP or NDP whether any host, or one particular host, replies for an address. It sends three probes 100 ms
 * apart, or six to a particular host. It reports the MACs that replied as soon as there is a reply, or 100 ms after the
 * last probe. This deliberately departs from the timers of RFC 5227 section 1.1, which would take 4 to 7 s.
 *
 * Another host's probe for the same address does not count as a reply, because several nodes may probe an address at
 * once while they decide which of them will announce it.
 */

import {
  createTokenBucket,
  refill,
  spendTokens,
  type TokenBucket,
  tokensAvailableAt,
} from "../../../lib/rate/token-bucket.ts";
import { assertNever } from "../../../lib/runtime/errors.ts";

const BROADCAST_PROBES = 3;
/**
 * A unicast probe checks that the holder is still there. It gets more frames, so that a few lost ones do not make that
 * node look dead.
 */
const UNICAST_PROBES = 6;
const PROBE_INTERVAL_MS = 100;
const PROBE_FRAMES_PER_SECOND = 500;
/** The capacity of each interface's token bucket: how many frames may be sent at once. */
const BURST_FRAMES = 10;
/**
 * Higher than the number of addresses that one node is expected to announce, so that all can be probed at once. Further
 * requests are refused, not queued.
 */
export const MAX_CONCURRENT_PROBES = 16_384;
/** MACs kept per address. A segment on which more hosts than this claim one address is broken anyway. */
const MAX_REPLIES = 16;

interface Probe {
  readonly id: number;
  readonly address: string;
  readonly interface: string;
  readonly to: string | undefined;
  readonly from: string | undefined;
  readonly sentCount: number;
  /** When the next frame is due or, after the last one, when the probe ends. */
  readonly dueAt: number;
  /** The MACs that have replied. */
  readonly replies: readonly string[];
}

export interface ProberState {
  /** Keyed by id, oldest first. Bounded by MAX_CONCURRENT_PROBES. */
  readonly probes: ReadonlyMap<number, Probe>;
  /** Keyed by interface name. Bounded by the interfaces with a probe in progress. */
  readonly buckets: ReadonlyMap<string, TokenBucket>;
}

export interface ProbeRequest {
  readonly id: number;
  readonly address: string;
  readonly interface: string;
  /** The MAC to send the probe to. If absent, the probe is broadcast. */
  readonly to?: string | undefined;
  /**
   * A local address to use as the sender, which makes the probe an ordinary ARP request or solicitation. Without it,
   * the probe is sent as duplicate address detection. That makes a host which is just configuring the probed address
   * give the address up (RFC 5227 section 2.1.1, RFC 4862 section 5.4.3).
   */
  readonly from?: string | undefined;
}

/** Another host, with this MAC, replied for or announced the address on this interface. */
export interface ProbeReply {
  readonly address: string;
  readonly interface: string;
  readonly mac: string;
  /**
   * The frame replies to the failure detector, which sometimes broadcasts, so the reply may come from any host. It
   * therefore does not count as a reply to a unicast probe.
   */
  readonly isDetectorReply: boolean;
}

/** Requests and replies are batched per loop iteration, so that a step makes one pass over the probes. */
export type ProberInput =
  | { readonly type: "probe"; readonly requests: readonly ProbeRequest[] }
  | { readonly type: "replies"; readonly replies: readonly ProbeReply[] }
  /**
   * Sending failed on this interface or, if `interface` is undefined, received frames were lost on all interfaces. The
   * affected probes end with `sent: false`, meaning that the lack of a reply proves nothing.
   */
  | { readonly type: "failed"; readonly interface: string | undefined }
  | { readonly type: "tick" };

export type ProberEffect =
  | ({ readonly type: "send-probe" } & Omit<ProbeRequest, "id">)
  | {
      readonly type: "probed";
      readonly id: number;
      readonly address: string;
      /** The MACs that replied. */
      readonly replies: readonly string[];
      /** False if the probe was refused or could not be completed, so that the lack of a reply proves nothing. */
      readonly sent: boolean;
    };

interface ProberStep {
  readonly state: ProberState;
  readonly effects: readonly ProberEffect[];
  readonly wakeAt: number | undefined;
}

export function createProber(): ProberState {
  return { probes: new Map(), buckets: new Map() };
}

/** `now` is in monotonic milliseconds. */
export function stepProber(state: ProberState, input: ProberInput, now: number): ProberStep {
  switch (input.type) {
    case "probe":
      return startProbes(state, input.requests, now);
    case "replies":
      return applyReplies(state, input.replies, now);
    case "failed":
      return failProbes(state, input.interface, now);
    case "tick":
      return advanceProbes(state, now, []);
    default:
      return assertNever(input);
  }
}

function startProbes(state: ProberState, requests: readonly ProbeRequest[], now: number): ProberStep {
  const probes = new Map(state.probes);
  const refused: ProberEffect[] = [];
  for (const { id, address, interface: name, to, from } of requests) {
    const probe = { id, address, interface: name, to, from, sentCount: 0, dueAt: now, replies: [] };
    if (probes.size < MAX_CONCURRENT_PROBES) probes.set(id, probe);
    else refused.push({ type: "probed", id, address, replies: [], sent: false });
  }
  return advanceProbes({ ...state, probes }, now, refused);
}

function applyReplies(state: ProberState, replies: readonly ProbeReply[], now: number): ProberStep {
  const allMacs = groupMacs(replies);
  const macsForUnicast = groupMacs(replies.filter(({ isDetectorReply }) => !isDetectorReply));
  const probes = new Map(state.probes);
  for (const probe of state.probes.values()) {
    const macs = (probe.to === undefined ? allMacs : macsForUnicast).get(`${probe.interface} ${probe.address}`);
    if (macs !== undefined) probes.set(probe.id, { ...probe, replies: [...macs] });
  }
  return advanceProbes({ ...state, probes }, now, []);
}

/** Groups the replying MACs by interface and address. */
function groupMacs(replies: readonly ProbeReply[]): ReadonlyMap<string, ReadonlySet<string>> {
  const macs = new Map<string, Set<string>>();
  for (const reply of replies) {
    const key = `${reply.interface} ${reply.address}`;
    const known = macs.get(key) ?? new Set();
    if (known.size < MAX_REPLIES) macs.set(key, known.add(reply.mac));
  }
  return macs;
}

function failProbes(state: ProberState, name: string | undefined, now: number): ProberStep {
  const probes = new Map(state.probes);
  const effects: ProberEffect[] = [];
  for (const probe of state.probes.values()) {
    if (name !== undefined && probe.interface !== name) continue;
    probes.delete(probe.id);
    effects.push({ type: "probed", id: probe.id, address: probe.address, replies: probe.replies, sent: false });
  }
  return advanceProbes({ ...state, probes }, now, effects);
}

function advanceProbes(state: ProberState, now: number, earlierEffects: readonly ProberEffect[]): ProberStep {
  const probes = new Map<number, Probe>();
  const buckets = new Map<string, TokenBucket>();
  const waiting = new Map<string, number>();
  const effects: ProberEffect[] = [...earlierEffects];
  const wakeTimes: number[] = [];
  for (const probe of state.probes.values()) {
    const name = probe.interface;
    const previousBucket = state.buckets.get(name) ?? createTokenBucket(PROBE_FRAMES_PER_SECOND, BURST_FRAMES, now);
    const bucket = buckets.get(name) ?? refill(previousBucket, now);
    const next = advanceProbe(probe, bucket.tokens >= 1, now, effects);
    buckets.set(name, next !== undefined && next.sentCount > probe.sentCount ? spendTokens(bucket, 1) : bucket);
    if (next === undefined) continue;
    probes.set(probe.id, next);
    if (next.dueAt > now) wakeTimes.push(next.dueAt);
    else waiting.set(name, (waiting.get(name) ?? 0) + 1);
  }
  for (const [name, bucket] of buckets) {
    const waitingFrames = waiting.get(name);
    if (waitingFrames !== undefined) wakeTimes.push(tokensAvailableAt(bucket, waitingFrames));
  }
  const wakeAt = wakeTimes.length === 0 ? undefined : wakeTimes.reduce((first, time) => Math.min(first, time));
  return { state: { probes, buckets }, effects, wakeAt };
}

/** Returns the updated probe, or undefined if it has ended. Appends to `effects`. */
function advanceProbe(probe: Probe, hasToken: boolean, now: number, effects: ProberEffect[]): Probe | undefined {
  const { id, address, to, from } = probe;
  const hasTimedOut = probe.sentCount === (to === undefined ? BROADCAST_PROBES : UNICAST_PROBES) && probe.dueAt <= now;
  if (probe.replies.length > 0 || hasTimedOut) {
    effects.push({ type: "probed", id, address, replies: probe.replies, sent: true });
    return undefined;
  }
  if (probe.dueAt > now || !hasToken) return probe;
  effects.push({ type: "send-probe", address, interface: probe.interface, to, from });
  return { ...probe, sentCount: probe.sentCount + 1, dueAt: now + PROBE_INTERVAL_MS };
}
