/**
 * Builds and rate-limits the Warning events (events.k8s.io/v1) for Services, pools, BGPPeers and pods. Success produces no
 * event, and the same warning is sent at most once in ten minutes.
 */
import { asInteger, fields, type Json } from "../../lib/model/decode.ts";
import type { ObjectMeta } from "../../lib/model/meta.ts";
import { microTime, NOTE_MAX_BYTES, truncateToBytes } from "../../lib/model/text.ts";

export interface Warning {
  readonly kind: "Service" | "IPPool" | "BGPPeer" | "Pod";
  readonly apiVersion: string;
  readonly meta: ObjectMeta;
  readonly reason: string;
  /** What Berth was doing. The events API requires it. */
  readonly action: "AssignAddress" | "ReadPool" | "Announce" | "MarkPod";
  readonly message: string;
}

export interface EventLimiter {
  /** When each warning was last sent, by object and text. Bounded by MAX_REMEMBERED_EVENTS. */
  readonly sent: ReadonlyMap<string, number>;
  readonly globalBucket: TokenBucket;
  /**
   * Only buckets that are not full are stored, since a missing bucket counts as full. Bounded by the number of events
   * that the global bucket admits within REFILL_SECONDS.
   */
  readonly namespaceBuckets: ReadonlyMap<string, TokenBucket>;
}

/** The number of events that could be sent at time `atMs`. */
interface TokenBucket {
  readonly tokens: number;
  readonly atMs: number;
}

const MIN_REPEAT_INTERVAL_MS = 600_000;
const MAX_REMEMBERED_EVENTS = 1_000;
/**
 * The bucket sizes. An empty bucket refills in REFILL_SECONDS, so one namespace, even with thousands of warnings, can
 * use only half of the global rate.
 */
const NAMESPACE_BURST = 50;
const GLOBAL_BURST = 100;
const REFILL_SECONDS = 10;

export const initialEventLimiter: EventLimiter = {
  sent: new Map(),
  globalBucket: { tokens: GLOBAL_BURST, atMs: 0 },
  namespaceBuckets: new Map(),
};

/** Returns whether this warning may be sent now (`admitted`), and the limiter's new state (`limit`). */
export function admitEvent(
  limiter: EventLimiter,
  warning: Warning,
  now: number,
): { readonly limit: EventLimiter; readonly admitted: boolean } {
  const { namespace, uid } = warning.meta;
  const globalBucket = refill(limiter.globalBucket, GLOBAL_BURST, now);
  const namespaceBucket = refill(
    limiter.namespaceBuckets.get(namespace) ?? { tokens: NAMESPACE_BURST, atMs: now },
    NAMESPACE_BURST,
    now,
  );
  // The key has the message truncated as in the event, because the full text can be as long as a Service's annotations.
  const key = `${uid} ${warning.reason} ${truncateToBytes(warning.message, NOTE_MAX_BYTES)}`;
  const last = limiter.sent.get(key);
  const repeated = last !== undefined && now - last < MIN_REPEAT_INTERVAL_MS;
  if (repeated || globalBucket.tokens < 1 || namespaceBucket.tokens < 1) return { limit: limiter, admitted: false };
  const kept = [...limiter.sent]
    .filter(([other, sentMs]) => other !== key && now - sentMs < MIN_REPEAT_INTERVAL_MS)
    .slice(1 - MAX_REMEMBERED_EVENTS);
  const partlyDrained = [...limiter.namespaceBuckets].filter(
    ([, bucket]) => refill(bucket, NAMESPACE_BURST, now).tokens < NAMESPACE_BURST,
  );
  return {
    limit: {
      sent: new Map([...kept, [key, now]]),
      globalBucket: { ...globalBucket, tokens: globalBucket.tokens - 1 },
      namespaceBuckets: new Map([
        ...partlyDrained,
        [namespace, { ...namespaceBucket, tokens: namespaceBucket.tokens - 1 }],
      ]),
    },
    admitted: true,
  };
}

function refill({ tokens, atMs }: TokenBucket, burst: number, now: number): TokenBucket {
  return { tokens: Math.min(burst, tokens + ((now - atMs) / 1000) * (burst / REFILL_SECONDS)), atMs: now };
}

/** Cluster-scoped objects have their events in the namespace `default`, as in Kubernetes itself. */
export function eventNamespace(warning: Warning): string {
  return warning.meta.namespace === "" ? "default" : warning.meta.namespace;
}

/**
 * The patch that records a repetition in the existing event (events.k8s.io/v1 EventSeries): the count and the latest
 * time.
 */
export function seriesJson(event: Json, nowText: string): Json {
  const count = asInteger(fields(fields(event)["series"])["count"]) ?? 1;
  return { series: { count: count + 1, lastObservedTime: microTime(Date.parse(nowText)) } };
}

/** Builds a new event. `nowText` is the time in RFC 3339 format, and `instance` identifies this controller process. */
export function eventJson(
  warning: Warning,
  options: { readonly name: string; readonly nowText: string; readonly instance: string },
): Json {
  const { kind, apiVersion, meta } = warning;
  return {
    apiVersion: "events.k8s.io/v1",
    kind: "Event",
    metadata: { name: options.name, namespace: eventNamespace(warning) },
    eventTime: microTime(Date.parse(options.nowText)),
    type: "Warning",
    reason: warning.reason,
    action: warning.action,
    note: truncateToBytes(warning.message, NOTE_MAX_BYTES),
    reportingController: "berth.dev/controller",
    reportingInstance: options.instance,
    regarding: {
      kind,
      apiVersion,
      name: meta.name,
      namespace: meta.namespace,
      uid: meta.uid,
      resourceVersion: meta.resourceVersion,
    },
  };
}
