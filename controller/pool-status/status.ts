/** Plans the status of an IPPool: its address counts, IPv6 prefix and conditions. */

import { compareIps, type Family, formatIp, virtualIpName } from "../../lib/address/ip.ts";
import { type AnnouncementMode, announcementMode, MODE_NAMES } from "../../lib/model/bgp/rules.ts";
import {
  conditionJson,
  type DesiredCondition,
  findCondition,
  isConditionUpToDate,
  stampCondition,
} from "../../lib/model/conditions.ts";
import { type Json, type JsonObject, sortedJson } from "../../lib/model/decode.ts";
import { findSpecWarnings, type IPPoolStatus } from "../../lib/model/ip-pool.ts";
import { API_VERSION } from "../../lib/model/meta.ts";
import { byteLength, joinWithLimit, truncateToBytes } from "../../lib/model/text.ts";
import { type Allocations, vipsOfPool, vipsOutsidePool } from "../ipam/allocation/allocations.ts";
import { findPoolSpace } from "../ipam/allocation/allocator.ts";
import { leasesOfPool } from "../ipam/allocation/dhcp-leases.ts";
import { formatServices, ipOfVipName, isBeingReleased } from "../ipam/allocation/vips.ts";
import { PREFIX_CONDITION } from "../ipam/pools/dynamic-ipv6.ts";
import { size } from "../ipam/pools/interval-set.ts";
import { isInformational, isSuspicious, type PoolProblem } from "../ipam/pools/pool-config.ts";
import { type ActivePool, findReservedAddress, isInvalid, type PoolEntry } from "../ipam/pools/pools.ts";
import { NODE_PORT_HINT, type ReservedAddress } from "../ipam/pools/reserved-addresses.ts";
import { describeQuarantined } from "../ipam/rules/quarantine.ts";
import type { PrefixDecision } from "./prefix-tracker.ts";

const READY_CONDITION = "Ready";
/**
 * Its reason names the announcement mode, for `kubectl get`. A field would be plainer, but server-side apply rejects
 * fields that the installed CRD lacks, and the controller must work with the CRDs of earlier releases.
 */
const MODE_CONDITION = "Mode";
const MODE_MESSAGES: Readonly<Record<AnnouncementMode, string>> = {
  layer2: "The addresses are announced by ARP and NDP",
  bgp: "The addresses are announced by BGP",
  both: "The addresses are announced by ARP and NDP, and by BGP",
  external: "Berth only allocates the addresses, because spec.bgp.peers is empty",
};
/** Present while addresses stay in use although the pool was shrunk or is being deleted. */
const RETAINED_CONDITION = "Retained";
/** Present while addresses of the pool are quarantined. */
const QUARANTINED_CONDITION = "Quarantined";
const OPTIONAL_CONDITIONS = [MODE_CONDITION, PREFIX_CONDITION, RETAINED_CONDITION, QUARANTINED_CONDITION];
const DELETING_MESSAGE =
  "The pool is being deleted and allocates no new addresses. Assigned addresses are kept, and an IPPool that contains them adopts them unchanged";
const MAX_ITEMS_PER_MESSAGE = 16;
/**
 * A spec whose JSON is larger is not copied to the status, so that the object stays well below the API server's size
 * limit.
 */
const MAX_LAST_VALID_SPEC_BYTES = 262_144;
/** The schema's limit for `status.addresses`. */
const ADDRESSES_MAX_BYTES = 96_000;

interface PoolStatusPlan {
  readonly status: IPPoolStatus;
  /** The body of a server-side apply on the status. Undefined if the status is up to date. */
  readonly apply: Json | undefined;
  /** Set when the Ready condition changes to something that deserves an event. */
  readonly warning: DesiredCondition | undefined;
}

