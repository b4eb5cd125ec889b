/** A token bucket as a plain value: how many frames may leave now, and when the next may. */
export interface TokenBucket {
  readonly framesPerSecond: number;
  /** Frames that may leave at once after a rest; small, so that a round never looks like a storm to a switch. */
  readonly burst: number;
  readonly tokens: number;
  readonly refilledMs: number;
}

export function createTokenBucket(framesPerSecond: number, burst: number, now: number): TokenBucket {
  return { framesPerSecond, burst, tokens: burst, refilledMs: now };
}

/** The same bucket at `now`. A clock that went back adds nothing. */
export function refill(bucket: TokenBucket, now: number): TokenBucket {
  const gained = (Math.max(0, now - bucket.refilledMs) * bucket.framesPerSecond) / 1000;
  return { ...bucket, tokens: Math.min(bucket.burst, bucket.tokens + gained), refilledMs: now };
}

export function spendTokens(bucket: TokenBucket, frames: number): TokenBucket {
  return { ...bucket, tokens: bucket.tokens - frames };
}

/** When `frames` tokens (at most a burst) will be there, in the time of `atMs`. */
export function tokensAvailableAt(bucket: TokenBucket, frames: number): number {
  const missing = Math.min(frames, bucket.burst) - bucket.tokens;
  return missing <= 0 ? bucket.refilledMs : bucket.refilledMs + (missing * 1000) / bucket.framesPerSecond;
}
