/**
 * The multicast listener of one interface (RFC 3810 section 6): tells of the groups that are joined and left, and answers
 * the querier, so that snooping switches let solicitations through. Where a querier of version 1 is heard it speaks that version
 * (section 8.2.1). Only solicited-node groups, always with all sources: a group is listened to, or it is not.
 *
 *     joined       → told at once, and again robustness - 1 times, each within a second
 *     left         → likewise, but gathered for a moment first: nobody waits for it
 *     query        → all groups, or the one, at a random time within the maximum response delay
 *     link         → everything told anew, when it came back or has another address or the kernel told its switch anew
 *
 * Changes are told before queries are answered, at most FRAMES_PER_SECOND in all.
 */
import { assertNever } from "../../lib/runtime/errors.ts";
import { drawRandom } from "../../lib/runtime/random.ts";
import { createTokenBucket, refill, spendTokens, type TokenBucket, tokensAvailableAt } from "../frames/pacer.ts";
import { type GroupBits, type MldQuery, type MldRecord, RECORDS_PER_REPORT } from "../packet/mld.ts";

/** RFC 3810 sections 9.1 (and 2 at least, even if the querier has less), 9.2, 9.3 and 9.11. */
const ROBUSTNESS = 2;
const QUERY_INTERVAL_MS = 125_000;
const QUERY_RESPONSE_MS = 10_000;
const UNSOLICITED_REPORT_INTERVAL_MS = 1000;
/** As for announcements: what the smallest configurable storm control lets pass. A report has up to RECORDS_PER_REPORT groups, or one in version 1. */
export const FRAMES_PER_SECOND = 1000;
/** Frames of one step at most; when there is more to tell it comes every 20 ms. */
export const BURST_FRAMES = 20;
const LEAVE_BATCH_MS = 100;
/** Questions about single groups that wait for their answer; beyond this all groups are told at once. */
export const MAX_SPECIFIC_QUERIES = 256;

export interface ListenerLink {
  /** It has carrier. */
  readonly up: boolean;
  /** The link-local address of the interface, "::" while there is none. */
  readonly source: string;
  /** Goes up when switches have to be told anew though nothing else has changed. */
  readonly rejoins: number;
}

export interface ListenerState {
  readonly random: number;
  readonly link: ListenerLink;
  /** BOUNDED by the addresses of the table, as are the collections below unless they say otherwise. */
  readonly joined: ReadonlySet<GroupBits>;
  readonly robustness: number;
  readonly queryIntervalMs: number;
  /** Until when a querier of version 1 is taken to be there. */
  readonly v1QuerierUntil: number;
  /** How often each change is to be told again. BOUNDED by what was joined and left within the last few seconds. */
  readonly retransmissions: ReadonlyMap<GroupBits, number>;
  readonly retransmitAt: number;
  /** Changes to be told now. */
  readonly changes: readonly GroupBits[];
  /** When all groups are told to a querier. */
  readonly generalResponseAt: number;
  /** When single ones are. BOUNDED by SPECIFIC_MAX. */
  readonly specificResponseAt: ReadonlyMap<GroupBits, number>;
  /** Answers to be given now. BOUNDED by the groups joined and SPECIFIC_MAX. */
  readonly responses: readonly GroupBits[];
  readonly bucket: TokenBucket;
}

export type ListenerInput =
  | ({ readonly type: "link" } & ListenerLink)
  | { readonly type: "change"; readonly join: readonly GroupBits[]; readonly leave: readonly GroupBits[] }
  | { readonly type: "query"; readonly query: MldQuery }
  /** Frames were lost; there may have been a query among them. */
  | { readonly type: "missed" }
  /** The process ends: as many leaves as fit into one step are told, the rest times out at the querier. */
  | { readonly type: "end" }
  | { readonly type: "tick" };

/** One frame; in version 1 it has one record. */
export interface ListenerEffect {
  readonly version: 1 | 2;
  readonly source: string;
  readonly records: readonly MldRecord[];
}

export interface ListenerStep {
  readonly state: ListenerState;
  readonly effects: readonly ListenerEffect[];
  readonly wakeAt: number;
}

/** A listener whose link is down. `random` is a state of drawRandom. */
export function createListener(random: number, now: number): ListenerState {
  return {
    random,
    link: { up: false, source: "::", rejoins: 0 },
    joined: new Set(),
    robustness: ROBUSTNESS,
    queryIntervalMs: QUERY_INTERVAL_MS,
    v1QuerierUntil: Number.NEGATIVE_INFINITY,
    ...NOTHING_DUE,
    bucket: createTokenBucket(FRAMES_PER_SECOND, BURST_FRAMES, now),
  };
}

