/** Explains why a Service has no address, in messages that the user can act on. */

import { type Family, formatIp, type Ip, sameIp, virtualIpName } from "../../../lib/address/ip.ts";
import { formatPoolNotReady, formatPrefixWait } from "../../../lib/model/messages.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import { joinWithLimit } from "../../../lib/model/text.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { assertNever } from "../../../lib/runtime/errors.ts";
import { ownerOf, vipsOfService } from "../allocation/allocations.ts";
import { findPoolSpace, poolOf } from "../allocation/allocator.ts";
import { expandRequests } from "../allocation/successors.ts";
import { formatServices, isBeingReleased } from "../allocation/vips.ts";
import type { PlanContext } from "../context.ts";
import { isSuffix, lacksPrefix, suffixOf, withCurrentPrefix } from "../pools/dynamic-ipv6.ts";
import { overlap, runs } from "../pools/interval-set.ts";
import { describeAnycastAddress, isSubnetRouterAnycast, type PoolConfig } from "../pools/pool-config.ts";
import { type ActivePool, findReservedAddress, type PoolEntry } from "../pools/pools.ts";
import { NODE_PORT_HINT } from "../pools/reserved-addresses.ts";
import { leaseRuleProblem } from "../rules/dhcp-rules.ts";
import { poolForSuffix, quotaProblem, ruleProblem } from "../rules/pool-rules.ts";
import { annotationName, POOL_ANNOTATIONS, parseRequest } from "../rules/requests.ts";
import { shareRefusal } from "../rules/sharing.ts";

type NoAddressReason =
  | "BadRequest"
  | "NoPool"
  | "PoolNotFound"
  | "PoolNotReady"
  | "PoolNotAllowed"
  | "PoolDeleting"
  | "PoolExhausted"
  | "QuotaExceeded"
  | "AddressInUse"
  | "AddressNotInPool"
  | "AddressReserved"
  | "SharingConflict"
  /** A foreign host uses the address. */
  | "AddressConflict"
  /** A host replies for this address and several others, so it is probably doing proxy ARP. */
  | "ProxyARP"
  /** No speaker has reported on the Service's DHCP lease yet. */
  | "WaitingForLease"
  | "NoDHCPOffer"
  /** The DHCP server refused the lease, or Berth declined its address. */
  | "LeaseRefused"
  /** The Service requires dual stack, and the other IP family has no address for it. */
  | "OtherFamilyMissing";

export interface Problem {
  readonly reason: NoAddressReason;
  readonly message: string;
}

/** For messages: the reasons why a pool can allocate no address of a family although its spec lists some. */
const EXCLUSION_CAUSES: Readonly<Record<Family, string>> = {
  4: "spec.excluded or spec.avoidBuggyIPs excludes them all",
  6: "each is in spec.excluded or is the first address of its /64",
};

const MAX_POOLS_PER_MESSAGE = 8;
/**
 * The most useful reason comes first: a full pool that the Service may use matters more than a pool that it may not
 * use.
 */
const REASONS_BY_PRIORITY: readonly NoAddressReason[] = [
  "PoolExhausted",
  "QuotaExceeded",
  "PoolDeleting",
  "PoolNotReady",
  "PoolNotAllowed",
  "PoolNotFound",
];

/** Explains why no address of this family could be chosen. */
export function explainNoChoice(
  context: PlanContext,
  service: Service,
  family: Family,
  requestedPools: readonly string[] | undefined,
): Problem {
  if (requestedPools === undefined) return explainAutoAssignPools(context, service, family);
  const all = requestedPools.map((name) => explainNamedPool(context, service, family, name));
  const first = REASONS_BY_PRIORITY.map((reason) => all.find((problem) => problem.reason === reason)).find(
    (problem) => problem !== undefined,
  );
  return { reason: first?.reason ?? "NoPool", message: all.map((problem) => problem.message).join("; ") };
}

/** Explains why the requested address cannot be assigned. Returns undefined if it can. */
export function explainRequestedIp(
  context: PlanContext,
  service: Service,
  ip: Ip,
  requestedPools: readonly string[] | undefined,
  sharingKey: string,
): Problem | undefined {
  const pool = poolOf(context.allocations.allocator, ip);
  if (isSubnetRouterAnycast(ip)) return reservedProblem(ip, describeAnycastAddress(ip));
  if (pool === undefined) {
    const suffixPool = isSuffix(ip) ? poolForSuffix(context, service, ip, requestedPools) : undefined;
    if (suffixPool !== undefined) return noPrefixProblem(suffixPool);
    const message = describeNodeAddress(context, ip) ?? explainNotInAnyPool(context, service, ip, requestedPools);
    return { reason: "AddressNotInPool", message };
  }
  if (requestedPools !== undefined && !requestedPools.includes(pool.name)) {
    const message = `${formatIp(ip)} belongs to IPPool "${pool.name}", not to the requested ${requestedPools.join(" or ")}. Request either the address or the pool`;
    return { reason: "AddressNotInPool", message };
  }
  return explainOwner(context, service, ip, sharingKey) ?? explainRules(context, service, ip, pool);
}

