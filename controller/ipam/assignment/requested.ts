/**
 * If a Service is still waiting for a specific address that it requested, other Services get that address only as a
 * last resort. The exception is a Service that can share the address with the requester.
 */
import type { Family } from "../../../lib/address/ip.ts";
import type { Service } from "../../../lib/model/service.ts";
import { type Choice, chooseAddresses, isFree, type PoolSpace, poolOf } from "../allocation/allocator.ts";
import { expandRequests } from "../allocation/successors.ts";
import type { PlanContext } from "../context.ts";
import { poolOrderFor, remainingQuota } from "../rules/pool-rules.ts";
import type { AddressRequest } from "../rules/requests.ts";
import { canShareWith } from "../rules/sharing.ts";
import { explainRequestedIp } from "./problems.ts";
import type { CurrentAddress } from "./service-address.ts";

/**
 * Chooses a free address for each family, avoiding those that other Services request unless the family has no other.
 */
export function chooseFreeAddresses(
  context: PlanContext,
  service: Service,
  families: readonly Family[],
  request: AddressRequest,
): ReadonlyMap<Family, Choice> {
  const { allocator, unrequested } = context.allocations;
  const order = poolOrderFor(context, service, request.pools);
  // The Service's current addresses in `replacedFamilies` are about to be replaced, so they use up no quota.
  const quotaIn = (space: PoolSpace, replacedFamilies: readonly Family[]) =>
    remainingQuota(context, service, space, replacedFamilies);
  const preferred = chooseAddresses(unrequested, order, families, quotaIn);
  if (preferred.size === families.length) return preferred;
  // Try again, and this time allow requested addresses in each family for which no other address was found.
  const v4 = preferred.has(4) ? unrequested : allocator;
  const v6 = preferred.has(6) ? unrequested : allocator;
  const fallbackAllocator = {
    ...allocator,
    free: { 4: v4.free[4], 6: v6.free[6] },
    poolsWithFree: { 4: v4.poolsWithFree[4], 6: v6.poolsWithFree[6] },
  };
  return chooseAddresses(fallbackAllocator, order, families, quotaIn);
}

/**
 * Finds a free address that another Service requests and could share with `service`. `service` should take that
 * address, or the two would end up on different ones.
 */
export function findRequestedBySharer(
  context: PlanContext,
  service: Service,
  family: Family,
  { sharingKey, pools }: AddressRequest,
): Extract<CurrentAddress, { type: "create" }> | undefined {
  if (sharingKey === "") return undefined;
  const { allocator, requests } = context.allocations;
  for (const [other, ips] of requests) {
    const ip = expandRequests(allocator, ips).find((one) => one.family === family && isFree(allocator, one));
    if (ip === undefined || !canShareWith(context, service, sharingKey, other, ip)) continue;
    const pool = poolOf(allocator, ip);
    if (pool === undefined || (pools === undefined && !pool.autoAssign)) continue;
    if (explainRequestedIp(context, service, ip, pools, sharingKey) === undefined) return { type: "create", ip, pool };
  }
  return undefined;
}
