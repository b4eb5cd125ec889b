/** Which pool a VirtualIP that is there belongs to, and what it takes from it. */
import type { L2Rules } from "../../lib/model/selector.ts";
import type { Service } from "../../lib/model/service.ts";
import { serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { findPoolSpace, poolOf } from "../books/allocator.ts";
import type { Allocations } from "../books/ledger.ts";
import { ipOfVipName } from "../books/vip-names.ts";
import { hasAddress, type Pools } from "../pools/pools.ts";
import { isPoolRequestedByAny } from "./pool-rules.ts";

/** What a VirtualIP takes from its pool. */
export interface PoolSource {
  readonly name: string;
  readonly l2: L2Rules;
}

/**
 * The pool that the VirtualIP belongs to: its own while that has the address or one of its Services names it (from another pool the
 * address would not be what that one asks for, and it would lose it by an edit of others), else the one that has it now (a
 * range that was moved, a pool that was renamed), else its own all the same, with the last rules that are known. `service` has the
 * address, or is about to join: the write for it names this pool, so the rules of this one hold for it.
 */
export function resolvePool(vip: VirtualIP, service: Service, allocations: Allocations): PoolSource {
  const { allocator } = allocations;
  const currentPool = findPoolSpace(allocator, vip.pool)?.pool;
  const ip = ipOfVipName(vip.meta.name);
  if (ip === undefined) return { name: vip.pool, l2: vip.l2 };
  if (currentPool !== undefined && !currentPool.deleting && hasAddress(currentPool, ip)) return currentPool;
  const isRequested = isPoolRequestedByAny(allocations, vip.pool, service, vip.services.map(serviceKey));
  const containingPool = isRequested ? undefined : poolOf(allocator, ip);
  if (containingPool !== undefined && !containingPool.deleting) return containingPool;
  return currentPool ?? { name: vip.pool, l2: vip.l2 };
}

/** Whether a Service that has the address brings it to another pool in its next pass. */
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
