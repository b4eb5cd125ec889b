/**
 * The allocation state: which addresses are in use, and by which Services. A Service "claims" each address that its
 * status lists. An address is in use if it has a VirtualIP, if its VirtualIP is being created, if a Service claims it,
 * or if it is the successor of an address that a Service still has.
 *
 * `key` is a Service's `namespace/name`.
 *
 * The state covers the whole cluster, so it is mutated in place. It uses no clock: the same updates give the same
 * state.
 */
import { compareIps, type Family, type Ip, sameIp, virtualIpName } from "../../../lib/address/ip.ts";
import { addToIndex, type NameIndex, removeFromIndex } from "../../../lib/collections/name-index.ts";
import type { Labels } from "../../../lib/model/meta.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import { poolFamilyKey } from "../../../lib/model/speaker-lease.ts";
import type { ExternalTrafficPolicy, VirtualIP, VirtualIPService } from "../../../lib/model/virtual-ip.ts";
import { isInPrefix, suffixOf } from "../pools/dynamic-ipv6.ts";
import { type ActivePool, hasVip } from "../pools/pools.ts";
import type { ReservedAddress } from "../pools/reserved-addresses.ts";
import {
  type Allocator,
  buildAllocator,
  findPoolSpace,
  markFree,
  markUsed,
  type PoolOrder,
  poolOf,
} from "./allocator.ts";
import { createDhcpState, type DhcpState, leasedMacOf } from "./dhcp-leases.ts";
import { type PoolUsage, updatePoolUsage } from "./pool-usage.ts";
import { claimedIps, publishedAddresses } from "./published.ts";
import { expandRequests, successorOfVip } from "./successors.ts";
import { familyOfVipName, ipOfVipName, knownForeignMac } from "./vips.ts";

export interface Allocations {
  /** The pools and their free addresses. It is immutable, so each change replaces it. */
  allocator: Allocator;
  /** Like `allocator`, but an address also counts as used if a Service requests that specific address. */
  unrequested: Allocator;
  /** The specific addresses that each Service requests, by `namespace/name`. Bounded by the number of Services. */
  readonly requests: Map<string, readonly Ip[]>;
  /** The Services that request an address or a suffix, by VirtualIP name. */
  readonly requesters: NameIndex;
  /**
   * VirtualIPs by name, including those being deleted. This map and the three below are bounded by the number of
   * VirtualIPs and Services.
   */
  readonly vips: Map<string, VirtualIP>;
  /** Names of the VirtualIPs that list a Service, by its `namespace/name`. */
  readonly vipsByService: NameIndex;
  /** The Services whose status lists an address, by VirtualIP name. Includes Services that Berth does not manage. */
  readonly claims: Map<string, Map<string, StatusClaim>>;
  /** VirtualIP names that a Service's status lists, by `namespace/name`. */
  readonly claimsByService: Map<string, readonly string[]>;
  /**
   * Addresses whose VirtualIP is being created, and for which Service. Bounded by the number of concurrent reconciles.
   */
  readonly creating: Map<string, PendingCreation>;
  /**
   * VirtualIP writes in flight, by `namespace/name` of the Service being reconciled. Bounded by the number of
   * concurrent reconciles.
   */
  readonly pendingWrites: Map<string, readonly PendingVip[]>;
  /** The names of the VirtualIPs in an earlier IPv6 prefix, by the VirtualIP name of their successor. */
  readonly predecessors: NameIndex;
  /** VirtualIP names by sharing key. */
  readonly vipsBySharingKey: NameIndex;
  /**
   * VirtualIP names by the MAC of the foreign host that uses the address, as recorded in the VirtualIP's quarantine
   * entry or Conflict condition (`knownForeignMac`).
   */
  readonly vipsByForeignMac: NameIndex;
  /**
   * The pools in which proxy ARP is ruled out, as `pool/IPv4` or `pool/IPv6`. The speakers probe free addresses. A
   * proxy would reply for every address, so one unanswered probe shows that there is none.
   */
  poolsWithUnansweredProbe: ReadonlySet<string>;
  /**
   * How often each address has been quarantined, by VirtualIP name. Recorded when a quarantine ends. Bounded by
   * MAX_QUARANTINE_COUNTS.
   */
  readonly quarantineCounts: Map<string, number>;
  /**
   * The VirtualIP that each Service was last removed from, by family and `namespace/name`. Bounded by
   * MAX_PREVIOUS_VIPS.
   */
  readonly previousVips: Map<string, string>;
  /** Services that have a sharing key, or had one and still share an address, by `namespace/name`. */
  readonly sharers: Map<string, SharingInfo>;
  /** Usage of each pool that a VirtualIP refers to, whether or not the pool exists. */
  readonly poolUsage: Map<string, PoolUsage>;
  /** The autoAssign pools that each namespace may use. Cleared when the pools or the namespace's labels change. */
  readonly poolOrderCache: Map<string, PoolOrder>;
  /** All reserved addresses, not only those in a pool's ranges. */
  reserved: readonly ReservedAddress[];
  readonly dhcp: DhcpState;
}

