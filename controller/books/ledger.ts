/**
 * Which addresses are in use, and by whom: by VirtualIPs, by Service.status, and by writes under way. It is changed in
 * place, since it holds the whole cluster, but it is a plain value and knows no clock: same changes, same ledger.
 */
import { compareIps, type Family, type Ip, sameIp, virtualIpName } from "../../lib/address/ip.ts";
import type { Labels } from "../../lib/model/meta.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import { poolFamilyKey } from "../../lib/model/speaker-lease.ts";
import type { ExternalTrafficPolicy, VirtualIP, VirtualIPService } from "../../lib/model/virtual-ip.ts";
import { type ActivePool, hasAddress } from "../pools/pools.ts";
import { type Allocator, buildAllocator, findPoolSpace, markFree, markUsed, type PoolOrder } from "./allocator.ts";
import { knownForeignMac } from "./foreign-host.ts";
import { addToIndex, type NameIndex, removeFromIndex } from "./name-index.ts";
import { type PoolUsage, updatePoolUsage } from "./pool-use.ts";
import { claimedIps, publishedAddresses } from "./published.ts";
import { familyOfVipName, ipOfVipName } from "./vip-names.ts";

export interface Allocations {
  allocator: Allocator;
  /** Like `allocator`, but addresses that a Service requests by name count as used. */
  unrequested: Allocator;
  /** The addresses that each Service requests by name, by `namespace/name`. BOUNDED by the Services. */
  readonly requests: Map<string, readonly Ip[]>;
  /** The Services that request an address, by VirtualIP name. */
  readonly requesters: NameIndex;
  /** VirtualIPs by name, those being deleted included. BOUNDED by the objects of the cluster, as are the maps below. */
  readonly vips: Map<string, VirtualIP>;
  /** Names of the VirtualIPs that name a Service, by `namespace/name`. */
  readonly vipsByService: NameIndex;
  /** Services whose status lists an address, by VirtualIP name, whoever manages them. */
  readonly claims: Map<string, Map<string, StatusClaim>>;
  /** VirtualIP names that a Service's status lists, by `namespace/name`. */
  readonly claimsByService: Map<string, readonly string[]>;
  /** Addresses whose VirtualIP is being created, with the Service that they are for. BOUNDED by the workers. */
  readonly creating: Map<string, PendingCreation>;
  /** VirtualIPs that are being written, by the `namespace/name` of the Service whose pass does it. BOUNDED by the workers. */
  readonly pendingWrites: Map<string, readonly PendingVip[]>;
  /** Names of the VirtualIPs with this sharing key. */
  readonly vipsBySharingKey: NameIndex;
  /** Names of the VirtualIPs for which a foreign host with this MAC was found to answer. */
  readonly vipsByForeignMac: NameIndex;
  /** The `poolFamilyKey`s in which a speaker's probe of a free address went unanswered. */
  poolsWithUnansweredProbe: ReadonlySet<string>;
  /** How often an address was put aside, by VirtualIP name, of those that are not now. BOUNDED by STRIKES_MAX. */
  readonly quarantineCounts: Map<string, number>;
  /** Names of the VirtualIPs that a Service was last taken out of, by family and `namespace/name`. BOUNDED by FORMER_MAX. */
  readonly previousVips: Map<string, string>;
  /** Services that have a sharing key, or had one and are among others still, by `namespace/name`. */
  readonly sharers: Map<string, SharingInfo>;
  /** What the VirtualIPs make of each pool that one of them names, whether or not it exists. */
  readonly poolUsage: Map<string, PoolUsage>;
  /** By namespace: places of the pools that its Services may draw from without asking. Emptied when a rule changes. */
  readonly poolOrderCache: Map<string, PoolOrder>;
}

const MAX_QUARANTINE_COUNTS = 1_000;
const MAX_PREVIOUS_VIPS = 10_000;

export interface PendingCreation {
  readonly key: string;
  readonly sharingKey: string;
}

