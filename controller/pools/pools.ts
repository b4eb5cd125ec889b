/** All pools together: the order, who wins an overlap, and the last configuration that could be followed. */
import { type Family, formatIp, type Ip, sameIp } from "../../lib/address/ip.ts";
import { formatRange, rangeContains } from "../../lib/address/range.ts";
import type { IPPool, IPPoolSpec } from "../../lib/model/ip-pool.ts";
import { type ClusterRange, type ClusterRanges, overlapProblems, overlappingRanges } from "./cluster-ranges.ts";
import { addAll, contains, type IntervalSet, lowest, overlap, type Run, remove, runs, size } from "./interval-set.ts";
import { type Blindness, guessedLimits, type OffLimit } from "./off-limits.ts";
import {
  type CompiledPool,
  compilePool,
  isFatal,
  isRouters,
  type PoolConfig,
  type PoolProblem,
  type Spaces,
  withoutRouters,
} from "./pool-config.ts";

/** How many ranges a message names. */
const NAMED_MAX = 3;
const SKIPPED_NAMED_MAX = 16;

export interface PoolEntry {
  readonly pool: IPPool;
  readonly compiled: CompiledPool;
  /** The configuration in force: that of the spec, else the last valid one of this object that is known. */
  readonly inForce: PoolConfig | undefined;
  /** The spec that `inForce` comes from, if that is not the present one. */
  readonly kept: IPPoolSpec | undefined;
}

/** By name. BOUNDED by the IPPools of the cluster. */
export type Pools = ReadonlyMap<string, PoolEntry>;

/** A pool as the allocator sees it: without what an earlier pool has. */
export interface ActivePool extends PoolConfig {
  /** What is its own, whether or not it is given out; `spaces` is this less `skipped` and `serviceCidrs`. */
  readonly whole: Spaces;
  readonly skipped: readonly OffLimit[];
  /** The Service CIDRs that it overlaps. */
  readonly serviceCidrs: readonly ClusterRange[];
  /** Being deleted: it keeps what is in use and gives nothing out. */
  readonly leaving: boolean;
  readonly problems: readonly PoolProblem[];
}

/**
 * The pools after one of them came, changed or went. An edit that cannot be followed keeps what was in force before: what
 * these pools have of the object, or, for who comes later, what its status has.
 *
 * Few such edits come so far: an IPv6 range that ends before it begins, unusable addresses in the middle of a range, `avoidBuggyIPs` on more than
 * a /8, and what was stored under an older schema. One that is made while no controller runs leaves nothing in force.
 */
export function setPool(pools: Pools, name: string, pool: IPPool | undefined): Pools {
  const next = new Map(pools);
  if (pool === undefined) {
    next.delete(name);
    return next;
  }
  const before = pools.get(name);
  const isKnown = before !== undefined && sameSpec(before.pool, pool);
  // Whoever led before may have written the last valid spec when this process had read the pool already.
  if (isKnown && (before.inForce !== undefined || pool.lastValid === undefined)) {
    return next.set(name, { ...before, pool });
  }
  const compiled = compilePool(name, pool);
  if (compiled.config !== undefined)
    return next.set(name, { pool, compiled, inForce: compiled.config, kept: undefined });
  const isSame = before?.pool.meta.uid === pool.meta.uid;
  if (isSame && before.inForce !== undefined) {
    return next.set(name, { pool, compiled, inForce: before.inForce, kept: before.kept ?? before.pool });
  }
  const inForce = pool.lastValid && compilePool(name, pool.lastValid).config;
  return next.set(name, { pool, compiled, inForce, kept: inForce && pool.lastValid });
}

/**
 * Every pool that has addresses, in the order in which they are drawn from: by priority, then those that must be asked for
 * and lie inside another, then pools that only some may draw from before those for everybody, then by name; pools being deleted last.
 * So a pool that is made for a namespace is used by it without a priority, as those who come from MetalLB expect.
 *
 * Where two overlap, the first has the addresses: one order for both, so a priority can also win an overlap. `blind`: not every speaker has told
 * its subnets.
 */
