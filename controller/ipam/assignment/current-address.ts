/**
 * Finds the address that a Service currently has, and what must happen to its VirtualIP. Three sources can record the
 * address. They may disagree, since other programs can edit them. The first source with an address of the IP family
 * wins:
 *
 * 1. The addresses that Berth published in the Service's AddressAssigned condition. Clients use them, so they must not
 * change, whatever happened to the VirtualIP:
 *    - `keep`: the VirtualIP lists the Service.
 *    - `await`: a user is deleting the VirtualIP. It is recreated once the object is gone.
 *    - `join`: the Service was removed from the VirtualIP.
 *    - `create`: the VirtualIP was deleted, or is missing from a restored backup.
 * 2. A VirtualIP that lists the Service (`keep`), left by a reconcile that was interrupted before it wrote the status.
 * If there are several, one whose address is also in source 3 comes first, since clients already use it.
 * 3. An address that another load balancer wrote to the status before Berth managed the Service, if a pool contains it
 * (`join` or `create`).
 *
 * An address that now belongs to another Service is skipped. An address that satisfies the Service's request is
 * preferred to one that does not. An address in an earlier IPv6 prefix of its pool is replaced by its successor, and a
 * leased address by the one that the DHCP server leases now.
 */

import { type Family, formatIp, type Ip, parseIp, sameIp } from "../../../lib/address/ip.ts";
import { withoutAggregates } from "../../../lib/model/bgp/rules.ts";
import { inheritedSettings } from "../../../lib/model/ip-pool.ts";
import type { PublishedAddress } from "../../../lib/model/messages.ts";
import type { L2Rules } from "../../../lib/model/selector.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import type { VirtualIP, VirtualIPService } from "../../../lib/model/virtual-ip.ts";
import { claimsOn, ownerOf, type StatusClaim, vipsOfService } from "../allocation/allocations.ts";
import { findPoolSpace, poolOf } from "../allocation/allocator.ts";
import type { LeaseNeed } from "../allocation/dhcp-leases.ts";
import { priorIps } from "../allocation/prior-status.ts";
import { findPublishedAddress, isRenumberPending, publishedAddresses } from "../allocation/published.ts";
import { findSuccessor } from "../allocation/successors.ts";
import type { PlanContext } from "../context.ts";
import { findReservedAddress } from "../pools/pools.ts";
import { isPoolRequestedByAny } from "../rules/pool-rules.ts";
import type { InheritedPoolSettings } from "../rules/pool-source.ts";
import { evaluateConflict } from "../rules/quarantine.ts";
import { type AddressRequest, renumberPrefix, sharingKeyOf } from "../rules/requests.ts";
import { canShareWith, describeSharingConflict, shareRefusal } from "../rules/sharing.ts";
import { followLease, hasOutdatedMac } from "./dhcp-lease.ts";
import { followPrefix } from "./prefix-change.ts";
import type { Problem } from "./problems.ts";
import { type CurrentAddress, poolNameOf } from "./service-address.ts";

/** The decision for one IP family of a Service. */
export type FamilyDecision = {
  readonly family: Family;
  /** A problem to report to the user. Also set if the address stays although the Service requested another one. */
  readonly problem: Problem | undefined;
  /** The DHCP lease that the Service asks for. */
  readonly need?: LeaseNeed | undefined;
} & (CurrentAddress | { readonly type: "none" });

/**
 * These rules apply when the pool is gone: the address is then announced on any interface that is connected to its
 * subnet.
 */
const DEFAULT_L2_RULES: L2Rules = { interfaces: [], nodeSelector: undefined, preferred: [] };

/** The VirtualIPs that list this Service by uid, including those being deleted. */
export function ownVips(context: PlanContext, service: Service): readonly VirtualIP[] {
  const key = serviceKey(service.meta);
  return vipsOfService(context.allocations, key).filter((vip) => findServiceEntry(vip, service) !== undefined);
}

/** The VirtualIP's entry for this Service, matched by name and uid. */
export function findServiceEntry(vip: VirtualIP, service: Service): VirtualIPService | undefined {
  const { namespace, name, uid } = service.meta;
  return vip.services.find((entry) => entry.namespace === namespace && entry.name === name && entry.uid === uid);
}

export function isDeleting(object: { readonly meta: { readonly deletionTimestamp: string | undefined } }): boolean {
  return object.meta.deletionTimestamp !== undefined;
}

