/** Decides which other objects must be reconciled when a pool or a VirtualIP changes. */
import { serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { Allocations } from "../ipam/allocation/allocations.ts";
import { findPoolSpace } from "../ipam/allocation/allocator.ts";
import { reportedForeignMac } from "../ipam/allocation/vips.ts";

/**
 * Whether the change may help a Service that is waiting for an address, by freeing quota or by changing which Services
 * can share this address.
 */
export function mayUnblockPending(before: VirtualIP | undefined, after: VirtualIP | undefined): boolean {
  // A VirtualIP without Services will soon be deleted, unless it is quarantined. The deletion retries the waiting
  // Services in order, so do not retry them now. The first Service could find the address still taken, and then lose it
  // to a later Service.
  if (after?.services.length === 0 && after.quarantine === undefined) return false;
  const remainingQuotas = new Set(quotaKeysOf(after));
  return (
    sharingFingerprint(before) !== sharingFingerprint(after) ||
    quotaKeysOf(before).some((quotaKey) => !remainingQuotas.has(quotaKey))
  );
}

/** Whether a Service was removed from a VirtualIP that still exists. */
export function hasServiceLeft(before: VirtualIP | undefined, after: VirtualIP | undefined): boolean {
  const remaining = new Set(after?.services.map(({ uid }) => uid));
  return after !== undefined && before?.services.some(({ uid }) => !remaining.has(uid)) === true;
}

/** Whether the VirtualIP's list of Services changed. */
export function servicesChanged(before: VirtualIP, after: VirtualIP | undefined): boolean {
  return before.services.map(serviceKey).join() !== (after?.services ?? []).map(serviceKey).join();
}

/**
 * The names of the VirtualIPs that have lost their pool, each with the cause: the pool does not contain the address
 * ("outside"), the pool is being deleted ("leaving"), or the pool is missing ("gone").
 */
export function vipsWithoutPool({
  allocator,
  poolUsage,
}: Allocations): ReadonlyMap<string, "outside" | "leaving" | "gone"> {
  const entries = [...poolUsage].flatMap(([name, usage]) => {
    const pool = findPoolSpace(allocator, name)?.pool;
    const cause = pool === undefined ? "gone" : pool.deleting ? "leaving" : "outside";
    return [...(cause === "outside" ? usage.outsidePool : usage.names)].map((vipName) => [vipName, cause] as const);
  });
  return new Map(entries);
}

/** The quotas that the VirtualIP counts towards, as pool and namespace. */
function quotaKeysOf(vip: VirtualIP | undefined): readonly string[] {
  return (vip?.services ?? []).map(({ namespace }) => `${vip?.pool} ${namespace}`);
}

/**
 * Serialises what decides which Services can share the address, including the MAC of any foreign host that uses it.
 * Returns "" if the VirtualIP has no sharing key.
 */
function sharingFingerprint(vip: VirtualIP | undefined): string {
  if (vip === undefined || (vip.sharingKey ?? "") === "") return "";
  return JSON.stringify([vip.sharingKey, vip.services, reportedForeignMac(vip)]);
}
