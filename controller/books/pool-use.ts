/** What the VirtualIPs make of the pool that they name. */
import type { Family } from "../../lib/address/ip.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { familyOfVipName } from "./vip-names.ts";

/** The VirtualIPs that name one pool. */
export interface PoolUsage {
  readonly count: Record<Family, number>;
  readonly names: Set<string>;
  /** Names of those whose address the pool does not have (any more). */
  readonly outsidePool: Set<string>;
  readonly quarantined: Set<string>;
  /** How many have a Service of this namespace. */
  readonly byNamespace: Map<string, number>;
}

/** Counts the VirtualIP in its pool, or out of it. */
export function updatePoolUsage(usageByPool: Map<string, PoolUsage>, vip: VirtualIP, delta: 1 | -1): void {
  const usage = usageByPool.get(vip.pool) ?? emptyUsage();
  usageByPool.set(vip.pool, usage);
  usage.count[familyOfVipName(vip.meta.name)] += delta;
  if (delta > 0) usage.names.add(vip.meta.name);
  else usage.names.delete(vip.meta.name);
  if (delta < 0) usage.outsidePool.delete(vip.meta.name);
  if (delta < 0) usage.quarantined.delete(vip.meta.name);
  else if (vip.quarantine !== undefined) usage.quarantined.add(vip.meta.name);
  for (const namespace of new Set(vip.services.map((service) => service.namespace))) {
    const count = (usage.byNamespace.get(namespace) ?? 0) + delta;
    if (count === 0) usage.byNamespace.delete(namespace);
    else usage.byNamespace.set(namespace, count);
  }
  if (usage.names.size === 0) usageByPool.delete(vip.pool);
}

function emptyUsage(): PoolUsage {
  return {
    count: { 4: 0, 6: 0 },
    names: new Set(),
    outsidePool: new Set(),
    quarantined: new Set(),
    byNamespace: new Map(),
  };
}