/** `decision` is absent unless the pool follows an IPv6 prefix. */
export function planPoolStatus(
  entry: PoolEntry,
  allocations: Allocations,
  wallMs: number,
  decision?: PrefixDecision,
): PoolStatusPlan {
  const { pool } = entry;
  // A pool with no valid spec keeps its prefix until it is fixed.
  const ipv6Prefix = entry.effectiveConfig === undefined ? pool.status.ipv6Prefix : decision?.prefix;
  const status = { ...computePoolStatus(entry, allocations), ...(ipv6Prefix === undefined ? {} : { ipv6Prefix }) };
  const ready = readyCondition(entry, allocations);
  const isReadyCurrent = isConditionUpToDate(pool.conditions, ready);
  const optionalConditions = [
    modeCondition(entry),
    decision?.condition,
    retainedCondition(entry, allocations),
    quarantinedCondition(entry, allocations),
  ].filter((condition) => condition !== undefined);
  const areOptionalConditionsCurrent = OPTIONAL_CONDITIONS.every((type) => {
    const desired = optionalConditions.find((condition) => condition.type === type);
    const found = findCondition(pool.conditions, type);
    return desired === undefined ? found === undefined : isConditionUpToDate(pool.conditions, desired);
  });
  const lastValidSpec = lastValidSpecToStore(entry);
  const isLastValidSpecCurrent = sortedJson(lastValidSpec) === sortedJson(pool.lastValid?.raw);
  if (isReadyCurrent && areOptionalConditionsCurrent && isLastValidSpecCurrent && sameStatus(status, pool.status))
    return { status, apply: undefined, warning: undefined };
  const stamp = { wallMs, observedGeneration: pool.meta.generation };
  const desiredConditions = [ready, ...optionalConditions];
  const conditions = desiredConditions.map((desired) => conditionJson(stampCondition(pool.conditions, desired, stamp)));
  const { name, uid, resourceVersion } = pool.meta;
  // If the spec is invalid and this process knows no earlier valid one, the apply would erase `status.lastValidSpec`.
  // Another process may have stored one in the meantime, so require an unchanged resourceVersion. Likewise, a write
  // from a stale cache must not bring back an earlier prefix.
  const mayOverwrite = (isInvalid(entry) && lastValidSpec === undefined) || decision !== undefined;
  const precondition = mayOverwrite ? { resourceVersion } : {};
  const apply = {
    apiVersion: API_VERSION,
    kind: "IPPool",
    // The uid stops the apply from recreating a pool that was deleted in the meantime.
    metadata: { name, uid, ...precondition },
    status: { ...status, ...(lastValidSpec === undefined ? {} : { lastValidSpec }), conditions },
  };
  return { status, apply, warning: isReadyCurrent ? undefined : warningOf(ready, entry, allocations) };
}

/**
 * The condition to emit as a warning event, if any. A suspicious spec or overlap causes a warning
 * even though the pool stays Ready.
 */
function warningOf(
  ready: DesiredCondition,
  { pool }: PoolEntry,
  allocations: Allocations,
): DesiredCondition | undefined {
  // Every new pool with dynamicIPv6 briefly lacks a prefix. If that lasts, the IPv6Prefix condition causes the event.
  if (ready.status !== "True" && ready.reason !== "NoIPv6Prefix") return ready;
  const active = findPoolSpace(allocations.allocator, pool.meta.name)?.pool;
  const warnings = [
    ...findSpecWarnings(pool),
    ...(active?.problems ?? []).filter(({ reason }) => isSuspicious(reason)),
  ];
  const message = joinWithLimit(
    warnings.map(({ message }) => message),
    MAX_ITEMS_PER_MESSAGE,
    "; ",
  );
  return warnings[0] && { ...ready, reason: warnings[0].reason, message };
}

/**
 * While the current spec is invalid, the last valid one is stored in the status, so that the next controller process
 * can keep using it. A valid pool needs no copy. Status writes are rate-limited, so a spec valid for less than the
 * reconciler's MIN_STATUS_INTERVAL_MS may never be stored, and the status then keeps an older valid spec.
 */
function lastValidSpecToStore({ fallbackSpec }: PoolEntry): JsonObject | undefined {
  return fallbackSpec === undefined || byteLength(JSON.stringify(fallbackSpec.raw)) > MAX_LAST_VALID_SPEC_BYTES
    ? undefined
    : fallbackSpec.raw;
}

