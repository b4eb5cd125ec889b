/**
 * For how long two nodes that hear each other may answer for one address, by what has happened. The words are those
 * of the tables in docs/election.md (double-bound.test.ts looks them up there), and the times come from them, never from what was observed.
 */
import type { Bound } from "./bound.ts";

export interface Occasion {
  /** Something in the run has been broken of late. */
  readonly isBroken: boolean;
  /** The record says who hands over, or one of the two leaves. */
  readonly isHandOver: boolean;
  /** Frames get lost, or did a moment ago. */
  readonly isLossy: boolean;
  /** For so long, counted from then on, the main thread of one of the two has stood still, and its worker has decided alone. */
  readonly stuckMs: number;
  /** So late are the watches, more than those of a server that does well, or they bring a store that was put back. */
  readonly lateMs: number;
}

// Promises, so they do not come from the code that must keep them.

/** Five rounds of announcements, so far apart. */
const ROUND_MS = 1_100;
/** A node that is gone is probed this often. */
const PROBE_MS = 1_000;
/** Rule Y: a read decides within this. */
const READ_MS = 200;
/** The worker waits so long for its main thread, and so long an address is new to it. */
const WORKER_MS = 50;
const NEW_MS = 1_500;

const HEALTHY: Bound = {
  name: "healthy",
  ms: 0,
  says: "Two nodes that hear each other never answer at once in a healthy network",
};
const OVERLAP: Bound = {
  name: "hand-over or fault",
  // The longest case: a paused node resumes, is probed, hears the holder, and cannot read the record.
  ms: PROBE_MS + READ_MS,
  says: "during a hand-over or after a fault | 1.2 s",
};

/** On top of it. */
const LOSSY: Bound = {
  name: "with losses",
  // An announcement is two frames; that none of two rounds comes through is one time in six hundred.
  ms: 2 * ROUND_MS,
  says: "added where frames get lost | 2.2 s",
};
const LATE: Bound = {
  name: "with late watches",
  // As late as they are.
  ms: 0,
  says: "added where watches are late, or the store was put back | as late as they are",
};
const STUCK: Bound = {
  name: "by the worker alone",
  // No longer than the main thread stands still: after that it decides by what it was told.
  ms: WORKER_MS + NEW_MS + ROUND_MS,
  says: "added while the main thread of one stands still | 2.65 s",
};

export const BOUNDS: readonly Bound[] = [HEALTHY, OVERLAP, LOSSY, LATE, STUCK];

export function boundOf(occasion: Occasion): { readonly name: string; readonly ms: number } {
  if (!occasion.isBroken && !occasion.isHandOver) return HEALTHY;
  const { isLossy, lateMs, stuckMs } = occasion;
  const late = lateMs > 0 ? [{ ...LATE, ms: lateMs }] : [];
  const stuck = stuckMs > 0 ? [{ ...STUCK, ms: Math.min(STUCK.ms, stuckMs) }] : [];
  const more = [...(isLossy ? [LOSSY] : []), ...late, ...stuck];
  return {
    name: [OVERLAP, ...more].map(({ name }) => name).join(", "),
    ms: [OVERLAP, ...more].reduce((sum, { ms }) => sum + ms, 0),
  };
}
