/** `kubectl berth explain ADDRESS`: which Services use an address, and which node announces it. */

import { type Owner, ownerOf } from "../../controller/ipam/allocation/allocations.ts";
import { poolOf } from "../../controller/ipam/allocation/allocator.ts";
import { describeNodeAddress } from "../../controller/ipam/assignment/problems.ts";
import { findReservedAddress } from "../../controller/ipam/pools/pools.ts";
import { IPS_ANNOTATION } from "../../controller/ipam/rules/requests.ts";
import { formatIp, type Ip, parseIp, sameIp } from "../../lib/address/ip.ts";
import { serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { assertNever } from "../../lib/runtime/errors.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { relatedServices } from "../cluster/subject.ts";
import { formatAge } from "../output/age.ts";
import { formatList } from "../output/text.ts";
import { clusterTrafficLinks, otherServicesLinks, outageLinks } from "./dead-nodes.ts";
import { leaseLinks } from "./dhcp.ts";
import { buildExplanation, type Explanation, type Link } from "./explanation.ts";
import { findEntryPoint } from "./holder.ts";
import { addressPrefixLinks, outsidePrefixLink } from "./ipv6-prefix.ts";
import { buildExplanationWithTest } from "./next-steps.ts";
import {
  announcementLinks,
  controllerLink,
  outsidePoolOrReservedLink,
  serviceSpecLink,
  serviceWarningLinks,
} from "./service.ts";

export function explainAddress(snapshot: Snapshot, ip: Ip): Explanation {
  const { allocations } = snapshot.context;
  const owner = ownerOf(allocations, ip);
  const vip = owner.type === "vip" ? owner.vip : undefined;
  const links = [
    (vip && outsidePoolOrReservedLink(snapshot, vip)) ?? poolLink(snapshot, ip, vip),
    controllerLink(snapshot),
    ...addressPrefixLinks(snapshot.context, ip, vip),
    usageLink(owner, snapshot.wallMs),
    ...(vip ? leaseLinks(vip, snapshot.wallMs) : []),
  ];
  const subject = `Address ${formatIp(ip)}`;
  const isAssigned = owner.type === "vip" && owner.vip.services.length > 0;
  const externalLinks = externalIpLinks(snapshot, ip, isAssigned);
  if (!isAssigned) {
    const conclusions = {
      nobody: "A Service can request this address with the berth.dev/ips annotation",
      creating: "The address is being assigned",
      claim: "The address is not available while a Service's status lists it",
      vip: "The address is being released",
    };
    return buildExplanation(subject, [...externalLinks, ...links], conclusions[owner.type]);
  }
  const services = relatedServices(snapshot, { ip });
  const serviceLinks = services.flatMap((service) => {
    const specLink = serviceSpecLink(service);
    const heading = { ...specLink, lines: [serviceKey(service.meta), ...specLink.lines] };
    const traffic = clusterTrafficLinks(snapshot, service);
    return [heading, ...serviceWarningLinks(snapshot, service), ...traffic];
  });
  const allLinks = [
    ...links,
    ...externalLinks,
    ...serviceLinks,
    ...announcementLinks(snapshot, owner.vip),
    ...otherServicesLinks(snapshot),
    ...outageLinks(snapshot, [owner.vip]),
  ];
  return buildExplanationWithTest(subject, allLinks, services[0], findEntryPoint(snapshot, owner.vip));
}

/** Users often expect Berth to announce the addresses in a Service's spec.externalIPs. */
function externalIpLinks(snapshot: Snapshot, ip: Ip, isAssigned: boolean): readonly Link[] {
  const isThisAddress = (text: string): boolean => {
    const other = parseIp(text);
    return other.ok && sameIp(other.value, ip);
  };
  const keys = snapshot.services
    .filter(({ externalIPs }) => externalIPs.some(isThisAddress))
    .map(({ meta }) => serviceKey(meta));
  if (keys.length === 0) return [];
  const what = "External IP";
  const line = `in spec.externalIPs of ${formatList(keys)}`;
  if (isAssigned) return [{ what, state: "open", lines: [line] }];
  const isInPool = poolOf(snapshot.context.allocations.allocator, ip) !== undefined;
  const wayOut = `${formatIp(ip)} is ${line}, and Berth does not announce that field. ${isInPool ? "Request it" : "Add it to an IPPool, and request it"} with the annotation ${IPS_ANNOTATION}: ${formatIp(ip)} on a LoadBalancer Service instead`;
  return [{ what, state: "broken", lines: [line], wayOut }];
}

function poolLink({ context }: Snapshot, ip: Ip, vip: VirtualIP | undefined): Link {
  const label = "Pool";
  if (vip?.dhcp !== undefined) return { what: label, state: "ok", lines: [vip.pool] };
  const pool = poolOf(context.allocations.allocator, ip);
  if (pool === undefined) {
    const remedy =
      describeNodeAddress(context, ip) ??
      `${formatIp(ip)} is not in any IPPool. Add it to one if it is unused on your network`;
    return (
      outsidePrefixLink(context, ip) ?? { what: label, state: "broken", lines: ["not in any IPPool"], wayOut: remedy }
    );
  }
  const reserved = findReservedAddress(pool, ip);
  if (reserved === undefined) return { what: label, state: "ok", lines: [pool.name] };
  const remedy = `${formatIp(ip)} is ${reserved.description}, so it cannot be assigned to a Service`;
  return {
    what: label,
    state: "broken",
    lines: [`${pool.name} (reserved address: ${reserved.description})`],
    wayOut: remedy,
  };
}

function usageLink(owner: Owner, wallMs: number): Link {
  const label = "Used by";
  switch (owner.type) {
    case "nobody":
      return { what: label, state: "open", lines: ["<none>"] };
    // Assigned to a Service whose VirtualIP is still being created.
    case "creating":
      return { what: label, state: "open", lines: [owner.key] };
    // There is no VirtualIP, but a Service's status lists the address.
    case "claim":
      return { what: label, state: "open", lines: [`${owner.claim.key} (only in the Service status)`] };
    case "vip": {
      const { quarantine, services } = owner.vip;
      if (quarantine === undefined && services.length === 0) return { what: label, state: "open", lines: ["<none>"] };
      if (quarantine === undefined) return { what: label, state: "ok", lines: services.map(serviceKey) };
      const remaining = formatAge(new Date(wallMs).toISOString(), Date.parse(quarantine.until));
      const remedy = `The host with MAC ${quarantine.mac} uses this address, so it is quarantined for another ${remaining}. Change that host's address`;
      return { what: label, state: "broken", lines: ["a host outside the cluster"], wayOut: remedy };
    }
    default:
      return assertNever(owner);
  }
}
