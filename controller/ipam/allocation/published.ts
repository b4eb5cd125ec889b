/**
 * Reads the addresses that Berth has "published" for a Service, that is, written to its status. Berth
 * records them both in the ingress list and in the message of the AddressAssigned condition, in one patch. The
 * condition takes precedence, because another load balancer may overwrite the list but leaves Berth's condition alone.
 */
import { type Ip, parseUsableIps, sameIp } from "../../../lib/address/ip.ts";
import { findCondition } from "../../../lib/model/conditions.ts";
import { type PublishedAddress, parseAssignedMessage, reportsRenumberPending } from "../../../lib/model/messages.ts";
import type { Ingress, Service } from "../../../lib/model/service.ts";

/**
 * The Service condition that reports whether all addresses are assigned. Its presence marks a Service as managed by
 * Berth.
 */
export const ASSIGNED_CONDITION = "berth.dev/AddressAssigned";

/**
 * Whether the Service's condition reports this renumber request as pending. If so, it counts as pending even if the
 * address's VirtualIP object lists it as fulfilled. Editing that object therefore cannot cancel a request.
 */
export function isRenumberPending(service: Service, renumber: string): boolean {
  return isPublished(service) && reportsRenumberPending(messageOf(service), renumber);
}

/** Whether Berth has written addresses to the status. Another program may have overwritten the ingress list since. */
export function isPublished(service: Service): boolean {
  return findCondition(service.conditions, ASSIGNED_CONDITION)?.status === "True";
}

/** The addresses that Berth has published according to its condition, each with its pool. */
export function publishedAddresses(service: Service): readonly PublishedAddress[] {
  return isPublished(service) ? parseAssignedMessage(messageOf(service)) : [];
}

function messageOf(service: Service): string {
  return findCondition(service.conditions, ASSIGNED_CONDITION)?.message ?? "";
}

/** The condition's entry for this address, if Berth has published it. */
export function findPublishedAddress(service: Service, ip: Ip): PublishedAddress | undefined {
  return publishedAddresses(service).find((record) => sameIp(record.ip, ip));
}

export function publishedIps(service: Service): readonly Ip[] {
  return publishedAddresses(service).map(({ ip }) => ip);
}

/** The addresses in an ingress list, regardless of which program wrote them. */
export function listedIps(ingress: readonly Ingress[]): readonly Ip[] {
  return parseUsableIps(ingress.map((entry) => entry.ip));
}

/** The published addresses and those in the ingress list. No other Service may be assigned any of them. */
export function claimedIps(service: Service): readonly Ip[] {
  return prependPublishedIps(service, listedIps(service.ingress));
}

/** The published addresses, followed by those of `others` that are not among them. */
export function prependPublishedIps(service: Service, others: readonly Ip[]): readonly Ip[] {
  const published = publishedIps(service);
  return [...published, ...others.filter((ip) => !published.some((publishedIp) => sameIp(publishedIp, ip)))];
}
