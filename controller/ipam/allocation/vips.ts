/** Reads facts from a VirtualIP. Each is named after its address, with dashes instead of colons for IPv6. */

import { type Family, type Ip, parseIp } from "../../../lib/address/ip.ts";
import { findCondition } from "../../../lib/model/conditions.ts";
import { parseForeignHost } from "../../../lib/model/messages.ts";
import { serviceKey } from "../../../lib/model/service.ts";
import { joinWithLimit } from "../../../lib/model/text.ts";
import { AWAITS_POOL_ANNOTATION, type VirtualIP } from "../../../lib/model/virtual-ip.ts";

const MAX_SERVICES_PER_MESSAGE = 4;
const EXPANDED_IPV6_NAME = /^([0-9a-f]{4}-){7}[0-9a-f]{4}$/;

export function familyOfVipName(name: string): Family {
  return name.includes(".") ? 4 : 6;
}

export function ipOfVipName(name: string): Ip | undefined {
  if (EXPANDED_IPV6_NAME.test(name)) return { family: 6, value: BigInt(`0x${name.replaceAll("-", "")}`) };
  const ip = parseIp(familyOfVipName(name) === 4 ? name : name.replaceAll("-", ":"));
  return ip.ok ? ip.value : undefined;
}

/** Whether no Service has the address any more, so that the VirtualIP is deleted once its holder stops announcing. */
export function isBeingReleased({ meta, services, quarantine }: VirtualIP): boolean {
  return meta.deletionTimestamp !== undefined || (services.length === 0 && quarantine === undefined);
}

/** The node that may still announce the address according to `status.holder`, if any. */
export function holderOf({ holder }: VirtualIP): string | undefined {
  return holder === undefined || holder.node === "" ? undefined : holder.node;
}

/**
 * The MAC of the foreign host that the Conflict condition currently reports, or "unknown" if the message has no MAC.
 */
export function reportedForeignMac(vip: VirtualIP): string | undefined {
  const condition = findCondition(vip.conditions, "Conflict");
  // A conflict with one of the cluster's own nodes has a different reason (AnsweredByKernel) and does not count here.
  if (condition?.status !== "True" || condition.reason !== "ForeignHost") return undefined;
  return parseForeignHost(condition.message) ?? "unknown";
}

/**
 * The MAC of the foreign host, or "" if there is none. For a quarantined address, it comes from the quarantine entry
 * instead of the Conflict condition.
 */
export function knownForeignMac(vip: VirtualIP | undefined): string {
  if (vip === undefined) return "";
  return vip.quarantine?.mac ?? reportedForeignMac(vip) ?? "";
}

export function formatServices(vip: VirtualIP): string {
  return joinWithLimit(vip.services.map(serviceKey), MAX_SERVICES_PER_MESSAGE) || "no Service";
}

export function awaitsPool({ meta }: VirtualIP): boolean {
  return meta.annotations[AWAITS_POOL_ANNOTATION] !== undefined;
}
