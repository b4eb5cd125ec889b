/**
 * What a benchmark speaker records about itself, and the figures derived from that. Times are `Date.now()` divided by
 * the slowdown.
 */

export interface SpeakerHistory {
  /** When each Lease renewal was confirmed. */
  readonly renewedMs: number[];
  /** Each time from which all watches were open and stayed so for a while. */
  readonly watchingMs: number[];
  /** Including watches and failed requests. */
  requests: number;
  /** Lease requests that got no response. */
  timeouts: number;
  isInLayer2: boolean;
}

/** The first time after `sinceMs`, in seconds from then. Undefined if there is none. */
export function secondsUntilFirst(timesMs: readonly number[], sinceMs: number): number | undefined {
  const first = timesMs.find((time) => time > sinceMs);
  return first === undefined ? undefined : (first - sinceMs) / 1_000;
}

/** The longest interval between renewals that ends after `fromMs`, including the unfinished one at `toMs`. */
export function longestGapSeconds(renewedMs: readonly number[], fromMs: number, toMs: number): number {
  const times = [...renewedMs.filter((time) => time <= toMs), toMs];
  return Math.max(...times.map((time, at) => (time > fromMs ? time - (times[at - 1] ?? fromMs) : 0))) / 1_000;
}
