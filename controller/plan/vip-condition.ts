/** The controller's own condition on a VirtualIP: that its pool does not have the address any more. Written only where that is or was so. */
import { type DesiredCondition, findCondition, isConditionUpToDate } from "../../lib/model/conditions.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { findPoolSpace } from "../books/allocator.ts";
import type { Allocations } from "../books/ledger.ts";
import { ipOfVipName } from "../books/vip-names.ts";
import { hasAddress } from "../pools/pools.ts";

export const IN_POOL_CONDITION = "InPool";

/** What is to be written; undefined if it stands already, or if there is nothing to say. */
export function planVipCondition(vip: VirtualIP, allocations: Allocations): DesiredCondition | undefined {
  const claim = inPoolCondition(vip, allocations);
  const isUnneeded = claim.status === "True" && findCondition(vip.conditions, IN_POOL_CONDITION) === undefined;
  return isUnneeded || isConditionUpToDate(vip.conditions, claim) ? undefined : claim;
}

function inPoolCondition(vip: VirtualIP, allocations: Allocations): DesiredCondition {
  const type = IN_POOL_CONDITION;
  const pool = findPoolSpace(allocations.allocator, vip.pool)?.pool;
  const ip = ipOfVipName(vip.meta.name);
  const keptHint =
    "The address is retained until its Services are deleted or request a new one (annotation berth.dev/renumber)";
  if (pool === undefined) {
    return {
      type,
      status: "False",
      reason: "PoolNotFound",
      message: `IPPool "${vip.pool}" not found or invalid. ${keptHint}`,
    };
  }
  if (pool.deleting) {
    return {
      type,
      status: "False",
      reason: "PoolDeleting",
      message: `IPPool "${vip.pool}" is being deleted. ${keptHint}`,
    };
  }
  if (ip !== undefined && !hasAddress(pool, ip)) {
    const message = `IPPool "${vip.pool}" does not contain ${vip.address}. ${keptHint}`;
    return { type, status: "False", reason: "OutsideSpec", message };
  }
  return { type, status: "True", reason: "InPool", message: `IPPool "${vip.pool}" contains ${vip.address}` };
}
