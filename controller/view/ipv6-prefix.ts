/** Describes the pools with `spec.dynamicIPv6` for the CLI and the web UI. The controller's condition has the cause. */
import { findCondition } from "../../lib/model/conditions.ts";
import type { IPPool } from "../../lib/model/ip-pool.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { poolOf } from "../ipam/allocation/allocator.ts";
import { ipOfVipName } from "../ipam/allocation/vips.ts";
import type { PlanContext } from "../ipam/context.ts";
import { hasSuffix, isInPrefix, PREFIX_CONDITION } from "../ipam/pools/dynamic-ipv6.ts";

export interface PrefixState {
  readonly isAdvertised: boolean;
  /** If the prefix is not advertised, the cause and its remedy. */
  readonly message: string;
}

/** Undefined for a pool that follows no prefix. */
export function findPrefixState({ pools }: PlanContext, name: string): PrefixState | undefined {
  const entry = pools.get(name);
  if (entry?.effectiveConfig?.dynamic === undefined) return undefined;
  const condition = findCondition(entry.pool.conditions, PREFIX_CONDITION);
  return {
    isAdvertised: condition?.status === "True",
    message:
      condition?.message ??
      "The controller has not looked for an IPv6 prefix. If this lasts, check that it is running and up to date",
  };
}

/** One text for each entry of `suffixes`, such as "::1:0-::1:ff in 2001:db8:a::/64". */
export function formatSuffixes({ dynamicIPv6, status }: IPPool): readonly string[] {
  const where = status.ipv6Prefix === undefined ? "(no IPv6 prefix)" : `in ${status.ipv6Prefix}`;
  return dynamicIPv6?.suffixes.map((suffixes) => `${suffixes.trim()} ${where}`) ?? [];
}

/** Whether the address comes from its pool's `dynamicIPv6`, in the current prefix or an earlier one. */
export function followsPrefix({ allocations, pools }: PlanContext, vip: VirtualIP): boolean {
  const dynamic = pools.get(vip.pool)?.effectiveConfig?.dynamic;
  const ip = dynamic && ipOfVipName(vip.meta.name);
  if (ip === undefined || !hasSuffix(dynamic, ip)) return false;
  return isInPrefix(dynamic, ip) || poolOf(allocations.allocator, ip) === undefined;
}
