/** An immutable token bucket. Times are monotonic milliseconds. */
export interface TokenBucket {
  readonly tokensPerSecond: number;
  /** The capacity: how many tokens may be spent at once after an idle period. */
  readonly burst: number;
  readonly tokens: number;
  readonly refilledMs: number;
}

/** A full bucket. */
export function createTokenBucket(tokensPerSecond: number, burst: number, now: number): TokenBucket {
  return { tokensPerSecond, burst, tokens: burst, refilledMs: now };
}

/** Adds the tokens earned up to `now`. Adds none if the clock went backwards. */
export function refill(bucket: TokenBucket, now: number): TokenBucket {
  const gained = (Math.max(0, now - bucket.refilledMs) * bucket.tokensPerSecond) / 1000;
  return { ...bucket, tokens: Math.min(bucket.burst, bucket.tokens + gained), refilledMs: now };
}

/** The balance may go negative. */
export function spendTokens(bucket: TokenBucket, count: number): TokenBucket {
  return { ...bucket, tokens: bucket.tokens - count };
}

/** When the bucket will hold `count` tokens, or a full burst if that is less. */
export function tokensAvailableAt(bucket: TokenBucket, count: number): number {
  const missing = Math.min(count, bucket.burst) - bucket.tokens;
  return missing <= 0 ? bucket.refilledMs : bucket.refilledMs + (missing * 1000) / bucket.tokensPerSecond;
}
