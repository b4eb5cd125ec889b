/** Limits the rate of Warning events. The same warning is sent at most once in ten minutes. */

import { NOTE_MAX_BYTES, truncateToBytes } from "../../lib/model/text.ts";
import { createTokenBucket, refill, spendTokens, type TokenBucket } from "../../lib/rate/token-bucket.ts";
import type { Warning } from "./warning.ts";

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
  globalBucket: createTokenBucket(GLOBAL_BURST / REFILL_SECONDS, GLOBAL_BURST, 0),
  namespaceBuckets: new Map(),
};

/** Returns whether this warning may be sent now, and the limiter's new state. */
export function admitEvent(
  limiter: EventLimiter,
  warning: Warning,
  now: number,
): { readonly limiter: EventLimiter; readonly admitted: boolean } {
  const { namespace, uid } = warning.meta;
  const globalBucket = refill(limiter.globalBucket, now);
  const fullBucket = createTokenBucket(NAMESPACE_BURST / REFILL_SECONDS, NAMESPACE_BURST, now);
  const namespaceBucket = refill(limiter.namespaceBuckets.get(namespace) ?? fullBucket, now);
  // The key has the message truncated as in the event, because the full text can be as long as a Service's annotations.
  const key = `${uid} ${warning.reason} ${truncateToBytes(warning.message, NOTE_MAX_BYTES)}`;
  const last = limiter.sent.get(key);
  const repeated = last !== undefined && now - last < MIN_REPEAT_INTERVAL_MS;
  if (repeated || globalBucket.tokens < 1 || namespaceBucket.tokens < 1) return { limiter, admitted: false };
  const kept = [...limiter.sent]
    .filter(([other, sentMs]) => other !== key && now - sentMs < MIN_REPEAT_INTERVAL_MS)
    .slice(1 - MAX_REMEMBERED_EVENTS);
  const partlyDrained = [...limiter.namespaceBuckets].filter(
    ([, bucket]) => refill(bucket, now).tokens < NAMESPACE_BURST,
  );
  return {
    limiter: {
      sent: new Map([...kept, [key, now]]),
      globalBucket: spendTokens(globalBucket, 1),
      namespaceBuckets: new Map([...partlyDrained, [namespace, spendTokens(namespaceBucket, 1)]]),
    },
    admitted: true,
  };
}
