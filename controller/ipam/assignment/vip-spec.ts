/**
 * Builds the spec of a VirtualIP (the custom resource for one allocated address): its pool settings and its list of
 * Services.
 */
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import {
  SOURCE_RANGES_MAX,
  type VirtualIP,
  type VirtualIPService,
  type VirtualIPSpec,
} from "../../../lib/model/virtual-ip.ts";
import type { PlanContext } from "../context.ts";
import { resolvePool } from "../rules/pool-source.ts";
import { effectiveSharingKey } from "../rules/sharing.ts";

/**
 * Builds the Service's entry in `spec.services`. A user requests a new address by changing the `berth.dev/renumber`
 * annotation. `renumber` is the last value of that annotation that has been acted on, or "" if there is none.
 */
export function buildServiceEntry(service: Service, renumber: string): VirtualIPService {
  const { namespace, name, uid } = service.meta;
  const { externalTrafficPolicy, ports } = service;
  const sourceRanges = service.sourceRanges?.slice(0, SOURCE_RANGES_MAX);
  const entry = { namespace, name, uid, externalTrafficPolicy, ports, ...(sourceRanges && { sourceRanges }) };
  return renumber === "" ? entry : { ...entry, renumber };
}

/**
 * The desired spec, with this Service's entry replaced or appended.
 *
 * Services may share an address only if they have the same sharing key (an annotation). If the Service is alone on its
 * address, `sharingKey` replaces the key in the spec, unless it is undefined. With several Services, the key in the
 * spec stays until all of them have changed to the same new key.
 *
 * `inUseBefore`, which is copied unchanged, means that a Service had the address before this VirtualIP was created.
 */
export function buildVipSpec(
  vip: VirtualIP,
  service: Service,
  entry: VirtualIPService,
  sharingKey: string | undefined,
  context: PlanContext,
): VirtualIPSpec {
  // The pool that the address now belongs to, and its rules for announcing it (`l2` and `bgp`).
  const { name, l2, bgp } = resolvePool(vip, service, context.allocations);
  const index = vip.services.findIndex((other) => serviceKey(other) === serviceKey(entry));
  const services = index < 0 ? [...vip.services, entry] : vip.services.with(index, entry);
  const keyIfShared = effectiveSharingKey(context.allocations, service.meta.uid, sharingKey ?? "", vip);
  const key = services.length === 1 ? (sharingKey ?? vip.sharingKey) : keyIfShared;
  return { address: vip.address, pool: name, services, l2, bgp, sharingKey: key, inUseBefore: vip.inUseBefore };
}

/**
 * The spec with one Service removed. Removing the last one releases the address: its node stops announcing it, and the
 * object is then deleted.
 */
export function withoutService(vip: VirtualIP, key: string): VirtualIPSpec {
  const services = vip.services.filter((other) => serviceKey(other) !== key);
  const { address, pool, l2, bgp, sharingKey, inUseBefore } = vip;
  return services.length === 0
    ? { address, pool, services, l2, bgp }
    : { address, pool, services, l2, bgp, sharingKey, inUseBefore };
}
