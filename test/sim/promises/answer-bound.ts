/**
 * How soon after all faults are cleared an address that has a candidate must be announced again. The bound depends on
 * the state of the recorded holder, and is quoted from docs/election.md.
 */
import { BELIEVED_MS, type Bound, type Case, caseOf } from "./bound.ts";

export interface Healing {
  /** The process that the holder record names is running and acts for its node. */
  readonly isThere: boolean;
  /**
   * Another process, which has been running for a while, has received a reply from the holder's node for some address.
   */
  readonly isWatched: boolean;
  /**
   * That process also saw a third node announce this address, recently enough that it still trusts the announcement.
   */
  readonly wasAnnounced: boolean;
  /** The number of candidates that rank before the last one. */
  readonly turns: number;
  /** etcd was restored from a backup so recently that the Leases are being evaluated again. */
  readonly isPutBack: boolean;
}

// These are documented guarantees, so they are deliberately not imported from the code under test.

/** A Lease expires when it has not been renewed for this long, counted from the observer's own renewal. */
const LEASE_MS = 10_000;
/** An API call made before the outage times out after this. Only then does the speaker renew its own Lease. */
const CALL_MS = 2_000;
/** The interval between Lease renewals. The next renewal reveals that etcd was restored. */
const RENEWAL_MS = 3_000;
/** The time for the three probes that precede a claim. */
const ASK_MS = 300;
/** A speaker whose probe got a reply from a peer probes again after this. */
const AGAIN_MS = 2_000;
/** The delay between one candidate's turn and the next. */
const TURN_MS = 1_000;
/** The time that an unresponsive speaker is given to come back. */
const SILENT_MS = 2_000;
/** The failure detector finds an unresponsive speaker within this time. */
const FOUND_MS = 1_000;

const CASES: readonly Case<Healing>[] = [
  {
    name: "etcd restored",
    holds: ({ isPutBack }) => isPutBack,
    ms: RENEWAL_MS + LEASE_MS,
    says: "the API server's store was put back | 13 s",
  },
  {
    name: "the recorded process runs",
    holds: ({ isThere }) => isThere,
    // It withdrew because another node replied to its probe, and now probes again.
    ms: AGAIN_MS + ASK_MS,
    says: "the recorded process runs | 2.3 s",
  },
  {
    name: "another announcer trusted",
    holds: ({ isWatched, wasAnnounced }) => isWatched && wasAnnounced,
    ms: BELIEVED_MS + ASK_MS,
    says: "another node had announced the address | 5.3 s",
  },
  {
    name: "speaker unresponsive",
    holds: ({ isWatched }) => isWatched,
    ms: FOUND_MS + SILENT_MS,
    says: "the wire finds the holder's speaker silent | 3 s",
  },
  {
    name: "Lease expiry",
    holds: () => true,
    ms: CALL_MS + LEASE_MS + ASK_MS,
    says: "only the Lease can tell | 12.3 s, and 1 s for each earlier candidate",
  },
];

export const ANSWER_BOUNDS: readonly Bound[] = CASES;

export function answerBoundOf(healing: Healing): Bound {
  const found = caseOf(CASES, healing);
  return found.name === "Lease expiry" ? { ...found, ms: found.ms + healing.turns * TURN_MS } : found;
}
