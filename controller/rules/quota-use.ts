/**
 * How many addresses of a pool the Services of a namespace have. What a write under way will make of it counts already, from the decision
 * until the VirtualIP says so or the write has failed: an address that is made, others that are joined, one that another pool takes over.
 */
import type { VirtualIPSpec } from "../../lib/model/virtual-ip.ts";
import type { Allocations, PendingVip } from "../books/ledger.ts";

export function quotaUsage(allocations: Allocations, pool: string, namespace: string): number {
  const names = new Set<string>();
  for (const writes of allocations.pendingWrites.values()) {
    for (const write of writes) {
      const isNew = write.pool === pool && write.namespaces.has(namespace) && !isCounted(allocations, write, namespace);
      if (isNew) names.add(write.name);
    }
  }
  return (allocations.poolUsage.get(pool)?.byNamespace.get(namespace) ?? 0) + names.size;
}

/** The pass of this Service is about to write these VirtualIPs; call `endPending` when it is over. */
export function beginPendingWrites(
  allocations: Allocations,
  key: string,
  writes: readonly { readonly name: string; readonly spec: VirtualIPSpec }[],
): void {
  const pending = writes.map(({ name, spec }): PendingVip => {
    return { name, pool: spec.pool, namespaces: new Set(spec.services.map((entry) => entry.namespace)) };
  });
  if (pending.length > 0) allocations.pendingWrites.set(key, pending);
}

/** True if something of it did not come about: there is room in a quota again. */
export function endPendingWrites(allocations: Allocations, key: string): boolean {
  const pending = allocations.pendingWrites.get(key) ?? [];
  allocations.pendingWrites.delete(key);
  return pending.some((write) => [...write.namespaces].some((namespace) => !isCounted(allocations, write, namespace)));
}

function isCounted({ vips }: Allocations, { name, pool }: PendingVip, namespace: string): boolean {
  const vip = vips.get(name);
  return vip?.pool === pool && vip.services.some((entry) => entry.namespace === namespace);
}
