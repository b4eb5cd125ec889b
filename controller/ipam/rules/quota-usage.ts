/**
 * Counts the addresses that a namespace has in a pool.
 *
 * Planned writes to VirtualIPs count too. Such a write may allocate an address, add a Service to a shared address, or
 * move an address to another pool. It counts until the cached object shows the change or the write fails.
 */
import type { VirtualIPSpec } from "../../../lib/model/virtual-ip.ts";
import type { Allocations, PendingVip } from "../allocation/allocations.ts";

export function quotaUsage(allocations: Allocations, pool: string, namespace: string): number {
  const names = new Set<string>();
  for (const writes of allocations.pendingWrites.values()) {
    for (const write of writes) {
      const isNew =
        write.pool === pool && write.namespaces.has(namespace) && !isReflectedInVip(allocations, write, namespace);
      if (isNew) names.add(write.name);
    }
  }
  return (allocations.poolUsage.get(pool)?.byNamespace.get(namespace) ?? 0) + names.size;
}

/** Records the VirtualIPs that this Service's reconcile is about to write. Call `endPendingWrites` when it finishes. */
export function beginPendingWrites(
  allocations: Allocations,
  serviceKey: string,
  writes: readonly { readonly name: string; readonly spec: VirtualIPSpec }[],
): void {
  const pending = writes.map(({ name, spec }): PendingVip => {
    return { name, pool: spec.pool, namespaces: new Set(spec.services.map((entry) => entry.namespace)) };
  });
  if (pending.length > 0) allocations.pendingWrites.set(serviceKey, pending);
}

/** Returns true if a write did not take effect, which frees quota. */
export function endPendingWrites(allocations: Allocations, serviceKey: string): boolean {
  const pending = allocations.pendingWrites.get(serviceKey) ?? [];
  allocations.pendingWrites.delete(serviceKey);
  return pending.some((write) =>
    [...write.namespaces].some((namespace) => !isReflectedInVip(allocations, write, namespace)),
  );
}

function isReflectedInVip({ vips }: Allocations, { name, pool }: PendingVip, namespace: string): boolean {
  const vip = vips.get(name);
  return vip?.pool === pool && vip.services.some((entry) => entry.namespace === namespace);
}
