/**
 * Leader election on a coordination.k8s.io Lease, as a pure state machine. leader-loop.ts executes its effects.
 *
 * Timestamps are never compared across machines. A replica takes the Lease once its resourceVersion has been unchanged
 * for `durationMs` on that replica's own monotonic clock. The leader stops acting `deadlineMs` after it sent its last
 * successful renewal, which is before any other replica can have waited `durationMs`. The replicas' settings may
 * differ, so every write stores the leader's `durationMs` in the Lease, and a standby waits for that one.
 *
 * A write that the old leader has already sent can still arrive after its deadline. Even so, no address is allocated
 * twice: each allocation creates a VirtualIP object named after the address, and the API server refuses duplicate
 * names.
 */

import type { RequestEffect, RequestOutcome } from "../../lib/kube/lease-loop.ts";
import { higherResourceVersion, indicatesEtcdRestore } from "../../lib/kube/resource-version.ts";
import type { LeaderLease } from "../../lib/model/leader-lease.ts";
import { DEFAULT_LEASE_SECONDS } from "../../lib/model/lease-seconds.ts";
import { isSamePod } from "../../lib/model/speaker-lease.ts";
import { addJitter } from "../../lib/rate/backoff.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import { drawRandom } from "../../lib/runtime/random.ts";
import { leaderTiming } from "./timing.ts";

/** Short enough for a retry before the deadline. */
const REQUEST_TIMEOUT_MS = 2_000;
/** A request counts as failed after this long, even if the API client has reported neither a response nor a timeout. */
const REQUEST_LOST_MS = 3_000;
const RETRY_MS = 300;
const STANDBY_RETRY_MS = 2_000;
/** The pause before an early renewal. Every speaker receives each one. */
const EARLY_RENEWAL_GAP_MS = 200;
const JITTER = 0.2;

export type LeaderCall =
  | { readonly type: "read" }
  | { readonly type: "create" }
  /**
   * Refused unless the Lease still has the resourceVersion and the renewal time of `from`. Both are needed, because a
   * restored etcd can reuse a resourceVersion.
   */
  | { readonly type: "take"; readonly from: LeaderLease }
  /** Refused if another replica holds the Lease. */
  | { readonly type: "renew" }
  | { readonly type: "release" };

export interface LeaderState {
  readonly identity: string;
  readonly leaseSeconds: number;
  /** The highest setting of this replica and of every leader that it has seen. */
  readonly highestLeaseSeconds: number;
  /** Whether the `start` input has arrived. */
  readonly started: boolean;
  /** Whether the API server has returned the Lease, or reported it missing, at least once. */
  readonly hasObserved: boolean;
  readonly lease: LeaderLease | undefined;
  /** When this process last saw the resourceVersion change. */
  readonly changedMs: number;
  /** The highest resourceVersion seen, or "" before the first. A lower one reveals that etcd was restored. */
  readonly highestVersion: string;
  /**
   * Set when etcd was restored from a backup, until this process next writes the Lease. The restore may have undone
   * another replica's takeover, and that replica may still be acting as leader. The Lease is therefore not taken at
   * once, even if it names this process or is released.
   */
  readonly isLeaseSuspect: boolean;
  /** The end of this process's leadership, or undefined if it is not the leader. */
  readonly leadsUntilMs: number | undefined;
  /** The last request was refused or a read failed, so the Lease must be read before the next write. */
  readonly mustRead: boolean;
  /** The sequence number of the last request, used to match responses to requests. */
  readonly request: number;
  readonly inFlight: { readonly request: number; readonly call: LeaderCall; readonly sentMs: number } | undefined;
  /** The annotations have changed since the last renewal was sent. */
  readonly wantsEarlyRenewal: boolean;
  /** When to send the next request. */
  readonly dueMs: number;
  /** "requested" after the `stop` input, and "ended" once the shutdown is complete. */
  readonly stopping: "no" | "requested" | "ended";
  /** The state of the pseudo-random generator that is used for jitter. */
  readonly random: number;
}

export type LeaderInput =
  | { readonly type: "start" }
  | RequestOutcome<LeaderLease>
  /**
   * Clean shutdown, sent after the program has stopped acting. Releases the Lease so that another replica takes over at
   * once.
   */
  | { readonly type: "stop" }
  | { readonly type: "renew-soon" }
  /** A watch shows that the Lease has no holder. */
  | { readonly type: "released" }
  | { readonly type: "tick" };

type LeaderLoss =
  /** The Lease could not be renewed in time. */
  | "deadline"
  /** The Lease names another replica. */
  | "taken"
  | "stopped";

