/** What a change of a VirtualIP or of the pools means for others than the Services that have the address. */
import { serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { findPoolSpace } from "../books/allocator.ts";
import { reportedForeignMac } from "../books/foreign-host.ts";
import type { Allocations } from "../books/ledger.ts";

/** Whether a Service that waits may have what it wants now: a part of its quota, or a place at a shared address. */
export function mayUnblockPending(before: VirtualIP | undefined, after: VirtualIP | undefined): boolean {
  // One that is released is free in a moment: who looks before has looked in vain, and is behind others then.
  if (after?.services.length === 0 && after.quarantine === undefined) return false;
  const remainingQuotas = new Set(quotaKeysOf(after));
  return (
    sharingFingerprint(before) !== sharingFingerprint(after) ||
    quotaKeysOf(before).some((quotaKey) => !remainingQuotas.has(quotaKey))
  );
}

/** Whether a Service has given the address back that others go on having. */
export function hasServiceLeft(before: VirtualIP | undefined, after: VirtualIP | undefined): boolean {
  const remaining = new Set(after?.services.map(({ uid }) => uid));
  return after !== undefined && before?.services.some(({ uid }) => !remaining.has(uid)) === true;
}

/** Whether other Services have the address than before. */
export function servicesChanged(before: VirtualIP, after: VirtualIP | undefined): boolean {
  return before.services.map(serviceKey).join() !== (after?.services ?? []).map(serviceKey).join();
}

/** VirtualIPs whose pool does not have their address, is being deleted, or is not there: which of these. */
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

/** The quotas that it counts in: pool and namespace. */
function quotaKeysOf(vip: VirtualIP | undefined): readonly string[] {
  return (vip?.services ?? []).map(({ namespace }) => `${vip?.pool} ${namespace}`);
}

/** What decides who may join it; "" for one that nobody can share. */
function sharingFingerprint(vip: VirtualIP | undefined): string {
  if (vip === undefined || (vip.sharingKey ?? "") === "") return "";
  return JSON.stringify([vip.sharingKey, vip.services, reportedForeignMac(vip)]);
}