export function activePools(
  pools: Pools,
  offLimits: readonly OffLimit[] = [],
  blind?: Blindness,
  ranges: ClusterRanges = { services: [], pods: [] },
): readonly ActivePool[] {
  const earlier: { readonly entry: Ordered; readonly won: PoolProblem[] }[] = [];
  let taken: Spaces = { 4: undefined, 6: undefined };
  const active: { readonly pool: ActivePool; readonly won: readonly PoolProblem[] }[] = [];
  for (const entry of inOrder(pools)) {
    const { config, leaving } = entry;
    const collides = ([4, 6] as const).some((family) =>
      runs(config.spaces[family]).some((run) => overlap(taken[family], run).length > 0),
    );
    const { whole, problems } = collides ? cutOut(entry, earlier) : { whole: config.spaces, problems: [] };
    const known = offLimits.filter(({ ip }) => hasAddress({ whole }, ip));
    const guessed = blind === undefined ? [] : guessedLimits(runs(whole[4]), blind);
    const skipped = [...known, ...guessed.filter(({ ip }) => !known.some((one) => sameIp(one.ip, ip)))];
    const overlaps = overlappingRanges(ranges, whole);
    const serviceCidrs = overlaps.services;
    const allocatable = (family: Family) =>
      serviceCidrs.filter((one) => one.family === family).reduce(remove, less(whole[family], family, skipped));
    const spaces = { 4: allocatable(4), 6: allocatable(6) };
    const allProblems = [...problems, ...overlapProblems(overlaps)];
    const won: PoolProblem[] = [];
    active.push({ pool: { ...config, spaces, whole, skipped, serviceCidrs, leaving, problems: allProblems }, won });
    earlier.push({ entry, won });
    taken = { 4: addAll(taken[4], runs(config.spaces[4])), 6: addAll(taken[6], runs(config.spaces[6])) };
  }
  return active.map(({ pool, won }) => ({ ...pool, problems: [...pool.problems, ...won, ...skipNote(pool)] }));
}

/** Whether the address is the pool's own, given out or not. */
export function hasAddress({ whole }: Pick<ActivePool, "whole">, ip: Ip): boolean {
  return contains(whole[ip.family], ip.value);
}

/** Why the pool gives this address to nobody new, if it leaves it out by itself. */
export function skippedIn(pool: ActivePool, ip: Ip): OffLimit | undefined {
  const cidr = pool.serviceCidrs.find((one) => rangeContains(one, ip));
  if (cidr !== undefined) return { ip, what: `in ${cidr.description}`, isUsedByCluster: true };
  return pool.skipped.find((one) => sameIp(one.ip, ip));
}

/** Whether only some Services may draw from the pool. */
export function isRestricted({ drawers }: Pick<PoolConfig, "drawers">): boolean {
  const { namespaces, namespaceSelector, serviceSelector } = drawers;
  return namespaces.length > 0 || namespaceSelector !== undefined || serviceSelector !== undefined;
}

/** Whether the spec itself cannot be followed (an older one may still be in force). */
export function isInvalid(entry: PoolEntry): boolean {
  return entry.compiled.problems.some((problem) => isFatal(problem.reason));
}

interface Ordered {
  readonly config: PoolConfig;
  readonly leaving: boolean;
  /** It must be asked for, and lies inside a pool that gives without being asked: somebody keeps these addresses for a purpose. */
  readonly isKeptApart: boolean;
}

function inOrder(pools: Pools): readonly Ordered[] {
  const all = [...pools.values()].flatMap(({ pool, inForce }) =>
    inForce === undefined ? [] : [{ config: inForce, leaving: pool.meta.deletionTimestamp !== undefined }],
  );
  const open = all.filter(({ config, leaving }) => config.autoAssign && !leaving).map(({ config }) => config);
  const asked = all.some(({ config }) => !config.autoAssign);
  const given = (family: Family) =>
    asked
      ? addAll(
          undefined,
          open.flatMap((one) => runs(one.spaces[family])),
        )
      : undefined;
  const general: Spaces = { 4: given(4), 6: given(6) };
  const ordered = all.map((one) => {
    // Most pools have nothing in common with others, and one look is enough.
    const mayBe = !one.config.autoAssign && ([4, 6] as const).some((family) => touches(general, one.config, family));
    return { ...one, isKeptApart: mayBe && open.some((outer) => isInside(one.config, outer)) };
  });
  return ordered.sort(comparePools);
}

