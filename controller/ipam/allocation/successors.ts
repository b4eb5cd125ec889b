/**
 * When the prefix of a pool with `spec.dynamicIPv6` changes, each of its addresses has a "successor": the address with
 * the same suffix in the new prefix. It is derived from the pools alone, so no progress needs to be stored, and any
 * controller can finish a change that another began, however many prefixes ago.
 */
import type { Ip } from "../../../lib/address/ip.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { isInPrefix, isSuffix, withCurrentPrefix } from "../pools/dynamic-ipv6.ts";
import { type Allocator, findPoolSpace, poolOf } from "./allocator.ts";
import { ipOfVipName } from "./vips.ts";

/**
 * The successor of an address that was assigned from the named pool. An address that some pool lists in
 * `spec.addresses` has none. One that another pool has through its own prefix does, because pools that follow the same
 * router get its new prefix one after the other.
 */
export function findSuccessor(allocator: Allocator, ip: Ip, poolName: string): Ip | undefined {
  const successor = withCurrentPrefix(findPoolSpace(allocator, poolName)?.pool.dynamic, ip);
  if (successor === undefined || successor.value === ip.value) return undefined;
  const owner = poolOf(allocator, ip);
  return owner === undefined || isInPrefix(owner.dynamic, ip) ? successor : undefined;
}

/** Undefined for a VirtualIP without Services, which has nothing to move. */
export function successorOfVip(allocator: Allocator, vip: VirtualIP | undefined): Ip | undefined {
  if (vip === undefined || vip.services.length === 0) return undefined;
  const ip = findPoolSpace(allocator, vip.pool)?.pool.dynamic && ipOfVipName(vip.meta.name);
  return ip && findSuccessor(allocator, ip, vip.pool);
}

/** The requested addresses, and for a requested suffix its address in each pool that has it. */
export function expandRequests({ pools }: Allocator, ips: readonly Ip[]): readonly Ip[] {
  return ips.flatMap((ip) =>
    isSuffix(ip) ? [ip, ...pools.flatMap(({ dynamic }) => withCurrentPrefix(dynamic, ip) ?? [])] : ip,
  );
}
