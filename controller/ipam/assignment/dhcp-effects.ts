/** What a plan says about a Service's DHCP leases: which it needs, and the events. */
import { formatIp, sameIp } from "../../../lib/address/ip.ts";
import type { Service } from "../../../lib/model/service.ts";
import type { LeaseNeed } from "../allocation/dhcp-leases.ts";
import { publishedAddresses } from "../allocation/published.ts";
import type { PlanContext } from "../context.ts";
import { parseHostname } from "../rules/dhcp-identity.ts";
import { type AddressRequest, RENUMBER_ANNOTATION, renumberPrefix } from "../rules/requests.ts";
import { type FamilyDecision, findServiceEntry } from "./current-address.ts";
import { leaseOf } from "./dhcp-lease.ts";
import type { Effect, Notice } from "./effects.ts";
import { poolNameOf } from "./service-address.ts";

/** Undefined if the Service needs none. */
export function leaseNeedsOf(
  context: PlanContext,
  service: Service,
  decisions: readonly FamilyDecision[],
): readonly LeaseNeed[] | undefined {
  const needs = decisions.flatMap((decision) => {
    const held = decision.type === "none" ? undefined : leaseOf(context, service, decision);
    return [held, decision.need].filter((need) => need !== undefined);
  });
  return needs.length === 0 ? undefined : needs;
}

/** Every new lease takes a moment, so a Service that waits for nothing else gets an event only if that lasts. */
export function leaseWaitNotice(decisions: readonly FamilyDecision[]): Notice | undefined {
  const problems = decisions.flatMap(({ problem }) => problem ?? []);
  const [first, ...others] = problems.filter(({ reason }) => reason !== "OtherFamilyMissing");
  return first?.reason === "WaitingForLease" && others.length === 0 ? first : undefined;
}

export function hostnameNotices(service: Service): readonly Notice[] {
  const hostname = parseHostname(service);
  return hostname.ok ? [] : [{ reason: "InvalidHostname", message: hostname.reason }];
}

export function leaseWarnings(
  service: Service,
  decisions: readonly FamilyDecision[],
  request: AddressRequest | undefined,
): readonly Effect[] {
  return decisions.flatMap((decision): readonly Effect[] => {
    if (decision.type === "none" || decision.mac === undefined) return [];
    const [address, { mac }] = [formatIp(decision.ip), decision];
    const before = publishedAddresses(service).find(({ ip }) => ip.family === 4);
    if (before === undefined) return [];
    if (before.pool === poolNameOf(decision) && !sameIp(before.ip, decision.ip)) {
      const message = `${formatIp(before.ip)} was replaced by ${address}, which the DHCP server leased to MAC ${mac}`;
      return [{ type: "warn", reason: "LeaseChanged", message }];
    }
    const renumber = request?.renumber ?? "";
    // A Service that has just asked for its first lease did so because of the annotation.
    if (decision.type !== "keep" || decision.need !== undefined) return [];
    const isNew = renumber !== before.renumber && renumber !== findServiceEntry(decision.vip, service)?.renumber;
    if (renumber === "" || !isNew || renumber.startsWith(renumberPrefix(6))) return [];
    const message = `${RENUMBER_ANNOTATION} does not change ${address}, because the DHCP server chooses it. Reserve another address for MAC ${mac} on the server`;
    return [{ type: "warn", reason: "RenumberIgnored", message }];
  });
}
