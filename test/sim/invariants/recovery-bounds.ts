/**
 * How soon after all faults are cleared an address that has a candidate must be announced again. The bound depends on
 * the state of the recorded holder, and is quoted from docs/architecture.md.
 */
import { type Bound, type BoundCase, findCase, TRUST_ANNOUNCEMENT_MS } from "./bound.ts";

export interface RecoveryConditions {
  /** The process that the holder record names is running and acts for its node. */
  readonly isHolderRunning: boolean;
  /**
   * Another process, which has been running for a while, has received a reply from the holder's node for some address.
   */
  readonly isMonitored: boolean;
  /**
   * That process also saw a third node announce this address, recently enough that it still trusts the announcement.
   */
  readonly wasAnnounced: boolean;
  /** The number of candidates that rank before the last one. */
  readonly earlierCandidates: number;
  /** etcd was restored from a backup so recently that the Leases are being evaluated again. */
  readonly wasRestored: boolean;
  /** The speakers' setting. */
  readonly leaseSeconds: number;
}

// These are documented guarantees, so they are deliberately not imported from the code under test.

/** A Lease expires when it has not been renewed for this long, counted from the observer's own renewal. */
const LEASE_MS = 10_000;
/** An API call made before the outage times out after this. Only then does the speaker renew its own Lease. */
const CALL_MS = 2_000;
/** The interval between Lease renewals. The next renewal reveals that etcd was restored. */
const RENEWAL_MS = 3_000;
/** The time for the three probes that precede a claim. */
const PROBE_MS = 300;
/** A speaker whose probe got a reply from a peer probes again after this. */
const PROBE_RETRY_MS = 2_000;
/** The delay between one candidate's turn and the next. */
const RANK_DELAY_MS = 1_000;
/** The time that an unresponsive speaker is given to come back. */
const RESTART_GRACE_MS = 2_000;
/** The failure detector finds an unresponsive speaker within this time. */
const DETECTION_MS = 1_000;

/** Only the Lease and its renewal interval scale with `leaseSeconds`. The quotes apply to the default. */
const casesFor = (leaseSeconds: number): readonly BoundCase<RecoveryConditions>[] => [
  {
    name: "etcd restored",
    applies: ({ wasRestored }) => wasRestored,
    ms: ((RENEWAL_MS + LEASE_MS) * leaseSeconds) / 10,
    docsQuote: "etcd was restored from a backup | 13 s",
  },
  {
    name: "the recorded process runs",
    applies: ({ isHolderRunning }) => isHolderRunning,
    // It withdrew because another node replied to its probe, and now probes again.
    ms: PROBE_RETRY_MS + PROBE_MS,
    docsQuote: "The holder's speaker process is still running | 2.3 s",
  },
  {
    name: "another announcer trusted",
    applies: ({ isMonitored, wasAnnounced }) => isMonitored && wasAnnounced,
    ms: TRUST_ANNOUNCEMENT_MS + PROBE_MS,
    docsQuote: "another node had recently announced the address | 5.3 s",
  },
  {
    name: "speaker unresponsive",
    applies: ({ isMonitored }) => isMonitored,
    ms: DETECTION_MS + RESTART_GRACE_MS,
    docsQuote: "Probes find the holder's speaker unresponsive | 3 s",
  },
  {
    name: "Lease expiry",
    applies: () => true,
    ms: CALL_MS + (LEASE_MS * leaseSeconds) / 10 + PROBE_MS,
    docsQuote: "the holder's Lease must expire | 12.3 s, plus 1 s per candidate ranked above the new holder",
  },
];

export const RECOVERY_BOUNDS: readonly Bound[] = casesFor(10);

export function recoveryBoundFor(conditions: RecoveryConditions): Bound {
  const found = findCase(casesFor(conditions.leaseSeconds), conditions);
  return found.name === "Lease expiry"
    ? { ...found, ms: found.ms + conditions.earlierCandidates * RANK_DELAY_MS }
    : found;
}
