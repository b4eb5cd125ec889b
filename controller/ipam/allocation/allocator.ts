/**
 * Tracks the free addresses and chooses one for a Service: the lowest address of the first pool that has one. Finding
 * the pool of an address, allocating and releasing are O(log n) in the number of address ranges, whatever the size of
 * the pools.
 */
import type { Family, Ip } from "../../../lib/address/ip.ts";
import { add, contains, type IntervalSet, lowest, remove, runs } from "../pools/interval-set.ts";
import { type ActivePool, findReservedAddress } from "../pools/pools.ts";
import { type BitSet, createBitSet, intersection, withBitFlipped } from "./bit-set.ts";

/** A pool together with its free addresses, by IP family. */
export interface PoolSpace {
  readonly pool: ActivePool;
  readonly free: { readonly 4: IntervalSet; readonly 6: IntervalSet };
}

export interface Allocator {
  /**
   * The pools, in the order in which they are tried by default. No address is in two pools. Bounded by the number of
   * IPPools.
   */
  readonly pools: readonly ActivePool[];
  /** Those of `pools` that have `spec.dhcp`. */
  readonly dhcpPools: readonly ActivePool[];
  /** The free addresses of each pool, by its index in `pools`. An update copies the array: 1.5 µs for 1,000 pools. */
  readonly free: Readonly<Record<Family, readonly IntervalSet[]>>;
  /** Maps addresses, free or not, to their pool: disjoint ranges in ascending order. */
  readonly poolRanges: Readonly<Record<Family, readonly PoolRange[]>>;
  /** Index into `pools`, by name. */
  readonly indexByName: ReadonlyMap<string, number>;
  /** Indexes of the pools that have a free address, so that a search skips full pools at no cost. */
  readonly poolsWithFree: Readonly<Record<Family, BitSet>>;
}

/** The pools to try for a Service, as indexes into `Allocator.pools`. */
export interface PoolOrder {
  /** The pools that the Service lists and may use, in its order. Empty if it lists none. */
  readonly indexes: readonly number[];
  /**
   * Set only if the Service lists no pools. It then replaces `indexes`, and its pools are tried in the default order.
   */
  readonly indexSet: BitSet | undefined;
  /**
   * True if the Service lists the pools itself. Each family then uses the first listed pool that has a free address.
   */
  readonly isUserOrder: boolean;
  /** Caches the subsets of this order that Services with particular labels may use. */
  readonly byLabels?: LabelCache;
}

interface LabelCache {
  /** The label names that occur in the pools' Service selectors. Other labels make no difference. */
  readonly names: ReadonlySet<string>;
  /** Keyed by the names and values of a Service's relevant labels. */
  readonly cache: Map<string, PoolOrder>;
}

interface PoolRange {
  readonly first: bigint;
  readonly last: bigint;
  readonly poolIndex: number;
}

export interface Choice {
  readonly ip: Ip;
  readonly pool: ActivePool;
}

/** Builds an allocator in which everything but `inUse` is free. O(n log n) in the pools and the addresses in use. */
export function buildAllocator(pools: readonly ActivePool[], inUse: Iterable<Ip>): Allocator {
  const rangesOf = (family: Family): readonly PoolRange[] => {
    const all = pools.flatMap((pool, poolIndex) => runs(pool.owned[family]).map((run) => ({ ...run, poolIndex })));
    return all.sort((left, right) => (left.first < right.first ? -1 : 1));
  };
  const poolRanges = { 4: rangesOf(4), 6: rangesOf(6) };
  const indexByName = new Map(pools.map((pool, poolIndex) => [pool.name, poolIndex]));
  const used = new Map<string, Ip[]>();
  for (const ip of inUse) {
    const poolIndex = findPoolIndex(poolRanges[ip.family], ip.value);
    if (poolIndex === undefined) continue;
    const key = `${poolIndex}/${ip.family}`;
    const group = used.get(key);
    if (group === undefined) used.set(key, [ip]);
    else group.push(ip);
  }
  const free = (pool: ActivePool, poolIndex: number, family: Family): IntervalSet =>
    (used.get(`${poolIndex}/${family}`) ?? []).reduce(withoutAddress, pool.allocatable[family]);
  const freeSets = {
    4: pools.map((pool, poolIndex) => free(pool, poolIndex, 4)),
    6: pools.map((pool, poolIndex) => free(pool, poolIndex, 6)),
  };
  const findPoolsWithFree = (family: Family): BitSet => {
    const nonEmpty = freeSets[family].flatMap((freeSet, poolIndex) => (freeSet === undefined ? [] : [poolIndex]));
    return createBitSet(nonEmpty, pools.length);
  };
  return {
    pools,
    dhcpPools: pools.filter(({ dhcp }) => dhcp !== undefined),
    poolRanges,
    indexByName,
    free: freeSets,
    poolsWithFree: { 4: findPoolsWithFree(4), 6: findPoolsWithFree(6) },
  };
}

/** Marks the address as in use. Does nothing if it is in no pool. */
export function markUsed(allocator: Allocator, ip: Ip): Allocator {
  return updateFreeSet(allocator, ip, remove);
}

/** Marks the address as free, if a pool can allocate it. */
export function markFree(allocator: Allocator, ip: Ip): Allocator {
  return updateFreeSet(allocator, ip, add);
}