const MAX_QUARANTINE_COUNTS = 1_000;
const MAX_PREVIOUS_VIPS = 10_000;

interface PendingCreation {
  readonly key: string;
  readonly sharingKey: string;
}

export interface StatusClaim {
  readonly key: string;
  readonly uid: string;
  readonly creationTimestamp: string;
  /** The Service's AddressAssigned condition says that the Services sharing the address are no longer compatible. */
  readonly hasSharingConflict: boolean;
}

/** A VirtualIP as it will be once the write in flight succeeds. */
export interface PendingVip {
  readonly name: string;
  readonly pool: string;
  /** The namespaces of the Services that will use the address. It counts against the quota of each. */
  readonly namespaces: ReadonlySet<string>;
}

/** The properties that decide whether two Services can share an address. */
export interface SharingInfo {
  readonly uid: string;
  /** "" for none. */
  readonly sharingKey: string;
  readonly externalTrafficPolicy: ExternalTrafficPolicy;
  readonly ports: VirtualIPService["ports"];
  readonly selector: Labels;
  /** The pools that the Service requests: empty for none, undefined if the annotation is invalid. */
  readonly pools: readonly string[] | undefined;
}

/** The owner of an address. */
export type Owner =
  | { readonly type: "nobody" }
  | { readonly type: "vip"; readonly vip: VirtualIP }
  | { readonly type: "creating"; readonly key: string }
  /** There is no VirtualIP, but a Service's status lists the address. If several do, this is the oldest. */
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
    predecessors: new Map(),
    vipsBySharingKey: new Map(),
    sharers: new Map(),
    vipsByForeignMac: new Map(),
    poolsWithUnansweredProbe: new Set(),
    quarantineCounts: new Map(),
    previousVips: new Map(),
    reserved: [],
    dhcp: createDhcpState(),
  };
}

/** Replaces the pools, given as the IPPools that have a usable configuration. Addresses in use stay in use. */
export function setPools(allocations: Allocations, pools: readonly ActivePool[]): void {
  const names = new Set([...allocations.vips.keys(), ...allocations.claims.keys(), ...allocations.creating.keys()]);
  allocations.allocator = buildAllocator(
    pools,
    [...names].map((name) => ipOfVipName(name)).filter((ip) => ip !== undefined),
  );
  const requested = expandRequests(allocations.allocator, [...allocations.requests.values()].flat());
  allocations.unrequested = requested.reduce(markUsed, allocations.allocator);
  allocations.predecessors.clear();
  for (const [name, vip] of allocations.vips) reserveSuccessor(allocations, name, undefined, vip);
  allocations.poolOrderCache.clear();
  for (const usage of allocations.poolUsage.values()) usage.outsidePool.clear();
  for (const vip of allocations.vips.values()) trackIfOutsidePool(allocations, vip);
}