const NOTHING_DUE = {
  retransmissions: new Map<GroupBits, number>(),
  retransmitAt: Number.POSITIVE_INFINITY,
  changes: [],
  generalResponseAt: Number.POSITIVE_INFINITY,
  specificResponseAt: new Map<GroupBits, number>(),
  responses: [],
} as const;

/** `now` in monotonic milliseconds. */
export function stepListener(state: ListenerState, input: ListenerInput, now: number): ListenerStep {
  const next = applyInput(state, input, now);
  if (!next.link.up) return { state: { ...next, ...NOTHING_DUE }, effects: [], wakeAt: Number.POSITIVE_INFINITY };
  return sendReports(queueDueReports(next, now), now);
}

function applyInput(state: ListenerState, input: ListenerInput, now: number): ListenerState {
  switch (input.type) {
    case "link": {
      const { up, source, rejoins } = input;
      const { link } = state;
      if (link.up === up && link.source === source && link.rejoins === rejoins) return state;
      return queueChanges({ ...state, ...NOTHING_DUE, link: { up, source, rejoins } }, [...state.joined]);
    }
    case "change": {
      const joined = new Set(state.joined);
      for (const group of input.join) joined.add(group);
      for (const group of input.leave) joined.delete(group);
      return batchLeaves(queueChanges({ ...state, joined }, input.join), input.leave, now);
    }
    case "query":
      return onQuery(state, input.query, now);
    case "missed":
      return scheduleResponse(state, "all", QUERY_RESPONSE_MS, now);
    case "end":
      return { ...state, ...NOTHING_DUE, joined: new Set(), changes: [...state.joined] };
    case "tick":
      return state;
    default:
      return assertNever(input);
  }
}

/** These groups are told of now, and again later. */
function queueChanges(state: ListenerState, groups: readonly GroupBits[]): ListenerState {
  if (groups.length === 0) return state;
  const waiting = new Set(state.changes);
  const changes = [...state.changes, ...groups.filter((group) => !waiting.has(group))];
  return {
    ...state,
    changes,
    retransmissions: withRetransmissions(state.retransmissions, groups, state.robustness - 1),
  };
}

/** These are told of with the next repetition, which comes soon. */
function batchLeaves(state: ListenerState, groups: readonly GroupBits[], now: number): ListenerState {
  if (groups.length === 0) return state;
  const retransmissions = withRetransmissions(state.retransmissions, groups, state.robustness);
  return { ...state, retransmissions, retransmitAt: Math.min(state.retransmitAt, now + LEAVE_BATCH_MS) };
}

function withRetransmissions(
  retransmissions: ReadonlyMap<GroupBits, number>,
  groups: readonly GroupBits[],
  times: number,
): ReadonlyMap<GroupBits, number> {
  const next = new Map(retransmissions);
  for (const group of groups) next.set(group, times);
  return next;
}

function onQuery(state: ListenerState, query: MldQuery, now: number): ListenerState {
  const robustness = Math.max(ROBUSTNESS, query.robustness ?? ROBUSTNESS);
  const queryIntervalMs = query.queryIntervalMs ?? QUERY_INTERVAL_MS;
  // RFC 3810 section 9.12: an older querier is there as long as one of its queries may have been lost.
  const next: ListenerState =
    query.version === 2
      ? { ...state, robustness, queryIntervalMs }
      : { ...state, v1QuerierUntil: now + state.robustness * state.queryIntervalMs + QUERY_RESPONSE_MS };
  return scheduleResponse(next, query.group, query.maxResponseMs, now);
}

/** RFC 3810 section 6.2: an answer that is due sooner stands. */
function scheduleResponse(state: ListenerState, group: MldQuery["group"], maxMs: number, now: number): ListenerState {
  if (state.joined.size === 0 || (group !== "all" && (group === "other" || !state.joined.has(group)))) return state;
  const { value, next: random } = drawRandom(state.random);
  const dueAt = now + value * maxMs;
  if (state.generalResponseAt <= dueAt) return { ...state, random };
  if (
    group === "all" ||
    (state.specificResponseAt.size >= MAX_SPECIFIC_QUERIES && !state.specificResponseAt.has(group))
  )
    return { ...state, random, generalResponseAt: dueAt };
  if ((state.specificResponseAt.get(group) ?? Number.POSITIVE_INFINITY) <= dueAt) return { ...state, random };
  return { ...state, random, specificResponseAt: new Map(state.specificResponseAt).set(group, dueAt) };
}

