/** Explains the addresses of pools with `spec.dynamicIPv6`: the current prefix, or why there is none. */

import { poolOf } from "../../controller/ipam/allocation/allocator.ts";
import { ASSIGNED_CONDITION } from "../../controller/ipam/allocation/published.ts";
import type { PlanContext } from "../../controller/ipam/context.ts";
import { hasSuffix, isInPrefix, isSuffix, withCurrentPrefix } from "../../controller/ipam/pools/dynamic-ipv6.ts";
import type { ActivePool } from "../../controller/ipam/pools/pools.ts";
import { poolForSuffix } from "../../controller/ipam/rules/pool-rules.ts";
import { requestedIps, requestedPoolsOf } from "../../controller/ipam/rules/requests.ts";
import { findPrefixState, followsPrefix, formatSuffixes } from "../../controller/view/ipv6-prefix.ts";
import { formatIp, type Ip } from "../../lib/address/ip.ts";
import { findCondition } from "../../lib/model/conditions.ts";
import { reportsPrefixWait } from "../../lib/model/messages.ts";
import type { Service } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { Link } from "./explanation.ts";

/** One link for each pool whose prefix the Service uses, requests a suffix in, or waits for. */
export function servicePrefixLinks(
  context: PlanContext,
  service: Service,
  vips: readonly VirtualIP[],
): readonly Link[] {
  const { message = "", status } = findCondition(service.conditions, ASSIGNED_CONDITION) ?? {};
  const own = vips.find((vip) => followsPrefix(context, vip));
  const suffix = requestedIps(service).find(isSuffix);
  const suffixPool = own?.pool ?? (suffix && poolForSuffix(context, service, suffix, requestedPoolsOf(service))?.name);
  return context.allocations.allocator.pools.flatMap(({ name, dynamic }) => {
    const isWaiting = reportsPrefixWait(message, name);
    if (name !== suffixPool && !isWaiting) return [];
    const address = suffix && withCurrentPrefix(dynamic, suffix);
    const request = suffix && address ? [`the requested suffix ${formatIp(suffix)} is ${formatIp(address)}`] : [];
    return prefixLink(context, name, (isWaiting && status !== "True") || lacksInterface(own), request);
  });
}

/** `vip` is the address's VirtualIP, if it has one. */
export function addressPrefixLinks(context: PlanContext, ip: Ip, vip: VirtualIP | undefined): readonly Link[] {
  const pool = findDynamicPool(context, ip);
  if (pool === undefined) return [];
  return prefixLink(context, pool.name, pool.dynamic?.prefix === undefined || lacksInterface(vip));
}

/** The pool that has the address in its prefix or, if no pool has the address, the first that has its suffix. */
function findDynamicPool({ allocations: { allocator } }: PlanContext, ip: Ip): ActivePool | undefined {
  const owner = poolOf(allocator, ip);
  if (owner === undefined) return allocator.pools.find(({ dynamic }) => hasSuffix(dynamic, ip));
  return isInPrefix(owner.dynamic, ip) ? owner : undefined;
}

/** The Pool link for an address that is in no pool. Undefined unless `dynamicIPv6` explains that. */
export function outsidePrefixLink(context: PlanContext, ip: Ip): Link | undefined {
  const what = "Pool";
  const pool = findDynamicPool(context, ip);
  if (pool === undefined) {
    if (!isSuffix(ip) || !context.allocations.allocator.pools.some(({ dynamic }) => dynamic)) return undefined;
    const wayOut = `${formatIp(ip)} is not among the suffixes of any IPPool. Add it to spec.dynamicIPv6.suffixes`;
    return { what, state: "broken", lines: ["not in any IPPool"], wayOut };
  }
  const current = withCurrentPrefix(pool.dynamic, ip);
  if (current === undefined)
    return { what, state: "open", lines: [`${pool.name} has this suffix, but no IPv6 prefix`] };
  if (current.value === ip.value) return undefined;
  const wayOut = `${formatIp(ip)} is not in the current prefix of IPPool "${pool.name}". The address with that suffix is now ${formatIp(current)}`;
  return { what, state: "broken", lines: [`not in the current prefix of ${pool.name}`], wayOut };
}

/** A prefix that is not advertised is only a warning, unless `isFault` says that the subject suffers from that. */
function prefixLink(
  context: PlanContext,
  name: string,
  isFault: boolean,
  more: readonly string[] = [],
): readonly Link[] {
  const [entry, state] = [context.pools.get(name), findPrefixState(context, name)];
  if (entry === undefined || state === undefined) return [];
  const what = "IPv6 prefix";
  const lines = [...formatSuffixes(entry.pool).map((text) => `${name}: ${text}`), ...more, state.message];
  if (state.isAdvertised) return [{ what, state: "ok", lines }];
  return [{ what, state: isFault ? "broken" : "open", lines, wayOut: `IPPool ${name}: ${state.message}` }];
}

/** The nodes lose their own addresses in a prefix some time after its last advertisement. */
function lacksInterface(vip: VirtualIP | undefined): boolean {
  return findCondition(vip?.conditions ?? [], "Announced")?.reason === "NoInterface";
}