/** Records the current state of a VirtualIP, or undefined once it is gone. Returns true if an address is now free. */
export function setVip(allocations: Allocations, name: string, vip: VirtualIP | undefined): boolean {
  const before = allocations.vips.get(name);
  for (const service of before?.services ?? []) removeFromIndex(allocations.vipsByService, serviceKey(service), name);
  if (before !== undefined) updatePoolUsage(allocations.poolUsage, before, -1);
  removeFromIndex(allocations.vipsBySharingKey, before?.sharingKey ?? "", name);
  removeFromIndex(allocations.vipsByForeignMac, knownForeignMac(before), name);
  removeFromIndex(allocations.dhcp.vipsByMac, leasedMacOf(before), name);
  if (before?.quarantine !== undefined && vip === undefined)
    setWithEviction(allocations.quarantineCounts, name, before.quarantine.times, MAX_QUARANTINE_COUNTS);
  if (vip === undefined) allocations.vips.delete(name);
  else allocations.vips.set(name, vip);
  if (vip !== undefined) {
    updatePoolUsage(allocations.poolUsage, vip, 1);
    trackIfOutsidePool(allocations, vip);
    addToIndex(allocations.vipsBySharingKey, vip.sharingKey ?? "", name);
    addToIndex(allocations.vipsByForeignMac, knownForeignMac(vip), name);
    addToIndex(allocations.dhcp.vipsByMac, leasedMacOf(vip), name);
  }
  for (const service of vip?.services ?? []) addToIndex(allocations.vipsByService, serviceKey(service), name);
  const remaining = new Set(vip?.services.map(serviceKey));
  for (const key of (before?.services ?? []).map(serviceKey)) {
    if (!remaining.has(key))
      setWithEviction(allocations.previousVips, `${familyOfVipName(name)} ${key}`, name, MAX_PREVIOUS_VIPS);
  }
  const isSuccessorFree = reserveSuccessor(allocations, name, before, vip);
  return syncAllocators(allocations, name) || isSuccessorFree;
}

/** Keeps a VirtualIP's successor from other Services. Returns true if one that was reserved is now free. */
function reserveSuccessor(allocations: Allocations, name: string, before?: VirtualIP, after?: VirtualIP): boolean {
  const [old, current] = [before, after].map((vip) => {
    const successor = successorOfVip(allocations.allocator, vip);
    return successor && virtualIpName(successor);
  });
  if (old !== undefined) removeFromIndex(allocations.predecessors, old, name);
  if (current !== undefined) {
    addToIndex(allocations.predecessors, current, name);
    syncAllocators(allocations, current);
  }
  return old !== undefined && syncAllocators(allocations, old);
}

/** Records the addresses that the Service's status claims. Returns true if an address became free. */
export function setService(allocations: Allocations, key: string, service: Service | undefined): boolean {
  const before = allocations.claimsByService.get(key) ?? [];
  const ips = service === undefined ? [] : claimedIps(service);
  // When Berth writes addresses to the status, it also lists them in the AddressAssigned condition's message.
  const addressesInCondition = service === undefined ? [] : publishedAddresses(service);
  const names = ips.map(virtualIpName);
  for (const name of before) {
    const claims = allocations.claims.get(name);
    claims?.delete(key);
    if (claims?.size === 0) allocations.claims.delete(name);
  }
  for (const ip of ips) {
    const { uid = "", creationTimestamp = "" } = service?.meta ?? {};
    const { hasSharingConflict = false } = addressesInCondition.find((record) => sameIp(record.ip, ip)) ?? {};
    const name = virtualIpName(ip);
    const claim: StatusClaim = { key, uid, creationTimestamp, hasSharingConflict };
    allocations.claims.set(name, (allocations.claims.get(name) ?? new Map()).set(key, claim));
  }
  if (names.length === 0) allocations.claimsByService.delete(key);
  else allocations.claimsByService.set(key, names);
  return [...new Set([...before, ...names])].map((name) => syncAllocators(allocations, name)).includes(true);
}

/** Records the specific addresses that the Service requests, so that other Services get them only as a last resort. */
export function setRequests(allocations: Allocations, key: string, ips: readonly Ip[]): void {
  const before = allocations.requests.get(key) ?? [];
  if (ips.length === 0) allocations.requests.delete(key);
  else allocations.requests.set(key, ips);
  for (const ip of before) removeFromIndex(allocations.requesters, virtualIpName(ip), key);
  for (const ip of ips) addToIndex(allocations.requesters, virtualIpName(ip), key);
  const affected = expandRequests(allocations.allocator, [...before, ...ips]).map(virtualIpName);
  for (const name of new Set(affected)) syncAllocators(allocations, name);
}

/** Records the Service's sharing properties, or undefined if it does not share. Returns true if they changed. */
export function setSharer(allocations: Allocations, key: string, sharer: SharingInfo | undefined): boolean {
  const before = allocations.sharers.get(key);
  if (sharer === undefined) allocations.sharers.delete(key);
  else allocations.sharers.set(key, sharer);
  return JSON.stringify(before) !== JSON.stringify(sharer);
}

/** Whether a VirtualIP is being created for another Service with this sharing key. */
export function isSharedAddressBeingCreated(allocations: Allocations, sharingKey: string, key: string): boolean {
  for (const creation of allocations.creating.values())
    if (creation.sharingKey === sharingKey && creation.key !== key) return true;
  return false;
}

