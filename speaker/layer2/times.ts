/** The election's timeouts and delays, in milliseconds. */
export const TIMES = {
  /**
   * In a hand-over the previous holder withdraws when it sees the successor announce, or after this time at the latest.
   */
  handOverTimeoutMs: 1_000,
  /**
   * Limits how many addresses a holder hands to one successor at once. The successor sends at most 1,000 frames a
   * second, and must be able to announce all those addresses in this time. The holder then sees each announcement
   * within the hand-over timeout. It retries the remaining addresses after half this time.
   */
  announceBudgetMs: 200,
  /**
   * After marking its Lease as leaving, a node gives the other nodes this long to take its addresses. It then hands
   * over the remaining ones itself.
   */
  leavingGraceMs: 1_000,
  /**
   * How long a successor that has taken over ignores the leaving node's announcements. The successor's own announcement
   * may go out up to `announceBudgetMs` later, and the leaving node keeps announcing until it receives that
   * announcement. With a shorter time, both nodes would see the other's announcement and withdraw.
   *
   * Also used when two nodes take over from the same failed holder. The higher-ranked node ignores the other for this
   * long, plus the time that it needs to send its own announcements.
   */
  inFlightGraceMs: 400,
  /** How long a successor that failed to announce is skipped. */
  skipNodeMs: 30_000,
  /**
   * A candidate waits its rank times this delay before it takes an address that has no holder, or whose holder's Lease
   * shows a failure.
   */
  leaseRankDelayMs: 1_000,
  /** Used instead of `leaseRankDelayMs` when the failure detector has declared the holder failed. */
  detectorRankDelayMs: 100,
  /**
   * If the holder's kernel replies but its speaker does not, the other nodes give the speaker this long to recover. The
   * holder's kernel keeps forwarding traffic meanwhile.
   */
  speakerRestartGraceMs: 2_000,
  /** Used instead if the holder's kubelet has stopped. Nothing can restart the speaker, but it may only have stalled. */
  speakerStallGraceMs: 400,
  /**
   * A new holder has this long to start announcing. The failure detectors of other nodes begin to probe the address
   * after this time, or as soon as they see the holder announce it.
   */
  newRecordGraceMs: 1_000,
  /**
   * If a node announces an address although the record does not name it, the other nodes treat it as the holder for
   * this long. They then probe the address, in case that node has failed too. An announcement is repeated for 4.4 s, so
   * it is over by then.
   */
  trustAnnouncementMs: 5_000,
  /**
   * A path is broken when two running nodes cannot reach each other. If no third node can take over, each of the two
   * waits this long before taking addresses from the other. Doubles up to the maximum.
   */
  brokenPathBackoffMs: 30_000,
  brokenPathBackoffMaxMs: 3_600_000,
  /**
   * A broken path is reported once the peer has not replied for this long while still renewing its Lease. Scales with
   * `leaseSeconds`, so that a dead peer misses a renewal first.
   */
  brokenPathReportMs: 5_000,
  /**
   * How long a new speaker waits before taking addresses that have no holder, so that speakers that start together
   * share them.
   */
  startupSettleMs: 2_000,
  /** How long a deselected holder waits for a newly selected speaker, which must first list all Nodes. */
  joinWaitMs: 10_000,
  /**
   * When a peer announces an address that this node holds, this node rereads the record. It withdraws unless the read
   * shows within this time that it is still the holder.
   */
  confirmReadMs: 200,
  /**
   * Applies when a holder has withdrawn and cannot reach the API server to read the record. It waits (rank + 1) times
   * this delay, probes the address, and resumes announcing if no peer replies.
   */
  resumeRankDelayMs: 100,
  /** The interval between probes of a holder that still replies although it has stopped renewing its Lease. */
  cutOffRetryMs: 3_000,
  /**
   * Used instead of `leaseRankDelayMs` to replace such a holder. Each candidate reads the kubelet's Lease, and later
   * claims the address, only after one of its own probes, so two candidates may differ by two probe intervals.
   */
  cutOffRankDelayMs: 8_000,
  /** The retry delay when a peer that the record does not name replies for the address. */
  peerRetryMs: 2_000,
  /** The retry delay when a probe could not be sent. */
  unsentProbeRetryMs: 1_000,
  /** The retry delay when a foreign host uses an address before its first announcement. Doubles up to the maximum. */
  conflictRetryMs: 5_000,
  conflictRetryMaxMs: 60_000,
  /** The retry delay after a failed write or read. Doubles up to the maximum. */
  apiRetryMs: 500,
  apiRetryMaxMs: 5_000,
  /**
   * How long the election waits for the result of a probe. The worker reports a result for every one, so this timeout
   * only guards against a lost report. It is long because probes are rate-limited: 1,000 addresses take 6 s. With a
   * short timeout, a probe would expire before its turn and rejoin the back of the queue forever.
   */
  probeTimeoutMs: 60_000,
  /** When a peer probes the address, the holder rereads the record, but at most once in this interval. */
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
  /** The delay before the first such probe of a new address, whose endpoints often appear a moment later. */
  newAddressProbeDelayMs: 1_000,
  /** The same for any other address. A node announced it until now, so a foreign host is unlikely to have it yet. */
  withdrawnAddressProbeDelayMs: 60_000,
  /** A condition that did not appear on the object, or was overwritten, is written again after this time. */
  conditionRewriteMs: 30_000,
  /**
   * Missing endpoints are reported after this time. They are briefly missing whenever a Service is created or deleted,
   * and a write at that moment would only make the next write to the VirtualIP wait or fail.
   */
  noEndpointReportMs: 1_000,
  /** For this long after this process has stalled, watch events are treated as possibly out of date. */
  stallBacklogMs: 1_000,
  /**
   * The delay before a voluntary move, in which a holder hands over an address that it could keep. It does so when the
   * pool prefers another node, or when its own node has a network fault.
   *
   * The delay doubles with each recent move up to the maximum, and resets after `voluntaryBackoffResetMs` without a
   * move. The reset time must exceed the maximum. Otherwise the delay would keep resetting for a preferred node that
   * fails once an hour, and its addresses would move away and back every hour forever.
   */
  voluntaryBackoffMs: 30_000,
  voluntaryBackoffMaxMs: 3_600_000,
  voluntaryBackoffResetMs: 7_200_000,
  /**
   * The delay before a holder hands over because of a network fault, such as a gateway that stops replying. The fault
   * may affect all nodes, which their Leases show a moment later, and a move would then be pointless.
   */
  faultSettleMs: 3_000,
  /**
   * If a node is handed an address that it cannot announce, it waits this long before passing the address on. That
   * gives the previous holder time to take the address back.
   */
  declineDelayMs: 1_500,
} as const;