/**
 * The Service's address in this family. Of the addresses found in the three sources, it is the first that satisfies the
 * request, or else simply the first. There can be several if a change of address was interrupted halfway.
 *
 * If several satisfy the request, an address wins if the requested `berth.dev/renumber` value is stored with it. This
 * matters if etcd is restored while a Service moves from address A to B. The status can then still list A, although A's
 * VirtualIP no longer lists the Service. With no value stored for A, both A and B would satisfy the request.
 */
export function findCurrentAddress(
  context: PlanContext,
  service: Service,
  family: Family,
  request: AddressRequest | undefined,
): CurrentAddress | undefined {
  const possible = listPossibleAddresses(context, service, family, sharingKeyOf(service));
  const found = possible.map((current) => followLease(context, service, followPrefix(context, service, current)));
  if (request === undefined) return found[0];
  const satisfying = found.filter((current) => satisfiesRequest(context, service, current, family, request));
  const renumbered =
    request.renumber !== "" && satisfying.find((current) => recordsRenumber(service, current, request.renumber));
  return renumbered || (satisfying[0] ?? found[0]);
}

function recordsRenumber(service: Service, current: CurrentAddress, renumber: string): boolean {
  const entry = current.type === "create" ? undefined : findServiceEntry(current.vip, service);
  return entry?.renumber === renumber || findPublishedAddress(service, current.ip)?.renumber === renumber;
}

/**
 * Lists the Service's addresses in the order of the three sources at the top of this file. `sharingKey` is undefined if
 * the annotation is invalid, and the VirtualIP's key then applies.
 */
function listPossibleAddresses(
  context: PlanContext,
  service: Service,
  family: Family,
  sharingKey: string | undefined,
): readonly CurrentAddress[] {
  const own = ownVips(context, service).flatMap((vip) => {
    const ip = parseIp(vip.address);
    return ip.ok && ip.value.family === family ? [{ vip, ip: ip.value }] : [];
  });
  const published = publishedAddresses(service).filter(({ ip }) => ip.family === family);
  const fromRecord = published.flatMap((record): readonly CurrentAddress[] => {
    const ownVip = own.find(({ ip }) => sameIp(ip, record.ip));
    if (ownVip !== undefined) return [{ type: isDeleting(ownVip.vip) ? "await" : "keep", ...ownVip }];
    const recovered = reclaim(context, service, record.ip, record, sharingKey);
    return recovered === undefined ? [] : [recovered];
  });
  // Source 3: the addresses that another load balancer wrote to the status.
  const inheritedIps = priorIps(service).filter((ip) => ip.family === family);
  const isInherited = (ip: Ip) => inheritedIps.some((inheritedIp) => sameIp(inheritedIp, ip));
  const active = own.filter(
    ({ vip, ip }) =>
      !isDeleting(vip) &&
      !published.some((record) => sameIp(record.ip, ip)) &&
      !belongsToOtherService(context, service, vip, ip, sharingKey),
  );
  const inheritedFirst = [
    ...active.filter(({ ip }) => isInherited(ip)),
    ...active.filter(({ ip }) => !isInherited(ip)),
  ];
  const fromStatus = inheritedIps.flatMap((ip) => {
    const found = reclaim(context, service, ip, undefined, sharingKey);
    return found === undefined || fromRecord.some((candidate) => sameIp(candidate.ip, ip)) ? [] : [found];
  });
  return [
    ...fromRecord,
    ...inheritedFirst.map((candidate): CurrentAddress => ({ type: "keep", ...candidate })),
    ...fromStatus,
  ];
}

/**
 * Whether another Service claims the address and this Service cannot share it. If the VirtualIP lists this Service all
 * the same, Berth did not write that entry and does not trust it.
 */
function belongsToOtherService(
  context: PlanContext,
  service: Service,
  vip: VirtualIP,
  ip: Ip,
  sharingKey: string | undefined,
): boolean {
  const claimed = claimsOn(context.allocations, ip).some((claim) => claim.uid !== service.meta.uid);
  return claimed && !isShareable(context, service, vip, sharingKey);
}

function isShareable(context: PlanContext, service: Service, vip: VirtualIP, sharingKey: string | undefined): boolean {
  const effectiveKey = sharingKey ?? vip.sharingKey ?? "";
  return (
    effectiveKey !== "" &&
    vip.sharingKey === effectiveKey &&
    shareRefusal(context, service, effectiveKey, vip) === undefined
  );
}

/**
 * Recovers an address that is in the Service's status but in none of its VirtualIPs. Either the VirtualIP was lost, the
 * Service was removed from it, or another load balancer assigned the address. `record` is the address's entry in
 * Berth's condition, so it is undefined in the last case. Returns undefined if the Service cannot have the address.
 */