/** Ready is True when every part of the spec works as written. Informational problems do not affect that. */
function readyCondition(entry: PoolEntry, allocations: Allocations): DesiredCondition {
  const active = findPoolSpace(allocations.allocator, entry.pool.meta.name)?.pool;
  const specProblems = entry.compiled.problems;
  const all = [...specProblems, ...(isInvalid(entry) ? [] : clusterProblems(active, allocations))];
  const type = READY_CONDITION;
  const serious = all.find((problem) => !isInformational(problem.reason));
  // List the problems that make the condition False before the informational ones.
  const inOrder = [
    ...all.filter(({ reason }) => !isInformational(reason)),
    ...findSpecWarnings(entry.pool),
    ...all.filter(({ reason }) => isInformational(reason)),
  ];
  const messages = inOrder.map((problem) => problem.message);
  const text = joinWithLimit(messages, MAX_ITEMS_PER_MESSAGE, "; ");
  if (serious === undefined) {
    const isDhcp = entry.pool.dhcp !== undefined;
    const message =
      text || (isDhcp ? "IPv4 addresses are leased by DHCP" : "All addresses in the spec are allocatable");
    return { type, status: "True", reason: "Valid", message };
  }
  const usesFallback = isInvalid(entry) && entry.effectiveConfig !== undefined;
  const lastValid = [entry.effectiveConfig?.dhcp && "DHCP", ...(entry.effectiveConfig?.text.split(",") ?? [])];
  const message = usesFallback
    ? `${text}. Until this is fixed, the last valid addresses remain in effect: ${joinWithLimit(
        lastValid.flatMap((item) => item || []),
        MAX_ITEMS_PER_MESSAGE,
      )}`
    : text;
  return { type, status: "False", reason: serious.reason, message };
}

/** The problems that arise from the rest of the cluster rather than from the pool's own spec. */
function clusterProblems(active: ActivePool | undefined, allocations: Allocations): readonly PoolProblem[] {
  if (active === undefined) return [];
  const clashes = [...active.reserved, ...usedInServiceCidrs(active, allocations)].flatMap(
    ({ ip, description, isGuess, mac }) => {
      const vip = allocations.vips.get(virtualIpName(ip));
      // Two kinds of reserved address are not reported here. `isGuess` marks a precaution, such as a possible gateway
      // address, which a Service may still request. `mac` marks a foreign host's address, which the VirtualIP's own
      // conditions report.
      return vip === undefined || vip.services.length === 0 || isGuess === true || mac !== undefined
        ? []
        : [`${formatIp(ip)} (assigned to ${formatServices(vip)}) is ${description}`];
    },
  );
  const problems: PoolProblem[] = [...active.problems];
  if (active.deleting) problems.unshift({ reason: "Deleting", message: DELETING_MESSAGE });
  const hasNoAllocatable = size(active.allocatable[4]) + size(active.allocatable[6]) === 0n;
  const total = size(active.owned[4]) + size(active.owned[6]);
  if (hasNoAllocatable && total > 0n && active.dhcp === undefined && active.serviceCidrs.length === 0) {
    const hasNodeAddress = active.reserved.some(({ isNodeAddress }) => isNodeAddress === true);
    const hint = hasNodeAddress ? NODE_PORT_HINT : "";
    const message = `The pool has no allocatable addresses. Add addresses that no node or router uses${hint}`;
    problems.unshift({ reason: "Empty", message });
  }
  if (clashes.length > 0) {
    const message = `${joinWithLimit(clashes, MAX_ITEMS_PER_MESSAGE)}. Annotate the Service with berth.dev/renumber to assign a new address`;
    problems.unshift({ reason: "ReservedAddressInUse", message });
  }
  return problems;
}

function usedInServiceCidrs(active: ActivePool, allocations: Allocations): readonly ReservedAddress[] {
  if (active.serviceCidrs.length === 0) return [];
  return vipsOfPool(allocations, active.name).flatMap(({ meta }) => {
    const ip = ipOfVipName(meta.name);
    const reserved = ip && findReservedAddress(active, ip);
    return reserved === undefined || active.reserved.includes(reserved) ? [] : [reserved];
  });
}

