/**
 * Computes what the VirtualIPs of a settled cluster should contain from its Services and pools, independently of the
 * code under test. This detects a lost wake-up, which leaves a VirtualIP that a restarted controller would rewrite.
 */
import { formatIp, parseIp } from "../../lib/address/ip.ts";
import { parseRange, rangeContains } from "../../lib/address/range.ts";
import { type IPPool, parseIPPool } from "../../lib/model/ip-pool.ts";
import { parseService, type Service, serviceKey } from "../../lib/model/service.ts";
import { parseVirtualIP, usedByText, type VirtualIP, type VirtualIPService } from "../../lib/model/virtual-ip.ts";
import type { MemoryApi } from "../lib/kube/memory-api.ts";
import { must } from "../objects.ts";

/** Matches Berth's record of one address in a Service's condition. */
const RECORD = /^(\S+) from IPPool (\S+)(?: \(renumber (\S+)\))?(?: \(shared\))?$/;

/** Sorts pools by their precedence for overlapping addresses, as defined in docs/pools.md. */
function sortByPrecedence(all: readonly IPPool[]): readonly IPPool[] {
  const open = all.filter(({ autoAssign, meta }) => autoAssign && meta.deletionTimestamp === undefined);
  const nested = all.filter((pool) => !pool.autoAssign && open.some((outer) => liesInside(pool, outer)));
  const rank = ({ meta, priority, access }: IPPool): readonly (number | string)[] => [
    meta.deletionTimestamp === undefined ? 0 : 1,
    priority ?? Number.POSITIVE_INFINITY,
    nested.some((pool) => pool.meta === meta) ? 0 : 1,
    access.namespaces.length === 0 && access.namespaceSelector === undefined && access.serviceSelector === undefined
      ? 1
      : 0,
    meta.name,
  ];
  return [...all].sort((left, right) => {
    const [one, other] = [rank(left), rank(right)];
    const at = one.findIndex((value, index) => value !== other[index]);
    return (one[at] ?? 0) < (other[at] ?? 0) ? -1 : 1;
  });
}

/** Returns the pool that owns the address. A pool does not own addresses that its spec excludes. */
export function findOwningPool(all: readonly IPPool[], address: string): IPPool | undefined {
  return sortByPrecedence(all).find((pool) => hasAddress(pool, address));
}

function hasAddress(pool: IPPool, address: string): boolean {
  const isBuggy = pool.avoidBuggyIPs && /^\d+\.\d+\.\d+\.(0|255)$/.test(address);
  const ranges = (pool.dynamicIPv6 ?? pool.dhcp) === undefined ? pool.addresses : pool.status.addresses.split(",");
  return !isBuggy && isIn(ranges, address) && !isIn(pool.excluded, address);
}

/**
 * True if the outer pool is a strict superset of the inner one. Two pools can differ only at or next to the end of a
 * range.
 */
function liesInside(inner: IPPool, outer: IPPool): boolean {
  const ends = [inner, outer].flatMap(({ addresses, excluded }) => [...addresses, ...excluded]).flatMap(endsOf);
  const different = ends.filter((address) => hasAddress(inner, address) !== hasAddress(outer, address));
  return different.length > 0 && different.every((address) => hasAddress(outer, address));
}

/** Bounded by the range strings that the tests use. */
const knownEnds = new Map<string, readonly string[]>();

function endsOf(text: string): readonly string[] {
  const range = knownEnds.has(text) ? undefined : parseRange(text);
  if (range?.ok === true) {
    const { family, first, last } = range.value;
    knownEnds.set(
      text,
      [first - 1n, first, last, last + 1n].map((value) => formatIp({ family, value })),
    );
  }
  return knownEnds.get(text) ?? [];
}

/** Bounded by the range and address strings that the tests use. */
const known = new Map<string, boolean>();

function isIn(ranges: readonly string[], address: string): boolean {
  return ranges.some((text) => {
    const key = `${text} ${address}`;
    const [ip, range] = known.has(key) ? [] : [parseIp(address), parseRange(text)];
    if (ip !== undefined && range !== undefined)
      known.set(key, ip.ok && range.ok && rangeContains(range.value, ip.value));
    return known.get(key) === true;
  });
}

/** Returns one line for each incorrect value in a VirtualIP. A settled cluster has none. */
export function findVipErrors(api: MemoryApi): readonly string[] {
  const pools = api.list("ippools").map((raw) => must(parseIPPool(raw)));
  const services = new Map(
    api.list("services").map((raw) => {
      const service = must(parseService(raw));
      return [service.meta.uid, service];
    }),
  );
  return api.list("virtualips").flatMap((raw) => {
    const vip = must(parseVirtualIP(raw));
    const users = vip.services.flatMap(({ uid }) => services.get(uid) ?? []);
    const errors = [...entries(vip, users), ...ofPool(vip, users, pools), ...marks(vip, users), ...key(vip, users)];
    return errors.map((text) => `${vip.address}: ${text}`);
  });
}