/** Marks an address as in use from when it is chosen until its VirtualIP exists or the creation has failed. */
export function beginCreation(allocations: Allocations, ip: Ip, key: string, sharingKey = ""): void {
  const name = virtualIpName(ip);
  allocations.creating.set(name, { key, sharingKey });
  syncAllocators(allocations, name);
}

/**
 * Undoes `beginCreation`. After a successful creation, call `setVip` first. Returns true if the address became free.
 */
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

/** Whether the status of any other Service lists the address. */
export function isClaimedByOtherService(allocations: Allocations, ip: Ip, key: string): boolean {
  return claimsOn(allocations, ip).some((claim) => claim.key !== key);
}

/**
 * The VirtualIPs that list this Service, sorted by name. The listed uid may belong to an earlier Service of the same
 * name.
 */
export function vipsOfService(allocations: Allocations, key: string): readonly VirtualIP[] {
  const names = [...(allocations.vipsByService.get(key) ?? [])].sort();
  return names.map((name) => allocations.vips.get(name)).filter((vip) => vip !== undefined);
}

/** VirtualIPs whose address is no longer in their pool, sorted by address. */
export function vipsOutsidePool(allocations: Allocations, pool: string): readonly VirtualIP[] {
  return sortedVips(allocations, allocations.poolUsage.get(pool)?.outsidePool ?? []);
}

/** VirtualIPs that refer to the pool, sorted by address. */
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

/** The name of the last VirtualIP that a Service of this name had in this family. It may no longer exist. */
export function previousVipName(allocations: Allocations, family: Family, key: string): string | undefined {
  return allocations.previousVips.get(`${family} ${key}`);
}

/** Whether a probe of some address in this pool and family got no reply, which rules out proxy ARP there. */
export function hasUnansweredProbe(allocations: Allocations, pool: string, family: Family): boolean {
  return allocations.poolsWithUnansweredProbe.has(poolFamilyKey(pool, family));
}

/** How many addresses of a family have a VirtualIP. O(pools). */
export function countVips(allocations: Allocations, family: Family): number {
  return allocations.poolUsage.values().reduce((sum, usage) => sum + usage.count[family], 0);
}

/** Oldest Service first (RFC 3339 timestamps in the same time zone sort as strings), then by name. */
function compareClaims(left: StatusClaim, right: StatusClaim): number {
  if (left.creationTimestamp !== right.creationTimestamp)
    return left.creationTimestamp < right.creationTimestamp ? -1 : 1;
  return left.key < right.key ? -1 : left.key > right.key ? 1 : 0;
}

/** Marks the address of this VirtualIP name as used or free in both allocators. Returns true if it is not in use. */
function syncAllocators(allocations: Allocations, name: string): boolean {
  const ip = ipOfVipName(name);
  if (ip === undefined) return false;
  const { vips, claims, creating, predecessors, requesters } = allocations;
  const inUse = vips.has(name) || claims.has(name) || creating.has(name) || predecessors.has(name);
  const before = allocations.allocator;
  allocations.allocator = inUse ? markUsed(before, ip) : markFree(before, ip);
  const isSuffixRequested = isInPrefix(poolOf(before, ip)?.dynamic, ip) && requesters.has(virtualIpName(suffixOf(ip)));
  const isUsedOrRequested = inUse || requesters.has(name) || isSuffixRequested;
  allocations.unrequested = isUsedOrRequested
    ? markUsed(allocations.unrequested, ip)
    : markFree(allocations.unrequested, ip);
  return !inUse;
}

function trackIfOutsidePool(allocations: Allocations, vip: VirtualIP): void {
  const ip = ipOfVipName(vip.meta.name);
  const pool = findPoolSpace(allocations.allocator, vip.pool)?.pool;
  if (ip === undefined || pool === undefined) return;
  if (!hasVip(pool, vip, ip)) allocations.poolUsage.get(vip.pool)?.outsidePool.add(vip.meta.name);
}

/** Inserts the entry as the newest, and evicts the oldest if the map then exceeds `max`. */
function setWithEviction<T>(map: Map<string, T>, key: string, value: T, max: number): void {
  map.delete(key);
  map.set(key, value);
  const [oldest] = map.keys();
  if (map.size > max && oldest !== undefined) map.delete(oldest);
}
