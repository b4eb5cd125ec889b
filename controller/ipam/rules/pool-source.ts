/** Decides which pool an existing VirtualIP belongs to, and so which L2 and BGP rules it gets. */
import { withoutAggregates } from "../../../lib/model/bgp/rules.ts";
import { type InheritedSettings, inheritedSettings } from "../../../lib/model/ip-pool.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { Allocations } from "../allocation/allocations.ts";
import { findPoolSpace, poolOf } from "../allocation/allocator.ts";
import { ipOfVipName } from "../allocation/vips.ts";
import { hasVip, type Pools } from "../pools/pools.ts";
import { isPoolRequestedByAny } from "./pool-rules.ts";

/** The settings that a VirtualIP copies from its pool. */
export interface InheritedPoolSettings extends InheritedSettings {
  readonly name: string;
}

/**
 * The pool that the VirtualIP belongs to:
 * - its current pool, if that contains the address and is not being deleted;
 * - also its current pool if one of its Services requests that pool. Moving the VirtualIP would violate that request,
 *   so a mere edit of the pools would force the Service onto a new address;
 * - otherwise the pool that now contains the address, after a range was moved or a pool was renamed;
 * - otherwise still its current pool, with the last known rules, but without BGP aggregates.
 *
 * `service` has the address or is about to share it. Reconciling that Service writes the returned pool into the
 * VirtualIP. Callers must therefore check the quota and the access rules of the returned pool, not those of `vip.pool`.
 */
export function resolvePool(vip: VirtualIP, service: Service, allocations: Allocations): InheritedPoolSettings {
  const { allocator } = allocations;
  const currentPool = findPoolSpace(allocator, vip.pool)?.pool;
  const ip = ipOfVipName(vip.meta.name);
  const lastKnown = { name: vip.pool, ...inheritedSettings(vip) };
  if (ip === undefined) return lastKnown;
  if (currentPool !== undefined && !currentPool.deleting && hasVip(currentPool, vip, ip)) return currentPool;
  const isRequested = isPoolRequestedByAny(allocations, vip.pool, service, vip.services.map(serviceKey));
  const containingPool = isRequested ? undefined : poolOf(allocator, ip);
  if (containingPool !== undefined && !containingPool.deleting) return containingPool;
  const pool = currentPool ?? lastKnown;
  return { name: pool.name, ...inheritedSettings(pool), bgp: withoutAggregates(pool.bgp) };
}

/** Whether the next reconcile of one of its Services will move the VirtualIP to another pool. */
export function isMovingToOtherPool(
  vip: VirtualIP,
  serviceOf: (key: string) => Service | undefined,
  allocations: Allocations,
): boolean {
  return vip.services.some((entry) => {
    const service = serviceOf(serviceKey(entry));
    return service?.meta.uid === entry.uid && resolvePool(vip, service, allocations).name !== vip.pool;
  });
}

/** Whether the pool that the VirtualIP names no longer has its address, or was deleted. */
export function isOutsidePool(
  { pool, meta }: VirtualIP,
  { allocations, pools }: { readonly allocations: Allocations; readonly pools: Pools },
): boolean {
  return !pools.has(pool) || allocations.poolUsage.get(pool)?.outsidePool.has(meta.name) === true;
}
