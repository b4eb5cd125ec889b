/**
 * How long two connected nodes may announce the same address at once, depending on what has happened. The quotes and
 * times come from the tables in docs/architecture.md (bounds.test.ts checks that), never from measurements.
 */
import type { Bound } from "./bound.ts";

export interface OverlapConditions {
  /** There was a fault recently. */
  readonly isBroken: boolean;
  /** The record shows a hand-over, or one of the two nodes is shutting down. */
  readonly isHandOver: boolean;
  /** Frames are being lost, or were a moment ago. */
  readonly isLossy: boolean;
  /**
   * How long the main thread of one of the two nodes was stalled during the overlap, leaving its worker to decide
   * alone.
   */
  readonly stuckMs: number;
  /** How far watches lag beyond those of a healthy API server. Also set after an etcd restore. */
  readonly lateMs: number;
}

// These are documented guarantees, so they are deliberately not imported from the code under test.

/** The interval between the five rounds of announcements. */
const ROUND_MS = 1_100;
/** The interval at which a failed node is probed. */
const PROBE_MS = 500;
/** The allowance for late timers and slow threads on a real node. */
const SCHEDULING_MS = 500;
/** The time that a holder allows for reading the record after it sees a peer announce its address. */
const READ_MS = 200;
/** How long the worker waits for its main thread, and how long it treats an address as new. */
const WORKER_MS = 50;
const NEW_MS = 1_500;

const HEALTHY: Bound = {
  name: "healthy",
  ms: 0,
  docsQuote: "In a healthy network, two connected nodes never announce the same address at once",
};
const OVERLAP: Bound = {
  name: "hand-over or fault",
  // The worst case: a paused or cut-off node returns, is probed, sees the holder announce, and cannot read the record.
  ms: PROBE_MS + READ_MS + SCHEDULING_MS,
  docsQuote: "During a hand-over or after a fault | 1.2 s",
};

/** This bound and the following ones are added to OVERLAP. */
const LOSSY: Bound = {
  name: "with losses",
  // An announcement is two frames. The chance that two whole rounds are lost is one in six hundred.
  ms: 2 * ROUND_MS,
  docsQuote: "If frames are being lost | Add 2.2 s",
};
const LATE: Bound = {
  name: "with late watches",
  // Replaced by the actual watch lag.
  ms: 0,
  docsQuote: "If API watches lag, or etcd was restored from a backup | Add the time that the watches are behind",
};
const STUCK: Bound = {
  name: "with a stalled main thread",
  // Capped at the length of the stall, because the main thread then acts on its queued messages.
  ms: WORKER_MS + NEW_MS + ROUND_MS,
  docsQuote: "If either node's main thread is stalled | Add 2.65 s",
};

export const OVERLAP_BOUNDS: readonly Bound[] = [HEALTHY, OVERLAP, LOSSY, LATE, STUCK];

export function overlapBoundFor(conditions: OverlapConditions): { readonly name: string; readonly ms: number } {
  if (!conditions.isBroken && !conditions.isHandOver) return HEALTHY;
  const { isLossy, lateMs, stuckMs } = conditions;
  const late = lateMs > 0 ? [{ ...LATE, ms: lateMs }] : [];
  const stuck = stuckMs > 0 ? [{ ...STUCK, ms: Math.min(STUCK.ms, stuckMs) }] : [];
  const additions = [...(isLossy ? [LOSSY] : []), ...late, ...stuck];
  return {
    name: [OVERLAP, ...additions].map(({ name }) => name).join(", "),
    ms: [OVERLAP, ...additions].reduce((sum, { ms }) => sum + ms, 0),
  };
}
