/**
 * The MLD listener state machine for one interface (RFC 3810 section 6). It reports joined and left groups and responds
 * to queries, so that snooping switches forward neighbour solicitations. It falls back to MLDv1 when it receives an
 * MLDv1 query (section 8.2.1). It only handles solicited-node groups, without source filters.
 *
 *     join         → reported at once, then robustness - 1 more times, each within a second
 *     leave        → the same, but batched briefly first, since nothing waits for it
 *     query        → all groups, or the queried one, at a random time within the maximum response delay
 *     link change  → all groups again, if the link came up, changed its address or moved to another switch port
 *
 * Changes are sent before query responses, at no more than FRAMES_PER_SECOND in total.
 *
 * Departures from RFC 3810 and RFC 2710:
 * - A source-specific query gets a report for the whole group (section 6.3), because there are no source filters.
 * - Unsent reports are kept when the querier changes its version (section 8.2.1), and are sent in the new one.
 * - MLDv1 reports are never suppressed, and all groups share one delay (RFC 2710 section 4), because a snooping switch
 *   must learn every port.
 * - Queries with a hop-by-hop header over eight bytes are dropped (section 5.1.14), since queriers use exactly eight.
 */

import {
  createTokenBucket,
  refill,
  spendTokens,
  type TokenBucket,
  tokensAvailableAt,
} from "../../../lib/rate/token-bucket.ts";
import { assertNever } from "../../../lib/runtime/errors.ts";
import { drawRandom } from "../../../lib/runtime/random.ts";
import { type GroupBits, type MldQuery, type MldRecord, RECORDS_PER_REPORT } from "../packet/mld.ts";

/** Defaults from RFC 3810 sections 9.1, 9.2, 9.3 and 9.11. Robustness is at least 2, even if the querier's is lower. */
const ROBUSTNESS = 2;
const QUERY_INTERVAL_MS = 125_000;
const QUERY_RESPONSE_MS = 10_000;
const UNSOLICITED_REPORT_INTERVAL_MS = 1000;
/**
 * Below the lowest storm control threshold that switches can be configured with. A report holds up to
 * RECORDS_PER_REPORT groups, or one in MLDv1.
 */
export const FRAMES_PER_SECOND = 1000;
/** The most frames sent in one step. With a backlog, a step runs every 20 ms. */
export const BURST_FRAMES = 20;
const LEAVE_BATCH_MS = 100;
/** The limit on pending group-specific queries. Beyond it, all groups are reported together. */
export const MAX_SPECIFIC_QUERIES = 256;

interface ListenerLink {
  /** The link has carrier. */
  readonly up: boolean;
  /** The interface's link-local address, or "::" while it has none. */
  readonly source: string;
  /**
   * How often the link has regained carrier or moved to another switch port. Each increase means that the groups must
   * be reported again.
   */
  readonly rejoins: number;
}

export interface ListenerState {
  /** The state of the pseudo-random number generator. */
  readonly random: number;
  readonly link: ListenerLink;
  /** Bounded by the addresses that this node announces, as are the collections below unless stated otherwise. */
  readonly joined: ReadonlySet<GroupBits>;
  readonly robustness: number;
  readonly queryIntervalMs: number;
  /** Until when an MLDv1 querier is assumed to be present. */
  readonly v1QuerierUntil: number;
  /**
   * How many more times each change is to be reported. Bounded by the groups joined and left in the last few seconds.
   */
  readonly retransmissions: ReadonlyMap<GroupBits, number>;
  readonly retransmitAt: number;
  /** Changes to report now. */
  readonly changes: readonly GroupBits[];
  /** When the response to a general query is due. */
  readonly generalResponseAt: number;
  /** When the responses to group-specific queries are due. Bounded by MAX_SPECIFIC_QUERIES. */
  readonly specificResponseAt: ReadonlyMap<GroupBits, number>;
  /** Groups to report now in response to queries. Bounded by the joined groups and MAX_SPECIFIC_QUERIES. */
  readonly responses: readonly GroupBits[];
  readonly bucket: TokenBucket;
}

export type ListenerInput =
  | ({ readonly type: "link" } & ListenerLink)
  | { readonly type: "change"; readonly join: readonly GroupBits[]; readonly leave: readonly GroupBits[] }
  | { readonly type: "query"; readonly query: MldQuery }
  /** Frames were lost, and may have included a query. */
  | { readonly type: "missed" }
  /** The process is exiting. Reports as many leaves as fit in one step. The other groups time out at the querier. */
  | { readonly type: "end" }
  | { readonly type: "tick" };

/** One frame to send. In MLDv1 it has a single record. */
export interface ListenerEffect {
  readonly version: 1 | 2;
  readonly source: string;
  readonly records: readonly MldRecord[];
}

interface ListenerStep {
  readonly state: ListenerState;
  readonly effects: readonly ListenerEffect[];
  readonly wakeAt: number;
}

/** Creates a listener whose link is down. `random` is the generator state for `drawRandom`. */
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

/** `now` is in monotonic milliseconds. */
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

/** Queues these groups to be reported now and retransmitted later. */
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

/** Queues these groups for the next retransmission, which is brought forward. */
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
  // RFC 3810 section 9.12: after an MLDv1 query, stay in MLDv1 until too many queries are missing to blame frame loss.
  const next: ListenerState =
    query.version === 2
      ? { ...state, robustness, queryIntervalMs }
      : { ...state, v1QuerierUntil: now + state.robustness * state.queryIntervalMs + QUERY_RESPONSE_MS };
  return scheduleResponse(next, query.group, query.maxResponseMs, now);
}

/**
 * Schedules a response at a random time within `maxMs`. One that is already due sooner is kept (RFC 3810 section 6.2).
 */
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

/** Moves due retransmissions and responses into the send queues. A queue is refilled only once it is empty. */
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

/**
 * Emits as many frames as the rate limit allows. The queues may be very long, so they are copied only once per step.
 */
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

/** Computes the next wake-up time. Once all changes have been sent, also schedules the next retransmission. */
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
