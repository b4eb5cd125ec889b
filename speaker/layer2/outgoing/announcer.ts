/**
 * Schedules announcements: five rounds per address, 1.1 s apart, rate-limited per interface. An IPv4 round is a
 * gratuitous ARP in request form followed by one in reply form, and an IPv6 round is one advertisement. When there is a
 * backlog, earlier rounds and the request form go first, so that when this node takes over many addresses, every one is
 * announced once before any is announced twice.
 *
 * RFC 5227 section 2.3 and RFC 4861 section 7.2.6 have fewer rounds, but frames are often lost during a failover. The
 * interval is over a second, because Linux ignores a new MAC within a second of the previous update. Advertisements go
 * to all nodes, and not only to routers (RFC 9131 section 4.1), because hosts must learn of a move too.
 */

import {
  createTokenBucket,
  refill,
  spendTokens,
  type TokenBucket,
  tokensAvailableAt,
} from "../../../lib/rate/token-bucket.ts";
import { assertNever } from "../../../lib/runtime/errors.ts";
import type { AnnouncementForm } from "./outgoing-frames.ts";

export const ROUNDS = 5;
export const ROUND_MS = 1100;
/** Comfortably below the lowest storm control threshold that switches can be configured with. */
export const FRAMES_PER_SECOND = 1000;
/** Kept small, so that a switch never sees a broadcast storm. */
const BURST_FRAMES = 10;

export interface AnnounceRequest {
  readonly address: string;
  readonly family: 4 | 6;
  readonly interface: string;
  /**
   * If true, send one round instead of five, and none if rounds are already in progress. Used to defend an address
   * against another host that announces it (RFC 5227 section 2.4 (c)).
   */
  readonly once?: boolean;
}

/**
 * A batch of addresses that are waiting to be announced in the same round and form. Once an address's frame is sent,
 * the address is queued for its next round and, for IPv4, for the reply form of this round.
 */
interface PlannedRound {
  readonly dueAt: number;
  readonly round: number;
  readonly isReplyForm: boolean;
  readonly entries: readonly AnnounceRequest[];
}

interface InterfaceQueue {
  readonly bucket: TokenBucket;
  /** Bounded, because an address is in at most two batches: one for its reply form and one for its next round. */
  readonly batches: readonly PlannedRound[];
}

export interface AnnouncerState {
  /** Keyed by interface name. A queue is removed once it is idle. */
  readonly queues: ReadonlyMap<string, InterfaceQueue>;
}

export type AnnouncerInput =
  /** Schedules the rounds. Addresses whose rounds are in progress start again from the first. */
  | { readonly type: "plan"; readonly entries: readonly AnnounceRequest[] }
  /** Keeps only the rounds of addresses that this node still announces. */
  | { readonly type: "keep"; readonly held: (entry: AnnounceRequest) => boolean }
  /**
   * Cancels everything. Used when this process was paused for so long that other nodes may have taken over its
   * addresses.
   */
  | { readonly type: "clear" }
  | { readonly type: "tick" };

export interface AnnouncementFrame {
  readonly address: string;
  readonly interface: string;
  readonly form: AnnouncementForm;
}

interface AnnouncerStep {
  readonly state: AnnouncerState;
  /** Frames to send now, in this order. */
  readonly effects: readonly AnnouncementFrame[];
  readonly wakeAt: number | undefined;
}

export function createAnnouncer(): AnnouncerState {
  return { queues: new Map() };
}

/** Updates the schedule or, on `tick`, sends what is due. `now` is in monotonic milliseconds. */
export function stepAnnouncer(state: AnnouncerState, input: AnnouncerInput, now: number): AnnouncerStep {
  switch (input.type) {
    case "plan":
      return { state: { queues: scheduleRounds(state, input.entries, now) }, effects: [], wakeAt: now };
    case "keep":
      return { state: { queues: filterEntries(state.queues, input.held) }, effects: [], wakeAt: now };
    case "clear":
      return { state: { queues: filterEntries(state.queues, () => false) }, effects: [], wakeAt: now };
    case "tick":
      return sendDueFrames(state, now);
    default:
      return assertNever(input);
  }
}

function sendDueFrames(state: AnnouncerState, now: number): AnnouncerStep {
  const queues = new Map<string, InterfaceQueue>();
  const effects: AnnouncementFrame[] = [];
  let wakeAt: number | undefined;
  for (const [name, before] of state.queues) {
    const { queue, sent } = drainQueue(before, now);
    effects.push(...sent);
    // Keep an idle queue until its token bucket is full again, or a new queue would start with a second burst.
    if (queue.batches.length === 0 && queue.bucket.tokens >= queue.bucket.burst) continue;
    queues.set(name, queue);
    const next = nextWakeAt(queue, now);
    if (wakeAt === undefined || next < wakeAt) wakeAt = next;
  }
  return { state: { queues }, effects, wakeAt };
}