export function explainOwner(context: PlanContext, service: Service, ip: Ip, sharingKey: string): Problem | undefined {
  const owner = ownerOf(context.allocations, ip);
  switch (owner.type) {
    case "nobody":
      return explainReservedSuccessor(context, service, ip);
    case "vip": {
      const { quarantine } = owner.vip;
      if (quarantine !== undefined) {
        const message = `${formatIp(ip)} is quarantined until ${quarantine.until}: it is in use by a host with MAC ${quarantine.mac}`;
        return { reason: "AddressInUse", message };
      }
      if (isBeingReleased(owner.vip))
        return { reason: "AddressInUse", message: `${formatIp(ip)} is still being released` };
      const refusal = shareRefusal(context, service, sharingKey, owner.vip);
      if (refusal === undefined) return undefined;
      const hint = swapDeadlockHint(context, service, owner.vip);
      return { reason: "AddressInUse", message: `${formatIp(ip)} is in use by ${refusal}${hint}` };
    }
    case "creating":
      return { reason: "AddressInUse", message: `${formatIp(ip)} is in use by ${owner.key}` };
    case "claim":
      return { reason: "AddressInUse", message: `${formatIp(ip)} is listed in the status of ${owner.claim.key}` };
    default:
      return assertNever(owner);
  }
}

function explainReservedSuccessor({ allocations }: PlanContext, service: Service, ip: Ip): Problem | undefined {
  const [name = ""] = allocations.predecessors.get(virtualIpName(ip)) ?? [];
  const vip = allocations.vips.get(name);
  if (vip === undefined || vip.services.some(({ uid }) => uid === service.meta.uid)) return undefined;
  const message = `${formatIp(ip)} is reserved for ${formatServices(vip)}, which has ${vip.address} in an earlier prefix`;
  return { reason: "AddressInUse", message };
}

/**
 * The remedy for two Services that request each other's address, or "" if that is not the case. They would wait for
 * ever, because a Service gives up its address only once it has the new one.
 */
function swapDeadlockHint({ allocations, serviceOf }: PlanContext, service: Service, vip: VirtualIP): string {
  const own = vipsOfService(allocations, serviceKey(service.meta)).map(({ address }) => address);
  for (const key of vip.services.map(serviceKey)) {
    const other = serviceOf?.(key);
    const request = other && parseRequest(other);
    const ips = request?.ok === true ? [...request.value.ips.values()] : [];
    const requested = expandRequests(allocations.allocator, ips).map(formatIp);
    const otherAddresses = vipsOfService(allocations, key).map((vip) => vip.address);
    const address = requested.find((ip) => own.includes(ip) && !otherAddresses.includes(ip));
    if (address !== undefined)
      return `; ${key} is waiting for this Service's address ${address}. To swap them, temporarily request a third address for one of the Services`;
  }
  return "";
}

/** Explains why the address is reserved, or why the pool's rules or quota refuse this Service. */
function explainRules(context: PlanContext, service: Service, ip: Ip, pool: ActivePool): Problem | undefined {
  const reserved = findReservedAddress(pool, ip);
  if (reserved?.mac !== undefined) {
    const message = `${formatIp(ip)} is ${reserved.description}. Change that host's address, or request a different one`;
    return { reason: "AddressConflict", message };
  }
  // `isGuess` means that the address is reserved only as a precaution. A Service that requests it still gets it.
  if (reserved !== undefined && reserved.isGuess !== true)
    return reservedProblem(ip, reserved.description, reserved.isNodeAddress);
  return explainRulesOrQuota(context, service, ip.family, pool);
}

export function reservedProblem(ip: Ip, description: string, isNodeAddress = false): Problem {
  const message = `${formatIp(ip)} is ${description} and cannot be assigned to a Service. Request a different address${isNodeAddress ? NODE_PORT_HINT : ""}`;
  return { reason: "AddressReserved", message };
}

function explainRulesOrQuota(
  context: PlanContext,
  service: Service,
  family: Family,
  pool: ActivePool,
): Problem | undefined {
  const poolWithFreeAddresses = findPoolSpace(context.allocations.allocator, pool.name);
  return (
    ruleProblem(context, service, pool) ??
    (poolWithFreeAddresses && quotaProblem(context, service, family, poolWithFreeAddresses))
  );
}

