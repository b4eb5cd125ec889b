/**
 * The speaker's timings that depend on how often it renews its Lease, all derived from the Lease's duration. Request
 * timeouts, retries and polls depend on the API server instead, and are defined where they are used.
 */
import { LEASE_EXPIRY_MS } from "../../lib/model/speaker-lease.ts";

export const RENEW_MS = 0.3 * LEASE_EXPIRY_MS;
/** Renewal times vary by ±20%, so that the speakers of a cluster do not synchronise. */
export const RENEW_JITTER = 0.2;
/** After this long without a renewal, a peer has missed at least one. Allows a second for delivery. */
export const LEASE_MISSED_MS = RENEW_MS * (1 + RENEW_JITTER) + 1_000;
/**
 * If this node's own renewal has not been seen for this long, the Lease watch can no longer be trusted. Allows for one
 * late renewal and its timeout.
 */
export const WATCH_OUTAGE_MS = 2 * RENEW_MS;
/** A waiting process takes over its node's Lease once it has seen no renewal for this long. */
export const TAKE_OVER_MS = LEASE_EXPIRY_MS;
