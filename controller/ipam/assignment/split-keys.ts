/**
 * Services with the same sharing key are meant to use one address. This file finds "split" keys, whose Services ended
 * up on several addresses. Berth only reports this and does not move them.
 */
import { serviceKey } from "../../../lib/model/service.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { Allocations } from "../allocation/allocations.ts";
import { findPoolSpace } from "../allocation/allocator.ts";
import { familyOfVipName, formatServices } from "../allocation/vips.ts";
import type { PlanContext } from "../context.ts";
import { annotationName, IPS_ANNOTATION, IPS_ANNOTATIONS, requestedPoolsOf } from "../rules/requests.ts";
import { joinRefusal, MAX_SERVICES_PER_ADDRESS } from "../rules/sharing.ts";

/** Describes two addresses whose Services have the same sharing key. */
interface SplitKey {
  readonly message: string;
  /**
   * True if one of the two addresses has only one Service, and that Service cannot move to the other address. The
   * reconcile of that Service already emits a NotShared event, so no further warning is needed.
   */
  readonly hasNotSharedEvent: boolean;
}

/** The splits, by the name of each VirtualIP involved. O(n log n) in the VirtualIPs that have a sharing key. */
export function findSplitKeys(context: PlanContext): ReadonlyMap<string, SplitKey> {
  const { allocations } = context;
  const found = new Map<string, SplitKey>();
  for (const [sharingKey, names] of allocations.vipsBySharingKey) {
    const vips = [...names].sort().flatMap((name) => allocations.vips.get(name) ?? []);
    // Ignore full addresses: once an address has the maximum number of Services, further ones are meant to get another.
    const entries = vips
      .filter(({ services }) => services.length < MAX_SERVICES_PER_ADDRESS)
      .flatMap((vip) => scopesOf(vip, allocations).map((scope) => ({ scope, vip })));
    for (const group of Map.groupBy(entries, ({ scope }) => scope).values()) {
      for (const { vip } of group) {
        const other = group.find((entry) => entry.vip !== vip)?.vip;
        if (other !== undefined) found.set(vip.meta.name, describeSplit(context, sharingKey, vip, other));
      }
    }
  }
  return found;
}

/**
 * The scopes in which the VirtualIP's sharing key applies. A scope is an IP family and a namespace. The namespace "*"
 * is added if the pool allows sharing across namespaces.
 */
function scopesOf({ meta, pool, services }: VirtualIP, { allocator }: Allocations): readonly string[] {
  const namespaces = new Set(services.map(({ namespace }) => namespace));
  if (findPoolSpace(allocator, pool)?.pool.sharing === "AcrossNamespaces") namespaces.add("*");
  return [...namespaces].map((namespace) => `${familyOfVipName(meta.name)} ${namespace}`);
}

function describeSplit(context: PlanContext, sharingKey: string, vip: VirtualIP, other: VirtualIP): SplitKey {
  const obstacles = [findObstacle(context, sharingKey, vip, other), findObstacle(context, sharingKey, other, vip)];
  const addresses = [vip, other].map((address) => `${address.address} (${formatServices(address)})`).join(" and ");
  const services = [...vip.services, ...other.services].flatMap(
    (entry) => context.serviceOf?.(serviceKey(entry)) ?? [],
  );
  const names = new Set(services.map((service) => annotationName(service, IPS_ANNOTATIONS)));
  const remedy = `request the same address in all of these Services with the ${[...names].join(" or ") || IPS_ANNOTATION} annotation`;
  return {
    message: `Sharing key "${sharingKey}" is split across ${addresses}: ${obstacles[0] ?? obstacles[1] ?? remedy}`,
    hasNotSharedEvent: [vip, other].some(
      ({ services }, index) => services.length === 1 && obstacles[index] !== undefined,
    ),
  };
}

/** Why the first Service of one VirtualIP cannot move to the other. */
function findObstacle(context: PlanContext, sharingKey: string, from: VirtualIP, to: VirtualIP): string | undefined {
  const service = from.services[0] && context.serviceOf?.(serviceKey(from.services[0]));
  if (service === undefined) return undefined;
  const pools = requestedPoolsOf(service);
  const refusal = joinRefusal(context, service, sharingKey, to, pools?.length === 0 ? undefined : pools);
  return refusal && `${serviceKey(service.meta)} cannot share ${to.address} because ${refusal}`;
}