/** The pool that contains this address, even if the address is in use or reserved. */
export function poolOf(allocator: Allocator, ip: Ip): ActivePool | undefined {
  const poolIndex = findPoolIndex(allocator.poolRanges[ip.family], ip.value);
  return poolIndex === undefined ? undefined : allocator.pools[poolIndex];
}

/** Describes what the cluster itself uses this pool address for. The text completes the sentence "ADDRESS is …". */
export function clusterUseOf(allocator: Allocator, ip: Ip | undefined): string | undefined {
  const pool = ip && poolOf(allocator, ip);
  const reserved = ip && pool && findReservedAddress(pool, ip);
  return reserved?.isUsedByCluster === true ? reserved.description : undefined;
}

export function findPoolSpace(allocator: Allocator, name: string): PoolSpace | undefined {
  const poolIndex = allocator.indexByName.get(name);
  return poolIndex === undefined ? undefined : spaceAt(allocator, poolIndex);
}

export function isFree(allocator: Allocator, ip: Ip): boolean {
  const poolIndex = findPoolIndex(allocator.poolRanges[ip.family], ip.value);
  return poolIndex !== undefined && contains(allocator.free[ip.family][poolIndex], ip.value);
}

/**
 * Chooses a free address for each family that has one, trying the pools in the given order. `remainingQuota` returns
 * how many more addresses the Service may get from a pool. It must not count the Service's current addresses of the
 * given families, because the new addresses replace them.
 *
 * One pool that covers all families is preferred to a separate pool for each, because the IPv4 and IPv6 ranges of one
 * pool are meant to be used together. If the user listed the pools, each family simply uses the first pool that has a
 * free address.
 */
export function chooseAddresses(
  allocator: Allocator,
  order: PoolOrder,
  families: readonly Family[],
  remainingQuota: (space: PoolSpace, families: readonly Family[]) => number,
): ReadonlyMap<Family, Choice> {
  const choices = new Map<Family, Choice>();
  const [firstFamily] = families;
  if (firstFamily === undefined) return choices;
  const fits = (space: PoolSpace) =>
    hasFreeInAllFamilies(space, families) && remainingQuota(space, families) >= families.length;
  const singlePool = order.isUserOrder ? undefined : findFirstPool(allocator, order, firstFamily, fits);
  for (const family of families) {
    const countChosen = (space: PoolSpace) => [...choices.values()].filter(({ pool }) => pool === space.pool).length;
    const space =
      singlePool ??
      findFirstPool(
        allocator,
        order,
        family,
        (candidate) => remainingQuota(candidate, [...choices.keys(), family]) > countChosen(candidate),
      );
    const value = space && lowest(space.free[family]);
    if (space !== undefined && value !== undefined) choices.set(family, { ip: { family, value }, pool: space.pool });
  }
  return choices;
}

/** The first pool that has a free address of the family and satisfies `fits`. */
function findFirstPool(
  allocator: Allocator,
  { indexes, indexSet }: PoolOrder,
  family: Family,
  fits: (space: PoolSpace) => boolean,
): PoolSpace | undefined {
  for (const poolIndex of indexSet === undefined ? indexes : intersection(indexSet, allocator.poolsWithFree[family])) {
    const space = spaceAt(allocator, poolIndex);
    if (space?.free[family] !== undefined && fits(space)) return space;
  }
  return undefined;
}

function spaceAt({ pools, free }: Allocator, poolIndex: number): PoolSpace | undefined {
  const pool = pools[poolIndex];
  return pool && { pool, free: { 4: free[4][poolIndex], 6: free[6][poolIndex] } };
}

function hasFreeInAllFamilies({ free }: PoolSpace, families: readonly Family[]): boolean {
  for (const family of families) if (free[family] === undefined) return false;
  return true;
}

function updateFreeSet(allocator: Allocator, { family, value }: Ip, operation: typeof add): Allocator {
  const poolIndex = findPoolIndex(allocator.poolRanges[family], value);
  if (poolIndex === undefined || !contains(allocator.pools[poolIndex]?.allocatable[family], value)) return allocator;
  const before = allocator.free[family][poolIndex];
  const changed = operation(before, { first: value, last: value });
  const free = { ...allocator.free, [family]: allocator.free[family].with(poolIndex, changed) };
  const emptinessChanged = (changed === undefined) !== (before === undefined);
  const poolsWithFree = emptinessChanged
    ? { ...allocator.poolsWithFree, [family]: withBitFlipped(allocator.poolsWithFree[family], poolIndex) }
    : allocator.poolsWithFree;
  return { ...allocator, free, poolsWithFree };
}

function withoutAddress(set: IntervalSet, { value }: Ip): IntervalSet {
  return remove(set, { first: value, last: value });
}

/** Binary search. */
function findPoolIndex(poolRanges: readonly PoolRange[], value: bigint): number | undefined {
  let low = 0;
  let high = poolRanges.length - 1;
  while (low <= high) {
    const middle = (low + high) >> 1;
    const range = poolRanges[middle];
    if (range === undefined) return undefined;
    if (value < range.first) high = middle - 1;
    else if (value > range.last) low = middle + 1;
    else return range.poolIndex;
  }
  return undefined;
}