export type LeaderEffect = RequestEffect<LeaderCall> | LeaderEvent;

export type LeaderEvent =
  | { readonly type: "leading" }
  | { readonly type: "not-leading"; readonly reason: LeaderLoss }
  /** The API server served or refused a Lease request. */
  | { readonly type: "api-responded"; readonly isRefusal?: true }
  /** A Lease request got no response. At the first of an outage, the loop closes all API connections. */
  | { readonly type: "api-unresponsive" }
  /** The API server cannot serve a Lease request now. */
  | { readonly type: "api-unavailable" }
  /** etcd was restored from a backup: relist everything. */
  | { readonly type: "rollback" }
  /** The shutdown is complete, and no more requests will be sent. */
  | { readonly type: "ended" };

interface LeaderStep {
  readonly state: LeaderState;
  readonly effects: readonly LeaderEffect[];
  readonly wakeAt: number | undefined;
}

export function initialLeaderState(identity: string, seed: number, leaseSeconds = DEFAULT_LEASE_SECONDS): LeaderState {
  return {
    identity,
    leaseSeconds,
    highestLeaseSeconds: leaseSeconds,
    started: false,
    hasObserved: false,
    lease: undefined,
    changedMs: 0,
    highestVersion: "",
    isLeaseSuspect: false,
    leadsUntilMs: undefined,
    mustRead: false,
    request: 0,
    inFlight: undefined,
    wantsEarlyRenewal: false,
    dueMs: 0,
    stopping: "no",
    random: seed,
  };
}

/**
 * Whether this process may act now. Check it before every write: a process that was paused past its deadline has not
 * yet received the `not-leading` event.
 */
export function isLeading(state: LeaderState, now: number): boolean {
  return state.leadsUntilMs !== undefined && now < state.leadsUntilMs;
}

/** Whether another replica holds the Lease and has not missed a renewal, so that no takeover is near. */
export function isFollowing({ lease, identity, changedMs }: LeaderState, now: number): boolean {
  if (lease === undefined || lease.holder === "" || lease.holder === identity) return false;
  return now - changedMs < 1.5 * leaderTiming(lease.leaseSeconds).renewMs;
}

export function stepLeader(state: LeaderState, input: LeaderInput, now: number): LeaderStep {
  const expired = checkDeadline(state, now);
  const result = handle(expired.state, input, now);
  return { ...result, effects: [...expired.effects, ...result.effects] };
}

function handle(state: LeaderState, input: LeaderInput, now: number): LeaderStep {
  // The outcome of a request that was given up is ignored.
  if ("request" in input && input.request !== state.inFlight?.request) return sendIfDue(state, [], now);
  switch (input.type) {
    case "start":
      return sendIfDue({ ...state, started: true, dueMs: now }, [], now);
    case "answered":
      return onAnswered(state, input.lease, now);
    case "refused":
      return onRefused(state, input.retryAfterMs, now);
    case "unavailable":
      return onFailed(state, now, "api-unavailable", input.retryAfterMs);
    case "failed":
      return onFailed(state, now);
    case "stop": {
      const stopped = loseLeadership(state, "stopped");
      return sendIfDue({ ...stopped.state, stopping: "requested", dueMs: now }, stopped.effects, now);
    }
    case "renew-soon": {
      // After a refusal, the API server's Retry-After applies.
      const canHurry = state.leadsUntilMs !== undefined && !state.mustRead;
      const dueMs = canHurry ? Math.min(state.dueMs, state.changedMs + EARLY_RENEWAL_GAP_MS) : state.dueMs;
      return sendIfDue({ ...state, wantsEarlyRenewal: true, dueMs }, [], now);
    }
    case "released":
      if (state.stopping !== "no" || (state.inFlight?.call.type ?? "read") !== "read") return sendIfDue(state, [], now);
      // A read in flight is abandoned, because its response may predate the release.
      return sendIfDue({ ...state, inFlight: undefined, mustRead: true, dueMs: now }, [], now);
    case "tick": {
      const isLost = state.inFlight !== undefined && now >= state.inFlight.sentMs + REQUEST_LOST_MS;
      return isLost ? onFailed(state, now) : sendIfDue(state, [], now);
    }
    default:
      return assertNever(input);
  }
}

interface Transition {
  readonly state: LeaderState;
  readonly effects: readonly LeaderEffect[];
}

function checkDeadline(state: LeaderState, now: number): Transition {
  const isOver = state.leadsUntilMs !== undefined && now >= state.leadsUntilMs;
  return isOver ? loseLeadership(state, "deadline") : { state, effects: [] };
}