function touches(general: Spaces, { spaces }: PoolConfig, family: Family): boolean {
  const first = lowest(spaces[family]);
  return first !== undefined && contains(general[family], first);
}

/** Whether all that the pool has is in the other one, which has more. */
function isInside({ spaces }: PoolConfig, outer: PoolConfig): boolean {
  const families = [4, 6] as const;
  const isAll = families.every((family) =>
    runs(spaces[family]).every((run) => {
      const shared = overlap(outer.spaces[family], run);
      return shared.length === 1 && shared[0]?.first === run.first && shared[0].last === run.last;
    }),
  );
  return isAll && families.some((family) => size(outer.spaces[family]) > size(spaces[family]));
}

function comparePools(left: Ordered, right: Ordered): number {
  const keys = [left, right].map(({ config, leaving, isKeptApart }) => [
    Number(leaving),
    config.priority ?? Number.POSITIVE_INFINITY,
    Number(!isKeptApart),
    Number(!isRestricted(config)),
  ]);
  const at = [0, 1, 2, 3].find((index) => keys[0]?.[index] !== keys[1]?.[index]);
  if (at !== undefined) return (keys[0]?.[at] ?? 0) < (keys[1]?.[at] ?? 0) ? -1 : 1;
  return left.config.name < right.config.name ? -1 : 1;
}

/** Takes out what earlier pools have, and tells both sides. */
function cutOut(
  { config }: Ordered,
  earlier: readonly { readonly entry: Ordered; readonly won: PoolProblem[] }[],
): { readonly whole: Spaces; readonly problems: readonly PoolProblem[] } {
  const problems: PoolProblem[] = [];
  const cut = (family: Family): IntervalSet => {
    let space = config.spaces[family];
    for (const { entry, won } of earlier) {
      const shared = sharedRuns(space, entry.config.spaces[family]);
      if (shared.length === 0) continue;
      space = shared.reduce(remove, space);
      const text = rangesText(shared, family);
      const { name } = entry.config;
      const message = `${text} is also in IPPool "${name}", which takes precedence. Remove it from one of the pools`;
      problems.push({ reason: "Overlap", message });
      const wonMessage = `${text} is also in IPPool "${config.name}". This pool takes precedence`;
      won.push({ reason: "OverlapWon", message: wonMessage });
    }
    return space;
  };
  return { whole: { 4: cut(4), 6: withoutRouters(cut(6)) }, problems };
}

function rangesText(all: readonly Run[], family: Family): string {
  const text = all.slice(0, NAMED_MAX).map((run) => formatRange({ family, ...run }));
  return `${text.join(", ")}${all.length > NAMED_MAX ? ` and ${all.length - NAMED_MAX} more` : ""}`;
}

function skipNote({ leftOut, skipped }: Pick<ActivePool, "leftOut" | "skipped">): readonly PoolProblem[] {
  // Those of routers are told already, whether or not a speaker has told their subnet.
  const others = skipped.filter(({ ip }) => !isRouters(ip));
  if (leftOut.length + others.length === 0) return [];
  const named = others.slice(0, SKIPPED_NAMED_MAX).map(({ ip, what }) => `${formatIp(ip)} (${what})`);
  const more = others.length > SKIPPED_NAMED_MAX ? ` and ${others.length - SKIPPED_NAMED_MAX} more` : "";
  return [{ reason: "Skipped", message: `Not allocatable: ${[...leftOut, ...named].join(", ")}${more}` }];
}

function less(space: IntervalSet, family: Family, skipped: readonly OffLimit[]): IntervalSet {
  const values = skipped.filter(({ ip }) => ip.family === family);
  return values.reduce((rest, { ip }) => remove(rest, { first: ip.value, last: ip.value }), space);
}

function sharedRuns(left: IntervalSet, right: IntervalSet): readonly Run[] {
  if (left === undefined || right === undefined) return [];
  const shared = runs(right).flatMap((run) => overlap(left, run));
  return runs(addAll(undefined, shared));
}

/** Uid and generation alone do not tell: a store that went back counts the generations a second time. */
function sameSpec(left: IPPool, right: IPPool): boolean {
  const isNumbered = left.meta.generation === right.meta.generation && left.meta.generation > 0;
  return left.meta.uid === right.meta.uid && isNumbered && JSON.stringify(left.raw) === JSON.stringify(right.raw);
}
