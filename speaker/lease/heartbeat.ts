/**
 * The heartbeat: a pure state machine that acquires and renews the node's Lease, and publishes the "node info" in it:
 * the node's interfaces and health. It also detects whether the API server is reachable. heartbeat-loop.ts executes its
 * effects.
 *
 * An "instance" is one speaker process. Only the instance that holds the Lease acts for the node, which means that it
 * may announce addresses. In a rolling update, the new process makes a "queue" call, which registers it in the Lease as
 * the "next instance". An "unqueue" call undoes that. The old process hands the Lease over to the next instance when it
 * shuts down. If there is none, it marks the Lease as "leaving", waits until its addresses have moved, and then
 * releases the Lease by clearing its holder.
 *
 * The diagram shows the roles of a process. The labels on the first arrow describe the Lease. For example, a waiting
 * process starts acting if the Lease is absent, or is held by a dead process of its own pod.
 *
 *     waiting ──absent, released, expired, own pod's dead process, or handed over──▶ acting
 *     acting ──another instance in the Lease──▶ lost        acting ──SIGTERM and a next instance──▶ handed ──▶ ended
 *                                                           acting ──SIGTERM, leaving, release──▶ ended
 *
 * Losing the API server never changes the role, so the node keeps announcing its addresses.
 */

import {
  compareResourceVersions,
  higherResourceVersion,
  indicatesEtcdRestore,
} from "../../lib/kube/resource-version.ts";
import { DEFAULT_LEASE_SECONDS } from "../../lib/model/lease-seconds.ts";
import { isRenewed, isSamePod, type SpeakerLease, type SpeakerNodeInfo } from "../../lib/model/speaker-lease.ts";
import { addJitter, backoffMs } from "../../lib/rate/backoff.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import { drawRandom } from "../../lib/runtime/random.ts";
import { hasUrgentNodeInfo, nextCall, nodeInfoToWrite, shouldQueue } from "./heartbeat-next-call.ts";
import type { HeartbeatEffect, HeartbeatInput, HeartbeatState, HeartbeatStep } from "./heartbeat-types.ts";
import { DEFAULT_RENEW_MS, RENEW_JITTER, renewMs } from "./timings.ts";

export const REQUEST_TIMEOUT_MS = 2_000;
/** A request with no outcome after this long counts as failed, even if the HTTP client never reports back. */
const REQUEST_LOST_MS = 3_000;
/**
 * The retry delay during an API outage. It is short because the speaker notices the end of the outage only when one of
 * these requests is served.
 */
const RETRY_MS = 1_000;
/** The first retry delay after the API server rejects a call. It doubles with each rejection, up to the maximum. */
const REFUSED_MIN_MS = 100;
const REFUSED_MAX_MS = 3_000;
/** Changes to the node info, such as a flapping link, cause at most one write per interval. */
const MIN_WRITE_INTERVAL_MS = 200;
/**
 * How often a waiting process reads the Lease, in case the watch misses the hand-over. The extra load is brief, because
 * a process waits only during a rolling update.
 */
const WAIT_POLL_MS = 1_000;
/** How often a process that has handed over checks whether its successor renews the Lease. */
const HANDED_POLL_MS = 500;

type AnsweredInput = Extract<HeartbeatInput, { type: "answered" }>;

interface Transition {
  readonly state: HeartbeatState;
  readonly effects: readonly HeartbeatEffect[];
}

export function initialHeartbeat(
  node: string,
  instance: string,
  seed: number,
  leaseSeconds = DEFAULT_LEASE_SECONDS,
): HeartbeatState {
  return {
    node,
    instance,
    leaseSeconds,
    role: { type: "waiting" },
    started: false,
    lease: undefined,
    isLeaseKnown: false,
    lastRenewalSeenMs: 0,
    highestVersion: "",
    nodeInfo: undefined,
    request: 0,
    inFlight: undefined,
    dueMs: 0,
    lastWriteMs: Number.NEGATIVE_INFINITY,
    mustRead: false,
    refusals: 0,
    apiStatus: "unknown",
    shutdown: "no",
    leavingEmitted: false,
    queuedOnce: false,
    nextInstanceSinceMs: 0,
    random: seed,
  };
}