export interface StatusClaim {
  readonly key: string;
  readonly uid: string;
  readonly creationTimestamp: string;
  /** By that record it was shared when the Services were edited apart. */
  readonly hasSharingConflict: boolean;
}

/** A VirtualIP as it will be. */
export interface PendingVip {
  readonly name: string;
  readonly pool: string;
  readonly namespaces: ReadonlySet<string>;
}

/** What decides whether two Services can share, without the address. */
export interface SharingInfo {
  readonly uid: string;
  /** "" for none. */
  readonly sharingKey: string;
  readonly externalTrafficPolicy: ExternalTrafficPolicy;
  readonly ports: VirtualIPService["ports"];
  readonly selector: Labels;
  /** As `askedPools` reads them. */
  readonly pools: readonly string[] | undefined;
}

/** Who has an address. */
export type Owner =
  | { readonly type: "nobody" }
  | { readonly type: "vip"; readonly vip: VirtualIP }
  | { readonly type: "creating"; readonly key: string }
  /** No VirtualIP, but a Service.status lists it: the oldest of those Services. */
  | { readonly type: "claim"; readonly claim: StatusClaim };

export function createAllocations(): Allocations {
  return {
    allocator: buildAllocator([], []),
    unrequested: buildAllocator([], []),
    requests: new Map(),
    requesters: new Map(),
    vips: new Map(),
    vipsByService: new Map(),
    claims: new Map(),
    claimsByService: new Map(),
    creating: new Map(),
    pendingWrites: new Map(),
    poolUsage: new Map(),
    poolOrderCache: new Map(),
    vipsBySharingKey: new Map(),
    sharers: new Map(),
    vipsByForeignMac: new Map(),
    poolsWithUnansweredProbe: new Set(),
    quarantineCounts: new Map(),
    previousVips: new Map(),
  };
}

/** Takes over the pools; what is in use stays in use. */
export function setPools(allocations: Allocations, pools: readonly ActivePool[]): void {
  const names = new Set([...allocations.vips.keys(), ...allocations.claims.keys(), ...allocations.creating.keys()]);
  allocations.allocator = buildAllocator(
    pools,
    [...names].map((name) => ipOfVipName(name)).filter((ip) => ip !== undefined),
  );
  allocations.unrequested = [...allocations.requests.values()].flat().reduce(markUsed, allocations.allocator);
  allocations.poolOrderCache.clear();
  for (const usage of allocations.poolUsage.values()) usage.outsidePool.clear();
  for (const vip of allocations.vips.values()) trackIfOutsidePool(allocations, vip);
}

/** The VirtualIP of this name as it is now; undefined once the object is gone. True if its address became free. */
export function setVip(allocations: Allocations, name: string, vip: VirtualIP | undefined): boolean {
  const before = allocations.vips.get(name);
  for (const service of before?.services ?? []) removeFromIndex(allocations.vipsByService, serviceKey(service), name);
  if (before !== undefined) updatePoolUsage(allocations.poolUsage, before, -1);
  removeFromIndex(allocations.vipsBySharingKey, before?.sharingKey ?? "", name);
  removeFromIndex(allocations.vipsByForeignMac, knownForeignMac(before), name);
  if (before?.quarantine !== undefined && vip === undefined)
    setWithEviction(allocations.quarantineCounts, name, before.quarantine.times, MAX_QUARANTINE_COUNTS);
  if (vip === undefined) allocations.vips.delete(name);
  else allocations.vips.set(name, vip);
  if (vip !== undefined) {
    updatePoolUsage(allocations.poolUsage, vip, 1);
    trackIfOutsidePool(allocations, vip);
    addToIndex(allocations.vipsBySharingKey, vip.sharingKey ?? "", name);
    addToIndex(allocations.vipsByForeignMac, knownForeignMac(vip), name);
  }
  for (const service of vip?.services ?? []) addToIndex(allocations.vipsByService, serviceKey(service), name);
  const remaining = new Set(vip?.services.map(serviceKey));
  for (const key of (before?.services ?? []).map(serviceKey)) {
    if (!remaining.has(key))
      setWithEviction(allocations.previousVips, `${familyOfVipName(name)} ${key}`, name, MAX_PREVIOUS_VIPS);
  }
  return syncAllocators(allocations, name);
}

