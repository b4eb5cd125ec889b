/**
 * Keeps a copy of one API collection up to date by listing it and then watching from that version (Kubernetes API
 * concepts, "Efficient detection of changes"). This is a pure state machine, whose effects informer.ts executes.
 *
 *     stopped ──start──▶ listing ──last page──▶ watching ──end, error, idle──▶ waiting ──▶ watching or listing
 *
 * Lists specify no resourceVersion, which makes them consistent reads. With resourceVersion "0", an API server could
 * reply from a cache that lags arbitrarily far behind. A speaker could then read that another node holds its address,
 * and stop announcing it for no reason. Consistent lists are cheap on recent clusters: the API server's watch cache
 * serves the first page since Kubernetes 1.31, and the other pages since 1.34. On older clusters, the lists of every
 * starting speaker are read from etcd.
 *
 * The informer of @kubernetes/client-node would be less code to maintain. But it stops when a connection is reset,
 * skips events that it cannot parse, and does not detect that etcd was restored from a backup. Each of these would
 * cause an outage, because speakers announce addresses based on this data.
 */

import { type Backoff, jitteredBackoffMs } from "../rate/backoff.ts";
import { assertNever } from "../runtime/errors.ts";
import { drawRandom } from "../runtime/random.ts";
import type {
  Delivery,
  ReflectorEffect,
  ReflectorFailure,
  ReflectorInput,
  ReflectorPhase,
  ReflectorReason,
  ReflectorState,
  ReflectorStep,
} from "./reflector-types.ts";
import { indicatesEtcdRestore } from "./resource-version.ts";

const DEFAULT_PAGE_SIZE = 500;
/**
 * When a response exceeds the transport's size limit, the page size is divided by this and the list restarts. That
 * eventually succeeds, because no single object is large enough to exceed the limit.
 */
const PAGE_SIZE_DIVISOR = 8;
/**
 * Long enough for one page from a busy server. A dead server does not take this long to detect: the program's next
 * Lease renewal fails, and it then closes all its connections.
 */
export const LIST_TIMEOUT_MS = 30_000;
/**
 * A caller that suspects a stalled watch sends the input "relist-if-stale", which starts a list with this shorter
 * timeout. Whatever stalled the watch may also stall the connection that the list uses. A timeout closes that
 * connection, so the retry gets a different one. The shorter timeout applies only if the last list took less than
 * FAST_LIST_MS. Otherwise lists from a merely slow server would time out, and it would have to serve each one twice.
 */
const STALE_RELIST_TIMEOUT_MS = 10_000;
const FAST_LIST_MS = 5_000;
const BACKOFF: Backoff = { minMs: 100, maxMs: 30_000 };
/**
 * A watch that receives nothing for this long may be on a half-open connection. Bookmarks normally arrive about once a
 * minute, so this is one and a half intervals. But the watch may also be healthy. If a resource does not change, a
 * bookmark arrives only when etcd reports its progress to the API server. etcd does that every ten minutes by default,
 * or every 5 s with kubeadm. So an idle watch is only replaced, after `startVersionCheck`, without a full list.
 */
export const WATCH_IDLE_MS = 90_000;
/**
 * The server is asked to end each watch after a random time in this range, so that a cluster's watches do not all end
 * together. This does not spread them over API servers: the next watch usually reuses the same connection.
 */
const WATCH_SECONDS_MIN = 240;
const WATCH_SECONDS_MAX = 480;
/**
 * A watch that closes normally within this time without any event counts as a failure. Reopening it without a delay
 * would be a busy loop.
 */
const SHORT_WATCH_MS = 1_000;
/**
 * After this many consecutive failures, a rejected watch is followed by a list instead of another watch. The server may
 * be rejecting the watch's resourceVersion even if its error does not say so, and a list gets a new one.
 */
const REJECTIONS_BEFORE_RELIST = 3;

type Watching = Extract<ReflectorPhase, { type: "watching" }>;
type Listing = Extract<ReflectorPhase, { type: "listing" }>;
type Listed = Extract<ReflectorInput, { type: "listed" }>;
type WatchEvent = Extract<ReflectorInput, { type: "event" }>;