export function stepHeartbeat(state: HeartbeatState, input: HeartbeatInput, now: number): HeartbeatStep {
  // The outcome of a request that was given up is ignored.
  if ("request" in input && input.request !== state.inFlight?.request) return sendDueCall(state, [], now);
  switch (input.type) {
    case "start":
      return sendDueCall({ ...state, started: true, dueMs: now }, [], now);
    case "observed":
      return onObserved(state, input.lease, now);
    case "answered":
      return onAnswered(state, input, now);
    case "refused":
      return onRefused(state, input.retryAfterMs, now);
    case "unavailable":
      return onFailed(state, now, "api-unavailable", input.retryAfterMs);
    case "failed":
      return onFailed(state, now);
    case "node-info":
      return onNodeInfo(state, input.nodeInfo, now);
    case "shutdown":
      if (state.shutdown !== "no") return sendDueCall(state, [], now);
      return sendDueCall({ ...state, shutdown: "requested", dueMs: now }, [], now);
    case "release":
      return sendDueCall({ ...state, shutdown: "release", dueMs: now }, [], now);
    case "tick": {
      const hasTimedOut = state.inFlight !== undefined && now >= state.inFlight.sentMs + REQUEST_LOST_MS;
      return hasTimedOut ? onFailed(state, now) : sendDueCall(state, [], now);
    }
    default:
      return assertNever(input);
  }
}

/**
 * Handles a Lease from the watch. Only a newer version is applied, because the watch may lag behind this process's own
 * reads and writes.
 */
function onObserved(state: HeartbeatState, lease: SpeakerLease | undefined, now: number): HeartbeatStep {
  if (lease === undefined) {
    if (!state.isLeaseKnown || state.lease === undefined) return sendDueCall(state, [], now);
    return sendDueCall({ ...state, mustRead: true, dueMs: Math.min(state.dueMs, now) }, [], now);
  }
  const knownVersion = state.lease?.meta.resourceVersion ?? state.highestVersion;
  const order = compareResourceVersions(lease.meta.resourceVersion, knownVersion);
  if (knownVersion !== "" && order !== "higher") return sendDueCall(state, [], now);
  const transition = applyLease(state, lease, false, now);
  return sendDueCall(callSoonerIfWorkPending(transition.state, now), transition.effects, now);
}

function onAnswered(state: HeartbeatState, input: AnsweredInput, now: number): HeartbeatStep {
  const sent = state.inFlight;
  const effects: HeartbeatEffect[] = [{ type: "api-responded", restored: state.apiStatus === "lost" }];
  const answered: HeartbeatState = { ...state, inFlight: undefined, apiStatus: "reachable" };
  if (input.lease === undefined) {
    // The read found no Lease. A waiting or acting process creates it, as soon as there is node info to publish.
    const canCreate = state.role.type === "acting" || (state.role.type === "waiting" && state.nodeInfo !== undefined);
    // A Lease that has vanished may be the only sign of an etcd restore, since other writes soon pass its last version.
    if (state.lease !== undefined) effects.push({ type: "rollback" });
    const absent = scheduleNextCall({ ...answered, lease: undefined, isLeaseKnown: true, mustRead: false }, now);
    return sendDueCall(canCreate ? { ...absent, dueMs: now } : absent, effects, now);
  }
  const version = input.lease.meta.resourceVersion;
  const isWrite = sent !== undefined && sent.call.type !== "read";
  const isRenewal = isWrite && sent.call.type !== "queue" && sent.call.type !== "unqueue";
  // A renewal always raises the resourceVersion, so after one even an unchanged version shows that etcd was restored.
  const rolledBack = indicatesEtcdRestore(version, sent?.highestVersion ?? "", isRenewal);
  if (rolledBack) effects.push({ type: "rollback" });
  if (isRenewal) effects.push({ type: "renewed", resourceVersion: version });
  const cleared: HeartbeatState = { ...answered, mustRead: false, refusals: isWrite ? 0 : answered.refusals };
  const afterCall = applyCallSuccess(
    rolledBack ? { ...cleared, highestVersion: version } : cleared,
    sent?.call.type,
    input.lease,
  );
  const transition = applyLease(afterCall.state, input.lease, rolledBack, now);
  return sendDueCall(
    scheduleNextCall(transition.state, now, isRenewal),
    [...effects, ...afterCall.effects, ...transition.effects],
    now,
  );
}

/**
 * The API server rejected the call, because the Lease differs from the cached one or the call is not allowed. Read the
 * Lease again, with exponential back-off, because a rejection that does not depend on the Lease (RBAC, admission) will
 * recur.
 */
function onRefused(state: HeartbeatState, retryAfterMs: number | undefined, now: number): HeartbeatStep {
  const effects: HeartbeatEffect[] = [{ type: "api-responded", restored: state.apiStatus === "lost" }];
  const call = state.inFlight?.call.type;
  if (call === "unqueue") return endHeartbeat({ ...state, inFlight: undefined }, effects);
  const backoff = backoffMs({ minMs: REFUSED_MIN_MS, maxMs: REFUSED_MAX_MS }, state.refusals);
  const next: HeartbeatState = {
    ...state,
    inFlight: undefined,
    apiStatus: "reachable",
    mustRead: true,
    // We may have missed renewals, so count the Lease's age from now. Otherwise a waiting process could take the Lease
    // from a live one after an API outage.
    lastRenewalSeenMs: now,
    refusals: state.refusals + 1,
    dueMs: now + Math.max(backoff, retryAfterMs ?? 0),
  };
  return sendDueCall(next, effects, now);
}

