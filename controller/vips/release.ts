/**
 * Decides when a VirtualIP without Services may be deleted. Deletion waits until the holder has stopped announcing, and
 * no other Service gets the address in the meantime. The holder counts as stopped if any of these is true:
 * - `status.holder` names no node;
 * - the Lease of the holder's speaker has expired;
 * - the holder's Node is gone.
 *
 * Deletion also waits until no speaker with an unexpired Lease reports a BGP route to the address.
 *
 * A user who deletes a VirtualIP directly skips this wait. That is normally harmless, since its Service keeps the
 * address. But if the Service is deleted at the same time, another Service may get the address while a speaker that is
 * cut off from the API server still announces it.
 */

import { VIRTUAL_IP_FINALIZER } from "../../lib/model/meta.ts";
import type { Quarantine, VirtualIP } from "../../lib/model/virtual-ip.ts";
import { isBeingReleased } from "../ipam/allocation/vips.ts";

/** How often to check a holder that blocks a deletion. */
export const HOLDER_CHECK_MS = 2_000;
/**
 * If two reads of a Lease are further apart than this, an unchanged Lease does not show that the speaker is dead. The
 * API server may have been down in between, and no Lease can be renewed then.
 */
const MAX_READ_GAP_MS = 5_000;

/** Summarises successive reads of one speaker's Lease. Times are monotonic milliseconds. */
export interface LeaseReads {
  /** The later of the last renewal and the start of the reads, which restart after a gap of over MAX_READ_GAP_MS. */
  readonly sinceMs: number;
  /** When the Lease was last read. */
  readonly lastMs: number;
}

export function recordLeaseRead(before: LeaseReads | undefined, renewedMs: number, now: number): LeaseReads {
  const isContinuous = before !== undefined && now - before.lastMs <= MAX_READ_GAP_MS;
  return { sinceMs: isContinuous ? Math.max(before.sinceMs, renewedMs) : now, lastMs: now };
}

type ReleaseDecision =
  /** In use, or being deleted and waiting only for another program's finalizer. */
  | { readonly type: "stays" }
  /** The VirtualIP has a finalizer from an earlier version of Berth, which would block uninstalling Berth. */
  | { readonly type: "remove-finalizer" }
  /** The address is released when the quarantine ends. */
  | { readonly type: "quarantined"; readonly quarantine: Quarantine }
  /**
   * The VirtualIP has no Services left, or is being deleted. It may be removed once its holder has stopped announcing.
   */
  | { readonly type: "releasing" };

export function evaluateRelease(vip: VirtualIP): ReleaseDecision {
  const { meta, services, quarantine } = vip;
  const hasOldFinalizer = meta.finalizers.includes(VIRTUAL_IP_FINALIZER);
  if (meta.deletionTimestamp !== undefined) return { type: hasOldFinalizer ? "releasing" : "stays" };
  if (isBeingReleased(vip)) return { type: "releasing" };
  if (hasOldFinalizer) return { type: "remove-finalizer" };
  return services.length > 0 || quarantine === undefined ? { type: "stays" } : { type: "quarantined", quarantine };
}
