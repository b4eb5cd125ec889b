/**
 * Combines all IPPools. It decides the order in which they are tried for a new address, which pool owns addresses that
 * are in several, and which earlier configuration to use for a pool whose spec has become invalid.
 */
import { type Family, formatIp, type Ip, sameIp } from "../../../lib/address/ip.ts";
import { formatRange, rangeContains } from "../../../lib/address/range.ts";
import { usesLayer2 } from "../../../lib/model/bgp/rules.ts";
import type { IPPool, IPPoolSpec } from "../../../lib/model/ip-pool.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import {
  type ClusterRange,
  type ClusterRanges,
  nodeSubnetProblems,
  overlapProblems,
  overlappingRanges,
} from "./cluster-ranges.ts";
import { addAll, contains, type IntervalSet, lowest, overlap, type Run, remove, runs, size } from "./interval-set.ts";
import {
  type AddressSets,
  type CompiledPool,
  compilePool,
  isFatal,
  isSubnetRouterAnycast,
  type PoolConfig,
  type PoolProblem,
  withoutAnycastAddresses,
} from "./pool-config.ts";
import { guessSubnetEnds, type ReservedAddress, type UnknownSubnets } from "./reserved-addresses.ts";

const MAX_RANGES_PER_MESSAGE = 3;
const MAX_RESERVED_PER_MESSAGE = 16;

export interface PoolEntry {
  readonly pool: IPPool;
  /** The result of parsing and validating the current spec: its configuration, if valid, and its problems. */
  readonly compiled: CompiledPool;
  /**
   * The configuration in use. It comes from the current spec if that is valid, and otherwise from the pool's last known
   * valid spec.
   */
  readonly effectiveConfig: PoolConfig | undefined;
  /** The spec that `effectiveConfig` comes from, if that is not the current spec. */
  readonly fallbackSpec: IPPoolSpec | undefined;
}

/** By name. Bounded by the number of IPPools. */
export type Pools = ReadonlyMap<string, PoolEntry>;

/** A pool as the allocator sees it, without the addresses that belong to a pool earlier in the order. */
export interface ActivePool extends PoolConfig {
  /** All addresses that belong to this pool. `allocatable` is this set without `reserved` and `serviceCidrs`. */
  readonly owned: AddressSets;
  readonly reserved: readonly ReservedAddress[];
  /** The Service CIDRs that it overlaps. */
  readonly serviceCidrs: readonly ClusterRange[];
  /** A pool that is being deleted keeps the addresses in use and allocates no new ones. */
  readonly deleting: boolean;
  readonly problems: readonly PoolProblem[];
}

/**
 * Returns the pools after one was added, changed or deleted. After an invalid edit, the previous configuration stays in
 * effect. It comes from memory or, in a process that started later, from `status.lastValidSpec`.
 *
 * The CRD's validation rejects most invalid edits. It misses an IPv6 range that ends before it starts, unusable
 * addresses in the middle of a range, `avoidBuggyIPs` (skip .0 and .255) on more than a /8, and objects stored under an
 * older schema. If an invalid edit gets through while no controller is running, the pool has no effective
 * configuration.
 */
export function setPool(pools: Pools, name: string, pool: IPPool | undefined): Pools {
  const next = new Map(pools);
  if (pool === undefined) {
    next.delete(name);
    return next;
  }
  const before = pools.get(name);
  const { ipv6Prefix } = pool.status;
  const isUnchanged =
    before !== undefined && sameSpec(before.pool, pool) && before.pool.status.ipv6Prefix === ipv6Prefix;
  // The previous leader may have stored the last valid spec after this process first read the pool.
  if (isUnchanged && (before.effectiveConfig !== undefined || pool.lastValid === undefined)) {
    return next.set(name, { ...before, pool });
  }
  const compiled = compilePool(name, pool, ipv6Prefix);
  if (compiled.config !== undefined)
    return next.set(name, { pool, compiled, effectiveConfig: compiled.config, fallbackSpec: undefined });
  const isRemembered = before?.pool.meta.uid === pool.meta.uid && before.effectiveConfig !== undefined;
  const fallbackSpec = isRemembered ? (before.fallbackSpec ?? before.pool) : pool.lastValid;
  const effectiveConfig = fallbackSpec && compilePool(name, fallbackSpec, ipv6Prefix).config;
  return next.set(name, { pool, compiled, effectiveConfig, fallbackSpec: effectiveConfig && fallbackSpec });
}