function explainNamedPool(context: PlanContext, service: Service, family: Family, name: string): Problem {
  const entry = context.pools.get(name);
  if (entry === undefined) return { reason: "PoolNotFound", message: poolNotFoundMessage(service, name) };
  const pool = findPoolSpace(context.allocations.allocator, name)?.pool;
  if (entry.effectiveConfig === undefined || pool === undefined) return poolNotReadyProblem(name, entry);
  const noLease = family === 4 && pool.dhcp !== undefined ? leaseRuleProblem(context, service, pool) : undefined;
  if (noLease !== undefined) return noLease;
  if (family === 6 && lacksPrefix(pool.dynamic)) return ruleProblem(context, service, pool) ?? noPrefixProblem(pool);
  if (pool.allocatable[family] === undefined) {
    const specHasAddresses = specHasFamily(entry.effectiveConfig, family);
    if (specHasAddresses)
      return ruleProblem(context, service, pool) ?? explainNoAllocatable(context, entry.effectiveConfig, pool, family);
    const message = `IPPool "${name}" has no IPv${family} addresses. Add some, or request a different pool`;
    return { reason: "NoPool", message };
  }
  return (
    explainRulesOrQuota(context, service, family, pool) ?? {
      reason: "PoolExhausted",
      message: `IPPool "${name}" has no free IPv${family} addresses. Add addresses or delete a Service`,
    }
  );
}

/** Explains why a pool has no allocatable address of the family although its spec (`config`) lists some. */
function explainNoAllocatable(context: PlanContext, config: PoolConfig, pool: ActivePool, family: Family): Problem {
  const reservedCauses = pool.reserved
    .filter(({ ip }) => ip.family === family)
    .map(({ ip, description }) => `${formatIp(ip)} is ${description}`);
  const cidrs = pool.serviceCidrs
    .filter((cidr) => cidr.family === family)
    .map((problem) => `it overlaps ${problem.description}`);
  const isAllExcluded = config.allocatable[family] === undefined;
  const causes = isAllExcluded
    ? [EXCLUSION_CAUSES[family]]
    : [...overlapCauses(context, config, pool, family), ...cidrs, ...reservedCauses];
  const message = `IPPool "${pool.name}" has no allocatable IPv${family} addresses: ${joinWithLimit(causes, MAX_POOLS_PER_MESSAGE)}. Add other addresses, or request a different pool`;
  return { reason: "PoolExhausted", message };
}

/** Whether the spec lists addresses of the family, allocatable or not. */
function specHasFamily({ text }: PoolConfig, family: Family): boolean {
  return text.split(",").some((range) => range.includes(":") === (family === 6));
}

/**
 * Describes the pools that take precedence over this one and contain some of its addresses. An address that several
 * pools list belongs to the pool that takes precedence, and is only in that pool's `owned` set.
 */
function overlapCauses(context: PlanContext, config: PoolConfig, pool: ActivePool, family: Family): readonly string[] {
  const ranges = runs(config.allocatable[family]);
  const winners = context.allocations.allocator.pools.filter(
    (other) => other !== pool && ranges.some((run) => overlap(other.owned[family], run).length > 0),
  );
  const hasAll = winners.length === 1 && pool.owned[family] === undefined;
  return winners.map(
    (other) => `IPPool "${other.name}" contains ${hasAll ? "them" : "some of them"} and takes precedence`,
  );
}

function explainAutoAssignPools(context: PlanContext, service: Service, family: Family): Problem {
  const { allocations, pools } = context;
  if (pools.size === 0)
    return { reason: "NoPool", message: "No IPPool found. Create one with free addresses from your network" };
  const withoutPrefix = allocations.allocator.pools.find(
    (pool) => lacksPrefix(pool.dynamic) && pool.autoAssign && ruleProblem(context, service, pool) === undefined,
  );
  if (family === 6 && withoutPrefix !== undefined) return noPrefixProblem(withoutPrefix);
  const autoAssignPools = allocations.allocator.pools.filter((pool) => pool.autoAssign && pool.allocatable[family]);
  const dhcpPools = allocations.allocator.dhcpPools.filter((pool) => pool.autoAssign && family === 4);
  const refusals: readonly Problem[] = [
    ...autoAssignPools.flatMap((pool) => explainRulesOrQuota(context, service, family, pool) ?? []),
    ...dhcpPools.flatMap((pool) => leaseRuleProblem(context, service, pool) ?? []),
  ];
  const full = autoAssignPools.filter((pool) => explainRulesOrQuota(context, service, family, pool) === undefined);
  if (full.length > 0) {
    const message = `No free IPv${family} addresses in any IPPool (${joinWithLimit(
      full.map((pool) => pool.name),
      MAX_POOLS_PER_MESSAGE,
    )}). Add addresses or delete a Service`;
    const limits = refusals.filter(({ reason }) => reason === "QuotaExceeded" || reason === "PoolExhausted");
    const details = limits.slice(0, MAX_POOLS_PER_MESSAGE).map((problem) => problem.message);
    return { reason: "PoolExhausted", message: [message, ...details].join("; ") };
  }
  const reason = REASONS_BY_PRIORITY.find((candidate) => refusals.some((problem) => problem.reason === candidate));
  if (reason !== undefined) {
    const messages = refusals.filter((problem) => problem.reason === reason).map((problem) => problem.message);
    return { reason, message: joinWithLimit(messages, MAX_POOLS_PER_MESSAGE, "; ") };
  }
  const emptyPoolProblem = explainEmptyAutoAssignPool(context, service, family);
  if (emptyPoolProblem !== undefined) return emptyPoolProblem;
  const broken = [...pools]
    .filter(([, entry]) => entry.effectiveConfig === undefined)
    .sort(([a], [b]) => (a < b ? -1 : 1))[0];
  if (broken !== undefined) return poolNotReadyProblem(...broken);
  const message = `No IPPool with autoAssign has IPv${family} addresses. Add some, or select a pool with the berth.dev/pool annotation`;
  return { reason: "NoPool", message };
}

