/**
 * Addresses that a host outside the cluster turned out to use (election.md section 10). Before the first announcement ever
 * nobody can have used the address by Berth, so the Service gets another one and this one is put aside for a while: a
 * VirtualIP without Services, which says until when. After that Berth only tells.
 */
import type { Family, Ip } from "../../lib/address/ip.ts";
import type { Quarantine, VirtualIP } from "../../lib/model/virtual-ip.ts";
import { poolOf, spaceOf } from "../books/allocator.ts";
import { foreignMac, macOf } from "../books/foreign-host.ts";
import { hasUnanswered, type Ledger } from "../books/ledger.ts";
import { familyOfName, ipOfName } from "../books/vip-names.ts";
import { contains, size } from "../pools/interval-set.ts";
import { PROXY_MIN } from "../pools/off-limits.ts";
import type { Pools } from "../pools/pools.ts";

const FIRST_MS = 600_000;
const LONGEST_MS = 86_400_000;
/** So many addresses of a pool and family may be put aside: this, or a twentieth of them. */
const FLOOR = 4;
const SHARE = 20n;

/** Whether its pool, which is in force, does not have the address any more, and no other one has: nobody need be kept off it. */
export function isNobodys({ allocator }: Ledger, vip: VirtualIP): boolean {
  const ip = ipOfName(vip.meta.name);
  return ip !== undefined && spaceOf(allocator, vip.pool) !== undefined && poolOf(allocator, ip) === undefined;
}

/**
 * VirtualIPs that are judged otherwise since this one is as it is: the address makes its host one that does proxy ARP. Not so when such a
 * host falls silent for one of them: it will for the others in a moment, and until then they would be put aside. So the others are told to be proxy ARP's
 * until something of theirs changes.
 */
export function judgedAnew(
  ledger: Ledger,
  before: VirtualIP | undefined,
  now: VirtualIP | undefined,
): Iterable<string> {
  const names = ledger.byMac.get(macOf(now));
  return names?.size === PROXY_MIN && macOf(before) !== macOf(now) ? names : [];
}

/** Whether this address is in a pool in which other addresses go unanswered. Called to build the allocator. */
export function isProxyRuledOut(ledger: Ledger, pools: Pools, { family, value }: Ip): boolean {
  return pools
    .entries()
    .some(([name, { inForce }]) => contains(inForce?.spaces[family], value) && hasUnanswered(ledger, name, family));
}

/** What becomes of an address that a foreign host uses. */
export type ConflictVerdict =
  /** Put it aside and take another one. */
  | "quarantine"
  /** It was announced before, or its VirtualIP was made again for a Service that had it: whoever uses it through Berth would lose it. */
  | "in-use"
  | "too-many"
  | "proxy-arp";

export function judgeConflict(ledger: Ledger, vip: VirtualIP): ConflictVerdict | undefined {
  const mac = foreignMac(vip);
  if (mac === undefined) return undefined;
  if (vip.holder !== undefined || vip.inUseBefore === true) return "in-use";
  const family = familyOfName(vip.meta.name);
  const hasSeveral = mac !== "unknown" && (ledger.byMac.get(mac)?.size ?? 0) >= PROXY_MIN;
  if (hasSeveral && !hasUnanswered(ledger, vip.pool, family)) return "proxy-arp";
  const aside = quarantined(ledger, vip.pool, family);
  // A second cluster may own the address of every Service in a burst: allow one more move for each new address.
  const extra = hasSeveral ? neverAnnounced(ledger, vip.pool, family) : 0;
  return aside < limit(ledger, vip.pool, family) + extra ? "quarantine" : "too-many";
}

/** What the owner of a Service reads beside an address that he keeps; undefined where there is nothing to tell. */
export function conflictText(verdict: ConflictVerdict | undefined, vip: VirtualIP): string | undefined {
  const mac = foreignMac(vip);
  switch (verdict) {
    case undefined:
      return undefined;
    case "quarantine":
      return `${vip.address} is in use by a host with MAC ${mac} and is not announced. Change the address of that host or of the Service`;
    case "in-use":
      return `${vip.address} is in use by a host with MAC ${mac}${(vip.holder?.node ?? "") === "" ? " and is not announced" : " as well"}. Change that host's address, or annotate the Service with berth.dev/renumber`;
    case "too-many":
      return `${vip.address} is in use by a host with MAC ${mac}, and IPPool "${vip.pool}" has reached its limit of quarantined addresses. Check that its range is unused`;
    case "proxy-arp":
      return `The host with MAC ${mac} replies for ${vip.address} and other addresses, which suggests proxy ARP. Disable proxy ARP for the range of IPPool "${vip.pool}"`;
  }
}

/** Ten minutes at the first time, twice as long at each further one, a day at most. */
export function quarantineOf(ledger: Ledger, vip: VirtualIP, wallMs: number): Quarantine {
  const times = (ledger.strikes.get(vip.meta.name) ?? 0) + 1;
  const lastsMs = Math.min(LONGEST_MS, FIRST_MS * 2 ** Math.min(times - 1, 10));
  return { until: new Date(wallMs + lastsMs).toISOString(), times, mac: foreignMac(vip) ?? "unknown" };
}

/** How long the address stays aside; 0 or less: it may go. A time that is further away than any quarantine was written by a wrong clock. */
export function remainingMs({ until }: Quarantine, wallMs: number): number {
  const remaining = Date.parse(until) - wallMs;
  return remaining > 0 && remaining <= LONGEST_MS ? remaining : 0;
}

function quarantined(ledger: Ledger, pool: string, family: Family): number {
  const names = [...(ledger.uses.get(pool)?.quarantined ?? [])];
  return names.filter((name) => familyOfName(name) === family).length;
}

function neverAnnounced({ uses, vips }: Ledger, pool: string, family: Family): number {
  const names = [...(uses.get(pool)?.names ?? [])].filter((name) => familyOfName(name) === family);
  return names
    .flatMap((name) => vips.get(name) ?? [])
    .filter(({ holder, services }) => holder === undefined && services.length > 0).length;
}

function limit(ledger: Ledger, pool: string, family: Family): number {
  const share = size(spaceOf(ledger.allocator, pool)?.pool.spaces[family]) / SHARE;
  return Math.max(FLOOR, Number(share > 1_000n ? 1_000n : share));
}

/** Of the quarantined VirtualIPs of a pool, in the order of their names: address and MAC, for people. */
export function quarantineTexts(ledger: Ledger, pool: string): readonly string[] {
  return [...(ledger.uses.get(pool)?.quarantined ?? [])].sort().flatMap((name) => {
    const vip = ledger.vips.get(name);
    if (vip?.quarantine === undefined) return [];
    return [`${vip.address} (used by ${vip.quarantine.mac}, until ${vip.quarantine.until})`];
  });
}