/**
 * Returns every pool that has an effective configuration, in the order in which they are tried. The sort criteria are:
 * - pools that are being deleted come last;
 * - then lower priority values first;
 * - then pools without autoAssign that lie inside an autoAssign pool first, so that they keep their addresses;
 * - then pools that are limited to certain namespaces or Services first, so that a namespace uses its own pool without
 *   needing a priority, as MetalLB users expect;
 * - then by name.
 *
 * Where two pools overlap, the earlier one owns the addresses, so a priority also decides overlaps.
 */
export function activePools(
  pools: Pools,
  reservedAddresses: readonly ReservedAddress[] = [],
  unknownSubnets?: UnknownSubnets,
  ranges: ClusterRanges = { services: [], pods: [] },
): readonly ActivePool[] {
  // When two pools overlap, the earlier one wins the addresses. Its `overlapsWon` gets a message about that.
  const earlier: { readonly entry: RankedPool; readonly overlapsWon: PoolProblem[] }[] = [];
  let taken: AddressSets = { 4: undefined, 6: undefined };
  const active: { readonly pool: ActivePool; readonly overlapsWon: readonly PoolProblem[] }[] = [];
  for (const entry of rankPools(pools)) {
    const { config, deleting } = entry;
    const collides = ([4, 6] as const).some((family) =>
      runs(config.allocatable[family]).some((run) => overlap(taken[family], run).length > 0),
    );
    const { owned, problems } = collides ? removeOverlaps(entry, earlier) : { owned: config.allocatable, problems: [] };
    const known = reservedAddresses.filter(({ ip }) => hasAddress({ owned }, ip));
    // While some nodes have not reported their subnets, also reserve likely network and broadcast addresses. A
    // routed range has neither.
    const guessed =
      unknownSubnets === undefined || !usesLayer2(config) ? [] : guessSubnetEnds(runs(owned[4]), unknownSubnets);
    const reserved = [...known, ...guessed.filter(({ ip }) => !known.some((address) => sameIp(address.ip, ip)))];
    const overlaps = overlappingRanges(ranges, owned);
    const serviceCidrs = overlaps.services;
    const allocatableIn = (family: Family) =>
      serviceCidrs
        .filter((cidr) => cidr.family === family)
        .reduce(remove, withoutReserved(owned[family], family, reserved));
    const allocatable = { 4: allocatableIn(4), 6: allocatableIn(6) };
    const allProblems = [...problems, ...overlapProblems(overlaps), ...nodeSubnetProblems(ranges, config, owned)];
    const overlapsWon: PoolProblem[] = [];
    active.push({
      pool: { ...config, allocatable, owned, reserved, serviceCidrs, deleting, problems: allProblems },
      overlapsWon,
    });
    earlier.push({ entry, overlapsWon });
    taken = { 4: addAll(taken[4], runs(config.allocatable[4])), 6: addAll(taken[6], runs(config.allocatable[6])) };
  }
  return active.map(({ pool, overlapsWon }) => ({
    ...pool,
    problems: [...pool.problems, ...overlapsWon, ...reservedAddressProblems(pool)],
  }));
}

/** Whether the address belongs to the pool, allocatable or not. */
export function hasAddress({ owned }: Pick<ActivePool, "owned">, ip: Ip): boolean {
  return contains(owned[ip.family], ip.value);
}

