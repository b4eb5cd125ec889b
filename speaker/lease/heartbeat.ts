/**
 * The heartbeat of a speaker (election.md section 2; hazards F5, F7, F8, F9): which of the processes of a node acts for
 * it, and whether the API server is there. A pure machine; speaker/lease/heartbeat-loop.ts executes its effects.
 *
 *     waiting ──absent, released, not renewed for 10 s, own pod's dead process, or handed over──▶ acting
 *     acting ──another instance in the Lease──▶ lost        acting ──SIGTERM and a next instance──▶ handed ──▶ ended
 *                                                           acting ──SIGTERM, leaving, release──▶ ended
 *
 * Losing the API server changes no role: the holder goes on (rule S4).
 */
import { compareResourceVersions, indicatesEtcdRestore } from "../../lib/kube/resource-version.ts";
import { isSamePod, type SpeakerLease, type SpeakerNodeInfo } from "../../lib/model/speaker-lease.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import { drawRandom } from "../../lib/runtime/random.ts";
import { applyCallSuccess, applyLease } from "./heartbeat-accept.ts";
import { hasUrgentNodeInfo, nextCall, shouldQueue, TAKE_OVER_MS } from "./heartbeat-plan.ts";
import type { HeartbeatEffect, HeartbeatInput, HeartbeatState, HeartbeatStep } from "./heartbeat-types.ts";

export const RENEW_MS = 3_000;
/** Renewals are spread by ± 20 %, so that the speakers of a cluster do not fall into step. */
const RENEW_JITTER = 0.2;
export const REQUEST_TIMEOUT_MS = 2_000;
/** A request without any outcome for this long counts as failed, whatever became of it below. */
const REQUEST_LOST_MS = 3_000;
/** After a failure the API server is asked again this soon: L1 counts from its first answer. */
const RETRY_MS = 1_000;
const REFUSED_MIN_MS = 100;
/** BOUNDED: changed facts (a link that flaps) cost at most one write in this time. */
const MIN_WRITE_INTERVAL_MS = 200;
/** How often one that waits looks, in case the watch does not show it the hand-over. Lasts for one rolling update. */
const WAIT_POLL_MS = 1_000;
/** How often the one that handed over looks whether the next one renews. */
const HANDED_POLL_MS = 500;

type AnsweredInput = Extract<HeartbeatInput, { type: "answered" }>;