/** The same call is repeated. A read could succeed while writes still fail, and would then hide the outage. */
function onFailed(
  state: HeartbeatState,
  now: number,
  event: "api-unresponsive" | "api-unavailable" = "api-unresponsive",
  retryAfterMs = 0,
): HeartbeatStep {
  const call = state.inFlight?.call.type;
  const effects: HeartbeatEffect[] = [{ type: event }];
  if (call === "unqueue") return endHeartbeat({ ...state, inFlight: undefined }, effects);
  const drawn = drawRandom(state.random);
  const next: HeartbeatState = {
    ...state,
    inFlight: undefined,
    apiStatus: "lost",
    lastRenewalSeenMs: now,
    random: drawn.next,
    dueMs: now + Math.max(addJitter(RETRY_MS, RENEW_JITTER, drawn.value), retryAfterMs),
  };
  return sendDueCall(next, effects, now);
}

/** Schedules the next call after a response: at once if work is pending, otherwise after the regular interval. */
function scheduleNextCall(state: HeartbeatState, now: number, hasRenewed = false): HeartbeatState {
  const drawn = drawRandom(state.random);
  const dueMs = now + addJitter(callIntervalMs(state, hasRenewed), RENEW_JITTER, drawn.value);
  return callSoonerIfWorkPending({ ...state, random: drawn.next, dueMs }, now);
}

function callIntervalMs(state: HeartbeatState, hasRenewed: boolean): number {
  if (state.role.type === "handed") return HANDED_POLL_MS;
  if (state.role.type === "waiting") return WAIT_POLL_MS;
  // After a read, a renewal is outstanding: the last one was rejected, or the Lease was just handed to this process and
  // may still have a shorter duration.
  return hasRenewed ? renewMs(state.leaseSeconds) : DEFAULT_RENEW_MS;
}

/** Moves the next call to an earlier time if there is something to write. */
function callSoonerIfWorkPending(state: HeartbeatState, now: number): HeartbeatState {
  const { lease } = state;
  if (lease === undefined || !state.started) return state;
  const dueBy = (at: number): HeartbeatState => ({ ...state, dueMs: Math.min(state.dueMs, Math.max(at, now)) });
  if (state.role.type === "waiting") {
    if (state.nodeInfo === undefined) return state;
    const isFree = lease.instance === "" || isSamePod(lease.instance, state.instance);
    return dueBy(isFree || shouldQueue(state, lease) ? now : state.lastRenewalSeenMs + lease.leaseSeconds * 1_000);
  }
  if (state.role.type !== "acting") return state;
  // Write at once if the Lease no longer names this process, or if the next step of the shutdown is due.
  const canHandOver = state.shutdown !== "no" && lease.nextInstance !== "" && lease.nextInstance !== state.instance;
  if (lease.instance !== state.instance || canHandOver) return dueBy(now);
  if (state.shutdown === "requested" && !lease.leaving) return dueBy(now);
  if (state.shutdown === "release") return dueBy(now);
  return callSoonerForNodeInfo(state, now);
}

function onNodeInfo(state: HeartbeatState, nodeInfo: SpeakerNodeInfo, now: number): HeartbeatStep {
  const next: HeartbeatState = { ...state, nodeInfo };
  const isFirst = state.nodeInfo === undefined && state.role.type === "waiting";
  return sendDueCall(
    isFirst ? { ...next, dueMs: Math.min(state.dueMs, now) } : callSoonerForNodeInfo(next, now),
    [],
    now,
  );
}

/** Moves the next call to an earlier time if a change to the node info should not wait for the regular renewal. */
function callSoonerForNodeInfo(state: HeartbeatState, now: number): HeartbeatState {
  if (state.role.type !== "acting") return state;
  const isUrgent = hasUrgentNodeInfo(state);
  // Other changes wait for the regular renewal, but a longer Lease must not delay them further.
  if (!isUrgent && (state.leaseSeconds === DEFAULT_LEASE_SECONDS || nodeInfoToWrite(state) === undefined)) return state;
  const writeMs = state.lastWriteMs + (isUrgent ? MIN_WRITE_INTERVAL_MS : DEFAULT_RENEW_MS);
  return { ...state, dueMs: Math.min(state.dueMs, Math.max(now, writeMs)) };
}

