/** What a VirtualIP says of its pool and of the Services that have it. */
import { type Service, serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP, VirtualIPService, VirtualIPSpec } from "../../lib/model/virtual-ip.ts";
import { resolvePool } from "../rules/pool-source.ts";
import { effectiveSharingKey } from "../rules/sharing.ts";
import type { PlanContext } from "./problems.ts";

export function buildServiceEntry(service: Service, renumber: string): VirtualIPService {
  const { namespace, name, uid } = service.meta;
  const { externalTrafficPolicy, ports } = service;
  const entry = { namespace, name, uid, externalTrafficPolicy, ports };
  return renumber === "" ? entry : { ...entry, renumber };
}

/**
 * The spec as it should be, the entry of one Service in its place or at the end. A Service that is alone on its address
 * decides about the sharing key (undefined: as it is); several are bound by the one that they have met under until all have another.
 */
export function buildVipSpec(
  vip: VirtualIP,
  service: Service,
  entry: VirtualIPService,
  sharingKey: string | undefined,
  context: PlanContext,
): VirtualIPSpec {
  const { name, l2 } = resolvePool(vip, service, context.allocations);
  const index = vip.services.findIndex((other) => serviceKey(other) === serviceKey(entry));
  const services = index < 0 ? [...vip.services, entry] : vip.services.with(index, entry);
  const common = effectiveSharingKey(context.allocations, service.meta.uid, sharingKey ?? "", vip);
  const key = services.length === 1 ? (sharingKey ?? vip.sharingKey) : common;
  return { address: vip.address, pool: name, services, l2, sharingKey: key, inUseBefore: vip.inUseBefore };
}

/** The spec without a Service. With nobody left it is released: its holder falls silent, and the object is deleted then (vip-release.ts). */
export function withoutService(vip: VirtualIP, key: string): VirtualIPSpec {
  const services = vip.services.filter((other) => serviceKey(other) !== key);
  const { address, pool, l2, sharingKey, inUseBefore } = vip;
  return services.length === 0
    ? { address, pool, services, l2 }
    : { address, pool, services, l2, sharingKey, inUseBefore };
}
