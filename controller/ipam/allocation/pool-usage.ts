/** Per-pool usage, derived from the VirtualIPs that refer to each pool. */
import type { Family } from "../../../lib/address/ip.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { familyOfVipName } from "./vips.ts";

/** The VirtualIPs that refer to one pool. */
export interface PoolUsage {
  readonly count: Record<Family, number>;
  readonly names: Set<string>;
  /** Names of the VirtualIPs whose address is not in the pool, or no longer. */
  readonly outsidePool: Set<string>;
  /** Names of the VirtualIPs whose address is quarantined. */
  readonly quarantined: Set<string>;
  /** The number of VirtualIPs that have a Service in each namespace. */
  readonly byNamespace: Map<string, number>;
}

/** Adds the VirtualIP to its pool's usage (delta 1) or removes it (delta -1). */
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