/** Sends the next call if it is due and no request is in flight. */
function sendDueCall(state: HeartbeatState, effects: readonly HeartbeatEffect[], now: number): HeartbeatStep {
  if (!state.started) return { state, effects, wakeAt: undefined };
  if (state.role.type === "ended" || state.role.type === "lost") {
    const shouldEnd = state.shutdown !== "no" && state.role.type === "lost";
    return shouldEnd ? endHeartbeat(state, effects) : { state, effects, wakeAt: undefined };
  }
  if (state.inFlight !== undefined) return { state, effects, wakeAt: state.inFlight.sentMs + REQUEST_LOST_MS };
  if (now < state.dueMs) return { state, effects, wakeAt: state.dueMs };
  const call = nextCall(state, now);
  if (call === "end") return endHeartbeat(state, effects);
  const request = state.request + 1;
  const next: HeartbeatState = {
    ...state,
    request,
    inFlight: { request, call, sentMs: now, highestVersion: state.highestVersion },
    lastWriteMs: call.type === "read" ? state.lastWriteMs : now,
  };
  const sent: HeartbeatEffect = { type: "request", request, call, timeoutMs: REQUEST_TIMEOUT_MS };
  return { state: next, effects: [...effects, sent], wakeAt: now + REQUEST_LOST_MS };
}

function endHeartbeat(state: HeartbeatState, effects: readonly HeartbeatEffect[]): HeartbeatStep {
  return { state: { ...state, role: { type: "ended" } }, effects: [...effects, { type: "ended" }], wakeAt: undefined };
}

/** Updates the state after a successful API call. `applyLease` stores the Lease in the response. */
function applyCallSuccess(state: HeartbeatState, callType: string | undefined, lease: SpeakerLease): Transition {
  if (callType === "release" || callType === "unqueue")
    return { state: { ...state, role: { type: "ended" } }, effects: [{ type: "ended" }] };
  if (callType === "queue")
    return { state: { ...state, queuedOnce: true }, effects: [{ type: "queued", behind: lease.instance }] };
  if (callType === "renew" && lease.leaving && !state.leavingEmitted && lease.nextInstance === "") {
    return { state: { ...state, leavingEmitted: true }, effects: [{ type: "leaving" }] };
  }
  return { state, effects: [] };
}

/**
 * Stores a Lease and updates the role. A Lease older than the known one is ignored, unless `rolledBack` says that etcd
 * was restored from a backup.
 */
function applyLease(state: HeartbeatState, lease: SpeakerLease, rolledBack: boolean, now: number): Transition {
  const version = lease.meta.resourceVersion;
  const isOlder = !rolledBack && compareResourceVersions(version, state.lease?.meta.resourceVersion ?? "") === "lower";
  // The watch delivered a newer version while this response was in flight.
  if (isOlder) return { state, effects: [] };
  const wasRenewed = state.lease === undefined || isRenewed(state.lease, lease);
  const highestVersion = rolledBack ? version : higherResourceVersion(state.highestVersion, version);
  const seen: HeartbeatState = {
    ...state,
    lease,
    isLeaseKnown: true,
    highestVersion,
    lastRenewalSeenMs: wasRenewed ? now : state.lastRenewalSeenMs,
  };
  const nextInstanceSinceMs = lease.nextInstance === state.lease?.nextInstance ? state.nextInstanceSinceMs : now;
  return updateRole({ ...seen, nextInstanceSinceMs }, lease, rolledBack, now);
}

function updateRole(state: HeartbeatState, lease: SpeakerLease, rolledBack: boolean, now: number): Transition {
  const isOwn = lease.instance === state.instance;
  switch (state.role.type) {
    case "waiting":
      if (!isOwn) return { state, effects: [] };
      // Renew at once: the previous process waits to see a renewal before it exits, and the node details in the Lease's
      // annotations may be out of date.
      return {
        state: { ...state, role: { type: "acting" }, dueMs: now },
        effects: [{ type: "acting", adopt: lease.previousInstance }],
      };
    case "acting":
      // After an etcd restore the Lease may name an earlier process of this node. That process is dead, so this one
      // keeps acting.
      if (isOwn || lease.instance === "" || rolledBack) return { state, effects: [] };
      // Detect the hand-over from the Lease itself. The watch may deliver it before the response arrives, and the
      // response may be lost.
      if (lease.previousInstance === state.instance) {
        const to = lease.instance;
        const role = { type: "handed", to, atRenewTime: lease.renewTime } as const;
        return { state: { ...state, role, dueMs: now }, effects: [{ type: "handed-over", to }] };
      }
      return {
        state: { ...state, role: { type: "lost", by: lease.instance } },
        effects: [{ type: "lost", by: lease.instance }],
      };
    case "handed":
      if (lease.instance === state.role.to && lease.renewTime === state.role.atRenewTime) {
        return { state, effects: [] };
      }
      return {
        state: { ...state, role: { type: "ended" } },
        effects: [{ type: "successor-acting" }, { type: "ended" }],
      };
    case "lost":
    case "ended":
      return { state, effects: [] };
    default:
      return assertNever(state.role);
  }
}
