/**
 * Warnings about an address that stays assigned to its Service despite a problem. Events and the CLI commands
 * `kubectl berth explain` and `doctor` use the same texts.
 */
import { formatIp } from "../../../lib/address/ip.ts";
import { findCondition, isProblemCondition } from "../../../lib/model/conditions.ts";
import type { Condition } from "../../../lib/model/meta.ts";
import { formatRenumberCommands } from "../../../lib/model/pool-advice.ts";
import { serviceKey } from "../../../lib/model/service.ts";
import { LEASED_CONDITION, type VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { clusterUseOf } from "../allocation/allocator.ts";
import { successorOfVip } from "../allocation/successors.ts";
import { familyOfVipName, ipOfVipName } from "../allocation/vips.ts";
import type { PlanContext } from "../context.ts";
import { hasSuffix, lacksPrefix, suffixOf } from "../pools/dynamic-ipv6.ts";
import { isMovingToOtherPool, isOutsidePool } from "../rules/pool-source.ts";
import { RENUMBER_ANNOTATION, requestsSpecificAddress } from "../rules/requests.ts";
import type { Notice } from "./effects.ts";
import { isMovingToNewPrefix } from "./prefix-change.ts";

/** The address is no longer in its pool. An edit of the pool renumbers no Service, since clients may still use it. */
export function outsidePoolWarning(vip: VirtualIP, context: PlanContext): Notice | undefined {
  const { allocations, pools, serviceOf = () => undefined } = context;
  // No warning is needed if the next reconcile will reassign the VirtualIP, with the same address, to another pool.
  if (vip.services.length === 0 || !isOutsidePool(vip, context) || isMovingToOtherPool(vip, serviceOf, allocations))
    return undefined;
  const dynamic = pools.get(vip.pool)?.effectiveConfig?.dynamic;
  const ip = ipOfVipName(vip.meta.name);
  // The address will be in the pool again, or be replaced, without the user's help.
  if (isMovingToNewPrefix(vip, context) || (ip && lacksPrefix(dynamic) && hasSuffix(dynamic, ip))) return undefined;
  const deleted = pools.has(vip.pool) ? "" : ", which was deleted";
  const successor = successorOfVip(allocations.allocator, vip);
  const remedy =
    successor === undefined
      ? remedyFor(vip, context, formatRenumberCommands(vip.pool, familyOfVipName(vip.meta.name)))
      : `the IPv6 prefix changed, but the Service requests the full address. To follow the prefix, request the suffix ${formatIp(suffixOf(successor))}`;
  return {
    reason: "AddressOutsidePool",
    message: `${vip.address} is no longer in IPPool "${vip.pool}"${deleted}: ${remedy}`,
  };
}

/**
 * Warns if the address is no longer in its pool, has lost its DHCP lease, or is used by the cluster itself, for example
 * as a ClusterIP.
 */
export function addressWarning(vip: VirtualIP, context: PlanContext): Notice | undefined {
  const clusterUse = clusterUseOf(context.allocations.allocator, ipOfVipName(vip.meta.name));
  if (clusterUse === undefined) return outsidePoolWarning(vip, context) ?? notLeasedWarning(vip);
  const remedy = remedyFor(vip, context, `annotate the Service with ${RENUMBER_ANNOTATION}`);
  return { reason: "ReservedAddressInUse", message: `${vip.address} is ${clusterUse}: ${remedy}` };
}

/**
 * The problem conditions that the speakers have set on the VirtualIP. Omits NoInterface for an address that is no
 * longer in its pool: that condition advises changing the pool, which the user has already done.
 */
export function problemsReportedBySpeakers(vip: VirtualIP, context: PlanContext): readonly Condition[] {
  const isMisleading = ({ reason }: Condition) =>
    reason === "NoInterface" && outsidePoolWarning(vip, context) !== undefined;
  return vip.conditions.filter((condition) => isProblemCondition(condition) && !isMisleading(condition));
}

function notLeasedWarning({ dhcp, conditions }: VirtualIP): Notice | undefined {
  const leased = dhcp && findCondition(conditions, LEASED_CONDITION);
  return leased === undefined || leased.status === "True"
    ? undefined
    : { reason: "NotLeased", message: leased.message };
}

function remedyFor(vip: VirtualIP, { serviceOf }: PlanContext, howToRenumber: string): string {
  const services = vip.services.flatMap((entry) => serviceOf?.(serviceKey(entry)) ?? []);
  const requester = services.find((service) => requestsSpecificAddress(service, familyOfVipName(vip.meta.name)));
  if (requester === undefined) return `to get a new address, ${howToRenumber}`;
  return `${serviceKey(requester.meta)} requests this address explicitly. Change the request, or remove it and ${howToRenumber}`;
}
