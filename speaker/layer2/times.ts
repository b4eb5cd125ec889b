/**
 * The timeouts and delays, in milliseconds, of the election that chooses which node announces an address.
 *
 * - Holder: the node that announces the address. "The record" is `VirtualIP.status.holder`, which names it.
 * - Candidates: the nodes that may become the holder, best first. A node's rank is its position among them.
 * - Hand-over: a planned move from the holder to a successor. To withdraw is to stop announcing.
 * - Leaving: a node that is shutting down, and has marked its Lease to say so.
 * - Failure detector: probes the peers (other nodes) by ARP and NDP, and declares failed those that do not reply.
 * - Speaker: Berth's process on each node.
 * - Foreign host: a host outside the cluster.
 */
export const TIMES = {
  /**
   * In a hand-over the previous holder withdraws when it sees the successor announce, or after this time at the latest.
   */
  handOverTimeoutMs: 1_000,
  /**
   * A successor is handed no more addresses at once than it can announce in this time, at its limit of 1,000 frames a
   * second, so that each announcement is seen within the hand-over timeout. Addresses that must wait retry after half
   * this time.
   */
  announceBudgetMs: 200,
  /**
   * Time for successors to take over after a Lease is marked as leaving. The leaving node then hands over the rest
   * itself.
   */
  leavingGraceMs: 1_000,
  /**
   * How long a successor that has taken over ignores the leaving node's announcements. The successor's own announcement
   * may go out up to `announceBudgetMs` later, and the leaving node keeps announcing until it sees that. With a shorter
   * time, both nodes would see the other's announcement and withdraw. When two nodes take over from the same failed
   * holder, the higher-ranked one ignores the other for this long, plus the time needed to send its own announcements.
   */
  inFlightGraceMs: 400,
  /** How long a successor that failed to announce is skipped. */
  skipNodeMs: 30_000,
  /** The delay per rank before taking an address that has no holder, or whose holder's Lease shows a failure. */
  leaseRankDelayMs: 1_000,
  /** The delay per rank after the failure detector has declared the holder failed. */
  detectorRankDelayMs: 100,
  /** Time for an unresponsive speaker to recover if its node still replies. The kernel keeps forwarding meanwhile. */
  speakerRestartGraceMs: 2_000,
  /**
   * A new holder has this long to start announcing. The failure detector does not probe it for the address before then,
   * unless it has been seen announcing.
   */
  newRecordGraceMs: 1_000,
  /**
   * How long a node that announced the address is assumed to hold it, although the record does not name it. After that
   * the address is probed, in case that node has failed too. An announcement is repeated for 4.4 s, so it is over by
   * then.
   */
  trustAnnouncementMs: 5_000,
  /**
   * When two running nodes cannot reach each other (a broken path) and no third can take over, how long one waits
   * before taking addresses from the other. Doubles up to the maximum.
   */
  brokenPathBackoffMs: 30_000,
  brokenPathBackoffMaxMs: 3_600_000,
  /** A broken path is reported once the peer has not replied for this long while still renewing its Lease. */
  brokenPathReportMs: 5_000,
  /**
   * How long a new speaker waits before taking addresses that have no holder, so that speakers that start together
   * share them.
   */
  startupSettleMs: 2_000,
  /**
   * When a peer announces an address that this node holds, this node rereads the record. It withdraws unless the read
   * shows within this time that it is still the holder.
   */
  confirmReadMs: 200,
  /** Without the API server, a holder that withdrew probes and resumes after (rank + 1) times this delay. */
  resumeRankDelayMs: 100,
  /** The interval between probes of a holder that still replies although it has stopped renewing its Lease. */
  cutOffRetryMs: 3_000,
  /** The retry delay when a peer that the record does not name replies for the address. */
  peerRetryMs: 2_000,
  /** The retry delay when a foreign host uses an address before its first announcement. Doubles up to the maximum. */
  conflictRetryMs: 5_000,
  conflictRetryMaxMs: 60_000,
  /** The retry delay after a failed write or read. Doubles up to the maximum. */
  apiRetryMs: 500,
  apiRetryMaxMs: 5_000,
  /**
   * Only guards against a lost result. The thread that sends probes reports on every one, but rate-limits them, so
   * 1,000 addresses take 6 s. With a short timeout, a probe would expire before its turn and rejoin the back of the
   * queue forever.
   */
  probeTimeoutMs: 60_000,
  /** Probes from peers make the holder read its record at most once in this interval. */
  peerProbeReadIntervalMs: 5_000,
  /**
   * The minimum time between announcements that defend an address against a foreign host: RFC 5227 section 2.4 (c),
   * DEFEND_INTERVAL.
   */
  defendIntervalMs: 10_000,
  /**
   * The delay before that defence, so that it comes after the foreign host's last announcement. A starting host
   * announces itself two or three times over two seconds: RFC 5227 section 2.3 (ANNOUNCE_NUM, ANNOUNCE_INTERVAL), RFC
   * 4861 section 7.2.6.
   */
  defendDelayMs: 2_500,
  /** A conflict ends when the foreign host has not been seen for this long. */
  conflictExpiryMs: 60_000,
  /**
   * An address that was unannounced for this long is probed before it is announced again. A compliant host needs 4 s to
   * claim an address (RFC 5227 section 2.1, PROBE_WAIT to ANNOUNCE_WAIT).
   */
  probeAfterIdleMs: 5_000,
  /**
   * The probe interval for an address without candidates. While a foreign host uses it, `conflictRetryMaxMs` applies
   * instead.
   */
  unheldProbeIntervalMs: 600_000,
  /** A condition that did not appear on the object, or was overwritten, is written again after this time. */
  conditionRewriteMs: 30_000,
  /** For this long after this process has stalled, watch events are treated as possibly out of date. */
  stallBacklogMs: 1_000,
  /**
   * The delay before a voluntary move, in which a holder that could keep the address hands it over: because the pool
   * prefers another node, or because its own node has a network fault. The delay doubles with each recent move up to
   * the maximum, and resets after a period without one. That period exceeds the maximum. Otherwise the delay would keep
   * resetting for a preferred node that fails once an hour, and its addresses would move away and back every hour
   * forever.
   */
  voluntaryBackoffMs: 30_000,
  voluntaryBackoffMaxMs: 3_600_000,
  voluntaryBackoffResetMs: 7_200_000,
  /**
   * The delay before a holder hands over because of a network fault, such as a gateway that stops replying. The fault
   * may affect all nodes, which their Leases show a moment later, and a move would then be pointless.
   */
  faultSettleMs: 3_000,
  /** A successor that cannot hold the address waits this long, so that the previous holder can take it back. */
  declineDelayMs: 1_500,
} as const;