function modeCondition({ effectiveConfig }: PoolEntry): DesiredCondition | undefined {
  if (effectiveConfig === undefined) return undefined;
  const mode = announcementMode(effectiveConfig);
  return { type: MODE_CONDITION, status: "True", reason: MODE_NAMES[mode], message: MODE_MESSAGES[mode] };
}

/** Lists the addresses that stay in use although they are no longer in the pool. */
function retainedCondition({ pool }: PoolEntry, allocations: Allocations): DesiredCondition | undefined {
  const { name, deletionTimestamp } = pool.meta;
  const deleting = deletionTimestamp !== undefined;
  const vips = deleting ? vipsOfPool(allocations, name) : vipsOutsidePool(allocations, name);
  if (vips.length === 0) return undefined;
  const all = vips.map((vip) => `${vip.address} (${isBeingReleased(vip) ? "being released" : formatServices(vip)})`);
  const named = joinWithLimit(all, MAX_ITEMS_PER_MESSAGE);
  const message = `${named}: retained until their Services are deleted or request other addresses`;
  return { type: RETAINED_CONDITION, status: "True", reason: deleting ? "Deleting" : "OutsideSpec", message };
}

/** Lists the addresses that are quarantined because foreign hosts use them. */
function quarantinedCondition({ pool }: PoolEntry, allocations: Allocations): DesiredCondition | undefined {
  const texts = describeQuarantined(allocations, pool.meta.name);
  if (texts.length === 0) return undefined;
  const message = `${joinWithLimit(texts, MAX_ITEMS_PER_MESSAGE)}. Change the addresses of these hosts, or add them to spec.excluded`;
  return { type: QUARANTINED_CONDITION, status: "True", reason: "ForeignHost", message };
}

function computePoolStatus(entry: PoolEntry, allocations: Allocations): IPPoolStatus {
  const space = findPoolSpace(allocations.allocator, entry.pool.meta.name);
  const total = (family: Family) => toCount(size(space?.pool.allocatable[family]));
  const free = (family: Family) => (space?.pool.deleting === true ? 0 : toCount(size(space?.free[family])));
  const count = allocations.poolUsage.get(entry.pool.meta.name)?.count ?? { 4: 0, 6: 0 };
  const status = {
    observedGeneration: entry.pool.meta.generation,
    addresses: truncateToBytes(entry.compiled.addresses, ADDRESSES_MAX_BYTES),
    totalIPv4: total(4),
    totalIPv6: total(6),
    assignedIPv4: count[4],
    assignedIPv6: count[6],
    availableIPv4: free(4),
    availableIPv6: free(6),
  };
  if (space?.pool.dhcp === undefined) return status;
  const { name, deleting, dhcp } = space.pool;
  const leases = leasesOfPool(allocations, name);
  const leased = leases.flatMap(({ vip }) => (vip && ipOfVipName(vip.meta.name)) ?? []).sort(compareIps);
  // Users copy these into `spec.addresses` to convert the pool to a static one.
  const addresses = [...leased.map(formatIp), entry.compiled.addresses].filter((text) => text !== "").join(",");
  return {
    ...status,
    addresses: truncateToBytes(addresses, ADDRESSES_MAX_BYTES),
    totalIPv4: dhcp.maxLeases,
    availableIPv4: deleting ? 0 : Math.max(0, dhcp.maxLeases - leases.length),
  };
}

/** Capped at 2^53 - 1, as documented in the schema. */
function toCount(value: bigint): number {
  return value > BigInt(Number.MAX_SAFE_INTEGER) ? Number.MAX_SAFE_INTEGER : Number(value);
}

function sameStatus(left: IPPoolStatus, right: IPPoolStatus): boolean {
  return (Object.keys({ ...left, ...right }) as (keyof IPPoolStatus)[]).every((field) => left[field] === right[field]);
}
