/**
 * When a VirtualIP that no Service has any more may go (election.md section 1): its holder has written its silence, or the
 * Lease of the holder's speaker has run out, or the Node is gone. Until then it stands, without Services, and nobody else gets the address.
 *
 * One that somebody deletes by hand does not wait. Its Service keeps the address; if that is deleted in the same moment, the next one may get it while a
 * speaker that is cut off from the API server still answers for it.
 */
import { HELD_FINALIZER } from "../../lib/model/meta.ts";
import { LEASE_EXPIRY_MS } from "../../lib/model/speaker-lease.ts";
import type { Quarantine, VirtualIP } from "../../lib/model/virtual-ip.ts";

/** How often a holder that stands in the way is looked at. */
export const HOLDER_CHECK_MS = 2_000;
/** Reads further apart than this prove nothing: through an outage of the API no Lease is renewed. */
const MAX_READ_GAP_MS = 5_000;

/** What the reads of one speaker's Lease showed. */
export interface LeaseReads {
  /** resourceVersion, or "" while there is no Lease. */
  readonly version: string;
  /** Since when the reads show this version without a gap. Monotonic milliseconds, as below. */
  readonly sinceMs: number;
  readonly lastMs: number;
}

export function recordLeaseRead(before: LeaseReads | undefined, version: string, now: number): LeaseReads {
  const isContinuous = before?.version === version && now - before.lastMs <= MAX_READ_GAP_MS;
  return { version, sinceMs: isContinuous ? before.sinceMs : now, lastMs: now };
}

export function isExpired(reads: LeaseReads): boolean {
  return reads.lastMs - reads.sinceMs >= LEASE_EXPIRY_MS;
}

export type ReleaseDecision =
  /** In use, or it goes as soon as somebody else takes his finalizer off. */
  | { readonly type: "stays" }
  /** An earlier version of Berth has left its finalizer on it, which would hold whoever removes Berth. */
  | { readonly type: "remove-finalizer" }
  /** Put aside: released when its time is over. */
  | { readonly type: "quarantined"; readonly quarantine: Quarantine }
  | { readonly type: "released" };

export function evaluateRelease(vip: VirtualIP): ReleaseDecision {
  const { meta, services, quarantine } = vip;
  const hasOldFinalizer = meta.finalizers.includes(HELD_FINALIZER);
  if (meta.deletionTimestamp !== undefined) return { type: hasOldFinalizer ? "released" : "stays" };
  if (isReleased(vip)) return { type: "released" };
  if (hasOldFinalizer) return { type: "remove-finalizer" };
  return services.length > 0 || quarantine === undefined ? { type: "stays" } : { type: "quarantined", quarantine };
}

/** No Service has it any more, and it goes as soon as its holder is silent. */
export function isReleased({ meta, services, quarantine }: VirtualIP): boolean {
  return meta.deletionTimestamp !== undefined || (services.length === 0 && quarantine === undefined);
}

/** The node that may still answer, by the record; undefined if nobody does. */
export function holderOf({ holder }: VirtualIP): string | undefined {
  return holder === undefined || holder.node === "" ? undefined : holder.node;
}

/** What the reads of a holder's Node and Lease say. */
export type HolderStatus = "node-gone" | "lease-expired" | "holding";

export function evaluateHolder(nodeExists: boolean, reads: LeaseReads | undefined): HolderStatus {
  if (!nodeExists) return "node-gone";
  return reads !== undefined && isExpired(reads) ? "lease-expired" : "holding";
}
