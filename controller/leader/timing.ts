/** The leader election's times that scale with `leaseSeconds`. */
import { LEADER_DURATION_SECONDS } from "../../lib/model/leader-lease.ts";
import { scaleToLease } from "../../lib/model/lease-seconds.ts";

interface LeaderTiming {
  /** Another replica takes the Lease once it has been unchanged for this long. */
  readonly durationMs: number;
  /** How often the leader renews the Lease and the other replicas read it. */
  readonly renewMs: number;
  /**
   * The leader stops acting after this long without a renewal. This must be shorter than `durationMs` by more than a
   * timer can fire late.
   */
  readonly deadlineMs: number;
}

/**
 * By default, a dead leader is replaced within 10 s: up to 2 s until a standby reads its last renewal, then 8 s of
 * waiting. If a renewal times out (2 s), its retry still fits within the deadline.
 */
export function leaderTiming(leaseSeconds: number): LeaderTiming {
  return {
    durationMs: scaleToLease(LEADER_DURATION_SECONDS * 1_000, leaseSeconds),
    renewMs: scaleToLease(2_000, leaseSeconds),
    deadlineMs: scaleToLease(5_000, leaseSeconds),
  };
}
