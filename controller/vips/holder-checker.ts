/**
 * Checks whether the holder of a released address is still alive. The controller deletes the VirtualIP only once the
 * holder has stopped announcing.
 *
 * The check reads the holder's Node and the Lease of its speaker. Each node is checked at most once every two seconds.
 */

import { ignoreNotFound } from "../../lib/kube/errors.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { hasUnseenRenewal, type LeaseReadDeps } from "../leases/read-lease.ts";
import { HOLDER_CHECK_MS, type LeaseReads, recordLeaseRead } from "./release.ts";

type HolderStatus = "node-gone" | "lease-expired" | "holding";

export interface HolderChecker {
  /**
   * Returns one of three results: the holder is alive, its Node is gone, or its Lease has expired. Queries the API
   * server if the cached result is older than HOLDER_CHECK_MS.
   */
  check(node: string, now: number): Promise<HolderStatus>;
  /** Forgets nodes that have not been checked for a minute. */
  expire(now: number): void;
}

const CACHE_TTL_MS = 60_000;

interface CachedCheck {
  /** How long successive reads have found the Lease unchanged, which shows when it has expired. */
  readonly reads: LeaseReads | undefined;
  readonly checkedMs: number;
  readonly status: Promise<HolderStatus>;
}

export function createHolderChecker(deps: LeaseReadDeps, clock: { monotonicMs(): number }): HolderChecker {
  const { api, renewals } = deps;
  /** By node. Bounded by the number of nodes that hold an address that is being released. */
  const entries = new Map<string, CachedCheck>();

  async function readHolder(
    node: string,
    before: LeaseReads | undefined,
  ): Promise<{ status: HolderStatus; reads: LeaseReads | undefined }> {
    const nodeObject = await ignoreNotFound(api.get(apiPath("v1", "nodes", { name: node })));
    if (nodeObject === undefined) return { status: "node-gone", reads: before };
    const renewedMs = (await hasUnseenRenewal(deps, node)) ? clock.monotonicMs() : renewals.renewedMs(node);
    const reads = recordLeaseRead(before, renewedMs, clock.monotonicMs());
    // Only time that is covered by direct reads counts, because a wrong result lets two nodes announce the address.
    const state = renewals.state(node, reads.lastMs, { sinceMs: reads.sinceMs });
    return { status: state === "expired" ? "lease-expired" : "holding", reads };
  }

  return {
    check(node, now) {
      const cached = entries.get(node);
      // Slightly less than the interval, so that a caller that returns after exactly one interval gets a fresh result.
      if (cached !== undefined && now - cached.checkedMs < HOLDER_CHECK_MS - 100) return cached.status;
      const reading = readHolder(node, cached?.reads);
      const status = reading.then((result) => result.status);
      entries.set(node, { reads: cached?.reads, checkedMs: now, status });
      reading.then(
        ({ reads }) => entries.set(node, { reads, checkedMs: now, status }),
        () => entries.delete(node),
      );
      return status;
    },
    expire(now) {
      for (const [node, entry] of entries) if (now - entry.checkedMs >= CACHE_TTL_MS) entries.delete(node);
    },
  };
}
