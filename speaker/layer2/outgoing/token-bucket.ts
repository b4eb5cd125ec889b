/** An immutable token bucket that limits the rate at which frames are sent. */
export interface TokenBucket {
  readonly framesPerSecond: number;
  /**
   * Frames that may be sent at once after an idle period. Kept small, so that a switch never sees a broadcast storm.
   */
  readonly burst: number;
  readonly tokens: number;
  readonly refilledMs: number;
}

export function createTokenBucket(framesPerSecond: number, burst: number, now: number): TokenBucket {
  return { framesPerSecond, burst, tokens: burst, refilledMs: now };
}

/** Adds the tokens earned up to `now`. Adds none if the clock went backwards. */
export function refill(bucket: TokenBucket, now: number): TokenBucket {
  const gained = (Math.max(0, now - bucket.refilledMs) * bucket.framesPerSecond) / 1000;
  return { ...bucket, tokens: Math.min(bucket.burst, bucket.tokens + gained), refilledMs: now };
}

export function spendTokens(bucket: TokenBucket, frames: number): TokenBucket {
  return { ...bucket, tokens: bucket.tokens - frames };
}

/**
 * When the bucket will hold enough tokens for `frames`, or for a full burst if that is less. Same clock as
 * `refilledMs`.
 */
export function tokensAvailableAt(bucket: TokenBucket, frames: number): number {
  const missing = Math.min(frames, bucket.burst) - bucket.tokens;
  return missing <= 0 ? bucket.refilledMs : bucket.refilledMs + (missing * 1000) / bucket.framesPerSecond;
}