function loseLeadership(state: LeaderState, reason: LeaderLoss): Transition {
  if (state.leadsUntilMs === undefined) return { state, effects: [] };
  return { state: { ...state, leadsUntilMs: undefined }, effects: [{ type: "not-leading", reason }] };
}

function onAnswered(state: LeaderState, lease: LeaderLease | undefined, now: number): LeaderStep {
  const sent = state.inFlight;
  const effects: LeaderEffect[] = [{ type: "api-responded" }];
  const base: LeaderState = { ...state, inFlight: undefined, hasObserved: true, mustRead: false };
  if (lease === undefined) {
    const isChanged = state.lease !== undefined || !state.hasObserved;
    const absent: LeaderState = { ...base, lease: undefined, changedMs: isChanged ? now : state.changedMs };
    const canCreateNow = canCreate(absent, now);
    return sendIfDue(canCreateNow ? { ...absent, dueMs: now } : scheduleNextCall(absent, now), effects, now);
  }
  if (sent?.call.type === "release") return finish({ ...base, lease }, effects);
  const rolledBack = indicatesEtcdRestore(
    lease.resourceVersion,
    state.highestVersion,
    !isSameLease(lease, state.lease),
  );
  if (rolledBack) effects.push({ type: "rollback" });
  const isChanged = rolledBack || lease.resourceVersion !== state.lease?.resourceVersion;
  const wrote = sent !== undefined && sent.call.type !== "read";
  const observed: LeaderState = {
    ...base,
    lease,
    changedMs: isChanged ? now : state.changedMs,
    highestLeaseSeconds: Math.max(state.highestLeaseSeconds, lease.leaseSeconds),
    highestVersion: rolledBack
      ? lease.resourceVersion
      : higherResourceVersion(state.highestVersion, lease.resourceVersion),
    isLeaseSuspect: wrote ? false : rolledBack || state.isLeaseSuspect,
  };
  const transition = wrote ? extendLeadership(observed, sent.sentMs, now) : stepDownIfReplaced(observed, lease);
  return sendIfDue(scheduleNextCall(transition.state, now), [...effects, ...transition.effects], now);
}

/** Compares the contents. Two fields are enough, because every write changes the holder or the renewal time. */
function isSameLease(lease: LeaderLease, previous: LeaderLease | undefined): boolean {
  return lease.holder === previous?.holder && lease.renewTime === previous.renewTime;
}

/** A successful write makes this process the leader, counted from when the request was sent. */
function extendLeadership(state: LeaderState, sentMs: number, now: number): Transition {
  const untilMs = sentMs + leaderTiming(state.leaseSeconds).deadlineMs;
  if (state.stopping !== "no" || now >= untilMs) return { state, effects: [] };
  const effects: LeaderEffect[] = state.leadsUntilMs === undefined ? [{ type: "leading" }] : [];
  return { state: { ...state, leadsUntilMs: untilMs }, effects };
}

function stepDownIfReplaced(state: LeaderState, lease: LeaderLease): Transition {
  return lease.holder === state.identity ? { state, effects: [] } : loseLeadership(state, "taken");
}

function onRefused(state: LeaderState, retryAfterMs: number | undefined, now: number): LeaderStep {
  const effects: LeaderEffect[] = [{ type: "api-responded", isRefusal: true }];
  const base: LeaderState = { ...state, inFlight: undefined, mustRead: true };
  // The Lease is no longer ours, so there is nothing to release.
  if (state.inFlight?.call.type === "release") return finish(base, effects);
  // The leader must retry before its deadline. For a standby, a refusal usually means that another replica was faster.
  const waitMs = state.leadsUntilMs === undefined ? STANDBY_RETRY_MS : RETRY_MS;
  return sendIfDue({ ...base, dueMs: now + Math.max(waitMs, retryAfterMs ?? 0) }, effects, now);
}

function onFailed(
  state: LeaderState,
  now: number,
  event: "api-unresponsive" | "api-unavailable" = "api-unresponsive",
  retryAfterMs = 0,
): LeaderStep {
  const effects: LeaderEffect[] = [{ type: event }];
  // The read is repeated even if the Lease seems to have expired. A takeover from an old copy would probably be refused.
  const base: LeaderState = { ...state, inFlight: undefined, mustRead: state.inFlight?.call.type === "read" };
  if (state.inFlight?.call.type === "release") return finish(base, effects);
  const draw = drawRandom(state.random);
  const dueMs = now + Math.max(addJitter(RETRY_MS, JITTER, draw.value), retryAfterMs);
  return sendIfDue({ ...base, random: draw.next, dueMs }, effects, now);
}

