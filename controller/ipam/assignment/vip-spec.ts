/** Builds the spec of a VirtualIP: the settings that it inherits from its pool, and its list of Services. */
import { inheritedSettings } from "../../../lib/model/ip-pool.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import {
  type DesiredVipSpec,
  SOURCE_RANGES_MAX,
  type VipDhcp,
  type VirtualIP,
  type VirtualIPService,
} from "../../../lib/model/virtual-ip.ts";
import { poolOf } from "../allocation/allocator.ts";
import { ipOfVipName } from "../allocation/vips.ts";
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
 * If the Service is alone on its address, `sharingKey` replaces the key in the spec, unless it is undefined. With
 * several Services, the key in the spec stays until all of them have changed to the same new key.
 */
export function buildVipSpec(
  vip: VirtualIP,
  service: Service,
  entry: VirtualIPService,
  sharingKey: string | undefined,
  context: PlanContext,
): DesiredVipSpec {
  const pool = resolvePool(vip, service, context.allocations);
  const index = vip.services.findIndex((other) => serviceKey(other) === serviceKey(entry));
  const services = index < 0 ? [...vip.services, entry] : vip.services.with(index, entry);
  const keyIfShared = effectiveSharingKey(context.allocations, service.meta.uid, sharingKey ?? "", vip);
  const key = services.length === 1 ? (sharingKey ?? vip.sharingKey) : keyIfShared;
  const { address, inUseBefore } = vip;
  // The lease is renewed until the address's pool lists it in `spec.addresses`.
  const ip = vip.dhcp && ipOfVipName(vip.meta.name);
  const isStatic = ip !== undefined && poolOf(context.allocations.allocator, ip)?.name === pool.name;
  const dhcp = vip.dhcp === undefined || isStatic ? undefined : withReportedServer(context, vip.dhcp, address);
  return { address, pool: pool.name, services, sharingKey: key, inUseBefore, dhcp, ...inheritedSettings(pool) };
}

export function withReportedServer({ allocations }: PlanContext, dhcp: VipDhcp, address: string): VipDhcp {
  const lease = allocations.dhcp.reports.get(dhcp.mac)?.lease;
  return lease?.address === address ? { ...dhcp, server: lease.server } : dhcp;
}

/**
 * The spec with one Service removed. Removing the last one releases the address: its node stops announcing it, and the
 * object is then deleted.
 */
export function withoutService(vip: VirtualIP, key: string): DesiredVipSpec {
  const services = vip.services.filter((other) => serviceKey(other) !== key);
  const { address, pool, sharingKey, inUseBefore, dhcp } = vip;
  const spec = { address, pool, services, dhcp, ...inheritedSettings(vip) };
  return services.length === 0 ? spec : { ...spec, sharingKey, inUseBefore };
}