/**
 * Explains the first autoAssign pool that the Service may use and that lists addresses of the family but can allocate
 * none.
 */
function explainEmptyAutoAssignPool(context: PlanContext, service: Service, family: Family): Problem | undefined {
  for (const pool of context.allocations.allocator.pools) {
    const config = context.pools.get(pool.name)?.effectiveConfig;
    if (config === undefined || pool.allocatable[family] !== undefined || !pool.autoAssign) continue;
    const isUsable = specHasFamily(config, family) && ruleProblem(context, service, pool) === undefined;
    if (isUsable) return explainNoAllocatable(context, config, pool, family);
  }
  return undefined;
}

/** For an address outside all pools. Adding a node's own address to one would not help. */
export function describeNodeAddress({ allocations }: PlanContext, ip: Ip): string | undefined {
  const own = allocations.reserved.find((reserved) => reserved.isNodeAddress && sameIp(reserved.ip, ip));
  return own && reservedProblem(ip, own.description, true).message;
}

function explainNotInAnyPool(
  context: PlanContext,
  service: Service,
  ip: Ip,
  requestedPools: readonly string[] | undefined,
): string {
  const missing = requestedPools?.find((name) => !context.pools.has(name));
  if (missing !== undefined) return poolNotFoundMessage(service, missing);
  if (isSuffix(ip)) {
    const where = requestedPools === undefined ? "any IPPool" : `IPPool ${requestedPools.join(" or ")}`;
    return `${formatIp(ip)} is not among the suffixes of ${where}. Add it to spec.dynamicIPv6.suffixes, or request a different suffix or a full address`;
  }
  const dhcpPool = context.allocations.allocator.dhcpPools.find(({ name }) => requestedPools?.includes(name) ?? true);
  if (ip.family === 4 && dhcpPool !== undefined)
    return `${formatIp(ip)} is not in any IPPool. Add it to one, or request it from the DHCP server with the annotation ${annotationName(service, POOL_ANNOTATIONS)}: ${dhcpPool.name}`;
  const dynamicPool = context.allocations.allocator.pools.find(
    ({ dynamic }) => (withCurrentPrefix(dynamic, ip)?.value ?? ip.value) !== ip.value,
  );
  if (dynamicPool !== undefined)
    return `${formatIp(ip)} is not in the current prefix of IPPool "${dynamicPool.name}". To follow the prefix, request the suffix ${formatIp(suffixOf(ip))}`;
  return `${formatIp(ip)} is not in any IPPool. Add it to one (check that spec.excluded and spec.avoidBuggyIPs do not exclude it), or request a different address`;
}

function poolNotFoundMessage(service: Service, name: string): string {
  return `IPPool "${name}" not found. Create it, or fix the ${annotationName(service, POOL_ANNOTATIONS)} annotation`;
}

function noPrefixProblem({ name }: ActivePool): Problem {
  return { reason: "PoolNotReady", message: formatPrefixWait(name) };
}

function poolNotReadyProblem(name: string, entry: PoolEntry): Problem {
  return { reason: "PoolNotReady", message: formatPoolNotReady(name, describeInvalidPool(entry)) };
}

/** Describes why a pool without a valid spec is unusable. The text completes the sentence "NAME …". */
export function describeInvalidPool({ compiled }: PoolEntry): string {
  return `cannot be used: ${compiled.problems[0]?.message ?? "spec.addresses is invalid"}`;
}
