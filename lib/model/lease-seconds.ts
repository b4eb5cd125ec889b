/**
 * The setting `leaseSeconds`, which slows down Berth's Leases to spare flash storage. Renewal intervals, expiries and
 * the leader's deadline scale with it. Request timeouts, retries and hand-over polls do not.
 *
 * Each process publishes its setting as its Lease's duration, and readers use that value. Processes with different
 * settings can therefore run together, as they do during the rolling update that changes it.
 */
import { asInteger, fields, type Json } from "./decode.ts";

/** Also the minimum. A speaker's Lease then has room for three renewals, including jitter and timeouts. */
export const DEFAULT_LEASE_SECONDS = 10;
export const MAX_LEASE_SECONDS = 60;

/** Converts a time that applies with the default setting. */
export function scaleToLease(defaultMs: number, leaseSeconds = DEFAULT_LEASE_SECONDS): number {
  return (defaultMs * leaseSeconds) / DEFAULT_LEASE_SECONDS;
}

/** By default, speakers renew their Leases every 3 s, with 20% jitter, and the controller every 2 s. */
export function missedRenewalMs({ leaseSeconds }: { readonly leaseSeconds: number }): number {
  return scaleToLease(4_000, leaseSeconds);
}

/**
 * The setting of the process that holds a Lease, limited to the valid range. `defaultDurationSeconds` is the
 * `spec.leaseDurationSeconds` that this kind of Lease has with the default setting.
 */
export function parseLeaseSeconds(raw: Json, defaultDurationSeconds = DEFAULT_LEASE_SECONDS): number {
  const duration = asInteger(fields(fields(raw)["spec"])["leaseDurationSeconds"]) ?? 0;
  const leaseSeconds = (duration * DEFAULT_LEASE_SECONDS) / defaultDurationSeconds;
  return Math.min(Math.max(leaseSeconds, DEFAULT_LEASE_SECONDS), MAX_LEASE_SECONDS);
}