/** The Service as it is now. True if an address became free. */
export function setService(allocations: Allocations, key: string, service: Service | undefined): boolean {
  const before = allocations.claimsByService.get(key) ?? [];
  const ips = service === undefined ? [] : claimedIps(service);
  const records = service === undefined ? [] : publishedAddresses(service);
  const names = ips.map(virtualIpName);
  for (const name of before) {
    const claims = allocations.claims.get(name);
    claims?.delete(key);
    if (claims?.size === 0) allocations.claims.delete(name);
  }
  for (const ip of ips) {
    const { uid = "", creationTimestamp = "" } = service?.meta ?? {};
    const { hasSharingConflict = false } = records.find((record) => sameIp(record.ip, ip)) ?? {};
    const name = virtualIpName(ip);
    const claim: StatusClaim = { key, uid, creationTimestamp, hasSharingConflict };
    allocations.claims.set(name, (allocations.claims.get(name) ?? new Map()).set(key, claim));
  }
  if (names.length === 0) allocations.claimsByService.delete(key);
  else allocations.claimsByService.set(key, names);
  return [...new Set([...before, ...names])].map((name) => syncAllocators(allocations, name)).includes(true);
}

/** Records the addresses that the Service requests by name, so that other Services get them last. */
export function setRequests(allocations: Allocations, key: string, ips: readonly Ip[]): void {
  const before = (allocations.requests.get(key) ?? []).map(virtualIpName);
  const after = ips.map(virtualIpName);
  if (ips.length === 0) allocations.requests.delete(key);
  else allocations.requests.set(key, ips);
  for (const name of before) removeFromIndex(allocations.requesters, name, key);
  for (const name of after) addToIndex(allocations.requesters, name, key);
  for (const name of new Set([...before, ...after])) syncAllocators(allocations, name);
}

/** What the Service has to do with sharing, as it is now; undefined if nothing. True if that is something else than before. */
export function setSharer(allocations: Allocations, key: string, sharer: SharingInfo | undefined): boolean {
  const before = allocations.sharers.get(key);
  if (sharer === undefined) allocations.sharers.delete(key);
  else allocations.sharers.set(key, sharer);
  return JSON.stringify(before) !== JSON.stringify(sharer);
}

/** Another Service with this key is being given an address just now. */
export function isSharedAddressBeingCreated(allocations: Allocations, sharingKey: string, key: string): boolean {
  for (const creation of allocations.creating.values())
    if (creation.sharingKey === sharingKey && creation.key !== key) return true;
  return false;
}

/** Holds an address from the decision until its VirtualIP is there or the creation has failed. */
export function beginCreation(allocations: Allocations, ip: Ip, key: string, sharingKey = ""): void {
  const name = virtualIpName(ip);
  allocations.creating.set(name, { key, sharingKey });
  syncAllocators(allocations, name);
}

/** Ends a reservation; call it after `setVip` when the creation worked. True if the address became free. */
export function endCreation(allocations: Allocations, ip: Ip): boolean {
  const name = virtualIpName(ip);
  allocations.creating.delete(name);
  return syncAllocators(allocations, name);
}

export function ownerOf(allocations: Allocations, ip: Ip): Owner {
  const name = virtualIpName(ip);
  const vip = allocations.vips.get(name);
  if (vip !== undefined) return { type: "vip", vip };
  const creation = allocations.creating.get(name);
  if (creation !== undefined) return { type: "creating", key: creation.key };
  const claim = claimsOn(allocations, ip)[0];
  return claim === undefined ? { type: "nobody" } : { type: "claim", claim };
}

/** The Services whose status lists the address, the oldest first. */
export function claimsOn(allocations: Allocations, ip: Ip): readonly StatusClaim[] {
  return [...(allocations.claims.get(virtualIpName(ip))?.values() ?? [])].sort(compareClaims);
}

