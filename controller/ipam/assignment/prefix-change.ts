/**
 * Moves a Service to the successor of its address when its pool's IPv6 prefix has changed. The successor counts as the
 * address that the Service already has, so quotas and access rules do not apply, and its IPv4 address is not involved.
 * The first Service on a shared address creates the new VirtualIP with all of them in it.
 *
 * If the successor is unavailable, the Service gets another address, because the old one no longer works. A Service
 * that requests the suffix waits instead.
 *
 * Limits:
 * - A Service whose suffix was removed from `suffixes` stays in the old prefix. So does one that requests its full
 *   address, even if it shared that with others.
 * - If a static address is removed or excluded, and its suffix is in the same pool's `suffixes`, its Service moves into
 *   the router's prefix.
 * - Events are rate limited, so beyond 50 Services in a namespace, or 100 in all, some get no `PrefixChanged` event.
 */
import { formatIp, type Ip, sameIp } from "../../../lib/address/ip.ts";
import { formatIpv6Prefix } from "../../../lib/model/ipv6-prefixes.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { claimsOn, ownerOf } from "../allocation/allocations.ts";
import { findPoolSpace, poolOf } from "../allocation/allocator.ts";
import { publishedAddresses } from "../allocation/published.ts";
import { findSuccessor, successorOfVip } from "../allocation/successors.ts";
import type { PlanContext } from "../context.ts";
import { contains } from "../pools/interval-set.ts";
import { isPoolRequestedByAny } from "../rules/pool-rules.ts";
import { requestedIps, sharingKeyOf } from "../rules/requests.ts";
import { canShareWith, shareRefusal } from "../rules/sharing.ts";
import type { Effect } from "./effects.ts";
import { type CurrentAddress, poolNameOf } from "./service-address.ts";

/** Returns the successor if the Service should move to it and can, and otherwise `current`. */
export function followPrefix(context: PlanContext, service: Service, current: CurrentAddress): CurrentAddress {
  const { allocations } = context;
  const poolName = poolNameOf(current);
  const ip = findSuccessor(allocations.allocator, current.ip, poolName);
  if (ip === undefined || requestsInFull(service, formatIp(current.ip))) return current;
  const sharingKey = sharingKeyOf(service) ?? "";
  const owner = ownerOf(allocations, ip);
  if (owner.type === "vip") {
    const { vip } = owner;
    const isListed = vip.services.some(({ uid }) => uid === service.meta.uid);
    // A VirtualIP without Services can be left from the last time that the pool had this prefix.
    const mayJoin = vip.quarantine === undefined && shareRefusal(context, service, sharingKey, vip) === undefined;
    if (!isListed && !mayJoin) return current;
    return { type: vip.meta.deletionTimestamp !== undefined ? "await" : isListed ? "keep" : "join", ip, vip };
  }
  const isTaken = claimsOn(allocations, ip).some(
    ({ uid, key }) => uid !== service.meta.uid && !canShareWith(context, service, sharingKey, key, ip),
  );
  const owningPool = poolOf(allocations.allocator, ip);
  if (owner.type === "creating" || isTaken || !contains(owningPool?.allocatable[6], ip.value)) return current;
  const predecessor = current.type === "create" ? undefined : current.vip;
  // If pools overlap, the same rule as in `resolvePool` applies.
  const isRequested = isPoolRequestedByAny(allocations, poolName, service, predecessor?.services.map(serviceKey) ?? []);
  const pool = isRequested ? findPoolSpace(allocations.allocator, poolName)?.pool : owningPool;
  return pool === undefined ? current : { type: "create", ip, pool, predecessor };
}

/** Whether one of the VirtualIP's Services is due to leave it for its successor. */
export function isMovingToNewPrefix(vip: VirtualIP, { allocations, serviceOf }: PlanContext): boolean {
  return (
    successorOfVip(allocations.allocator, vip) !== undefined &&
    vip.services.some((entry) => !requestsInFull(serviceOf?.(serviceKey(entry)), vip.address))
  );
}

function requestsInFull(service: Service | undefined, address: string): boolean {
  return requestedIps(service).some((ip) => formatIp(ip) === address);
}

/**
 * The effects for a Service that is about to have the addresses `assigned`. `checks` precede its writes, because a new
 * leader whose IPPool watch lags would otherwise move the Service back to the previous prefix. `warnings` follow them.
 */
export function planPrefixChange(
  context: PlanContext,
  service: Service,
  assigned: readonly Ip[],
): { readonly checks: readonly Effect[]; readonly warnings: readonly Effect[] } {
  const [checks, warnings]: [Effect[], Effect[]] = [[], []];
  for (const { ip, pool } of publishedAddresses(service)) {
    const successor = findSuccessor(context.allocations.allocator, ip, pool);
    const replacement = assigned.find(({ family }) => family === ip.family);
    if (successor === undefined || replacement === undefined || sameIp(replacement, ip)) continue;
    const isUnexpected = !sameIp(replacement, successor) && !requestedIps(service).some(({ family }) => family === 6);
    const note = isUnexpected ? `. The suffix changed too, because ${formatIp(successor)} is not available` : "";
    const message = `${formatIp(ip)} was replaced by ${formatIp(replacement)}, because the IPv6 prefix of IPPool "${pool}" changed${note}`;
    checks.push({ type: "confirm-prefix", pool, prefix: formatIpv6Prefix(successor) });
    warnings.push({ type: "warn", reason: "PrefixChanged", message });
  }
  return { checks, warnings };
}
