/** Delays between attempts. `random` is a number in [0, 1) that the caller draws, so these functions are pure. */

export interface Backoff {
  readonly minMs: number;
  readonly maxMs: number;
}

/** `minMs`, doubled once for each earlier attempt, up to `maxMs`. */
export function backoffMs({ minMs, maxMs }: Backoff, earlierAttempts: number): number {
  return Math.min(maxMs, minMs * 2 ** earlierAttempts);
}

/** A random 50% to 100% of `backoffMs`, so that clients that failed together do not retry together. */
export function jitteredBackoffMs(backoff: Backoff, earlierAttempts: number, random: number): number {
  return backoffMs(backoff, earlierAttempts) * (0.5 + random / 2);
}

/** Shortens or lengthens the interval by up to `fraction` of itself. The average stays the same. */
export function addJitter(intervalMs: number, fraction: number, random: number): number {
  return intervalMs * (1 + fraction * (2 * random - 1));
}