/** Whether the status of another Service than this one lists the address. */
export function isClaimedByOtherService(allocations: Allocations, ip: Ip, key: string): boolean {
  return claimsOn(allocations, ip).some((claim) => claim.key !== key);
}

/** The VirtualIPs that name this Service, sorted by name; their uid may be that of a predecessor. */
export function vipsOfService(allocations: Allocations, key: string): readonly VirtualIP[] {
  const names = [...(allocations.vipsByService.get(key) ?? [])].sort();
  return names.map((name) => allocations.vips.get(name)).filter((vip) => vip !== undefined);
}

/** VirtualIPs that keep an address which their pool does not have any more, in the order of the addresses. */
export function vipsOutsidePool(allocations: Allocations, pool: string): readonly VirtualIP[] {
  return sortedVips(allocations, allocations.poolUsage.get(pool)?.outsidePool ?? []);
}

/** VirtualIPs that name the pool, in the order of the addresses. */
export function vipsOfPool(allocations: Allocations, pool: string): readonly VirtualIP[] {
  return sortedVips(allocations, allocations.poolUsage.get(pool)?.names ?? []);
}

function sortedVips(allocations: Allocations, names: Iterable<string>): readonly VirtualIP[] {
  const all = [...names].flatMap((name) => {
    const [vip, ip] = [allocations.vips.get(name), ipOfVipName(name)];
    return vip === undefined || ip === undefined ? [] : [{ vip, ip }];
  });
  return all.sort((left, right) => compareIps(left.ip, right.ip)).map(({ vip }) => vip);
}

/** The VirtualIP that a Service of this name had last in this family, whether or not it is there still. */
export function previousVipName(allocations: Allocations, family: Family, key: string): string | undefined {
  return allocations.previousVips.get(`${family} ${key}`);
}

/** Whether some address of this pool and family went unanswered. If so, no host there does proxy ARP. */
export function hasUnansweredProbe(allocations: Allocations, pool: string, family: Family): boolean {
  return allocations.poolsWithUnansweredProbe.has(poolFamilyKey(pool, family));
}

/** How many addresses of a family have a VirtualIP. O(pools). */
export function countVips(allocations: Allocations, family: Family): number {
  return allocations.poolUsage.values().reduce((sum, usage) => sum + usage.count[family], 0);
}

/** The older Service wins a tie (RFC 3339 texts of one zone sort by time), then the name decides. */
function compareClaims(left: StatusClaim, right: StatusClaim): number {
  if (left.creationTimestamp !== right.creationTimestamp)
    return left.creationTimestamp < right.creationTimestamp ? -1 : 1;
  return left.key < right.key ? -1 : left.key > right.key ? 1 : 0;
}

function syncAllocators(allocations: Allocations, name: string): boolean {
  const ip = ipOfVipName(name);
  if (ip === undefined) return false;
  const inUse = allocations.vips.has(name) || allocations.claims.has(name) || allocations.creating.has(name);
  const before = allocations.allocator;
  allocations.allocator = inUse ? markUsed(before, ip) : markFree(before, ip);
  const isUsedOrRequested = inUse || allocations.requesters.has(name);
  allocations.unrequested = isUsedOrRequested
    ? markUsed(allocations.unrequested, ip)
    : markFree(allocations.unrequested, ip);
  return !inUse;
}

function trackIfOutsidePool(allocations: Allocations, vip: VirtualIP): void {
  const ip = ipOfVipName(vip.meta.name);
  const pool = findPoolSpace(allocations.allocator, vip.pool)?.pool;
  if (ip === undefined || pool === undefined) return;
  if (!hasAddress(pool, ip)) allocations.poolUsage.get(vip.pool)?.outsidePool.add(vip.meta.name);
}

/** As the newest; the oldest is forgotten for it. */
function setWithEviction<T>(map: Map<string, T>, key: string, value: T, max: number): void {
  map.delete(key);
  map.set(key, value);
  const [oldest] = map.keys();
  if (map.size > max && oldest !== undefined) map.delete(oldest);
}
