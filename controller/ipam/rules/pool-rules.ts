/**
 * The rules for which Services may use a pool (namespaces and selectors), and how many addresses they may have (quota).
 */
import type { Family, Ip } from "../../../lib/address/ip.ts";
import type { Labels } from "../../../lib/model/meta.ts";
import { type LabelSelector, matchesSelector } from "../../../lib/model/selector.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import { type Allocations, vipsOfService } from "../allocation/allocations.ts";
import type { Allocator, PoolOrder, PoolSpace } from "../allocation/allocator.ts";
import { createBitSet, intersection } from "../allocation/bit-set.ts";
import { familyOfVipName } from "../allocation/vips.ts";
import { hasSuffix } from "../pools/dynamic-ipv6.ts";
import type { PoolConfig } from "../pools/pool-config.ts";
import type { ActivePool } from "../pools/pools.ts";
import { quotaUsage } from "./quota-usage.ts";
import { requestedPoolsOf } from "./requests.ts";

/** The allowed pools are cached for at most this many sets of Service labels per namespace. */
const MAX_CACHED_LABEL_SETS = 256;

/** The state that the rules are evaluated against. */
export interface RuleContext {
  readonly allocations: Allocations;
  /** The labels of a Namespace. Undefined while it is unknown, in which case no selector matches. */
  readonly namespaceLabels: (name: string) => Labels | undefined;
  /** The default for `spec.dhcp.clusterName`. Undefined while it is unknown. */
  readonly clusterUid?: string | undefined;
  /** What the current reconcile has already decided for the Service's other families. */
  readonly decided?: readonly DecidedAllocation[];
}

export interface DecidedAllocation {
  readonly family: Family;
  /**
   * The pool whose quota the address counts towards. Undefined if it uses no quota, because another Service in the
   * namespace already has the address.
   */
  readonly pool: string | undefined;
}

/** Why a pool refuses a Service, in a message that the user can act on. */
interface PoolRuleProblem {
  readonly reason: "PoolDeleting" | "PoolNotAllowed" | "QuotaExceeded";
  readonly message: string;
}

/** Why the Service may not use the pool, regardless of quota. Undefined if it may. */
export function ruleProblem(context: RuleContext, service: Service, pool: ActivePool): PoolRuleProblem | undefined {
  if (pool.deleting) {
    return { reason: "PoolDeleting", message: `IPPool "${pool.name}" is being deleted. Request a different pool` };
  }
  const { namespace, labels } = service.meta;
  if (!allowsNamespace(context, pool, namespace)) {
    const message = `IPPool "${pool.name}" does not allow namespace "${namespace}" (see its spec.namespaces and spec.namespaceSelector)`;
    return { reason: "PoolNotAllowed", message };
  }
  if (matchesSelector(pool.access.serviceSelector, labels)) return undefined;
  const message = `IPPool "${pool.name}" does not select this Service's labels (see its spec.serviceSelector)`;
  return { reason: "PoolNotAllowed", message };
}

/** Returns a problem if the namespace's quota leaves no room for an address of this family. */
export function quotaProblem(
  context: RuleContext,
  service: Service,
  family: Family,
  space: PoolSpace,
): PoolRuleProblem | undefined {
  return remainingQuota(context, service, space, [family]) > 0 ? undefined : quotaExceeded(service, space.pool);
}

export function quotaExceeded(service: Service, { name, quota }: PoolConfig): PoolRuleProblem {
  const message = `namespace "${service.meta.namespace}" has reached its quota of ${quota} addresses in IPPool "${name}". Delete a Service, or raise the quota`;
  return { reason: "QuotaExceeded", message };
}

/**
 * The pools to try for a Service: those that it requests, in that order, or else all autoAssign pools that it may use.
 */
export function poolOrderFor(
  context: RuleContext,
  service: Service,
  requestedPools: readonly string[] | undefined,
): PoolOrder {
  const { allocator, poolOrderCache } = context.allocations;
  const { namespace, labels } = service.meta;
  if (requestedPools !== undefined) {
    const indexes = requestedPools.flatMap((name) => {
      const index = allocator.indexByName.get(name);
      const pool = allocator.pools[index ?? -1];
      const isAllowed = pool !== undefined && !pool.deleting && allowsNamespace(context, pool, namespace);
      return index !== undefined && isAllowed ? [index] : [];
    });
    return { indexes, indexSet: undefined, isUserOrder: true };
  }
  const cached = poolOrderCache.get(namespace) ?? autoAssignOrderFor(context, namespace);
  poolOrderCache.set(namespace, cached);
  return filterByLabels(allocator, cached, labels);
}

/**
 * The pool from which the Service gets a requested suffix: the first that has the suffix and allows the Service, or
 * else the first that has it. That pool may have no prefix yet, which is no reason to use another network's.
 */
