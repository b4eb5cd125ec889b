/**
 * Gives a Service the IPv4 address of its DHCP lease. The plan names the leases that the Service needs, the controller
 * lists them for the speakers, and a report that an address is bound causes the next plan.
 *
 * If the server leases another address to the same MAC, all Services on the old one move together, as they do after a
 * change of IPv6 prefix. If a Service's MAC changes, it keeps the old lease until the new one is bound.
 *
 * Limits:
 * - After a change of MAC, a Service moves only if its pool is below `maxLeases`. Two Services cannot swap reservations
 *   in one step.
 * - If the server moves a lease to an address that another host uses, the Service is unreachable until the server
 *   leases a free one.
 */
import { formatIp, type Ip, sameIp, virtualIpName } from "../../../lib/address/ip.ts";
import { formatLeaseMac, formatLeaseWait, formatNoOffer } from "../../../lib/model/messages.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import { type Allocations, claimsOn, ownerOf } from "../allocation/allocations.ts";
import { poolOf } from "../allocation/allocator.ts";
import { type LeaseNeed, listLeases } from "../allocation/dhcp-leases.ts";
import { awaitsPool } from "../allocation/vips.ts";
import type { PlanContext } from "../context.ts";
import type { ActivePool } from "../pools/pools.ts";
import {
  boundAddress,
  declineReason,
  describeUnavailable,
  findDhcpPool,
  leaseRuleProblem,
  macOfService,
} from "../rules/dhcp-rules.ts";
import { resolvePool } from "../rules/pool-source.ts";
import { type AddressRequest, sharingKeyOf } from "../rules/requests.ts";
import { canShareWith, joinRefusal, shareRefusal } from "../rules/sharing.ts";
import { explainOwner, type Problem, reservedProblem } from "./problems.ts";
import { type AllocationResult, type CurrentAddress, poolNameOf } from "./service-address.ts";

/** Sets `mac` if the address is leased, and returns the server's new address instead if the Service can move to it. */
export function followLease(context: PlanContext, service: Service, current: CurrentAddress): CurrentAddress {
  const { allocations } = context;
  const lease = leaseOf(context, service, current);
  const pool = lease && findDhcpPool(allocations, lease.pool);
  if (lease === undefined || pool === undefined) return current;
  const ip = boundAddress(allocations, lease.mac);
  const stays = ip === undefined || sameIp(ip, current.ip) || explainStay(allocations, lease, current.ip, ip);
  const predecessor = current.type === "create" ? undefined : current.vip;
  const next = stays ? undefined : takeAddress(context, service, pool, lease.mac, ip);
  if (next !== undefined) return next.type === "create" ? { ...next, predecessor } : next;
  const { mac } = lease;
  return "vip" in current
    ? { ...current, mac, vip: { ...current.vip, dhcp: { ...current.vip.dhcp, mac } } }
    : { ...current, mac };
}

/** The lease that an address has in a pool with `spec.dhcp`. */
export function leaseOf(context: PlanContext, service: Service, address: CurrentAddress): LeaseNeed | undefined {
  const { allocations } = context;
  if (address.ip.family !== 4 || allocations.allocator.dhcpPools.length === 0) return undefined;
  const name = address.type === "create" ? address.pool.name : resolvePool(address.vip, service, allocations).name;
  const pool = findDhcpPool(allocations, name);
  if (pool === undefined) return undefined;
  // If the VirtualIP was lost, the previous plan knows its MAC, unless the controller has restarted since.
  const previous = allocations.dhcp.needs.get(serviceKey(service.meta))?.find((need) => need.pool === name);
  const stored = address.type === "create" ? address.mac : address.vip.dhcp?.mac;
  const mayLease = address.type === "create" || awaitsPool(address.vip);
  const mac = stored ?? (mayLease ? (previous?.mac ?? macOfService(context, pool, service.meta)) : undefined);
  return mac === undefined ? undefined : { mac, pool: name, address: formatIp(address.ip) };
}