function reclaim(
  context: PlanContext,
  service: Service,
  ip: Ip,
  record: PublishedAddress | undefined,
  sharingKey: string | undefined,
): CurrentAddress | undefined {
  const owner = ownerOf(context.allocations, ip);
  // The address has been assigned to a Service whose VirtualIP is still being created.
  if (owner.type === "creating") return undefined;
  if (owner.type === "claim" && owner.claim.uid !== service.meta.uid) {
    // Of several Services that shared the address, the first to be reconciled creates the VirtualIP and the others join
    // it.
    const other = context.allocations.sharers.get(owner.claim.key);
    const isShared = record !== undefined && (sharingKey ?? "") !== "" && other?.sharingKey === sharingKey;
    const hadSharingConflict = record?.hasSharingConflict === true && owner.claim.hasSharingConflict;
    if (!isShared && !hadSharingConflict && !canShareWith(context, service, sharingKey ?? "", owner.claim.key, ip))
      return undefined;
  }
  if (owner.type === "vip") {
    if (owner.vip.quarantine !== undefined || isRejoinRefused(context, service, ip, record, owner.vip, sharingKey)) {
      return undefined;
    }
    if (isDeleting(owner.vip)) return record === undefined ? undefined : { type: "await", ip, vip: owner.vip };
    return { type: "join", ip, vip: owner.vip };
  }
  const pool = poolOf(context.allocations.allocator, ip);
  if (record === undefined) {
    // Some load balancers, such as the one in k3s, write node addresses to the status.
    if (pool === undefined || findReservedAddress(pool, ip)?.isNodeAddress === true) return undefined;
    return { type: "create", ip, pool, inUseBefore: true };
  }
  const claimants = claimsOn(context.allocations, ip).map(({ key }) => key);
  const isPoolRequested = isPoolRequestedByAny(context.allocations, record.pool, service, claimants);
  // Shrinking or deleting a pool does not take away an address that Berth has assigned.
  const source = pool === undefined || isPoolRequested ? settingsOf(context, record.pool) : pool;
  return { type: "create", ip, pool: source, inUseBefore: true };
}

/**
 * Whether the Service may not rejoin an existing VirtualIP. It may rejoin if:
 * - Berth published the address for it, and no Service in the VirtualIP claims the address too;
 * - the Services shared the address and then became incompatible, which their conditions record as
 *   `hasSharingConflict`; or
 * - it can share the address now. This also covers addresses that were shared under another load balancer.
 */
function isRejoinRefused(
  context: PlanContext,
  service: Service,
  ip: Ip,
  record: PublishedAddress | undefined,
  vip: VirtualIP,
  sharingKey: string | undefined,
): boolean {
  const others = new Set(vip.services.map((entry) => entry.uid));
  const otherClaims = claimsOn(context.allocations, ip).filter(
    ({ uid }) => uid !== service.meta.uid && others.has(uid),
  );
  if (record !== undefined && otherClaims.length === 0) return false;
  // Suppose that A, B and C share the address, and only A and B conflict. C then lacks `hasSharingConflict`, but must
  // not keep A or B from rejoining.
  const isCompatible = (claim: StatusClaim) =>
    canShareWith(context, service, sharingKey ?? vip.sharingKey ?? "", claim.key, ip);
  if (
    record?.hasSharingConflict === true &&
    otherClaims.every((claim) => claim.hasSharingConflict || isCompatible(claim))
  )
    return false;
  return !isShareable(context, service, vip, sharingKey);
}

/**
 * The rules of the named pool. The allocator has no copy of a pool (`findPoolSpace`) whose spec is invalid, unless
 * it knows an earlier valid spec. The rules are then taken from the invalid spec, because the default rules could
 * announce the address on nodes or interfaces that the user excluded. The address may lie outside the pool, so it gets
 * no BGP aggregate until a later reconcile has checked that.
 */
function settingsOf(context: PlanContext, name: string): InheritedPoolSettings {
  const pool = findPoolSpace(context.allocations.allocator, name)?.pool ?? context.pools.get(name)?.pool;
  return { name, ...inheritedSettings(pool ?? { l2: DEFAULT_L2_RULES }), bgp: withoutAggregates(pool?.bgp) };
}

/** Whether an address that Berth published for the Service cannot be recovered because it now has another owner. */
export function isLost(context: PlanContext, service: Service, record: PublishedAddress, sharingKey: string): boolean {
  const isOwn = ownVips(context, service).some((vip) => vip.address === formatIp(record.ip));
  return !isOwn && reclaim(context, service, record.ip, record, sharingKey) === undefined;
}

