/** Turns a requested IPv6 suffix, as in `berth.dev/ips: "::1:53"`, into a request for an address. */
import { type Ip, sameIp } from "../../../lib/address/ip.ts";
import type { Service } from "../../../lib/model/service.ts";
import { poolOf } from "../allocation/allocator.ts";
import { findSuccessor } from "../allocation/successors.ts";
import type { PlanContext } from "../context.ts";
import { isSuffix, suffixOf, withCurrentPrefix } from "../pools/dynamic-ipv6.ts";
import { poolForSuffix } from "../rules/pool-rules.ts";
import type { AddressRequest } from "../rules/requests.ts";
import { findCurrentAddress } from "./current-address.ts";
import { poolNameOf } from "./service-address.ts";

/** The suffix stays in the request if no pool has an address for it. */
export function resolveSuffix(context: PlanContext, service: Service, request: AddressRequest): AddressRequest {
  const suffix = request.ips.get(6);
  // A pool can list such addresses literally.
  if (suffix === undefined || !isSuffix(suffix) || poolOf(context.allocations.allocator, suffix) !== undefined)
    return request;
  const ip =
    findOwnAddress(context, service, suffix, request.pools) ??
    withCurrentPrefix(poolForSuffix(context, service, suffix, request.pools)?.dynamic, suffix);
  return ip === undefined ? request : { ...request, ips: new Map(request.ips).set(6, ip) };
}

/**
 * An address that already ends in the suffix satisfies the request, whichever pool it is from. Adding a pool, or
 * converting one to static addresses, therefore moves no Service.
 */
function findOwnAddress(
  context: PlanContext,
  service: Service,
  suffix: Ip,
  pools: readonly string[] | undefined,
): Ip | undefined {
  const { allocator } = context.allocations;
  const current = findCurrentAddress(context, service, 6, undefined);
  if (current === undefined || !sameIp(suffixOf(current.ip), suffix)) return undefined;
  const names = [poolNameOf(current), poolOf(allocator, current.ip)?.name];
  if (pools !== undefined && !pools.some((name) => names.includes(name))) return undefined;
  return findSuccessor(allocator, current.ip, poolNameOf(current)) ?? current.ip;
}