/** Why the Services on `current` do not move to the address that the server now leases, or undefined if they do. */
export function explainStay(allocations: Allocations, lease: LeaseNeed, current: Ip, leased: Ip): string | undefined {
  const reason = declineReason(allocations, lease, leased);
  if (reason !== undefined) return explainDecline(allocations, lease.mac, reason);
  if (findDhcpPool(allocations, lease.pool) === undefined) return `IPPool "${lease.pool}" no longer uses DHCP`;
  const requesters = allocations.requesters.get(virtualIpName(current));
  const requester = claimsOn(allocations, current).find(({ key }) => requesters?.has(key));
  return requester && `${requester.key} requests ${formatIp(current)}`;
}

function explainDecline({ dhcp }: Allocations, mac: string, reason: string): string {
  return dhcp.reports.get(mac)?.wasDeclined === true
    ? `that address is ${reason}. It did so again after Berth declined the address. Reserve another address for ${formatLeaseMac(mac)} on the server`
    : `that address is ${reason}. Berth declines it and asks for another`;
}

/** Whether the address is leased under a MAC that the Service should no longer have. */
export function hasOutdatedMac(context: PlanContext, service: Service, current: CurrentAddress): boolean {
  const pool = current.mac === undefined ? undefined : findDhcpPool(context.allocations, poolNameOf(current));
  return pool !== undefined && (macOfService(context, pool, service.meta) ?? current.mac) !== current.mac;
}

/** The pool in which a leased address is replaced. Only a request for another pool makes the Service leave it. */
export function findOwnDhcpPool(
  { allocations }: PlanContext,
  current: CurrentAddress | undefined,
  { pools }: AddressRequest,
): ActivePool | undefined {
  if (current?.mac === undefined || pools?.includes(poolNameOf(current)) === false) return undefined;
  return findDhcpPool(allocations, poolNameOf(current));
}

/**
 * The first DHCP pool in which the Service may ask for a lease, unless `rival`, which has a free address, comes before
 * it. Whether the server replies plays no part, so that a slow server does not change which pool a Service gets.
 */
export function chooseDhcpPool(
  context: PlanContext,
  service: Service,
  { pools }: AddressRequest,
  rival: ActivePool | undefined,
): ActivePool | undefined {
  const { dhcpPools, indexByName } = context.allocations.allocator;
  const rank = ({ name }: ActivePool) => pools?.indexOf(name) ?? indexByName.get(name) ?? 0;
  return dhcpPools
    .filter((pool) => (pools?.includes(pool.name) ?? pool.autoAssign) && (!rival || rank(pool) < rank(rival)))
    .sort((left, right) => rank(left) - rank(right))
    .find((pool) => leaseRuleProblem(context, service, pool) === undefined);
}

/**
 * Asks a DHCP server for a requested address that no pool lists. Undefined if the Service can use no DHCP pool. Any
 * address could be the server's, so the request does not select a pool with `autoAssign: false`.
 */
export function allocateRequestedLease(
  context: PlanContext,
  service: Service,
  ip: Ip,
  request: AddressRequest,
  current: CurrentAddress | undefined,
): AllocationResult | undefined {
  const { allocations } = context;
  if (ip.family !== 4 || poolOf(allocations.allocator, ip) !== undefined) return undefined;
  const pool =
    findOwnDhcpPool(context, current, request) ??
    chooseDhcpPool(context, service, request, undefined) ??
    allocations.allocator.dhcpPools.find(({ name, autoAssign }) => request.pools?.includes(name) ?? autoAssign);
  if (pool === undefined) return undefined;
  const unavailable = describeUnavailable(allocations, pool.name, ip);
  if (unavailable !== undefined) return { problem: reservedProblem(ip, unavailable) };
  // Another load balancer may have assigned the address to this Service.
  const owner = ownerOf(allocations, ip);
  const isOwnClaim =
    owner.type === "claim" &&
    (owner.claim.uid === service.meta.uid || canShareWith(context, service, request.sharingKey, owner.claim.key, ip));
  const problem = isOwnClaim ? undefined : explainOwner(context, service, ip, request.sharingKey);
  return problem === undefined ? allocateLease(context, service, pool, request) : { problem };
}