function scheduleRounds(
  state: AnnouncerState,
  entries: readonly AnnounceRequest[],
  now: number,
): ReadonlyMap<string, InterfaceQueue> {
  const isInProgress = (entry: AnnounceRequest): boolean =>
    (state.queues.get(entry.interface)?.batches ?? []).some((batch) =>
      batch.entries.some(({ address }) => address === entry.address),
    );
  const wanted = entries.filter((entry) => entry.once !== true || !isInProgress(entry));
  const requested = new Map(wanted.map((entry) => [entryKey(entry), entry]));
  const planned = new Map(filterEntries(state.queues, (entry) => !requested.has(entryKey(entry))));
  const byInterface = Map.groupBy(requested.values(), (entry) => entry.interface);
  for (const [name, group] of byInterface) {
    const queue = planned.get(name) ?? {
      bucket: createTokenBucket(FRAMES_PER_SECOND, BURST_FRAMES, now),
      batches: [],
    };
    const batch: PlannedRound = { dueAt: now, round: 0, isReplyForm: false, entries: group };
    planned.set(name, { ...queue, batches: [...queue.batches, batch] });
  }
  return planned;
}

function filterEntries(
  queues: ReadonlyMap<string, InterfaceQueue>,
  shouldKeep: (entry: AnnounceRequest) => boolean,
): ReadonlyMap<string, InterfaceQueue> {
  const changed = new Map<string, InterfaceQueue>();
  for (const [name, queue] of queues) {
    const batches = queue.batches.map((batch) => ({ ...batch, entries: batch.entries.filter(shouldKeep) }));
    changed.set(name, { ...queue, batches: batches.filter((batch) => batch.entries.length > 0) });
  }
  return changed;
}

function entryKey(entry: AnnounceRequest): string {
  return `${entry.interface} ${entry.address}`;
}

/**
 * Sends the due frames that the tokens allow. Bounded by the burst size, since each iteration spends at least one
 * token.
 */
function drainQueue(
  before: InterfaceQueue,
  now: number,
): { readonly queue: InterfaceQueue; readonly sent: readonly AnnouncementFrame[] } {
  let bucket = refill(before.bucket, now);
  let batches = before.batches;
  const sent: AnnouncementFrame[] = [];
  while (bucket.tokens >= 1) {
    const batch = mostUrgentDueBatch(batches, now);
    if (batch === undefined) break;
    const sending = batch.entries.slice(0, Math.floor(bucket.tokens));
    const waiting = batch.entries.slice(sending.length);
    bucket = spendTokens(bucket, sending.length);
    sent.push(...sending.map((entry) => toFrame(entry, batch.isReplyForm)));
    const rest = waiting.length > 0 ? [{ ...batch, entries: waiting }] : [];
    batches = [...rest, ...batches.filter((other) => other !== batch), ...followUpBatches(batch, sending, now)];
  }
  return { queue: { bucket, batches }, sent };
}

function mostUrgentDueBatch(batches: readonly PlannedRound[], now: number): PlannedRound | undefined {
  let first: PlannedRound | undefined;
  for (const batch of batches) {
    if (batch.dueAt <= now && (first === undefined || sendPriority(batch) < sendPriority(first))) first = batch;
  }
  return first;
}

/** Lower values are sent first. Equal ones are sent in the order of arrival. */
function sendPriority(batch: PlannedRound): number {
  return batch.round * 2 + (batch.isReplyForm ? 1 : 0);
}

function toFrame(entry: AnnounceRequest, isReplyForm: boolean): AnnouncementFrame {
  const form = entry.family === 6 ? "advertisement" : isReplyForm ? "reply" : "request";
  return { address: entry.address, interface: entry.interface, form };
}

function followUpBatches(batch: PlannedRound, sent: readonly AnnounceRequest[], now: number): readonly PlannedRound[] {
  if (batch.isReplyForm) return [];
  const replies = sent.filter((entry) => entry.family === 4);
  const next: PlannedRound[] =
    replies.length > 0 ? [{ ...batch, dueAt: now, isReplyForm: true, entries: replies }] : [];
  const repeating = sent.filter((entry) => entry.once !== true);
  if (batch.round + 1 < ROUNDS && repeating.length > 0)
    next.push({ dueAt: now + ROUND_MS, round: batch.round + 1, isReplyForm: false, entries: repeating });
  return next;
}

/** If frames are due but tokens are short, wakes when there are enough tokens for all of them or for a full burst. */
function nextWakeAt(queue: InterfaceQueue, now: number): number {
  if (queue.batches.length === 0) return tokensAvailableAt(queue.bucket, queue.bucket.burst);
  const due = queue.batches.filter((batch) => batch.dueAt <= now);
  const waiting = due.reduce((sum, batch) => sum + batch.entries.length, 0);
  if (waiting > 0) return tokensAvailableAt(queue.bucket, waiting);
  return queue.batches.reduce((first, batch) => Math.min(first, batch.dueAt), Number.POSITIVE_INFINITY);
}
