/**
 * The InPool condition of a VirtualIP. It is False if the address's IPPool was deleted, or edited so that it no longer
 * contains the address. A VirtualIP to which that has never happened does not get the condition.
 */
import { type DesiredCondition, findCondition, isConditionUpToDate } from "../../lib/model/conditions.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { Allocations } from "../ipam/allocation/allocations.ts";
import { findPoolSpace } from "../ipam/allocation/allocator.ts";
import { ipOfVipName } from "../ipam/allocation/vips.ts";
import { hasVip } from "../ipam/pools/pools.ts";

const IN_POOL_CONDITION = "InPool";

/** The condition to write. Undefined if it is up to date or there is nothing to report. */
export function planVipCondition(vip: VirtualIP, allocations: Allocations): DesiredCondition | undefined {
  const desired = inPoolCondition(vip, allocations);
  const isUnneeded = desired.status === "True" && findCondition(vip.conditions, IN_POOL_CONDITION) === undefined;
  return isUnneeded || isConditionUpToDate(vip.conditions, desired) ? undefined : desired;
}

function inPoolCondition(vip: VirtualIP, allocations: Allocations): DesiredCondition {
  const type = IN_POOL_CONDITION;
  // The allocator's copy of the pool. Undefined if the IPPool does not exist, or no valid spec of it is known.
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
  if (ip !== undefined && !hasVip(pool, vip, ip)) {
    const message = `IPPool "${vip.pool}" does not contain ${vip.address}. ${keptHint}`;
    return { type, status: "False", reason: "OutsideSpec", message };
  }
  return { type, status: "True", reason: "InPool", message: `IPPool "${vip.pool}" contains ${vip.address}` };
}