/** Checks the fields that the VirtualIP copies from its Services. */
function entries(vip: VirtualIP, users: readonly Service[]): readonly string[] {
  const line = (one: Pick<VirtualIPService, "ports" | "externalTrafficPolicy">, name: string, uid: string) =>
    JSON.stringify([
      name,
      uid,
      one.externalTrafficPolicy,
      one.ports.map((port) => [port.name, port.protocol, port.port]),
    ]);
  const has = vip.services.map((one) => line(one, serviceKey(one), one.uid));
  const should = users.map((one) => line(one, serviceKey(one.meta), one.meta.uid));
  return [
    ...differs("services", has.join(), should.join()),
    ...differs("usedBy", vip.usedBy, usedByText(vip.services)),
  ];
}

/** Checks that the VirtualIP names the right pool, and the fields that it copies from it. */
function ofPool(vip: VirtualIP, users: readonly Service[], pools: readonly IPPool[]): readonly string[] {
  const named = pools.find(({ meta }) => meta.name === vip.pool);
  const owningPool = findOwningPool(pools, vip.address);
  const isDeleting = (pool: IPPool | undefined) => pool?.meta.deletionTimestamp !== undefined;
  const isInNamedPool = named !== undefined && owningPool === named && !isDeleting(named);
  const isRequested = users.some((one) => poolsNamedBy(one).includes(vip.pool));
  const mayMove =
    !isInNamedPool &&
    owningPool !== undefined &&
    !isDeleting(owningPool) &&
    !isRequested &&
    vip.quarantine === undefined;
  const reason =
    named === undefined
      ? "PoolNotFound"
      : isDeleting(named)
        ? "PoolDeleting"
        : isInNamedPool
          ? "InPool"
          : "OutsideSpec";
  const condition = vip.conditions.find(({ type }) => type === "InPool");
  // The condition is absent if the address has always been in its pool, and irrelevant if it is quarantined.
  const mayLackCondition = condition === undefined && (isInNamedPool || vip.quarantine !== undefined);
  return [
    ...differs("pool", vip.pool, mayMove ? owningPool.meta.name : vip.pool),
    ...(named === undefined ? [] : differs("l2", JSON.stringify(vip.l2), JSON.stringify(named.l2))),
    ...(mayLackCondition ? [] : differs("InPool", condition?.reason, reason)),
  ];
}

function poolsNamedBy({ meta }: Service): readonly string[] {
  const names = ["berth.dev/pool", "metallb.io/address-pool", "metallb.universe.tf/address-pool"];
  return names.flatMap((name) => (meta.annotations[name] ?? "").split(",").map((one) => one.trim()));
}

/** Checks that the Service and the VirtualIP record the same assignment. */
function marks(vip: VirtualIP, users: readonly Service[]): readonly string[] {
  return users.flatMap((service) => {
    const condition = service.conditions.find(({ type }) => type === "berth.dev/AddressAssigned");
    const records = (condition?.message.split("; ")[0] ?? "").split(", ").map((part) => RECORD.exec(part) ?? []);
    const [, , pool, renumber = ""] = records.find(([, address]) => address === vip.address) ?? [];
    const mark = vip.services.find(({ uid }) => uid === service.meta.uid)?.renumber ?? "";
    return [
      ...differs(`the pool in the condition of ${service.meta.name}`, pool, vip.pool),
      ...differs(`the renumber value in the condition of ${service.meta.name}`, renumber, encodeURIComponent(mark)),
    ];
  });
}

/**
 * Checks the sharing key. A sole Service determines it. Several Services with the same key either joined under it or
 * all changed to it.
 */
function key(vip: VirtualIP, users: readonly Service[]): readonly string[] {
  const [first, ...more] = users.map(keyOf);
  if (first === undefined || more.some((one) => one !== first) || (first === "" && more.length > 0)) return [];
  return differs("sharingKey", vip.sharingKey ?? "", first);
}

/** Returns the sharing key, or undefined if two annotations disagree. */
function keyOf({ meta }: Service): string | undefined {
  const names = ["berth.dev/sharing-key", "metallb.io/allow-shared-ip", "metallb.universe.tf/allow-shared-ip"];
  const [one = "", ...others] = names.flatMap((name) => meta.annotations[name] ?? []);
  return others.every((other) => other === one) ? one : undefined;
}

function differs(what: string, is: string | undefined, should: string | undefined): readonly string[] {
  return is === should ? [] : [`${what} is ${is}, not ${should}`];
}