/** The address of the Service's lease in this pool, or why there is none yet. */
export function allocateLease(
  context: PlanContext,
  service: Service,
  pool: ActivePool,
  request: AddressRequest,
): AllocationResult {
  const { allocations } = context;
  const mac = macOfService(context, pool, service.meta) ?? "";
  const requested = request.ips.get(4);
  const need = { mac, pool: pool.name, address: requested && formatIp(requested) };
  const { vip } = listLeases(allocations).get(mac) ?? {};
  const isOwn = vip?.services.some(({ uid }) => uid === service.meta.uid) === true;
  const problem = isOwn ? undefined : leaseRuleProblem(context, service, pool);
  if (problem !== undefined) return { problem };
  // A predecessor of the same name is about to be removed from the VirtualIP.
  const isShared = vip?.services.some((entry) => serviceKey(entry) !== serviceKey(service.meta)) === true;
  const refusal = vip && isShared && !isOwn && joinRefusal(context, service, request.sharingKey, vip, [pool.name]);
  if (refusal) {
    const message = `${vip.address} is the DHCP lease for sharing key "${request.sharingKey}", but ${refusal}`;
    return { problem: { reason: "SharingConflict", message } };
  }
  const ip = boundAddress(allocations, mac);
  if (ip !== undefined && requested !== undefined && !sameIp(ip, requested)) {
    const { sharingKey } = request;
    const hint =
      sharingKey === ""
        ? ""
        : `. Services with sharing key "${sharingKey}" have one lease, so their requests must agree`;
    const message = `The DHCP server leased ${formatIp(ip)} to ${formatLeaseMac(mac)}, not the requested ${need.address}. Reserve ${need.address} for that MAC on the server, or change the request${hint}`;
    return { need, problem: { reason: "LeaseRefused", message } };
  }
  const reason = ip && declineReason(allocations, need, ip);
  if (ip !== undefined && reason !== undefined) {
    const message = `The DHCP server leased ${formatIp(ip)} to ${formatLeaseMac(mac)}, but ${explainDecline(allocations, mac, reason)}`;
    return { need, problem: { reason: "LeaseRefused", message } };
  }
  const address = ip && takeAddress(context, service, pool, mac, ip);
  return address === undefined ? { need, problem: explainWait(allocations, need) } : { ...address, need };
}

/**
 * `ip` must have no `declineReason`. Returns undefined while its VirtualIP is being created or deleted, or belongs to a
 * Service with the same MAC that this one cannot join.
 */
function takeAddress(
  context: PlanContext,
  service: Service,
  pool: ActivePool,
  mac: string,
  ip: Ip,
): CurrentAddress | undefined {
  const owner = ownerOf(context.allocations, ip);
  const claimants = claimsOn(context.allocations, ip).map(({ uid }) => uid);
  const listed = owner.type === "vip" ? owner.vip.services.map(({ uid }) => uid) : [];
  if (![...claimants, ...listed].includes(service.meta.uid)) {
    const refusal = owner.type === "vip" && shareRefusal(context, service, sharingKeyOf(service) ?? "", owner.vip);
    if (refusal || claimants.some((uid) => !listed.includes(uid))) return undefined;
  }
  if (owner.type === "nobody") return { type: "create", ip, pool, mac };
  if (owner.type === "claim") return { type: "create", ip, pool, mac, inUseBefore: true };
  if (owner.type === "creating" || owner.vip.meta.deletionTimestamp !== undefined) return undefined;
  const type = listed.includes(service.meta.uid) ? "keep" : "join";
  // After a reservation, the server can lease an address that the Service had from another pool or under another MAC.
  return { type, ip, mac, vip: { ...owner.vip, pool: pool.name, dhcp: { ...owner.vip.dhcp, mac } } };
}

function explainWait({ dhcp }: Allocations, { mac, pool }: LeaseNeed): Problem {
  const report = dhcp.reports.get(mac);
  if (report === undefined || report.state === "Bound")
    return { reason: "WaitingForLease", message: formatLeaseWait(mac, pool) };
  const client = `${formatLeaseMac(mac)} on interface ${report.interface} of node ${report.node}`;
  if (report.state === "Refused") {
    // The server's text must not end the message, where it could pass for the note about prior addresses.
    const message = `No DHCP lease for ${client}: ${report.detail ?? "it was refused"}. Check the server's log`;
    return { reason: "LeaseRefused", message };
  }
  return { reason: "NoDHCPOffer", message: formatNoOffer(client) };
}