/** `seed` determines the back-off jitter and the watch timeouts. */
export function initialReflector(seed: number): ReflectorState {
  return {
    phase: { type: "stopped" },
    /** Numbers the list requests and watches, so that late results of earlier ones can be ignored. */
    sequence: 0,
    resourceVersion: "",
    failures: 0,
    pageSize: DEFAULT_PAGE_SIZE,
    lastListWasFast: false,
    /** True from a watch's 410 Gone until the next event. */
    expired: false,
    random: seed,
  };
}

export function stepReflector(state: ReflectorState, input: ReflectorInput, now: number): ReflectorStep {
  const { phase } = state;
  switch (input.type) {
    case "start":
      return phase.type === "stopped"
        ? startList({ ...state, failures: 0, expired: false }, true, now)
        : unchanged(state);
    case "stop":
      return { state: { ...state, phase: { type: "stopped" } }, effects: closeWatchEffects(phase), wakeAt: undefined };
    case "listed":
      return phase.type === "listing" && phase.request === input.request
        ? onListed(state, phase, input, now)
        : unchanged(state);
    case "list-failed":
      if (phase.type !== "listing" || phase.request !== input.request) return unchanged(state);
      return onListFailed(state, phase, input.failure, now);
    case "event":
      return phase.type === "watching" && phase.watch === input.watch
        ? onEvent(state, phase, input, now)
        : unchanged(state);
    case "event-error":
      if (phase.type !== "watching" || phase.watch !== input.watch) return unchanged(state);
      return prependEffects(closeWatchEffects(phase), onWatchFailed(state, input.failure, now));
    case "watch-ended":
      if (phase.type !== "watching" || phase.watch !== input.watch) return unchanged(state);
      return input.failure === undefined ? onClosed(state, phase, now) : onWatchFailed(state, input.failure, now);
    case "relist":
      return onRelist(state, now, LIST_TIMEOUT_MS);
    case "relist-if-stale":
      // Do not restart a list in progress. If this input arrived faster than a slow server can list, no list would ever
      // finish.
      if (phase.type === "listing" && !phase.versionOnly) return unchanged(state);
      return onRelist(state, now, state.lastListWasFast ? STALE_RELIST_TIMEOUT_MS : LIST_TIMEOUT_MS);
    case "retry-now": {
      // A restarted API server answers 429 until its caches are ready. The outage's back-off must not apply to that,
      // whether the 429 arrives before or after this input.
      const reset = { ...state, failures: 0 };
      if (phase.type !== "waiting") return unchanged(reset);
      return onTick({ ...reset, phase: { ...phase, untilMs: phase.notBeforeMs ?? now } }, now);
    }
    case "tick":
      return onTick(state, now);
    default:
      return assertNever(input);
  }
}

/**
 * Each page is delivered as it arrives, because the parsed JSON of all pages of a large cluster would not fit in the
 * heap.
 */
function onListed(state: ReflectorState, phase: Listing, input: Listed, now: number): ReflectorStep {
  if (phase.versionOnly) {
    return indicatesEtcdRestore(input.resourceVersion, state.resourceVersion)
      ? startList(state, true, now)
      : startWatch(state, now);
  }
  const [first, last] = [phase.continueToken === "", input.continueToken === ""];
  // All pages of a list carry the version of its first one.
  const rolledBack = indicatesEtcdRestore(input.resourceVersion, state.resourceVersion);
  const delivery: Delivery = { type: "page", items: input.items, first, last, rolledBack };
  const effects: ReflectorEffect[] = [{ type: "deliver", delivery }];
  if (!last) {
    const request = state.sequence + 1;
    const next: Listing = { ...phase, request, continueToken: input.continueToken };
    const query = { limit: String(state.pageSize), continue: input.continueToken };
    effects.push({ type: "list", request, query, timeoutMs: phase.timeoutMs });
    return toStep({ ...state, sequence: request, phase: next }, effects);
  }
  if (rolledBack) effects.push({ type: "restarted", reason: "rolled-back", delayMs: 0 });
  // `failures` is not reset until the watch delivers an event, because a working list does not prove that watches work.
  const lastListWasFast = now - phase.startedMs < FAST_LIST_MS;
  return prependEffects(
    effects,
    startWatch({ ...state, resourceVersion: input.resourceVersion, lastListWasFast }, now),
  );
}