/** Schedules the next call after the regular interval, or when the Lease can be taken if that is sooner. */
function scheduleNextCall(state: LeaderState, now: number): LeaderState {
  const draw = drawRandom(state.random);
  // A standby keeps up with a leader that has a lower setting.
  const { renewMs } = leaderTiming(Math.min(state.leaseSeconds, state.lease?.leaseSeconds ?? DEFAULT_LEASE_SECONDS));
  const intervalMs = addJitter(renewMs, JITTER, draw.value);
  const next: LeaderState = { ...state, random: draw.next, dueMs: now + intervalMs };
  if (state.leadsUntilMs !== undefined && state.wantsEarlyRenewal)
    return { ...next, dueMs: now + EARLY_RENEWAL_GAP_MS };
  if (state.leadsUntilMs !== undefined || state.lease === undefined) return next;
  const takeAt = canTakeImmediately(state, state.lease) ? now : state.changedMs + takeOverMs(state);
  return { ...next, dueMs: Math.min(next.dueMs, Math.max(now, takeAt)) };
}

/**
 * How long the Lease must stay unchanged before this replica takes it. A deleted or restored Lease does not show the
 * acting leader's duration, so the longest known one applies.
 */
function takeOverMs({ lease, isLeaseSuspect, highestLeaseSeconds }: LeaderState): number {
  return leaderTiming(lease === undefined || isLeaseSuspect ? highestLeaseSeconds : lease.leaseSeconds).durationMs;
}

/**
 * Whether no other process can be leading: the Lease is released, ours, or held by an earlier process of this pod. An
 * earlier process must be dead, because the kubelet restarts a container only after it has exited.
 */
function canTakeImmediately(state: LeaderState, lease: LeaderLease): boolean {
  if (state.isLeaseSuspect) return false;
  return lease.holder === "" || lease.holder === state.identity || isSamePod(lease.holder, state.identity);
}

/**
 * Whether this process may create the missing Lease now. It may if it has never seen the Lease, or if it is the leader.
 * A standby that saw the Lease disappear waits `durationMs`, because the leader may not have noticed the deletion yet.
 */
function canCreate(state: LeaderState, now: number): boolean {
  return state.highestVersion === "" || state.leadsUntilMs !== undefined || now - state.changedMs >= takeOverMs(state);
}

function nextCall(state: LeaderState, now: number): LeaderCall {
  const { lease } = state;
  if (state.stopping === "requested") return { type: "release" };
  if (!state.hasObserved || state.mustRead) return { type: "read" };
  if (lease === undefined) return canCreate(state, now) ? { type: "create" } : { type: "read" };
  if (lease.holder === state.identity && !state.isLeaseSuspect) return { type: "renew" };
  if (canTakeImmediately(state, lease) || now - state.changedMs >= takeOverMs(state))
    return { type: "take", from: lease };
  return { type: "read" };
}

function sendIfDue(state: LeaderState, effects: readonly LeaderEffect[], now: number): LeaderStep {
  if (!state.started || state.stopping === "ended") return { state, effects, wakeAt: undefined };
  if (state.inFlight !== undefined)
    return { state, effects, wakeAt: capAtDeadline(state, state.inFlight.sentMs + REQUEST_LOST_MS) };
  if (now < state.dueMs) return { state, effects, wakeAt: capAtDeadline(state, state.dueMs) };
  // There is nothing to release unless this process holds the Lease.
  if (state.stopping === "requested" && state.lease?.holder !== state.identity) return finish(state, effects);
  const call = nextCall(state, now);
  const request = state.request + 1;
  const wantsEarlyRenewal = state.wantsEarlyRenewal && call.type !== "renew";
  const next: LeaderState = { ...state, request, wantsEarlyRenewal, inFlight: { request, call, sentMs: now } };
  const requestEffect: LeaderEffect = { type: "request", request, call, timeoutMs: REQUEST_TIMEOUT_MS };
  return { state: next, effects: [...effects, requestEffect], wakeAt: capAtDeadline(next, now + REQUEST_LOST_MS) };
}

function finish(state: LeaderState, effects: readonly LeaderEffect[]): LeaderStep {
  return { state: { ...state, stopping: "ended" }, effects: [...effects, { type: "ended" }], wakeAt: undefined };
}

function capAtDeadline(state: LeaderState, wakeMs: number): number {
  return state.leadsUntilMs === undefined ? wakeMs : Math.min(wakeMs, state.leadsUntilMs);
}