export function poolForSuffix(
  context: RuleContext,
  service: Service,
  suffix: Ip,
  requestedPools: readonly string[] | undefined,
): ActivePool | undefined {
  const all = context.allocations.allocator.pools.filter(({ dynamic }) => hasSuffix(dynamic, suffix));
  const pools = requestedPools?.flatMap((name) => all.filter((pool) => pool.name === name)) ?? all;
  return pools.find((pool) => ruleProblem(context, service, pool) === undefined) ?? pools[0];
}

/** The autoAssign pools that this namespace may use, before Service selectors are applied. */
function autoAssignOrderFor(context: RuleContext, namespace: string): PoolOrder {
  const { pools } = context.allocations.allocator;
  const indexes = pools.flatMap((pool, index) =>
    pool.autoAssign && !pool.deleting && allowsNamespace(context, pool, namespace) ? [index] : [],
  );
  const names = new Set(indexes.flatMap((index) => labelNames(pools[index]?.access.serviceSelector)));
  return { ...defaultOrder(indexes, pools.length), byLabels: { names, cache: new Map() } };
}

/** The pools at these indexes, in the order of `allocator.pools`, which is sorted by priority. */
function defaultOrder(indexes: Iterable<number>, poolCount: number): PoolOrder {
  return { indexes: [], indexSet: createBitSet(indexes, poolCount), isUserOrder: false };
}

/**
 * Removes the pools whose selector rejects these labels. The result is cached, to avoid checking every pool for every
 * Service.
 */
function filterByLabels({ pools }: Allocator, order: PoolOrder, labels: Labels): PoolOrder {
  const { indexSet, byLabels } = order;
  if (indexSet === undefined || byLabels === undefined || byLabels.names.size === 0) return order;
  const relevantLabels = Object.entries(labels).filter(([name]) => byLabels.names.has(name));
  const cacheKey = JSON.stringify(relevantLabels.sort(([left], [right]) => (left < right ? -1 : 1)));
  const cached = byLabels.cache.get(cacheKey);
  if (cached !== undefined) return cached;
  // Intersecting the bit set with itself enumerates its members.
  const indexes = [...intersection(indexSet, indexSet)].filter((index) =>
    matchesSelector(pools[index]?.access.serviceSelector, labels),
  );
  const filtered = defaultOrder(indexes, pools.length);
  if (byLabels.cache.size >= MAX_CACHED_LABEL_SETS) byLabels.cache.clear();
  byLabels.cache.set(cacheKey, filtered);
  return filtered;
}

function labelNames(selector: LabelSelector | undefined): readonly string[] {
  if (selector === undefined) return [];
  return [...Object.keys(selector.matchLabels), ...selector.matchExpressions.map(({ key }) => key)];
}

/**
 * How many more addresses the Service may get from the pool. Its current addresses in `families` are about to be
 * replaced, so they do not count as used. Returns 0 if the pool's selector rejects the Service.
 */
export function remainingQuota(
  context: RuleContext,
  service: Service,
  { pool }: PoolSpace,
  families: readonly Family[],
): number {
  if (!matchesSelector(pool.access.serviceSelector, service.meta.labels)) return 0;
  if (pool.quota === undefined) return Number.POSITIVE_INFINITY;
  const { namespace } = service.meta;
  const { decided = [] } = context;
  const changed = [...decided.map(({ family }) => family), ...families];
  const replaced = vipsOfService(context.allocations, serviceKey(service.meta)).filter(
    (vip) =>
      vip.pool === pool.name &&
      changed.includes(familyOfVipName(vip.meta.name)) &&
      vip.services.every((entry) => entry.namespace !== namespace || entry.uid === service.meta.uid),
  );
  const alreadyDecided = decided.filter((allocation) => allocation.pool === pool.name);
  return pool.quota - quotaUsage(context.allocations, pool.name, namespace) + replaced.length - alreadyDecided.length;
}

/**
 * Whether this Service or one of `others` (`namespace/name`) requests the pool. A Service whose pool annotation is
 * invalid counts as requesting it, since its intention is unknown.
 */
export function isPoolRequestedByAny(
  allocations: Allocations,
  pool: string,
  service: Service,
  others: readonly string[],
): boolean {
  const sharers = others.map((key) => allocations.sharers.get(key)).filter((sharer) => sharer !== undefined);
  return [requestedPoolsOf(service), ...sharers.map((sharer) => sharer.pools)].some(
    (pools) => pools?.includes(pool) !== false,
  );
}

function allowsNamespace(context: RuleContext, { access }: PoolConfig, name: string): boolean {
  const { namespaces, namespaceSelector } = access;
  if (namespaces.length === 0 && namespaceSelector === undefined) return true;
  if (namespaces.includes(name)) return true;
  const labels = context.namespaceLabels(name);
  return namespaceSelector !== undefined && labels !== undefined && matchesSelector(namespaceSelector, labels);
}