function onListFailed(state: ReflectorState, phase: Listing, failure: ReflectorFailure, now: number): ReflectorStep {
  // The continue token expired because etcd was compacted between two pages. Request everything in one response.
  if (failure.kind === "expired" && phase.continueToken !== "") {
    return prependEffects([{ type: "restarted", reason: "expired", delayMs: 0 }], startList(state, false, now));
  }
  if (failure.kind === "too-long" && (state.pageSize > 1 || !phase.paged)) {
    const pageSize = Math.ceil(state.pageSize / PAGE_SIZE_DIVISOR);
    return prependEffects(
      [{ type: "restarted", reason: "too-long", delayMs: 0 }],
      startList({ ...state, pageSize }, true, now),
    );
  }
  return backOff({ ...state, lastListWasFast: false }, "list", failure.kind, failure, now);
}

function onEvent(state: ReflectorState, phase: Watching, input: WatchEvent, now: number): ReflectorStep {
  // Versions only increase within a watch. A lower one means that etcd was restored from a backup.
  if (indicatesEtcdRestore(input.resourceVersion, state.resourceVersion)) {
    return prependEffects(
      [...closeWatchEffects(phase), { type: "restarted", reason: "rolled-back", delayMs: 0 }],
      startList(state, true, now),
    );
  }
  const next: ReflectorState = {
    ...state,
    phase: { ...phase, hasReceivedEvent: true, lastEventMs: now },
    resourceVersion: input.resourceVersion,
    failures: 0,
    expired: false,
  };
  const delivery = toDelivery(input);
  return toStep(next, delivery === undefined ? [] : [{ type: "deliver", delivery }]);
}

function toDelivery(input: WatchEvent): Delivery | undefined {
  switch (input.event) {
    case "ADDED":
    case "MODIFIED":
      return { type: "upsert", object: input.object };
    case "DELETED":
      return { type: "delete", object: input.object };
    case "BOOKMARK":
      return undefined;
    default:
      return assertNever(input.event);
  }
}

/** The server closed the watch normally, on its timeout or at shutdown. Resume immediately from the last version. */
function onClosed(state: ReflectorState, phase: Watching, now: number): ReflectorStep {
  if (!phase.hasReceivedEvent && now - phase.openedMs < SHORT_WATCH_MS) {
    return backOff(state, "watch", "short-watch", undefined, now);
  }
  return prependEffects([{ type: "restarted", reason: "closed", delayMs: 0 }], startWatch(state, now));
}

function onWatchFailed(state: ReflectorState, failure: ReflectorFailure, now: number): ReflectorStep {
  if (failure.kind === "expired") {
    // On the first 410, list immediately regardless of earlier failures: an API server that has restarted returns 410,
    // and a list is the fix. A second 410 with no event in between suggests a loop, so back off.
    if (state.expired) return backOff(state, "list", "expired", failure, now);
    const effects: ReflectorEffect[] = [{ type: "restarted", reason: "expired", delayMs: 0 }];
    return prependEffects(effects, startList({ ...state, failures: state.failures + 1, expired: true }, true, now));
  }
  const isStuck = failure.kind === "refused" && state.failures + 1 >= REJECTIONS_BEFORE_RELIST;
  return backOff(state, isStuck ? "list" : "watch", failure.kind, failure, now);
}

/** Lists again because the caller asked for it. If the server has sent a Retry-After, the list waits until then. */
function onRelist(state: ReflectorState, now: number, timeoutMs: number): ReflectorStep {
  const { phase } = state;
  if (phase.type === "stopped") return unchanged(state);
  if (phase.type === "waiting" && phase.notBeforeMs !== undefined)
    return toStep({ ...state, phase: { ...phase, next: "list" } }, []);
  const effects: ReflectorEffect[] = [
    ...closeWatchEffects(phase),
    { type: "restarted", reason: "commanded", delayMs: 0 },
  ];
  return prependEffects(effects, startList(state, true, now, timeoutMs));
}

function onTick(state: ReflectorState, now: number): ReflectorStep {
  const { phase } = state;
  if (phase.type === "waiting" && now >= phase.untilMs) return resumeAfterWait(state, phase.next, now);
  if (phase.type === "watching" && now >= phase.lastEventMs + WATCH_IDLE_MS) {
    const effects: ReflectorEffect[] = [...closeWatchEffects(phase), { type: "restarted", reason: "idle", delayMs: 0 }];
    return prependEffects(effects, startVersionCheck(state, now));
  }
  return unchanged(state);
}

