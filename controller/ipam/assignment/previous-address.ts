/**
 * A Service that is recreated under the same name, or changed back to type LoadBalancer, gets its previous address if
 * that is still available. This keeps DNS records and firewall rules valid. If the address's VirtualIP object still
 * exists, the Service is added to it again (`join`), and the holder simply continues.
 */
import { type Family, sameIp } from "../../../lib/address/ip.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { ownerOf, previousVipName, vipsOfService } from "../allocation/allocations.ts";
import { isFree, poolOf } from "../allocation/allocator.ts";
import { ipOfVipName, isBeingReleased, knownForeignMac } from "../allocation/vips.ts";
import type { PlanContext } from "../context.ts";
import type { AddressRequest } from "../rules/requests.ts";
import { poolRefusal } from "../rules/sharing.ts";
import { isDeleting } from "./current-address.ts";
import { explainRequestedIp } from "./problems.ts";
import type { CurrentAddress } from "./service-address.ts";

/** Returns the previous address, or undefined if there is no previous address or the Service may no longer have it. */
export function findPreviousAddress(
  context: PlanContext,
  service: Service,
  family: Family,
  request: AddressRequest,
): Extract<CurrentAddress, { type: "create" | "join" }> | undefined {
  const key = serviceKey(service.meta);
  const { pools, ips } = request;
  const requested = ips.get(family);
  const names = [
    ...vipsOfService(context.allocations, key).map(({ meta }) => meta.name),
    previousVipName(context.allocations, family, key),
  ];
  const previousIps = names.flatMap((name) => (name === undefined ? [] : (ipOfVipName(name) ?? [])));
  const ip = previousIps.find(
    (candidate) => candidate.family === family && (requested === undefined || sameIp(requested, candidate)),
  );
  if (ip === undefined) return undefined;
  const owner = ownerOf(context.allocations, ip);
  if (owner.type === "vip") {
    const canRejoin =
      hasNoOtherUser(owner.vip, key) &&
      poolRefusal(context, service, owner.vip, pools, requested !== undefined) === undefined;
    return canRejoin ? { type: "join", ip, vip: owner.vip } : undefined;
  }
  const pool = poolOf(context.allocations.allocator, ip);
  if (pool === undefined || !isFree(context.allocations.allocator, ip)) return undefined;
  // A pool whose `autoAssign` is false is used only for a Service that requests a pool or an address.
  const isPoolSelectable = pools !== undefined || requested !== undefined || pool.autoAssign;
  // "" means no sharing key.
  return isPoolSelectable && explainRequestedIp(context, service, ip, pools, "") === undefined
    ? { type: "create", ip, pool }
    : undefined;
}

/**
 * Whether the VirtualIP lists only Services of this name, or none. False if it is being deleted or a foreign host uses
 * the address.
 */
function hasNoOtherUser(vip: VirtualIP, key: string): boolean {
  if (isDeleting(vip) || knownForeignMac(vip) !== "") return false;
  return isBeingReleased(vip) || vip.services.every((entry) => serviceKey(entry) === key);
}
