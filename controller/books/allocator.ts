/**
 * Which addresses are free, and which one a Service gets: the lowest of the first pool that has one. Finding the pool of
 * an address is O(log runs), taking and giving back is O(log runs), whatever the sizes of the pools.
 */
import type { Family, Ip } from "../../lib/address/ip.ts";
import { add, contains, type IntervalSet, lowest, remove, runs } from "../pools/interval-set.ts";
import { type ActivePool, findReservedAddress } from "../pools/pools.ts";
import { type BitSet, createBitSet, intersection, withBitFlipped } from "./bit-set.ts";
import { createPersistentList, entryAt, type PersistentList, withEntry } from "./persistent-list.ts";

export interface PoolSpace {
  readonly pool: ActivePool;
  readonly free: { readonly 4: IntervalSet; readonly 6: IntervalSet };
}

export interface Allocator {
  /** In the order in which they are drawn from; no address is in two of them. BOUNDED by the IPPools of the cluster. */
  readonly pools: readonly ActivePool[];
  /** What each of them has left, by its place in `pools`. */
  readonly free: Readonly<Record<Family, PersistentList<IntervalSet>>>;
  /** Which pool has an address, given out or not: disjoint runs in ascending order. */
  readonly poolRanges: Readonly<Record<Family, readonly PoolRange[]>>;
  /** Index into `pools`, by name. */
  readonly indexByName: ReadonlyMap<string, number>;
  /** The places that have a free address of the family: full pools cost nothing. */
  readonly poolsWithFree: Readonly<Record<Family, BitSet>>;
}

/** Some of the places, in the order in which they are tried. */
export interface PoolOrder {
  /** As a user wrote them. */
  readonly indexes: readonly number[];
  /** Instead of them, if the order is that of the pools. */
  readonly indexSet: BitSet | undefined;
  /** A user wrote it: his order holds for each family by itself. */
  readonly isUserOrder: boolean;
  /** What is left of it for Services with certain labels. */
  readonly byLabels?: LabelCache;
}

export interface LabelCache {
  /** The labels that a rule of one of the pools asks for: others make no difference. */
  readonly names: ReadonlySet<string>;
  /** By the names and values of those that a Service has. */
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

/** Everything is free but what is in use. O((pools + in use) × log). */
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
    poolRanges,
    indexByName,
    free: { 4: createPersistentList(freeSets[4]), 6: createPersistentList(freeSets[6]) },
    poolsWithFree: { 4: findPoolsWithFree(4), 6: findPoolsWithFree(6) },
  };
}

/** The address is in use from now on; no change if no pool has it. */
export function markUsed(allocator: Allocator, ip: Ip): Allocator {
  return updateFreeSet(allocator, ip, remove);
}

/** The address is free from now on, if a pool gives it out. */
export function markFree(allocator: Allocator, ip: Ip): Allocator {
  return updateFreeSet(allocator, ip, add);
}

/** The pool that has this address, whether or not it is free or ever given out. */
export function poolOf(allocator: Allocator, ip: Ip): ActivePool | undefined {
  const poolIndex = findPoolIndex(allocator.poolRanges[ip.family], ip.value);
  return poolIndex === undefined ? undefined : allocator.pools[poolIndex];
}

/** What the cluster itself uses this address of a pool for, to end the sentence "ADDRESS is …". */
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
  return poolIndex !== undefined && contains(entryAt(allocator.free[ip.family], poolIndex), ip.value);
}

/**
 * A free address for each family, as far as there are any, from the pools at these places, in this order. `room` says how
 * many addresses may be taken from one of them if those of some families are changed. One pool with an address of every
 * family comes before two pools with one each, so that both lie in one network plan; but not in a user's own list, whose
 * first choice comes first: each family has its address from the first pool that has one.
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

/** The first that has a free address of the family and fits. */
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
  return pool && { pool, free: { 4: entryAt(free[4], poolIndex), 6: entryAt(free[6], poolIndex) } };
}

function hasFreeInAllFamilies({ free }: PoolSpace, families: readonly Family[]): boolean {
  for (const family of families) if (free[family] === undefined) return false;
  return true;
}

function updateFreeSet(allocator: Allocator, { family, value }: Ip, operation: typeof add): Allocator {
  const poolIndex = findPoolIndex(allocator.poolRanges[family], value);
  if (poolIndex === undefined || !contains(allocator.pools[poolIndex]?.allocatable[family], value)) return allocator;
  const before = entryAt(allocator.free[family], poolIndex);
  const changed = operation(before, { first: value, last: value });
  const free = { ...allocator.free, [family]: withEntry(allocator.free[family], poolIndex, changed) };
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
