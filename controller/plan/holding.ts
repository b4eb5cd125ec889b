/**
 * Which address a Service has now. Three places say it, and others write to each of them, so they are asked in this order; the first that
 * has one of the family decides.
 *
 *     asked                                             Holding          why at this place
 *     ------------------------------------------------  ---------------  -----------------------------------------------------------
 *     1. what Berth has published, by its record in                      clients use it: whatever became of the VirtualIP, it does
 *        the condition of the Service                                    not move
 *          its VirtualIP names the Service              keep
 *          its VirtualIP is being deleted               await            by hand; it is made anew once the object is gone
 *          its VirtualIP does not name the Service      join             somebody has taken the Service out
 *          it has no VirtualIP                          create           somebody deleted it, or a backup is without it
 *     2. a VirtualIP that names the Service             keep             a pass was cut off before it published; first one that the
 *                                                                        status lists from before Berth, since that one is in use
 *     3. what the status lists from before Berth        join or create   another load balancer gave it, and a pool has it
 *
 * An address that is another Service's by now is passed over (`reclaim`, `isAnothers`). And one that the Service asks for comes before all
 * that it does not ask for (`findHolding`).
 */
import { type Family, formatIp, type Ip, parseIp, sameIp } from "../../lib/address/ip.ts";
import type { L2Rules } from "../../lib/model/selector.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP, VirtualIPService } from "../../lib/model/virtual-ip.ts";
import { findPoolSpace, poolOf } from "../books/allocator.ts";
import { claimsOn, ownerOf, type StatusClaim, vipsOfService } from "../books/ledger.ts";
import { priorIps } from "../books/prior-status.ts";
import {
  findPublishedAddress,
  isRenumberPending,
  type PublishedAddress,
  publishedAddresses,
} from "../books/published.ts";
import { findReservedAddress } from "../pools/pools.ts";
import { isPoolRequestedByAny } from "../rules/pool-rules.ts";
import type { PoolSource } from "../rules/pool-source.ts";
import { evaluateConflict } from "../rules/quarantine.ts";
import { type AddressRequest, renumberPrefix, sharingKeyOf } from "../rules/requests.ts";
import { canShareWith, describeSharingConflict, shareRefusal } from "../rules/sharing.ts";
import type { PlanContext, Problem } from "./problems.ts";

/** How an address is had, or comes to be had. */
export type CurrentAddress =
  | { readonly type: "keep"; readonly ip: Ip; readonly vip: VirtualIP }
  /** The VirtualIP is to be created: a new address, or the one of the status whose VirtualIP was lost. */
  | { readonly type: "create"; readonly ip: Ip; readonly pool: PoolSource; readonly inUseBefore?: true }
  /** The VirtualIP is there, and the Service is to be named in it: somebody has taken it out. */
  | { readonly type: "join"; readonly ip: Ip; readonly vip: VirtualIP }
  /** The status keeps an address whose VirtualIP somebody deleted by hand; it comes again once that object is gone. */
  | { readonly type: "await"; readonly ip: Ip; readonly vip: VirtualIP };

/** What happens in one family. */
export type FamilyDecision = {
  readonly family: Family;
  /** What the owner of the Service should know; also beside an address that stays, when he asked for another. */
  readonly problem: Problem | undefined;
} & (CurrentAddress | { readonly type: "none" });

/** The pool may be gone for good; what it said of the wire is lost then, and the address is announced where its subnet is. */
const DEFAULT_L2_RULES: L2Rules = { interfaces: [], nodeSelector: undefined, preferred: [] };

/** The VirtualIPs that belong to this very Service (by uid), those being deleted included. */
export function ownVips(context: PlanContext, service: Service): readonly VirtualIP[] {
  const key = serviceKey(service.meta);
  return vipsOfService(context.allocations, key).filter((vip) => findServiceEntry(vip, service) !== undefined);
}

/** What the VirtualIP says of this very Service. */
export function findServiceEntry(vip: VirtualIP, service: Service): VirtualIPService | undefined {
  const { namespace, name, uid } = service.meta;
  return vip.services.find((entry) => entry.namespace === namespace && entry.name === name && entry.uid === uid);
}

