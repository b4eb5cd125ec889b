/** What is given next, for the speakers to ask who lives there (lib/model/next-addresses.ts). */
import type { Family } from "../../lib/address/ip.ts";
import { type NextAddresses, serializeNextAddresses } from "../../lib/model/next-addresses.ts";
import { add, lowestRuns } from "../pools/interval-set.ts";
import { findPoolSpace } from "./allocator.ts";
import type { Allocations } from "./ledger.ts";
import { ipOfVipName } from "./vip-names.ts";

/** Of each pool and family: as many as a burst of Services takes at once. */
const MAX_ADDRESSES = 1_024;
/** A pool full of holes has a run for each free address: so many are told, and the next ones as these are given. */
const MAX_RANGES = 64;
/** Every speaker is sent the Lease with each renewal: 300 of them some 2 MB a second at this size, which takes hundreds of pools. */
const MAX_ANNOTATION_BYTES = 16_384;

/**
 * The free addresses, and those that nobody gets since a foreign host has answered for them, put aside or not: whether it still does is to be
 * asked as well, before the time of the one that was put aside is over.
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
