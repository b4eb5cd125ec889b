/**
 * Handles assigned addresses that a foreign host turns out to use. If no node has announced the address by ARP or NDP
 * yet, no client can depend on it. The Service then gets another address, and this one is quarantined: its VirtualIP
 * stays until a set time, without Services, so that it is not allocated again. Once an address has been announced,
 * Berth only reports the conflict.
 */

import type { Family, Ip } from "../../../lib/address/ip.ts";
import { formatLeaseMac } from "../../../lib/model/messages.ts";
import type { Quarantine, VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { type Backoff, backoffMs } from "../../../lib/rate/backoff.ts";
import { type Allocations, hasUnansweredProbe } from "../allocation/allocations.ts";
import { findPoolSpace, poolOf } from "../allocation/allocator.ts";
import { familyOfVipName, ipOfVipName, knownForeignMac, reportedForeignMac } from "../allocation/vips.ts";
import { contains, size } from "../pools/interval-set.ts";
import type { Pools } from "../pools/pools.ts";
import { PROXY_ARP_THRESHOLD } from "../pools/reserved-addresses.ts";

const QUARANTINE_DURATION: Backoff = { minMs: 600_000, maxMs: 86_400_000 };
/**
 * Per IP family, a pool may quarantine a twentieth of its addresses. A small pool may still quarantine this many, and a
 * large one at most 1,000. Further Services keep their conflicting addresses.
 */
const MIN_QUARANTINE_LIMIT = 4;
const POOL_SIZE_DIVISOR = 20n;

/**
 * Whether the address has been removed from its pool and is in no other. It cannot be allocated then, so it needs no
 * quarantine. Returns false if the pool itself is missing or invalid.
 */
export function isInNoPool({ allocator }: Allocations, vip: VirtualIP): boolean {
  const ip = ipOfVipName(vip.meta.name);
  return ip !== undefined && findPoolSpace(allocator, vip.pool) !== undefined && poolOf(allocator, ip) === undefined;
}

/**
 * If this change brings the number of addresses that one foreign host uses up to PROXY_ARP_THRESHOLD, the host is now
 * suspected of proxy ARP. Returns the VirtualIPs of those addresses, whose conflicts must be evaluated again.
 *
 * Falling below the threshold returns nothing. A proxy that stops replying for one address will soon stop for the
 * others, and evaluating them in between would quarantine them needlessly. Each stays reported as proxy ARP until its
 * own VirtualIP changes.
 */
export function vipsToReevaluate(
  allocations: Allocations,
  before: VirtualIP | undefined,
  after: VirtualIP | undefined,
): Iterable<string> {
  const names = allocations.vipsByForeignMac.get(knownForeignMac(after));
  return names?.size === PROXY_ARP_THRESHOLD && knownForeignMac(before) !== knownForeignMac(after) ? names : [];
}

/**
 * Whether proxy ARP is ruled out for this address. A proxy would reply for every address in the pool, so it is ruled
 * out once a node has probed one of them and got no reply. So when a router turns on proxy ARP, Services get
 * AddressConflict events until the free addresses are next probed, and ProxyARP events after that.
 */
export function isProxyRuledOut(allocations: Allocations, pools: Pools, { family, value }: Ip): boolean {
  return pools
    .entries()
    .some(
      ([name, { effectiveConfig }]) =>
        contains(effectiveConfig?.allocatable[family], value) && hasUnansweredProbe(allocations, name, family),
    );
}

/** What to do about an address that a foreign host uses. */
type ConflictDecision =
  /** Quarantine the address and assign another one. */
  | "quarantine"
  /**
   * Keep it, since clients may depend on it: it was announced before, or its VirtualIP was created for a Service that
   * already had it.
   */
  | "in-use"
  /** Keep it, because the pool has reached its limit of quarantined addresses. */
  | "too-many"
  /** Keep it, because the host seems to do proxy ARP and would reply for any other address too. */
  | "proxy-arp";

export function evaluateConflict(allocations: Allocations, vip: VirtualIP): ConflictDecision | undefined {
  const mac = reportedForeignMac(vip);
  if (mac === undefined) return undefined;
  // `holder` is undefined until the address has had one.
  if (vip.holder !== undefined || vip.inUseBefore === true) return "in-use";
  const family = familyOfVipName(vip.meta.name);
  const hostUsesManyAddresses =
    mac !== "unknown" && (allocations.vipsByForeignMac.get(mac)?.size ?? 0) >= PROXY_ARP_THRESHOLD;
  if (hostUsesManyAddresses && !hasUnansweredProbe(allocations, vip.pool, family)) return "proxy-arp";
  const quarantinedCount = countQuarantined(allocations, vip.pool, family);
  // A host that uses many addresses but is not a proxy may be a node of another cluster with the same range. If many
  // Services are created at once, all of them could get addresses of that cluster. Raise the limit by one for each
  // assigned address that has never been announced, so that each of these Services can get another address.
  const extra = hostUsesManyAddresses ? countNeverAnnounced(allocations, vip.pool, family) : 0;
  return quarantinedCount < quarantineLimit(allocations, vip.pool, family) + extra ? "quarantine" : "too-many";
}

/** The message for a Service that keeps an address despite a conflict. Undefined if there is no conflict. */
export function describeConflict(decision: ConflictDecision | undefined, vip: VirtualIP): string | undefined {
  const mac = reportedForeignMac(vip);
  switch (decision) {
    case undefined:
      return undefined;
    case "quarantine":
      return `${vip.address} is in use by a host with MAC ${mac} and is not announced. Change the address of that host or of the Service`;
    case "in-use":
      return `${vip.address} is in use by a host with MAC ${mac}${(vip.holder?.node ?? "") === "" ? " and is not announced" : " as well"}. Change that host's address, or ${howToRenumber(vip)}`;
    case "too-many":
      return `${vip.address} is in use by a host with MAC ${mac}, and IPPool "${vip.pool}" has reached its limit of quarantined addresses. Check that its range is unused`;
    case "proxy-arp":
      return `The host with MAC ${mac} replies for ${vip.address} and other addresses, which suggests proxy ARP. Disable proxy ARP for the range of IPPool "${vip.pool}"`;
  }
}

function howToRenumber({ dhcp }: VirtualIP): string {
  return dhcp === undefined
    ? "annotate the Service with berth.dev/renumber"
    : `reserve another address for ${formatLeaseMac(dhcp.mac)} on the DHCP server`;
}

/** The first quarantine lasts ten minutes and each further one twice as long, up to a day. */
export function createQuarantine(allocations: Allocations, vip: VirtualIP, wallMs: number): Quarantine {
  const times = (allocations.quarantineCounts.get(vip.meta.name) ?? 0) + 1;
  const durationMs = backoffMs(QUARANTINE_DURATION, times - 1);
  return { until: new Date(wallMs + durationMs).toISOString(), times, mac: reportedForeignMac(vip) ?? "unknown" };
}

/**
 * The time left, or 0 if the quarantine is over. An end time that is further away than the longest possible quarantine
 * must come from a wrong clock, so it counts as over.
 */
export function remainingQuarantineMs({ until }: Quarantine, wallMs: number): number {
  const remaining = Date.parse(until) - wallMs;
  return remaining > 0 && remaining <= QUARANTINE_DURATION.maxMs ? remaining : 0;
}

function countQuarantined(allocations: Allocations, pool: string, family: Family): number {
  const names = [...(allocations.poolUsage.get(pool)?.quarantined ?? [])];
  return names.filter((name) => familyOfVipName(name) === family).length;
}

function countNeverAnnounced({ poolUsage, vips }: Allocations, pool: string, family: Family): number {
  const names = [...(poolUsage.get(pool)?.names ?? [])].filter((name) => familyOfVipName(name) === family);
  return names
    .flatMap((name) => vips.get(name) ?? [])
    .filter(({ holder, services }) => holder === undefined && services.length > 0).length;
}

function quarantineLimit(allocations: Allocations, pool: string, family: Family): number {
  const share = size(findPoolSpace(allocations.allocator, pool)?.pool.allocatable[family]) / POOL_SIZE_DIVISOR;
  return Math.max(MIN_QUARANTINE_LIMIT, Number(share > 1_000n ? 1_000n : share));
}

/** Describes each quarantined address of a pool (address, MAC and end time), sorted by VirtualIP name. */
export function describeQuarantined(allocations: Allocations, pool: string): readonly string[] {
  return [...(allocations.poolUsage.get(pool)?.quarantined ?? [])].sort().flatMap((name) => {
    const vip = allocations.vips.get(name);
    if (vip?.quarantine === undefined) return [];
    return [`${vip.address} (used by ${vip.quarantine.mac}, until ${vip.quarantine.until})`];
  });
}