export function initialHeartbeat(node: string, instance: string, seed: number): HeartbeatState {
  return {
    node,
    instance,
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
  switch (input.type) {
    case "start":
      return sendDueCall({ ...state, started: true, dueMs: now }, [], now);
    case "observed":
      return onObserved(state, input.lease, now);
    case "answered":
      return state.inFlight?.request === input.request ? onAnswered(state, input, now) : sendDueCall(state, [], now);
    case "refused":
      return state.inFlight?.request === input.request
        ? onRefused(state, input.retryAfterMs, now)
        : sendDueCall(state, [], now);
    case "failed":
      return state.inFlight?.request === input.request ? onFailed(state, now) : sendDueCall(state, [], now);
    case "facts":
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

/** What the watch shows counts only forward: it may lag behind what a read or an own write has told. */
function onObserved(state: HeartbeatState, lease: SpeakerLease | undefined, now: number): HeartbeatStep {
  if (lease === undefined) {
    if (!state.isLeaseKnown || state.lease === undefined) return sendDueCall(state, [], now);
    return sendDueCall({ ...state, mustRead: true, dueMs: Math.min(state.dueMs, now) }, [], now);
  }
  const knownVersion = state.lease?.meta.resourceVersion ?? state.highestVersion;
  const order = compareResourceVersions(lease.meta.resourceVersion, knownVersion);
  if (knownVersion !== "" && order !== "higher") return sendDueCall(state, [], now);
  const transition = applyLease(state, lease, false, now);
  return sendDueCall(advanceIfWorkPending(transition.state, now), transition.effects, now);
}

function onAnswered(state: HeartbeatState, input: AnsweredInput, now: number): HeartbeatStep {
  const sent = state.inFlight;
  const effects: HeartbeatEffect[] = [{ type: "api-responded", restored: state.apiStatus === "lost" }];
  const answered: HeartbeatState = { ...state, inFlight: undefined, apiStatus: "reachable" };
  if (input.lease === undefined) {
    // A read that found nothing: whoever waits or acts makes the Lease anew, once there is something to say in it.
    const canCreate = state.role.type === "acting" || (state.role.type === "waiting" && state.nodeInfo !== undefined);
    const absent = scheduleNextCall({ ...answered, lease: undefined, isLeaseKnown: true, mustRead: false }, now);
    return sendDueCall(canCreate ? { ...absent, dueMs: now } : absent, effects, now);
  }
  const version = input.lease.meta.resourceVersion;
  const isWrite = sent !== undefined && sent.call.type !== "read";
  const isRenewal = isWrite && sent.call.type !== "queue" && sent.call.type !== "unqueue";
  // Each renewal has a version of its own.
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
    scheduleNextCall(transition.state, now),
    [...effects, ...afterCall.effects, ...transition.effects],
    now,
  );
}

/**
 * The Lease is not what was thought, or the call is not allowed. A read tells; slower and slower, because a refusal
 * that does not depend on the Lease (RBAC, admission) comes again.
 */
function onRefused(state: HeartbeatState, retryAfterMs: number | undefined, now: number): HeartbeatStep {
  const effects: HeartbeatEffect[] = [{ type: "api-responded", restored: state.apiStatus === "lost" }];
  const call = state.inFlight?.call.type;
  if (call === "unqueue") return endHeartbeat({ ...state, inFlight: undefined }, effects);
  const backoff = Math.min(RENEW_MS, REFUSED_MIN_MS * 2 ** Math.min(state.refusals, 10));
  const next: HeartbeatState = {
    ...state,
    inFlight: undefined,
    apiStatus: "reachable",
    mustRead: true,
    // Without an answer nothing is known of the Lease: its age counts anew (E4), or a living process would lose it after an outage.
    lastRenewalSeenMs: now,
    refusals: state.refusals + 1,
    dueMs: now + Math.max(backoff, retryAfterMs ?? 0),
  };
  return sendDueCall(next, effects, now);
}

function onFailed(state: HeartbeatState, now: number): HeartbeatStep {
  const call = state.inFlight?.call.type;
  const effects: HeartbeatEffect[] = [{ type: "pulse-lost" }];
  if (call === "unqueue") return endHeartbeat({ ...state, inFlight: undefined }, effects);
  const drawn = drawRandom(state.random);
  const next: HeartbeatState = {
    ...state,
    inFlight: undefined,
    apiStatus: "lost",
    lastRenewalSeenMs: now,
    random: drawn.next,
    dueMs: now + RETRY_MS * (1 + RENEW_JITTER * (2 * drawn.value - 1)),
  };
  return sendDueCall(next, effects, now);
}

/** When to ask again after an answer: at once if there is something to do, else at the next beat. */
function scheduleNextCall(state: HeartbeatState, now: number): HeartbeatState {
  const drawn = drawRandom(state.random);
  const interval = callIntervalMs(state);
  const dueMs = now + interval * (1 + RENEW_JITTER * (2 * drawn.value - 1));
  return advanceIfWorkPending({ ...state, random: drawn.next, dueMs }, now);
}

function callIntervalMs(state: HeartbeatState): number {
  if (state.role.type === "handed") return HANDED_POLL_MS;
  return state.role.type === "waiting" ? WAIT_POLL_MS : RENEW_MS;
}

function advanceIfWorkPending(state: HeartbeatState, now: number): HeartbeatState {
  const { lease } = state;
  if (lease === undefined || !state.started) return state;
  const dueBy = (at: number): HeartbeatState => ({ ...state, dueMs: Math.min(state.dueMs, Math.max(at, now)) });
  if (state.role.type === "waiting") {
    if (state.nodeInfo === undefined) return state;
    const isFree = lease.instance === "" || isSamePod(lease.instance, state.instance);
    return dueBy(isFree || shouldQueue(state, lease) ? now : state.lastRenewalSeenMs + TAKE_OVER_MS);
  }
  if (state.role.type !== "acting") return state;
  // The role has just been won, or something waits to be written.
  const canHandOver = state.shutdown !== "no" && lease.nextInstance !== "" && lease.nextInstance !== state.instance;
  if (lease.instance !== state.instance || canHandOver) return dueBy(now);
  if (state.shutdown === "requested" && !lease.leaving) return dueBy(now);
  if (state.shutdown === "release") return dueBy(now);
  return advanceForNodeInfo(state, now);
}

function onNodeInfo(state: HeartbeatState, nodeInfo: SpeakerNodeInfo, now: number): HeartbeatStep {
  const next: HeartbeatState = { ...state, nodeInfo };
  const isFirst = state.nodeInfo === undefined && state.role.type === "waiting";
  return sendDueCall(isFirst ? { ...next, dueMs: Math.min(state.dueMs, now) } : advanceForNodeInfo(next, now), [], now);
}

function advanceForNodeInfo(state: HeartbeatState, now: number): HeartbeatState {
  if (state.role.type !== "acting" || !hasUrgentNodeInfo(state)) return state;
  return { ...state, dueMs: Math.min(state.dueMs, Math.max(now, state.lastWriteMs + MIN_WRITE_INTERVAL_MS)) };
}

/** Sends what is due, if nothing is under way. */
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
