/**
 * Keeps a copy of one list of the API server up to date: list, then watch from there, for ever (Kubernetes API
 * concepts, "Efficient detection of changes"). A pure machine; lib/kube/informer.ts executes its effects.
 *
 *     stopped ──start──▶ listing ──last page──▶ watching ──end, error, silence──▶ waiting ──▶ watching or listing
 *
 * Lists name no resourceVersion, so that they are consistent reads. "0" would be served from the cache of any API
 * server, however far it lags behind, and an older record than one already acted on makes a holder yield for nothing
 * (hazard F6). Since Kubernetes 1.31 the first page of such a list comes from the watch cache, since 1.34 the others too:
 * before, they cost etcd a read for each speaker that starts.
 *
 * The informer of @kubernetes/client-node would be less to keep right. But it ends with a connection that is reset, passes over an event that
 * it cannot read, and does not find out that the server's store was put back: each is an outage for whoever answers by what it says.
 */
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

export const DEFAULT_PAGE_SIZE = 500;
/** By so much when a page was too long (transport.ts); objects that fill one of the smallest pages do not exist. */
const PAGE_SIZE_DIVISOR = 8;
/** A page from a busy server; a dead one is found by the pulse long before. */
export const LIST_TIMEOUT_MS = 30_000;
/**
 * What silenced a watch may have hit the connection too that the next list goes out on; the one after it goes out on another.
 * Only where the last list came soon: a server that is slow with lists must not be asked for each of them twice.
 */
export const STALE_RELIST_TIMEOUT_MS = 10_000;
export const FAST_LIST_MS = 5_000;
export const BACKOFF_MIN_MS = 100;
export const BACKOFF_MAX_MS = 30_000;
/**
 * A watch on which nothing arrived for this long may be half-open. Bookmarks come about once a minute, so one of them and
 * half of the next are missing. Or nothing happens in its resource: then a bookmark comes only when etcd tells the API server
 * how far it is, by default every ten minutes (kubeadm: 5 s). So silence costs a question and a new watch, and no list.
 */
export const WATCH_IDLE_MS = 90_000;
/**
 * The server ends a watch after a random time in this range, so that those of a cluster do not end together. The next one
 * mostly goes out on the connection that this leaves free, to the same API server.
 */
const WATCH_SECONDS_MIN = 240;
const WATCH_SECONDS_MAX = 480;
/** A watch that ends in order within this time and brought nothing is no watch: without a pause it would be a loop. */
const SHORT_WATCH_MS = 1_000;
/** After so many refusals of a watch in a row its version may be what is wrong, whatever the server says. */
const REJECTIONS_BEFORE_RELIST = 3;

type Watching = Extract<ReflectorPhase, { type: "watching" }>;
type Listing = Extract<ReflectorPhase, { type: "listing" }>;
type Listed = Extract<ReflectorInput, { type: "listed" }>;
type WatchEvent = Extract<ReflectorInput, { type: "event" }>;

/** `seed` decides jitter and the length of watches. */
export function initialReflector(seed: number): ReflectorState {
  return {
    phase: { type: "stopped" },
    sequence: 0,
    resourceVersion: "",
    failures: 0,
    pageSize: DEFAULT_PAGE_SIZE,
    lastListWasFast: false,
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
      // Not again from the first page: a server so slow that doubts come faster than its lists would never finish one.
      if (phase.type === "listing" && !phase.versionOnly) return unchanged(state);
      return onRelist(state, now, state.lastListWasFast ? STALE_RELIST_TIMEOUT_MS : LIST_TIMEOUT_MS);
    case "retry-now":
      return phase.type === "waiting" && !phase.isServerRequested
        ? resumeAfterWait(state, phase.next, now)
        : unchanged(state);
    case "tick":
      return onTick(state, now);
    default:
      return assertNever(input);
  }
}

/** Each page is delivered as it comes: as parsed JSON, all pages of a large cluster are more than the heap holds. */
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
  // Failures stay counted until the watch brings something: a list that works beside a watch that does not is no cure.
  const lastListWasFast = now - phase.startedMs < FAST_LIST_MS;
  return prependEffects(
    effects,
    startWatch({ ...state, resourceVersion: input.resourceVersion, lastListWasFast }, now),
  );
}

function onListFailed(state: ReflectorState, phase: Listing, failure: ReflectorFailure, now: number): ReflectorStep {
  // The continue token outlived its snapshot (etcd was compacted between two pages): ask for everything at once.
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
  return backOff({ ...state, lastListWasFast: false }, "list", restartReason(failure), failure, now);
}

function onEvent(state: ReflectorState, phase: Watching, input: WatchEvent, now: number): ReflectorStep {
  // Versions only grow within a watch. One that does not comes from a server whose store was put back.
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

/** The server closed in order: its time was over, or it shuts down. Resume from the last version, at once. */
function onClosed(state: ReflectorState, phase: Watching, now: number): ReflectorStep {
  if (!phase.hasReceivedEvent && now - phase.openedMs < SHORT_WATCH_MS) {
    return backOff(state, "watch", "short-watch", undefined, now);
  }
  return prependEffects([{ type: "restarted", reason: "closed", delayMs: 0 }], startWatch(state, now));
}

function onWatchFailed(state: ReflectorState, failure: ReflectorFailure, now: number): ReflectorStep {
  if (failure.kind === "expired") {
    // The first time at once, whatever failed before it (an API server that comes back answers 410): the list is what
    // helps. Again without an event between: a loop, so it is slowed down.
    if (state.expired) return backOff(state, "list", "expired", failure, now);
    const effects: ReflectorEffect[] = [{ type: "restarted", reason: "expired", delayMs: 0 }];
    return prependEffects(effects, startList({ ...state, failures: state.failures + 1, expired: true }, true, now));
  }
  const isStuck = failure.kind === "refused" && state.failures + 1 >= REJECTIONS_BEFORE_RELIST;
  return backOff(state, isStuck ? "list" : "watch", restartReason(failure), failure, now);
}

function onRelist(state: ReflectorState, now: number, timeoutMs: number): ReflectorStep {
  const { phase } = state;
  if (phase.type === "stopped") return unchanged(state);
  if (phase.type === "waiting" && phase.isServerRequested)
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

/** A watch above the version of a server that was put back is silent for ever (F7): resuming it would not show it. */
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

/** Doubles from 0.1 s to 30 s, of which a random half to all is waited; at least what the server asks for. */
function backOff(
  state: ReflectorState,
  next: "list" | "watch",
  reason: ReflectorReason,
  failure: ReflectorFailure | undefined,
  now: number,
): ReflectorStep {
  const drawn = drawRandom(state.random);
  const backoffMs = Math.min(BACKOFF_MAX_MS, BACKOFF_MIN_MS * 2 ** Math.min(state.failures, 20));
  const delayMs = Math.max(backoffMs * (0.5 + drawn.value / 2), failure?.retryAfterMs ?? 0);
  const isServerRequested = failure?.retryAfterMs !== undefined;
  const phase: ReflectorPhase = { type: "waiting", untilMs: now + delayMs, next, isServerRequested };
  const waiting = { ...state, phase, failures: state.failures + 1, random: drawn.next };
  return toStep(waiting, [{ type: "restarted", reason, delayMs }]);
}

function restartReason(failure: ReflectorFailure): ReflectorReason {
  return failure.kind;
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
