/** Which Services may ask for a DHCP lease, and which leased addresses Berth refuses. */
import { checkUsable, formatIp, type Ip, parseIp, sameIp } from "../../../lib/address/ip.ts";
import { rangeContains } from "../../../lib/address/range.ts";
import { DHCP_LEASES_MAX } from "../../../lib/model/dhcp.ts";
import { formatPoolNotReady } from "../../../lib/model/messages.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import { type Allocations, claimsOn, ownerOf } from "../allocation/allocations.ts";
import { findPoolSpace, poolOf } from "../allocation/allocator.ts";
import { type LeaseNeed, leasedMacOf, listLeases } from "../allocation/dhcp-leases.ts";
import { knownForeignMac } from "../allocation/vips.ts";
import { contains } from "../pools/interval-set.ts";
import type { ActivePool } from "../pools/pools.ts";
import { leaseMac } from "./dhcp-identity.ts";
import { quotaExceeded, type RuleContext, remainingQuota, ruleProblem } from "./pool-rules.ts";
import { evaluateConflict } from "./quarantine.ts";

interface LeaseRuleProblem {
  readonly reason: "PoolDeleting" | "PoolNotAllowed" | "PoolNotReady" | "PoolExhausted" | "QuotaExceeded";
  readonly message: string;
}

/** Undefined unless the named pool has `spec.dhcp`. */
export function findDhcpPool({ allocator }: Allocations, name: string): ActivePool | undefined {
  return allocator.dhcpPools.find((pool) => pool.name === name);
}

/** The MAC that the Service should have in the pool. */
export function macOfService(
  { allocations, clusterUid }: RuleContext,
  pool: ActivePool,
  { namespace, name }: { readonly namespace: string; readonly name: string },
): string | undefined {
  const sharingKey = allocations.sharers.get(serviceKey({ namespace, name }))?.sharingKey ?? "";
  return leaseMac(pool, { namespace, name, sharingKey }, clusterUid);
}

/** Why the Service may not ask for a lease in this pool. Leases that other Services wait for count as used. */
export function leaseRuleProblem(
  context: RuleContext,
  service: Service,
  pool: ActivePool,
): LeaseRuleProblem | undefined {
  const refused = ruleProblem(context, service, pool);
  if (refused !== undefined) return refused;
  const mac = macOfService(context, pool, service.meta);
  if (mac === undefined) {
    const cause = "cannot derive MACs, because the namespace kube-system was not found. Set its spec.dhcp.clusterName";
    return { reason: "PoolNotReady", message: formatPoolNotReady(pool.name, cause) };
  }
  const leases = listLeases(context.allocations);
  // The Service shares that address, which the rules for sharing decide.
  if (leases.get(mac)?.vip !== undefined) return undefined;
  const others = [...leases.values()].filter((lease) => lease.mac !== mac);
  const inPool = others.filter((lease) => lease.pool === pool.name);
  const key = serviceKey(service.meta);
  const isInNamespace = (user: string) => user !== key && user.startsWith(`${service.meta.namespace}/`);
  const awaited = inPool.filter(({ vip, users }) => vip === undefined && users.values().some(isInNamespace));
  // If all Services on an address move to the same new MAC, the namespace has no more addresses afterwards.
  const isReplacement = inPool.some(
    ({ vip, users }) => users.has(key) && vip?.services.every((entry) => macOfService(context, pool, entry) === mac),
  );
  const space = findPoolSpace(context.allocations.allocator, pool.name);
  if (space !== undefined && !isReplacement && remainingQuota(context, service, space, [4]) <= awaited.length)
    return quotaExceeded(service, pool);
  const maxLeases = pool.dhcp?.maxLeases ?? 0;
  if (inPool.length < maxLeases && others.length < DHCP_LEASES_MAX) return undefined;
  const message =
    inPool.length < maxLeases
      ? `IPPool "${pool.name}" gets no more DHCP leases, because all pools together have the maximum of ${DHCP_LEASES_MAX}. Delete a Service`
      : `IPPool "${pool.name}" has reached its limit of ${maxLeases} DHCP leases. Raise spec.dhcp.maxLeases, or delete a Service`;
  return { reason: "PoolExhausted", message };
}

/** The address that the server has acknowledged for the MAC, according to the running speakers. */
export function boundAddress({ dhcp }: Allocations, mac: string): Ip | undefined {
  const report = dhcp.reports.get(mac);
  const ip = report?.state === "Bound" && report.lease !== undefined ? parseIp(report.lease.address) : undefined;
  return ip?.ok === true ? ip.value : undefined;
}

/**
 * Why the lease's address must be declined, or undefined if it can be used. The text completes the sentence "ADDRESS
 * is …". An address that the lease's Services have is declined only if a foreign host uses it before any node has
 * announced it, so that no edit of a pool or of another Service takes it away.
 */
export function declineReason(allocations: Allocations, { mac, pool }: LeaseNeed, ip: Ip): string | undefined {
  const owner = ownerOf(allocations, ip);
  const vip = owner.type === "vip" ? owner.vip : undefined;
  if (vip !== undefined && (vip.quarantine !== undefined || evaluateConflict(allocations, vip) === "quarantine"))
    return `in use by a host with MAC ${knownForeignMac(vip)}`;
  if (leasedMacOf(vip) === mac) return undefined;
  const users = listLeases(allocations).get(mac)?.users;
  const claimants = claimsOn(allocations, ip).map(({ key }) => key);
  const owners = [
    ...(vip?.services.map(serviceKey) ?? []),
    ...claimants,
    ...(owner.type === "creating" ? [owner.key] : []),
  ];
  const other = owners.find((key) => users?.has(key) !== true);
  if (other !== undefined) return `assigned to ${other}`;
  // The VirtualIP is about to be recreated.
  if (vip === undefined && claimants.some((key) => allocations.dhcp.needs.get(key)?.[0]?.mac === mac)) return undefined;
  return describeUnavailable(allocations, pool, ip);
}

/** Why no Service may lease the address in this pool. The text completes the sentence "ADDRESS is …". */
export function describeUnavailable(allocations: Allocations, poolName: string, ip: Ip): string | undefined {
  const { allocator, dhcp } = allocations;
  if (!checkUsable(ip).ok) return "not a usable unicast address";
  const reserved = allocations.reserved.find((address) => address.isGuess !== true && sameIp(address.ip, ip));
  if (reserved !== undefined) return reserved.description;
  const cidr = dhcp.serviceCidrs.find((range) => rangeContains(range, ip));
  if (cidr !== undefined) return `in ${cidr.description}`;
  const otherPool = poolOf(allocator, ip);
  if (otherPool !== undefined) return `in IPPool "${otherPool.name}"`;
  const config = findDhcpPool(allocations, poolName)?.dhcp;
  if (contains(config?.excluded, ip.value)) return `in spec.excluded of IPPool "${poolName}"`;
  const isBuggy = config?.avoidBuggyIPs === true && /\.(0|255)$/.test(formatIp(ip));
  return isBuggy ? `ruled out by spec.avoidBuggyIPs of IPPool "${poolName}"` : undefined;
}
