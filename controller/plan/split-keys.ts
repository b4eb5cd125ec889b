/** Finds sharing keys that ended up on several addresses. Services keep their addresses, so this is only reported. */
import { serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { Allocations } from "../allocation/allocations.ts";
import { findPoolSpace } from "../allocation/allocator.ts";
import { familyOfVipName } from "../allocation/vip-names.ts";
import { IPS_ANNOTATION, requestedPoolsOf } from "../rules/requests.ts";
import { joinRefusal, MAX_SERVICES_PER_ADDRESS } from "../rules/sharing.ts";
import { formatServices } from "./pool-status.ts";
import type { PlanContext } from "./problems.ts";

export interface SplitKey {
  readonly message: string;
  /** One address has a single Service that cannot join the other. That Service already gets a NotShared event. */
  readonly isReported: boolean;
}

/** By VirtualIP name. O(n log n) in the VirtualIPs that have a sharing key. */
export function findSplitKeys(context: PlanContext): ReadonlyMap<string, SplitKey> {
  const { allocations } = context;
  const found = new Map<string, SplitKey>();
  for (const [key, names] of allocations.vipsBySharingKey) {
    const vips = [...names].sort().flatMap((name) => allocations.vips.get(name) ?? []);
    // A key that has filled one address is meant to continue on the next.
    const entries = vips
      .filter(({ services }) => services.length < MAX_SERVICES_PER_ADDRESS)
      .flatMap((vip) => scopesOf(vip, allocations).map((scope) => ({ scope, vip })));
    for (const group of Map.groupBy(entries, ({ scope }) => scope).values()) {
      for (const { vip } of group) {
        const other = group.find((entry) => entry.vip !== vip)?.vip;
        if (other !== undefined) found.set(vip.meta.name, describeSplit(context, key, vip, other));
      }
    }
  }
  return found;
}

/** A key applies within one family and namespace, or across namespaces ("*") where the pool allows that. */
function scopesOf({ meta, pool, services }: VirtualIP, { allocator }: Allocations): readonly string[] {
  const namespaces = new Set(services.map(({ namespace }) => namespace));
  if (findPoolSpace(allocator, pool)?.pool.sharing === "AcrossNamespaces") namespaces.add("*");
  return [...namespaces].map((namespace) => `${familyOfVipName(meta.name)} ${namespace}`);
}

function describeSplit(context: PlanContext, key: string, vip: VirtualIP, other: VirtualIP): SplitKey {
  const obstacles = [findObstacle(context, key, vip, other), findObstacle(context, key, other, vip)];
  const addresses = [vip, other].map((address) => `${address.address} (${formatServices(address)})`).join(" and ");
  const remedy = `request the same address in all of these Services with the ${IPS_ANNOTATION} annotation`;
  return {
    message: `Sharing key "${key}" is split across ${addresses}: ${obstacles[0] ?? obstacles[1] ?? remedy}`,
    isReported: [vip, other].some(({ services }, index) => services.length === 1 && obstacles[index] !== undefined),
  };
}

/** Why the first Service of one VirtualIP cannot move to the other. */
function findObstacle(context: PlanContext, key: string, from: VirtualIP, to: VirtualIP): string | undefined {
  const service = from.services[0] && context.serviceOf?.(serviceKey(from.services[0]));
  if (service === undefined) return undefined;
  const pools = requestedPoolsOf(service);
  const refusal = joinRefusal(context, service, key, to, pools?.length === 0 ? undefined : pools);
  return refusal && `${serviceKey(service.meta)} cannot share ${to.address} because ${refusal}`;
}