/** Whether the VirtualIP's address `ip` belongs to the pool, either to its ranges or as one of its DHCP leases. */
export function hasVip(pool: ActivePool, vip: VirtualIP, ip: Ip): boolean {
  return hasAddress(pool, ip) || (pool.dhcp !== undefined && vip.dhcp !== undefined && vip.pool === pool.name);
}

/** Returns why the pool does not allocate this address, if it is reserved or in a Service CIDR. */
export function findReservedAddress(pool: ActivePool, ip: Ip): ReservedAddress | undefined {
  const cidr = pool.serviceCidrs.find((cidr) => rangeContains(cidr, ip));
  if (cidr !== undefined) return { ip, description: `in ${cidr.description}`, isUsedByCluster: true };
  return pool.reserved.find((address) => sameIp(address.ip, ip));
}

/** Whether the pool is limited to certain namespaces or Services. */
function isRestricted({ access }: Pick<PoolConfig, "access">): boolean {
  const { namespaces, namespaceSelector, serviceSelector } = access;
  return namespaces.length > 0 || namespaceSelector !== undefined || serviceSelector !== undefined;
}

/** Whether the current spec is invalid. An older one may still be in effect. */
export function isInvalid(entry: PoolEntry): boolean {
  return entry.compiled.problems.some((problem) => isFatal(problem.reason));
}

interface RankedPool {
  readonly config: PoolConfig;
  readonly deleting: boolean;
  /**
   * The pool has no autoAssign and lies inside an autoAssign pool. The user has evidently set these addresses aside for
   * Services that request them.
   */
  readonly isSetAside: boolean;
}

function rankPools(pools: Pools): readonly RankedPool[] {
  const all = [...pools.values()].flatMap(({ pool, effectiveConfig }) =>
    effectiveConfig === undefined
      ? []
      : [{ config: effectiveConfig, deleting: pool.meta.deletionTimestamp !== undefined }],
  );
  const autoAssignPools = all
    .filter(({ config, deleting }) => config.autoAssign && !deleting)
    .map(({ config }) => config);
  const hasManualPools = all.some(({ config }) => !config.autoAssign);
  const autoAssignAddresses = (family: Family) =>
    hasManualPools
      ? addAll(
          undefined,
          autoAssignPools.flatMap((config) => runs(config.allocatable[family])),
        )
      : undefined;
  const autoAssignSets: AddressSets = { 4: autoAssignAddresses(4), 6: autoAssignAddresses(6) };
  const ordered = all.map((entry) => {
    // A cheap check first: most pools overlap no other pool, and looking up their lowest address rules them out.
    const mayBeInside =
      !entry.config.autoAssign &&
      ([4, 6] as const).some((family) => startsInside(autoAssignSets, entry.config, family));
    return { ...entry, isSetAside: mayBeInside && autoAssignPools.some((outer) => isInside(entry.config, outer)) };
  });
  return ordered.sort(comparePools);
}

function startsInside(autoAssignSets: AddressSets, { allocatable }: PoolConfig, family: Family): boolean {
  const first = lowest(allocatable[family]);
  return first !== undefined && contains(autoAssignSets[family], first);
}

/** Whether the pool's addresses are a strict subset of those of `outer`. */
function isInside({ allocatable }: PoolConfig, outer: PoolConfig): boolean {
  const families = [4, 6] as const;
  const isContained = families.every((family) =>
    runs(allocatable[family]).every((run) => {
      const shared = overlap(outer.allocatable[family], run);
      return shared.length === 1 && shared[0]?.first === run.first && shared[0].last === run.last;
    }),
  );
  return isContained && families.some((family) => size(outer.allocatable[family]) > size(allocatable[family]));
}

