/**
 * The speaker's timings that depend on how often it renews its Lease, all derived from the Lease's duration. Request
 * timeouts, retries and polls depend on the API server instead, and are defined where they are used.
 */
import { scaleToLease } from "../../lib/model/lease-seconds.ts";

export const DEFAULT_RENEW_MS = 3_000;
/** Renewal times vary by ±20%, so that the speakers of a cluster do not synchronise. */
export const RENEW_JITTER = 0.2;

export function renewMs(leaseSeconds: number): number {
  return scaleToLease(DEFAULT_RENEW_MS, leaseSeconds);
}

/** After this long without a renewal, a peer has missed at least one. Allows a second for delivery. */
export function leaseMissedMs(leaseSeconds: number): number {
  return renewMs(leaseSeconds) * (1 + RENEW_JITTER) + 1_000;
}

/**
 * If this node's own renewal has not been seen for this long, the Lease watch can no longer be trusted. Allows for one
 * late renewal and its timeout.
 */
export function watchOutageMs(leaseSeconds: number): number {
  return 2 * renewMs(leaseSeconds);
}