function resumeAfterWait(state: ReflectorState, next: "list" | "watch", now: number): ReflectorStep {
  return next === "list" ? startList(state, true, now) : startWatch(state, now);
}

function startList(state: ReflectorState, paged: boolean, now: number, timeoutMs = LIST_TIMEOUT_MS): ReflectorStep {
  const query: Record<string, string> = paged ? { limit: String(state.pageSize) } : {};
  return requestList(state, { paged, versionOnly: false, timeoutMs }, query, now);
}

/**
 * Fetches the server's current resourceVersion with a one-item list. After etcd is restored from a backup, that version
 * can be lower than ours, and a watch from our version silently receives nothing. Opening another watch would not
 * reveal this, but comparing the versions does.
 */
function startVersionCheck(state: ReflectorState, now: number): ReflectorStep {
  return requestList(state, { paged: true, versionOnly: true, timeoutMs: LIST_TIMEOUT_MS }, { limit: "1" }, now);
}

function requestList(
  state: ReflectorState,
  options: Pick<Listing, "paged" | "versionOnly" | "timeoutMs">,
  query: Readonly<Record<string, string>>,
  now: number,
): ReflectorStep {
  const request = state.sequence + 1;
  const phase: Listing = { ...options, type: "listing", request, continueToken: "", startedMs: now };
  return toStep({ ...state, sequence: request, phase }, [
    { type: "list", request, query, timeoutMs: options.timeoutMs },
  ]);
}

function startWatch(state: ReflectorState, now: number): ReflectorStep {
  const drawn = drawRandom(state.random);
  const watchNumber = state.sequence + 1;
  const seconds = WATCH_SECONDS_MIN + Math.floor(drawn.value * (WATCH_SECONDS_MAX - WATCH_SECONDS_MIN + 1));
  const query = {
    resourceVersion: state.resourceVersion,
    allowWatchBookmarks: "true",
    timeoutSeconds: String(seconds),
  };
  const phase: Watching = {
    type: "watching",
    watch: watchNumber,
    openedMs: now,
    lastEventMs: now,
    hasReceivedEvent: false,
  };
  const next = { ...state, sequence: watchNumber, random: drawn.next, phase };
  return toStep(next, [{ type: "open-watch", watch: watchNumber, query }]);
}

/** The delay is never shorter than the server's Retry-After. */
function backOff(
  state: ReflectorState,
  next: "list" | "watch",
  reason: ReflectorReason,
  failure: ReflectorFailure | undefined,
  now: number,
): ReflectorStep {
  const drawn = drawRandom(state.random);
  const delayMs = Math.max(jitteredBackoffMs(BACKOFF, state.failures, drawn.value), failure?.retryAfterMs ?? 0);
  const notBeforeMs = failure?.retryAfterMs === undefined ? undefined : now + failure.retryAfterMs;
  const phase: ReflectorPhase = { type: "waiting", untilMs: now + delayMs, next, notBeforeMs };
  const waiting = { ...state, phase, failures: state.failures + 1, random: drawn.next };
  return toStep(waiting, [{ type: "restarted", reason, delayMs }]);
}

function closeWatchEffects(phase: ReflectorPhase): readonly ReflectorEffect[] {
  return phase.type === "watching" ? [{ type: "close-watch", watch: phase.watch }] : [];
}

function unchanged(state: ReflectorState): ReflectorStep {
  return toStep(state, []);
}

function toStep(state: ReflectorState, effects: readonly ReflectorEffect[]): ReflectorStep {
  return { state, effects, wakeAt: nextWakeAt(state.phase) };
}

function prependEffects(before: readonly ReflectorEffect[], result: ReflectorStep): ReflectorStep {
  return { ...result, effects: [...before, ...result.effects] };
}

function nextWakeAt(phase: ReflectorPhase): number | undefined {
  if (phase.type === "waiting") return phase.untilMs;
  if (phase.type === "watching") return phase.lastEventMs + WATCH_IDLE_MS;
  return undefined;
}