function comparePools(left: RankedPool, right: RankedPool): number {
  const keys = [left, right].map(({ config, deleting, isSetAside }) => [
    Number(deleting),
    config.priority ?? Number.POSITIVE_INFINITY,
    Number(!isSetAside),
    Number(!isRestricted(config)),
  ]);
  const differing = [0, 1, 2, 3].find((index) => keys[0]?.[index] !== keys[1]?.[index]);
  if (differing !== undefined) return (keys[0]?.[differing] ?? 0) < (keys[1]?.[differing] ?? 0) ? -1 : 1;
  return left.config.name < right.config.name ? -1 : 1;
}

/** Removes the addresses that earlier pools own, and records the overlap as a problem of both pools. */
function removeOverlaps(
  { config }: RankedPool,
  earlier: readonly { readonly entry: RankedPool; readonly overlapsWon: PoolProblem[] }[],
): { readonly owned: AddressSets; readonly problems: readonly PoolProblem[] } {
  const problems: PoolProblem[] = [];
  const removeInFamily = (family: Family): IntervalSet => {
    let space = config.allocatable[family];
    for (const { entry, overlapsWon } of earlier) {
      const shared = sharedRuns(space, entry.config.allocatable[family]);
      if (shared.length === 0) continue;
      space = shared.reduce(remove, space);
      const text = formatRanges(shared, family);
      const { name } = entry.config;
      const message = `${text} is also in IPPool "${name}", which takes precedence. Remove it from one of the pools`;
      problems.push({ reason: "Overlap", message });
      const wonMessage = `${text} is also in IPPool "${config.name}". This pool takes precedence`;
      overlapsWon.push({ reason: "OverlapWon", message: wonMessage });
    }
    return space;
  };
  return { owned: { 4: removeInFamily(4), 6: withoutAnycastAddresses(removeInFamily(6)) }, problems };
}

function formatRanges(all: readonly Run[], family: Family): string {
  const text = all.slice(0, MAX_RANGES_PER_MESSAGE).map((run) => formatRange({ family, ...run }));
  return `${text.join(", ")}${all.length > MAX_RANGES_PER_MESSAGE ? ` and ${all.length - MAX_RANGES_PER_MESSAGE} more` : ""}`;
}

function reservedAddressProblems({
  omittedDescriptions,
  reserved,
}: Pick<ActivePool, "omittedDescriptions" | "reserved">): readonly PoolProblem[] {
  // `omittedDescriptions` is the text for the pool's IPv6 subnet-router anycast addresses, which are never allocated.
  // They are also in `reserved` if a node is connected to their subnet, so filter them out to avoid listing them twice.
  const others = reserved.filter(({ ip }) => !isSubnetRouterAnycast(ip));
  if (omittedDescriptions.length + others.length === 0) return [];
  const named = others
    .slice(0, MAX_RESERVED_PER_MESSAGE)
    .map(({ ip, description }) => `${formatIp(ip)} (${description})`);
  const more = others.length > MAX_RESERVED_PER_MESSAGE ? ` and ${others.length - MAX_RESERVED_PER_MESSAGE} more` : "";
  return [{ reason: "Skipped", message: `Not allocatable: ${[...omittedDescriptions, ...named].join(", ")}${more}` }];
}

function withoutReserved(space: IntervalSet, family: Family, reserved: readonly ReservedAddress[]): IntervalSet {
  const values = reserved.filter(({ ip }) => ip.family === family);
  return values.reduce((rest, { ip }) => remove(rest, { first: ip.value, last: ip.value }), space);
}

function sharedRuns(left: IntervalSet, right: IntervalSet): readonly Run[] {
  if (left === undefined || right === undefined) return [];
  const shared = runs(right).flatMap((run) => overlap(left, run));
  return runs(addAll(undefined, shared));
}

/** The uid and generation are not enough: after etcd is restored from a backup, generation numbers are used again. */
function sameSpec(left: IPPool, right: IPPool): boolean {
  const isSameGeneration = left.meta.generation === right.meta.generation && left.meta.generation > 0;
  return left.meta.uid === right.meta.uid && isSameGeneration && JSON.stringify(left.raw) === JSON.stringify(right.raw);
}