/**
 * Whether incompatible Services share the address. This is read from the VirtualIP, or from the Services' conditions
 * while the VirtualIP is lost or some of them have not rejoined it yet.
 */
export function detectSharingConflict(
  context: PlanContext,
  service: Service,
  ip: Ip,
  vip: VirtualIP | undefined,
  sharingKey: string,
): boolean {
  if (vip !== undefined && describeSharingConflict(context, service, sharingKey, vip) !== undefined) return true;
  const isMissing = ({ uid, hasSharingConflict }: StatusClaim) =>
    hasSharingConflict && uid !== service.meta.uid && vip?.services.some((entry) => entry.uid === uid) !== true;
  return (
    findPublishedAddress(service, ip)?.hasSharingConflict === true && claimsOn(context.allocations, ip).some(isMissing)
  );
}

/**
 * Whether another Service is creating the VirtualIP of one of this Service's published addresses, or of its successor.
 * This Service must wait until the VirtualIP exists to find out whether it can join.
 */
export function isVipBeingCreatedByOther(context: PlanContext, service: Service): boolean {
  const key = serviceKey(service.meta);
  return publishedAddresses(service).some(({ ip, pool }) => {
    const owner = ownerOf(context.allocations, findSuccessor(context.allocations.allocator, ip, pool) ?? ip);
    return owner.type === "creating" && owner.key !== key;
  });
}

/**
 * The `berth.dev/renumber` value that this address fulfils. If it differs from the requested value, the Service is due
 * for a new address. `entry` is the Service's entry in the VirtualIP. `request` is undefined if the Service's request
 * is invalid.
 *
 * The fulfilled value is stored twice, in the Service's condition and in `entry`:
 * - The requested value counts as fulfilled if either place has it, so that editing one of them cannot change the
 *   address.
 * - The exception is a request that the condition reports as pending. It stays open whatever `entry` says.
 * - If neither place has the requested value, the condition's value is returned. The condition may have none because an
 *   older Berth stored the value only in the VirtualIP. If `entry` is missing too, the request counts as fulfilled.
 *
 * An address that is leased, or that the Service requests explicitly, is never renumbered, so it fulfils every value.
 */
export function fulfilledRenumber(
  service: Service,
  address: CurrentAddress,
  request: AddressRequest | undefined,
): string {
  const { ip } = address;
  const entry = address.type === "create" ? undefined : findServiceEntry(address.vip, service);
  const renumber = request?.renumber ?? "";
  // A prefix such as "only-IPv6:" limits the value to one IP family, so an address of the other family fulfils it
  // already. The value is stored for that address too, so that after a downgrade a controller that does not know the
  // prefix leaves the address alone.
  if (renumber.startsWith(renumberPrefix(ip.family === 4 ? 6 : 4))) return renumber;
  if (renumber !== "" && address.mac !== undefined) return renumber;
  const requested = request?.ips.get(ip.family);
  if (renumber !== "" && requested !== undefined && sameIp(requested, ip)) return renumber;
  const record = findPublishedAddress(service, ip);
  const inVip = entry?.renumber ?? "";
  if (record === undefined) return entry === undefined ? renumber : inVip;
  if (renumber !== "" && record.renumber !== renumber && isRenumberPending(service, renumber)) return record.renumber;
  if (renumber !== "" && inVip === renumber) return renumber;
  if (record.renumber !== "") return record.renumber;
  if (entry === undefined) return renumber;
  return request === undefined ? inVip : "";
}

/**
 * Whether the Service can stay on this address. Editing a pool never forces a change. Only these things do:
 * - The Service explicitly requests another address or pool.
 * - A foreign host is found using the address before any node has announced it. The address is then quarantined.
 * - The pool's IPv6 prefix, or the Service's MAC in a DHCP pool, has changed.
 */
export function satisfiesRequest(
  context: PlanContext,
  service: Service,
  current: CurrentAddress,
  family: Family,
  request: AddressRequest,
): boolean {
  const ip = request.ips.get(family);
  if (ip !== undefined) return sameIp(ip, current.ip);
  if (findSuccessor(context.allocations.allocator, current.ip, poolNameOf(current)) !== undefined) return false;
  if (hasOutdatedMac(context, service, current)) return false;
  if (request.renumber !== "" && fulfilledRenumber(service, current, request) !== request.renumber) return false;
  if (current.type === "keep" && evaluateConflict(context.allocations, current.vip) === "quarantine") return false;
  if (request.pools === undefined || current.type === "await") return true;
  const named = request.pools.includes(poolNameOf(current));
  return named || request.pools.includes(poolOf(context.allocations.allocator, current.ip)?.name ?? "");
}
