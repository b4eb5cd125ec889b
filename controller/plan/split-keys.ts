/** Finds sharing keys that ended up on several addresses. Services keep their addresses, so this is only reported. */
import { serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { spaceOf } from "../books/allocator.ts";
import type { Ledger } from "../books/ledger.ts";
import { familyOfName } from "../books/vip-names.ts";
import { askedPools, IPS_ANNOTATION } from "../rules/requests.ts";
import { joinRefusal, SHARERS_MAX } from "../rules/sharing.ts";
import { usersOf } from "./pool-status.ts";
import type { World } from "./problems.ts";

export interface SplitKey {
  readonly message: string;
  /** One address has a single Service that cannot join the other. That Service already gets a NotShared event. */
  readonly isReported: boolean;
}

/** By VirtualIP name. O(n log n) in the VirtualIPs that have a sharing key. */
export function findSplitKeys(world: World): ReadonlyMap<string, SplitKey> {
  const { ledger } = world;
  const found = new Map<string, SplitKey>();
  for (const [key, names] of ledger.byKey) {
    const vips = [...names].sort().flatMap((name) => ledger.vips.get(name) ?? []);
    // A key that has filled one address is meant to continue on the next.
    const entries = vips
      .filter(({ services }) => services.length < SHARERS_MAX)
      .flatMap((vip) => scopesOf(vip, ledger).map((scope) => ({ scope, vip })));
    for (const group of Map.groupBy(entries, ({ scope }) => scope).values()) {
      for (const { vip } of group) {
        const other = group.find((one) => one.vip !== vip)?.vip;
        if (other !== undefined) found.set(vip.meta.name, describeSplit(world, key, vip, other));
      }
    }
  }
  return found;
}

/** A key applies within one family and namespace, or across namespaces ("*") where the pool allows that. */
function scopesOf({ meta, pool, services }: VirtualIP, { allocator }: Ledger): readonly string[] {
  const namespaces = new Set(services.map(({ namespace }) => namespace));
  if (spaceOf(allocator, pool)?.pool.sharing === "AcrossNamespaces") namespaces.add("*");
  return [...namespaces].map((namespace) => `${familyOfName(meta.name)} ${namespace}`);
}

function describeSplit(world: World, key: string, vip: VirtualIP, other: VirtualIP): SplitKey {
  const obstacles = [obstacle(world, key, vip, other), obstacle(world, key, other, vip)];
  const addresses = [vip, other].map((one) => `${one.address} (${usersOf(one)})`).join(" and ");
  const remedy = `request the same address in all of these Services with the ${IPS_ANNOTATION} annotation`;
  return {
    message: `Sharing key "${key}" is split across ${addresses}: ${obstacles[0] ?? obstacles[1] ?? remedy}`,
    isReported: [vip, other].some(({ services }, at) => services.length === 1 && obstacles[at] !== undefined),
  };
}

/** Why the first Service of one VirtualIP cannot move to the other. */
function obstacle(world: World, key: string, from: VirtualIP, to: VirtualIP): string | undefined {
  const service = from.services[0] && world.serviceOf?.(serviceKey(from.services[0]));
  if (service === undefined) return undefined;
  const pools = askedPools(service);
  const refusal = joinRefusal(world, service, key, to, pools?.length === 0 ? undefined : pools);
  return refusal && `${serviceKey(service.meta)} cannot share ${to.address} because ${refusal}`;
}