export function isDeleting(object: { readonly meta: { readonly deletionTimestamp: string | undefined } }): boolean {
  return object.meta.deletionTimestamp !== undefined;
}

/**
 * What the Service has in this family: the first of the table above, but for a wish that a later one fulfils: that is a change which was
 * cut off half-way. One that is noted to fulfil `berth.dev/renumber` counts more than one of which it is not known: a store that went back in the middle of the change has
 * the Service out of the VirtualIP that it was to leave, while its status still names that address.
 */
export function findCurrentAddress(
  context: PlanContext,
  service: Service,
  family: Family,
  request: AddressRequest | undefined,
): CurrentAddress | undefined {
  const found = listCandidates(context, service, family, sharingKeyOf(service));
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

/** In the order of the table above. `sharingKey` is undefined if it cannot be read: then that of the VirtualIP counts. */
function listCandidates(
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
    const mine = own.find(({ ip }) => sameIp(ip, record.ip));
    if (mine !== undefined) return [{ type: isDeleting(mine.vip) ? "await" : "keep", ...mine }];
    const lost = reclaim(context, service, record.ip, record, sharingKey);
    return lost === undefined ? [] : [lost];
  });
  const listed = priorIps(service).filter((ip) => ip.family === family);
  const isListed = (ip: Ip) => listed.some((listedIp) => sameIp(listedIp, ip));
  const active = own.filter(
    ({ vip, ip }) =>
      !isDeleting(vip) &&
      !published.some((record) => sameIp(record.ip, ip)) &&
      !belongsToOtherService(context, service, vip, ip, sharingKey),
  );
  const listedFirst = [...active.filter(({ ip }) => isListed(ip)), ...active.filter(({ ip }) => !isListed(ip))];
  const fromStatus = listed.flatMap((ip) => {
    const found = reclaim(context, service, ip, undefined, sharingKey);
    return found === undefined || fromRecord.some((candidate) => sameIp(candidate.ip, ip)) ? [] : [found];
  });
  return [
    ...fromRecord,
    ...listedFirst.map((candidate): CurrentAddress => ({ type: "keep", ...candidate })),
    ...fromStatus,
  ];
}

/** Another Service has published it, and this one cannot share it: somebody else than Berth wrote it into the VirtualIP. */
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
  const key = sharingKey ?? vip.sharingKey ?? "";
  return key !== "" && vip.sharingKey === key && shareRefusal(context, service, key, vip) === undefined;
}

/**
 * An address that the Service's status names and none of its VirtualIPs has: lost, taken out of it, or from before Berth,
 * which has no record of it then.
 */
function reclaim(
  context: PlanContext,
  service: Service,
  ip: Ip,
  record: PublishedAddress | undefined,
  sharingKey: string | undefined,
): CurrentAddress | undefined {
  const owner = ownerOf(context.allocations, ip);
  if (owner.type === "creating") return undefined;
  if (owner.type === "claim" && owner.claim.uid !== service.meta.uid) {
    // Of several that have shared it, whoever comes first makes the VirtualIP, and the others join.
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
    // Another load balancer (k3s has one) wrote the addresses of its nodes there.
    if (pool === undefined || findReservedAddress(pool, ip)?.isNodeAddress === true) return undefined;
    return { type: "create", ip, pool, inUseBefore: true };
  }
  const claimants = claimsOn(context.allocations, ip).map(({ key }) => key);
  const isPoolRequested = isPoolRequestedByAny(context.allocations, record.pool, service, claimants);
  // A pool that was shrunk or is gone takes nothing away that Berth has given.
  const source =
    pool === undefined || isPoolRequested ? { name: record.pool, l2: l2RulesOf(context, record.pool) } : pool;
  return { type: "create", ip, pool: source, inUseBefore: true };
}

