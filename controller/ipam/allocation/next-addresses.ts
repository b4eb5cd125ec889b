/**
 * Lists the addresses that will be allocated next, so that the speakers can probe them for foreign hosts in advance.
 * The list is published in an annotation of the controller's Lease.
 */
import type { Family } from "../../../lib/address/ip.ts";
import { usesLayer2 } from "../../../lib/model/bgp/rules.ts";
import { type NextAddresses, serializeNextAddresses } from "../../../lib/model/next-addresses.ts";
import { add, lowestRuns } from "../pools/interval-set.ts";
import type { Allocations } from "./allocations.ts";
import { findPoolSpace } from "./allocator.ts";
import { ipOfVipName } from "./vips.ts";

/** Per pool and family. Enough even if many Services are created at once. */
const MAX_ADDRESSES = 1_024;
/**
 * Per pool and family. In a fragmented pool, every free address can be a range of its own. Higher ranges enter the list
 * as the lower ones are allocated.
 */
const MAX_RANGES = 64;
/**
 * Every speaker receives the whole Lease on each renewal, every 2 s. With an annotation of this size and 300 speakers,
 * that is about 2 MB/s in total. It takes hundreds of pools to reach this size.
 */
const MAX_ANNOTATION_BYTES = 16_384;

/**
 * Lists the free addresses, and also those that are withheld because a foreign host uses them. A withheld address is
 * either reserved, or quarantined until a set time. Probing it shows whether the host is still there before the address
 * becomes free again.
 */
export function formatNextAddresses({ allocator, poolUsage }: Pick<Allocations, "allocator" | "poolUsage">): string {
  const all = allocator.pools.flatMap((pool): readonly NextAddresses[] => {
    if (pool.deleting || !usesLayer2(pool)) return [];
    const free = findPoolSpace(allocator, pool.name)?.free;
    const foreign = pool.reserved.filter(({ mac }) => mac !== undefined).map(({ ip }) => ip);
    const quarantined = [...(poolUsage.get(pool.name)?.quarantined ?? [])].flatMap((name) => ipOfVipName(name) ?? []);
    const rangesOf = (family: Family) => {
      const used = [...foreign, ...quarantined].filter((ip) => ip.family === family);
      const toProbe = used.reduce((set, { value }) => add(set, { first: value, last: value }), free?.[family]);
      return lowestRuns(toProbe, MAX_ADDRESSES, MAX_RANGES).map((run) => ({ family, ...run }));
    };
    const ranges = [...rangesOf(4), ...rangesOf(6)];
    // The nodes and interfaces that may announce the addresses also probe them.
    return ranges.length === 0 ? [] : [{ pool: pool.name, l2: pool.l2, ranges }];
  });
  return serializeNextAddresses(all, MAX_ANNOTATION_BYTES);
}
