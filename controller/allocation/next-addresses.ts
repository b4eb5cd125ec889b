/**
 * Lists the addresses that will be allocated next, so that the speakers can probe them for foreign hosts in advance.
 * The list is published in an annotation of the controller's Lease.
 */
import type { Family } from "../../lib/address/ip.ts";
import { type NextAddresses, serializeNextAddresses } from "../../lib/model/next-addresses.ts";
import { add, lowestRuns } from "../pools/interval-set.ts";
import type { Allocations } from "./allocations.ts";
import { findPoolSpace } from "./allocator.ts";
import { ipOfVipName } from "./vip-names.ts";

/** Per pool and family. Enough for a burst of new Services. */
const MAX_ADDRESSES = 1_024;
/** In a fragmented pool every free address is a range of its own. Later ranges are published as these are allocated. */
const MAX_RANGES = 64;
/**
 * Every speaker receives the Lease on each renewal: about 2 MB/s for 300 speakers at this size. It takes hundreds of
 * pools to reach it.
 */
const MAX_ANNOTATION_BYTES = 16_384;

/**
 * Lists the free addresses and those that are withheld because a foreign host replied for them, quarantined or not. The
 * latter are probed too, so that we know whether the host is still there before a quarantine ends.
 */
export function formatNextAddresses({ allocator, poolUsage }: Pick<Allocations, "allocator" | "poolUsage">): string {
  const all = allocator.pools.flatMap((pool): readonly NextAddresses[] => {
    if (pool.deleting) return [];
    const free = findPoolSpace(allocator, pool.name)?.free;
    const foreign = pool.reserved.filter(({ mac }) => mac !== undefined).map(({ ip }) => ip);
    const quarantined = [...(poolUsage.get(pool.name)?.quarantined ?? [])].flatMap((name) => ipOfVipName(name) ?? []);
    const rangesOf = (family: Family) => {
      const used = [...foreign, ...quarantined].filter((ip) => ip.family === family);
      const toProbe = used.reduce((set, { value }) => add(set, { first: value, last: value }), free?.[family]);
      return lowestRuns(toProbe, MAX_ADDRESSES, MAX_RANGES).map((run) => ({ family, ...run }));
    };
    const ranges = [...rangesOf(4), ...rangesOf(6)];
    return ranges.length === 0 ? [] : [{ pool: pool.name, l2: pool.l2, ranges }];
  });
  return serializeNextAddresses(all, MAX_ANNOTATION_BYTES);
}