/**
 * Of a VirtualIP that is there the Service gets back what Berth has published by its own record, if none of those that are named in it
 * has published it too. Of several that have, all keep it who had it together when they were edited apart: the records of those that
 * collide say so. From before Berth: what was shared then, if it can be shared now.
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
  // Of three of which two collide, the third has no such note: it goes with both.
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
 * What a pool says of the wire for an address that it, or nobody, has. Of one that is not in force (it is invalid, and this process
 * has seen no valid spec of it) the ranges are at fault: its rules are read all the same, so that nothing is announced where it must not be.
 */
function l2RulesOf(context: PlanContext, pool: string): L2Rules {
  return (
    findPoolSpace(context.allocations.allocator, pool)?.pool.l2 ?? context.pools.get(pool)?.pool.l2 ?? DEFAULT_L2_RULES
  );
}

/** What Berth has published for the Service and cannot give back to it: it is another's by now. */
export function isLost(context: PlanContext, service: Service, record: PublishedAddress, sharingKey: string): boolean {
  const isOwn = ownVips(context, service).some((vip) => vip.address === formatIp(record.ip));
  return !isOwn && reclaim(context, service, record.ip, record, sharingKey) === undefined;
}

/**
 * Whether Services have the address that do not go together: as the VirtualIP says, or, while it is lost or not all are in it again, as
 * the records said before.
 */
export function detectSharingConflict(
  context: PlanContext,
  service: Service,
  ip: Ip,
  vip: VirtualIP | undefined,
  key: string,
): boolean {
  if (vip !== undefined && describeSharingConflict(context, service, key, vip) !== undefined) return true;
  const isMissing = ({ uid, hasSharingConflict }: StatusClaim) =>
    hasSharingConflict && uid !== service.meta.uid && vip?.services.some((entry) => entry.uid === uid) !== true;
  return (
    findPublishedAddress(service, ip)?.hasSharingConflict === true && claimsOn(context.allocations, ip).some(isMissing)
  );
}

/** An address by Berth's record of the Service whose VirtualIP another Service is making just now: who may be in it is known once it stands. */
export function isVipBeingCreatedByOther(context: PlanContext, service: Service): boolean {
  const key = serviceKey(service.meta);
  return publishedAddresses(service).some(({ ip }) => {
    const owner = ownerOf(context.allocations, ip);
    return owner.type === "creating" && owner.key !== key;
  });
}

/**
 * The value of `berth.dev/renumber` that this address fulfils. Two objects record it, the Service and the VirtualIP: a wish is open if
 * neither has it, so that nothing that somebody writes into one of them moves the address, or if the Service says that it waits; else the Service's record counts.
 * One without a value may be of a Berth that had it in the VirtualIP alone. Beside an address that was asked for by name the wish is
 * void. `request` is undefined if it cannot be read. A text that somebody writes into the VirtualIP before the Service was told that the wish waits counts as fulfilled.
 */
export function fulfilledRenumber(
  service: Service,
  ip: Ip,
  entry: VirtualIPService | undefined,
  request: AddressRequest | undefined,
): string {
  const renumber = request?.renumber ?? "";
  // The other family records the value too, so a controller that ignores the prefix changes nothing after a rollback.
  if (renumber.startsWith(renumberPrefix(ip.family === 4 ? 6 : 4))) return renumber;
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

/** A pool that was edited takes nothing away; only an explicit wish for another address or pool is one. */
export function satisfiesRequest(
  context: PlanContext,
  service: Service,
  current: CurrentAddress,
  family: Family,
  request: AddressRequest,
): boolean {
  const ip = request.ips.get(family);
  if (ip !== undefined) return sameIp(ip, current.ip);
  const entry = current.type === "create" ? undefined : findServiceEntry(current.vip, service);
  if (request.renumber !== "" && fulfilledRenumber(service, current.ip, entry, request) !== request.renumber)
    return false;
  if (current.type === "keep" && evaluateConflict(context.allocations, current.vip) === "quarantine") return false;
  if (request.pools === undefined || current.type === "await") return true;
  const named = request.pools.includes(current.type === "create" ? current.pool.name : current.vip.pool);
  return named || request.pools.includes(poolOf(context.allocations.allocator, current.ip)?.name ?? "");
}
