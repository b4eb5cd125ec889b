/** Milliseconds; each with the section of the rules that it comes from. */
export const TIMES = {
  /** A successor starts at once; the predecessor yields when it hears it, at the latest after this (section 8). */
  handOverTimeoutMs: 1_000,
  /**
   * A successor has no more on its way to it than it announces in so long, at the pace of the announcer: all of it must be heard
   * within the second of each hand-over (section 8). Whoever must wait looks again after half of it.
   */
  announceBudgetMs: 200,
  /** Successors that have seen in the Lease that a node leaves are heard within this; what is left then it hands over itself (F5). */
  leavingGraceMs: 1_000,
  /**
   * Rounds of a node that leaves may be under way for so long after somebody has begun in its place: the last of a lot is announced at
   * the end of `lotMs`, and only then the other can hear it. Less, and both fall silent. And of two that have taken the same from a lost
   * node: beside the time that all their announcements take (section 5).
   */
  inFlightGraceMs: 400,
  /** A successor that was not heard is passed over for so long (section 8). */
  skipNodeMs: 30_000,
  /** What each rank waits more than the one before it, while the Lease is the only detector. */
  leaseRankDelayMs: 1_000,
  /** The same when the wire has found the holder gone: each rank announces so much later (section 5). */
  detectorRankDelayMs: 100,
  /** A silent speaker on a node that answers is given so long to come back: its kernel still forwards (section 5). */
  speakerRestartGraceMs: 2_000,
  /** A record so young whose holder was not heard yet is not judged by the wire (E2). */
  newRecordGraceMs: 1_000,
  /** Another node was heard announcing: so long it is believed before the wire is asked, since it may have died as well. Its five rounds are over by then. */
  trustAnnouncementMs: 5_000,
  /** A peer that finds this node gone, and is gone for it, is left alone for so long where nobody else could take from it; doubled up to the maximum. */
  brokenPathBackoffMs: 30_000,
  brokenPathBackoffMaxMs: 3_600_000,
  /** Such a peer has not answered for so long, though its Lease is renewed: an operator is told that the path is broken. */
  brokenPathReportMs: 5_000,
  /** First claims wait so long after the process began to act, so that speakers that start together share the addresses. */
  startupSettleMs: 2_000,
  /** A GET that is to confirm a holder against a peer's announcement (section 7). */
  confirmReadMs: 200,
  /** Without the API a former holder comes back after (rank + 1) times this, probing first (section 7). */
  resumeRankDelayMs: 100,
  /** The holder's API connection alone is lost: ask again. */
  cutOffRetryMs: 3_000,
  /** A known peer answers for an address that has another record: look again. */
  peerRetryMs: 2_000,
  /** A foreign host has the address of a first use: doubled up to the maximum. */
  conflictRetryMs: 5_000,
  conflictRetryMaxMs: 60_000,
  /** A write or read failed: doubled up to the maximum. */
  apiRetryMs: 500,
  apiRetryMaxMs: 5_000,
  /**
   * The worker answers every probe, and paces their questions: those of 1,000 addresses take 6 s. A probe that is given up before
   * its turn is asked again behind all others, for ever; so this is only for an answer that was lost.
   */
  probeTimeoutMs: 60_000,
  /** Peers that ask on the wire make the one that answers read its record, once in this time. */
  peerProbeReadIntervalMs: 5_000,
  /** RFC 5227 section 2.4 (c), DEFEND_INTERVAL. */
  defendIntervalMs: 10_000,
  /** A host that comes up says so two or three times, over two seconds: RFC 5227 section 2.3 (ANNOUNCE_NUM, ANNOUNCE_INTERVAL), RFC 4861 section 7.2.6. */
  defendDelayMs: 2_500,
  /** A foreign host not heard for so long is no conflict any more. */
  conflictExpiryMs: 60_000,
  /** Nobody could answer for so long: a host that takes an address by the rules asks for it for 4 s (RFC 5227 section 2.1, PROBE_WAIT to ANNOUNCE_WAIT). */
  probeAfterIdleMs: 5_000,
  /** An address that nobody can hold is asked for so often; one that a foreign host uses every `conflictRetryMaxMs`. */
  unheldProbeIntervalMs: 600_000,
  /** A condition that did not show on the object, or did not stay there, is posted again. */
  conditionRewriteMs: 30_000,
  /** For so long after a stop what the watch shows counts as a backlog. */
  stallBacklogMs: 1_000,
  /**
   * A move by choice waits so long, doubled for each one of late up to the maximum; they are forgotten after that time without one (E13). That is
   * more than the maximum, or a node that fails once an hour would move its addresses twice an hour for ever.
   */
  voluntaryBackoffMs: 30_000,
  voluntaryBackoffMaxMs: 3_600_000,
  voluntaryBackoffResetMs: 7_200_000,
  /** A lost uplink may be everybody's, which the others' Leases show a moment later. */
  faultSettleMs: 3_000,
  /** A successor that cannot hold the address leaves its predecessor the time to take it back. */
  declineDelayMs: 1_500,
} as const;
