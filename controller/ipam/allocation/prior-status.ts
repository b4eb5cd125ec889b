/**
 * Tracks the "prior" entries of a Service's `status.loadBalancer.ingress`: addresses that another load balancer
 * assigned before Berth managed the Service. They stay in the status, and Berth takes such an address over as soon as
 * one of its pools contains it.
 *
 * While Berth has no address for the Service, it lists the prior entries in a note at the end of its AddressAssigned
 * condition's message, such as " (before: 10.0.0.5)". A status entry that is not in the note was added later, so Berth
 * removes it. Taking it over would let a user bypass the pool's access rules and quota by editing the status.
 */
import type { Ip } from "../../../lib/address/ip.ts";
import { type DesiredCondition, findCondition } from "../../../lib/model/conditions.ts";
import { formatPriorNote, parsePriorNote, stripPriorNote } from "../../../lib/model/messages.ts";
import type { Condition } from "../../../lib/model/meta.ts";
import type { Ingress, Service } from "../../../lib/model/service.ts";
import { ASSIGNED_CONDITION, listedIps, prependPublishedIps, publishedIps } from "./published.ts";

/** The status entries that predate Berth's condition, or all entries if there is no condition yet. */
export function priorEntries(service: Service): readonly Ingress[] {
  const condition = findCondition(service.conditions, ASSIGNED_CONDITION);
  if (condition === undefined) return service.ingress;
  // True means that Berth has replaced all prior entries with its own addresses. Berth always lists those addresses in
  // the condition's message. If the message lists none, it has been edited, and the condition is ignored.
  if (condition.status === "True") return publishedIps(service).length === 0 ? service.ingress : [];
  const noted = parsePriorNote(condition.message);
  // Without the names, Berth cannot distinguish prior entries from later ones, so it removes none.
  return noted === "many" ? service.ingress : service.ingress.filter((entry) => noted.includes(ipOrHostname(entry)));
}

/** The IP addresses among the prior entries. */
export function priorIps(service: Service): readonly Ip[] {
  return listedIps(priorEntries(service));
}

/**
 * The addresses that Berth wrote to the status, and the prior ones. Excludes anything that other programs have added
 * since.
 */
export function publishedAndPriorIps(service: Service): readonly Ip[] {
  return prependPublishedIps(service, priorIps(service));
}

/**
 * Appends the "(before: …)" note to the condition of a Service that has no address from Berth. `keptEntries` are the
 * prior entries that stay in its status.
 */
export function withPriorNote(condition: DesiredCondition, keptEntries: readonly Ingress[]): DesiredCondition {
  if (keptEntries.length === 0) return condition;
  return { ...condition, message: `${condition.message}${formatPriorNote(keptEntries.map(ipOrHostname))}` };
}

/** The conditions with the note removed, for display and comparison. */
export function withoutPriorNote(conditions: readonly Condition[]): readonly Condition[] {
  return conditions.map((condition) =>
    condition.type === ASSIGNED_CONDITION ? { ...condition, message: stripPriorNote(condition.message) } : condition,
  );
}

function ipOrHostname({ ip, hostname }: Ingress): string {
  return ip === "" ? hostname : ip;
}
