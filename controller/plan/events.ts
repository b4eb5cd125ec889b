/** Warnings for the owners of Services and pools (events.k8s.io/v1). Never for success, never the same one twice in ten minutes. */
import { asInteger, fields, type Json } from "../../lib/model/decode.ts";
import type { ObjectMeta } from "../../lib/model/meta.ts";
import { microTime, NOTE_MAX_BYTES, truncateToBytes } from "../../lib/model/text.ts";

export interface Warning {
  readonly kind: "Service" | "IPPool";
  readonly apiVersion: string;
  readonly meta: ObjectMeta;
  readonly reason: string;
  /** What Berth was doing: part of the events API. */
  readonly action: "AssignAddress" | "ReadPool";
  readonly message: string;
}

export interface EventLimiter {
  /** When a warning was last sent, by object and text. BOUNDED by REMEMBERED_MAX. */
  readonly sent: ReadonlyMap<string, number>;
  readonly globalBucket: TokenBucket;
  /** By namespace, but for those that may send as many as ever. BOUNDED by what `all` lets through until one is full again. */
  readonly namespaceBuckets: ReadonlyMap<string, TokenBucket>;
}

/** How many may be sent at once, and when that was. */
interface TokenBucket {
  readonly tokens: number;
  readonly atMs: number;
}

const MIN_REPEAT_INTERVAL_MS = 600_000;
const MAX_REMEMBERED_EVENTS = 1_000;
/** At once; an empty bucket is full again after FULL_SECONDS. A namespace with thousands of warnings leaves others as many. */
const NAMESPACE_BURST = 50;
const GLOBAL_BURST = 100;
const REFILL_SECONDS = 10;

export const initialEventLimiter: EventLimiter = {
  sent: new Map(),
  globalBucket: { tokens: GLOBAL_BURST, atMs: 0 },
  namespaceBuckets: new Map(),
};

/** Whether this warning may be sent now, and the state after it. */
export function admitEvent(
  limit: EventLimiter,
  warning: Warning,
  now: number,
): { readonly limit: EventLimiter; readonly admitted: boolean } {
  const { namespace, uid } = warning.meta;
  const globalBucket = refill(limit.globalBucket, GLOBAL_BURST, now);
  const namespaceBucket = refill(
    limit.namespaceBuckets.get(namespace) ?? { tokens: NAMESPACE_BURST, atMs: now },
    NAMESPACE_BURST,
    now,
  );
  // As it is sent: a message can be as long as the annotations of a Service.
  const key = `${uid} ${warning.reason} ${truncateToBytes(warning.message, NOTE_MAX_BYTES)}`;
  const last = limit.sent.get(key);
  const repeated = last !== undefined && now - last < MIN_REPEAT_INTERVAL_MS;
  if (repeated || globalBucket.tokens < 1 || namespaceBucket.tokens < 1) return { limit, admitted: false };
  const kept = [...limit.sent]
    .filter(([other, sentMs]) => other !== key && now - sentMs < MIN_REPEAT_INTERVAL_MS)
    .slice(1 - MAX_REMEMBERED_EVENTS);
  const partlyDrained = [...limit.namespaceBuckets].filter(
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

/** What is told again stands in the same event (events.k8s.io/v1 EventSeries): how often until now, and when last. */
export function seriesJson(event: Json, nowText: string): Json {
  const count = asInteger(fields(fields(event)["series"])["count"]) ?? 1;
  return { series: { count: count + 1, lastObservedTime: microTime(Date.parse(nowText)) } };
}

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