/** Moves what is due to what is told now. What is being told is told to its end first. */
function queueDueReports(state: ListenerState, now: number): ListenerState {
  let next = state;
  if (next.changes.length === 0 && next.retransmitAt <= now) {
    const retransmissions = new Map<GroupBits, number>();
    for (const [group, remaining] of next.retransmissions) if (remaining > 1) retransmissions.set(group, remaining - 1);
    next = {
      ...next,
      changes: [...next.retransmissions.keys()],
      retransmissions,
      retransmitAt: Number.POSITIVE_INFINITY,
    };
  }
  if (next.responses.length > 0) return next;
  if (next.generalResponseAt <= now)
    return {
      ...next,
      responses: [...next.joined],
      generalResponseAt: Number.POSITIVE_INFINITY,
      specificResponseAt: new Map(),
    };
  if (earliestTime(next.specificResponseAt) > now) return next;
  const responses = [...next.specificResponseAt].flatMap(([group, dueAt]) => (dueAt <= now ? [group] : []));
  return {
    ...next,
    responses,
    specificResponseAt: new Map([...next.specificResponseAt].filter(([, dueAt]) => dueAt > now)),
  };
}

/** As many frames as may leave now. What is not told yet is copied once for a step, since there may be very much of it. */
function sendReports(state: ListenerState, now: number): ListenerStep {
  const bucket = refill(state.bucket, now);
  const frames = Math.floor(bucket.tokens);
  if (frames === 0 || state.changes.length + state.responses.length === 0)
    return { effects: [], ...scheduleNextStep({ ...state, bucket }, now) };
  const version = now < state.v1QuerierUntil ? 1 : 2;
  const perFrame = version === 1 ? 1 : RECORDS_PER_REPORT;
  const changes = state.changes.slice(0, frames * perFrame);
  const changeFrames = Math.ceil(changes.length / perFrame);
  const responses = state.responses.slice(0, (frames - changeFrames) * perFrame);
  const records = [
    changes.map((group): MldRecord => ({ kind: state.joined.has(group) ? "joined" : "left", group })),
    responses.flatMap((group): MldRecord[] => (state.joined.has(group) ? [{ kind: "listening", group }] : [])),
  ];
  const effects = records
    .flatMap((recordsOfKind) => splitIntoFrames(recordsOfKind, perFrame))
    .map((frameRecords): ListenerEffect => ({ version, source: state.link.source, records: frameRecords }));
  const rest = {
    ...state,
    bucket: spendTokens(bucket, effects.length),
    changes: state.changes.slice(changes.length),
    responses: state.responses.slice(responses.length),
  };
  return { effects, ...scheduleNextStep(rest, now) };
}

function splitIntoFrames(records: readonly MldRecord[], perFrame: number): readonly (readonly MldRecord[])[] {
  return Array.from({ length: Math.ceil(records.length / perFrame) }, (_, index) =>
    records.slice(index * perFrame, (index + 1) * perFrame),
  );
}

/** When to come again; and the time of the next repetition, once everything was told. */
function scheduleNextStep(
  state: ListenerState,
  now: number,
): { readonly state: ListenerState; readonly wakeAt: number } {
  let next = state;
  if (state.changes.length === 0 && state.retransmissions.size > 0 && state.retransmitAt === Number.POSITIVE_INFINITY) {
    const { value, next: random } = drawRandom(state.random);
    next = { ...state, random, retransmitAt: now + value * UNSOLICITED_REPORT_INTERVAL_MS };
  }
  const perFrame = now < next.v1QuerierUntil ? 1 : RECORDS_PER_REPORT;
  const frames = Math.ceil(next.changes.length / perFrame) + Math.ceil(next.responses.length / perFrame);
  const wakeAt = Math.min(
    frames > 0 ? tokensAvailableAt(next.bucket, frames) : Number.POSITIVE_INFINITY,
    next.changes.length === 0 ? next.retransmitAt : Number.POSITIVE_INFINITY,
    next.responses.length === 0
      ? Math.min(next.generalResponseAt, earliestTime(next.specificResponseAt))
      : Number.POSITIVE_INFINITY,
  );
  return { state: next, wakeAt };
}

function earliestTime(specificResponseAt: ReadonlyMap<GroupBits, number>): number {
  let first = Number.POSITIVE_INFINITY;
  for (const dueAt of specificResponseAt.values()) if (dueAt < first) first = dueAt;
  return first;
}
