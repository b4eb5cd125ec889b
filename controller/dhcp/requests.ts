/** Builds the list of DHCP leases that the controller publishes for the speakers. */
import { parseIp } from "../../lib/address/ip.ts";
import { DHCP_LEASES_MAX, type DhcpLease, type DhcpPoolRequest, type DhcpRequest } from "../../lib/model/dhcp.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import { findPoolSpace } from "../ipam/allocation/allocator.ts";
import { type ListedLease, listLeases, type NodeDhcpReport } from "../ipam/allocation/dhcp-leases.ts";
import type { PlanContext } from "../ipam/context.ts";
import { defaultHostname, parseHostname } from "../ipam/rules/dhcp-identity.ts";
import { declineReason } from "../ipam/rules/dhcp-rules.ts";
import { sharingKeyOf } from "../ipam/rules/requests.ts";

/** Assumed for a lease whose length has not been stored yet. The next renewal corrects it. */
const UNKNOWN_LEASE_SECONDS = 600;

/**
 * A lease stays listed while its VirtualIP has Services, even if the pool is gone, because the server would otherwise
 * give the address to another host. Sorted, so that equal states give equal text.
 */
export function planRequests(context: PlanContext): readonly DhcpPoolRequest[] {
  const leases = [...listLeases(context.allocations).values()].slice(0, DHCP_LEASES_MAX);
  leases.sort((left, right) => (`${left.pool} ${left.mac}` < `${right.pool} ${right.mac}` ? -1 : 1));
  return [...Map.groupBy(leases, ({ pool }) => pool)].flatMap(([pool, inPool]) => {
    const source = findPoolSpace(context.allocations.allocator, pool)?.pool;
    // A static pool can use only BGP, and then selects no node.
    const l2 = (source?.dhcp === undefined ? inPool.find(({ vip }) => vip)?.vip : source)?.l2;
    return l2 === undefined ? [] : { pool, l2, requests: inPool.map((lease) => requestOf(context, lease)) };
  });
}

function requestOf(context: PlanContext, listed: ListedLease): DhcpRequest {
  const { allocations } = context;
  const report = allocations.dhcp.reports.get(listed.mac);
  const mustDecline = (address: string | undefined): boolean => {
    const ip = parseIp(address ?? "");
    return ip.ok && declineReason(allocations, listed, ip.value) !== undefined;
  };
  const decline = [report?.lease?.address, listed.vip?.address].find(mustDecline);
  const lease = mustDecline(listed.vip?.address) ? undefined : storedLease(listed, report);
  const services = servicesOf(context, listed);
  const isRequested = (address: string) => allocations.requesters.get(address)?.isDisjointFrom(listed.users) === false;
  const addresses = wantedAddresses(context, listed, services).filter((address) => address !== decline);
  const requested = lease === undefined ? addresses[0] : addresses.find(isRequested);
  return { mac: listed.mac, hostname: hostnameOf(context, listed, services), lease, requested, decline };
}

/**
 * The addresses that the Services have come first, so that an unmet request cannot cost them one. They are also read
 * from the needs, because the list can be published before a VirtualIP is restored.
 */
function wantedAddresses(
  { allocations }: PlanContext,
  { mac, vip }: ListedLease,
  services: readonly Service[],
): readonly string[] {
  const needs = services.flatMap(({ meta }) => allocations.dhcp.needs.get(serviceKey(meta)) ?? []);
  const needed = needs.filter((need) => need.mac === mac).flatMap(({ address }) => address ?? []);
  return [...(vip ? [vip.address] : []), ...needed.filter((address) => allocations.claims.has(address)), ...needed];
}

/** Oldest first. */
function servicesOf({ serviceOf }: PlanContext, { users }: ListedLease): readonly Service[] {
  const sortKey = ({ meta }: Service) => `${meta.creationTimestamp} ${serviceKey(meta)}`;
  const services = [...users].flatMap((key) => serviceOf?.(key) ?? []);
  return services.sort((left, right) => (sortKey(left) < sortKey(right) ? -1 : 1));
}

function storedLease({ vip }: ListedLease, report: NodeDhcpReport | undefined): DhcpLease | undefined {
  // A speaker ignores the whole list if one entry is invalid, and a user can edit the VirtualIP.
  const server = parseIp(vip?.dhcp?.server ?? "");
  if (vip?.dhcp?.server === undefined || !server.ok || server.value.family !== 4) return undefined;
  const seconds = report?.lease?.seconds ?? vip.dhcpStatus?.leaseSeconds ?? UNKNOWN_LEASE_SECONDS;
  return { address: vip.address, server: vip.dhcp.server, seconds };
}

/** The oldest Service that has a valid annotation names the lease, so that a newcomer cannot replace that name. */
function hostnameOf({ allocations }: PlanContext, { pool, vip }: ListedLease, services: readonly Service[]): string {
  const annotated = services.map(parseHostname).find((hostname) => hostname.ok && hostname.value !== "");
  if (annotated?.ok === true) return annotated.value;
  const [oldest] = services;
  const { namespace = "", name = "" } = oldest?.meta ?? vip?.services[0] ?? {};
  const sharingKey = (vip === undefined ? oldest && sharingKeyOf(oldest) : vip.sharingKey) ?? "";
  return defaultHostname(findPoolSpace(allocations.allocator, pool)?.pool, { namespace, name, sharingKey });
}
