/**
 * The rules for sharing an address. The Services must have the same sharing key (the value of the berth.dev/sharing-key
 * annotation) and externalTrafficPolicy, and no port and protocol in common. With the Local policy they also need the
 * same selector, since only a node with a pod of every Service could announce the address. Sharing across namespaces
 * must be allowed by the pool.
 *
 * A Service "joins" an address by being added to the list in its VirtualIP.
 */

import { compareIps, type Family, type Ip } from "../../../lib/address/ip.ts";
import { sortedJson } from "../../../lib/model/decode.ts";
import { type Service, type ServicePort, serviceKey } from "../../../lib/model/service.ts";
import type { VirtualIP, VirtualIPService } from "../../../lib/model/virtual-ip.ts";
import { type Allocations, type SharingInfo, setSharer, vipsOfService } from "../allocation/allocations.ts";
import { clusterUseOf, findPoolSpace, poolOf } from "../allocation/allocator.ts";
import { familyOfVipName, ipOfVipName, reportedForeignMac } from "../allocation/vips.ts";
import { hasVip } from "../pools/pools.ts";
import { quotaProblem, type RuleContext, ruleProblem } from "./pool-rules.ts";
import { resolvePool } from "./pool-source.ts";
import { annotationName, IPS_ANNOTATIONS, requestedPoolsOf, SHARING_ANNOTATIONS, sharingKeyOf } from "./requests.ts";

/**
 * The limit in the VirtualIP schema. Services join one at a time, and each join triggers reconciles of other Services
 * on the address. Creating this many at once costs 256 VirtualIP writes and about 1,600 reconciles.
 */
export const MAX_SERVICES_PER_ADDRESS = 256;

/**
 * Records the Service's sharing properties, and returns whether they changed. A Service whose sharing key was removed
 * is still tracked while it shares an address.
 */
export function recordSharingInfo(allocations: Allocations, key: string, service: Service | undefined): boolean {
  const sharingKey = (service && sharingKeyOf(service)) ?? "";
  const sharesAddress = () => vipsOfService(allocations, key).some((vip) => vip.services.length > 1);
  const isRelevant = service !== undefined && (sharingKey !== "" || sharesAddress());
  return setSharer(allocations, key, isRelevant ? sharingInfoOf(service, sharingKey) : undefined);
}

function sharingInfoOf(service: Service, sharingKey: string): SharingInfo {
  const { meta, externalTrafficPolicy, ports, selector } = service;
  return { uid: meta.uid, sharingKey, externalTrafficPolicy, ports, selector, pools: requestedPoolsOf(service) };
}

/**
 * Why this Service cannot share the address with the Services that have it, or undefined if it can. The text completes
 * the sentence "ADDRESS is in use by …".
 */
export function shareRefusal(
  context: RuleContext,
  service: Service,
  sharingKey: string,
  vip: VirtualIP,
): string | undefined {
  const others = vip.services.filter((entry) => entry.uid !== service.meta.uid);
  const [first] = others;
  if (first === undefined) return undefined;
  const users = others.map(serviceKey).join(", ");
  const vipKey = effectiveSharingKey(context.allocations, service.meta.uid, sharingKey, vip);
  if (vipKey === "" || sharingKey === "") {
    return `${users}; to share an address, all Services need the same ${annotationName(service, SHARING_ANNOTATIONS)} annotation`;
  }
  if (vipKey !== sharingKey) return `${users} with sharing key "${vipKey}", not "${sharingKey}"`;
  // This can differ from `vip.pool` if an edit of the pools has moved the address to another pool.
  const pool = resolvePool(vip, service, context.allocations).name;
  const allowsOtherNamespaces = findPoolSpace(context.allocations.allocator, pool)?.pool.sharing === "AcrossNamespaces";
  const inOtherNamespace = others.find((entry) => entry.namespace !== service.meta.namespace);
  if (inOtherNamespace !== undefined && !allowsOtherNamespaces) {
    return `${serviceKey(inOtherNamespace)} in another namespace, and IPPool "${pool}" has spec.sharing: SameNamespace (set AcrossNamespaces to allow this)`;
  }
  if (others.length >= MAX_SERVICES_PER_ADDRESS) return `${MAX_SERVICES_PER_ADDRESS} Services, which is the maximum`;
  for (const other of others) {
    const current = currentSharingInfo(other, context.allocations);
    if (current !== undefined && current.sharingKey !== sharingKey)
      return `${serviceKey(other)}, which has ${describeKey(current.sharingKey)}`;
    const text = describeIncompatibility(service, current ?? other);
    if (text !== undefined) return `${serviceKey(other)}, which ${text}`;
  }
  return undefined;
}

/**
 * The sharing key that applies to the VirtualIP. `uid` and `sharingKey` are those of one Service. Returns that
 * Service's key if all other Services on the address have it too, and otherwise the key stored in the VirtualIP.
 */
export function effectiveSharingKey(allocations: Allocations, uid: string, sharingKey: string, vip: VirtualIP): string {
  const others = vip.services
    .filter((entry) => entry.uid !== uid)
    .map((entry) => allocations.sharers.get(serviceKey(entry)));
  return sharingKey !== "" && others.every((other) => other?.sharingKey === sharingKey)
    ? sharingKey
    : (vip.sharingKey ?? "");
}

/**
 * Describes why the Services on this address are incompatible. This is only reported, and they all keep the address.
 */
export function describeSharingConflict(
  context: RuleContext,
  service: Service,
  sharingKey: string,
  vip: VirtualIP,
): string | undefined {
  const text = shareRefusal(context, service, sharingKey, vip);
  if (text === undefined) return undefined;
  const others = vip.services.filter((entry) => entry.uid !== service.meta.uid);
  const impact = [service, ...others].some(({ externalTrafficPolicy }) => externalTrafficPolicy === "Local")
    ? " The address is unreachable unless one node has a ready pod of each Local Service that has any."
    : "";
  return `${vip.address} is shared with ${text}.${impact} Make the Services compatible, or move one to a different address`;
}

interface Joinable {
  readonly vip: VirtualIP | undefined;
  /**
   * Why the Service could not join a VirtualIP with its sharing key. If there are several, this describes the first one
   * that is used in the Service's own namespace, or else the first of all.
   */
  readonly refusal: string | undefined;
}

/**
 * Finds the lowest address of this family that the Service can share. Here and below, `pools` are the pools that the
 * Service requests by name, or undefined if it requests none.
 */
export function findJoinable(
  context: RuleContext,
  service: Service,
  family: Family,
  sharingKey: string,
  pools: readonly string[] | undefined,
): Joinable {
  if (sharingKey === "") return { vip: undefined, refusal: undefined };
  let sameNamespaceRefusal: string | undefined;
  let otherNamespaceRefusal: string | undefined;
  for (const { vip } of vipsWithKey(context.allocations, sharingKey, family)) {
    if (vip.services.some((entry) => entry.uid === service.meta.uid) || vip.meta.deletionTimestamp !== undefined)
      continue;
    const text = joinRefusal(context, service, sharingKey, vip, pools);
    if (text === undefined) return { vip, refusal: undefined };
    const refusal = `${vip.address} is not shared: ${text}`;
    if (vip.services.some((entry) => entry.namespace === service.meta.namespace)) sameNamespaceRefusal ??= refusal;
    else otherNamespaceRefusal ??= refusal;
  }
  return { vip: undefined, refusal: sameNamespaceRefusal ?? otherNamespaceRefusal };
}

/**
 * Why the Service cannot join this VirtualIP through its sharing key alone, without requesting that specific address.
 * Undefined if it can.
 */
export function joinRefusal(
  context: RuleContext,
  service: Service,
  sharingKey: string,
  vip: VirtualIP,
  pools: readonly string[] | undefined,
): string | undefined {
  // Never add a Service to an address that a foreign host uses.
  const mac = reportedForeignMac(vip);
  if (mac !== undefined) return `it is in use by a host with MAC ${mac}`;
  const refusedByPool = poolRefusal(context, service, vip, pools, false);
  if (refusedByPool !== undefined) return refusedByPool;
  const text = shareRefusal(context, service, sharingKey, vip);
  return text === undefined ? undefined : `it is in use by ${text}`;
}

/**
 * Why the VirtualIP's pool refuses this Service, or undefined if it does not.
 * - If the address has moved to another pool, the new pool's rules apply.
 * - An address that the namespace already has does not count towards the quota again.
 * - `isRequestedByIp` means that the Service requests this exact address. The pool then need not have autoAssign or
 *   still contain the address.
 */
export function poolRefusal(
  context: RuleContext,
  service: Service,
  vip: VirtualIP,
  pools: readonly string[] | undefined,
  isRequestedByIp: boolean,
): string | undefined {
  const { name } = resolvePool(vip, service, context.allocations);
  const space = findPoolSpace(context.allocations.allocator, name);
  if (space === undefined) return `IPPool "${name}" is missing or invalid`;
  if (pools !== undefined && !pools.includes(name)) {
    return `it belongs to IPPool "${name}", but this Service requests ${pools.join(" or ")}`;
  }
  const rule = ruleProblem(context, service, space.pool);
  if (rule !== undefined) return rule.message;
  // Services keep an address that was removed from the pool. Others may join it only by requesting that address, since
  // otherwise it might never become free.
  const ip = ipOfVipName(vip.meta.name);
  if (!isRequestedByIp && (ip === undefined || !hasVip(space.pool, vip, ip))) {
    return `it is no longer in IPPool "${name}", so only Services that request it explicitly (${annotationName(service, IPS_ANNOTATIONS)}) can share it`;
  }
  // The cluster itself may use the address, for example as a ClusterIP or a gateway.
  const clusterUse = clusterUseOf(context.allocations.allocator, ip);
  if (clusterUse !== undefined) return `it is ${clusterUse}`;
  if (pools === undefined && !isRequestedByIp && !space.pool.autoAssign) {
    return `IPPool "${name}" has autoAssign: false and must be requested with the berth.dev/pool annotation`;
  }
  const { namespace } = service.meta;
  if (vip.services.some((entry) => entry.namespace === namespace)) return undefined;
  return quotaProblem(context, service, familyOfVipName(vip.meta.name), space)?.message;
}

function vipsWithKey(
  allocations: Allocations,
  sharingKey: string,
  family: Family,
): readonly { readonly vip: VirtualIP; readonly ip: Ip }[] {
  const found = [...(allocations.vipsBySharingKey.get(sharingKey) ?? [])].flatMap((name) => {
    const [vip, ip] = [allocations.vips.get(name), ipOfVipName(name)];
    return vip === undefined || ip?.family !== family ? [] : [{ vip, ip }];
  });
  return found.sort((left, right) => compareIps(left.ip, right.ip));
}

/** Whether this Service could share the address with the Service `other`, regardless of existing VirtualIPs. */
export function canShareWith(
  context: RuleContext,
  service: Service,
  sharingKey: string,
  other: string,
  ip: Ip,
): boolean {
  const sharer = context.allocations.sharers.get(other);
  if (sharingKey === "" || sharer?.sharingKey !== sharingKey || describeIncompatibility(service, sharer) !== undefined)
    return false;
  const isSameNamespace = other.startsWith(`${service.meta.namespace}/`);
  return (
    isSameNamespace || (poolOf(context.allocations.allocator, ip)?.sharing ?? "AcrossNamespaces") === "AcrossNamespaces"
  );
}

/** The current sharing properties of a Service that a VirtualIP lists, if known. */
function currentSharingInfo(entry: VirtualIPService, allocations: Allocations): SharingInfo | undefined {
  const sharer = allocations.sharers.get(serviceKey(entry));
  return sharer?.uid === entry.uid ? sharer : undefined;
}

function describeKey(key: string): string {
  return key === "" ? "no berth.dev/sharing-key annotation" : `sharing key "${key}"`;
}

/** The first port that both Services use with the same protocol. */
export function commonPort(
  { ports }: Pick<SharingInfo, "ports">,
  other: Pick<SharingInfo, "ports">,
): ServicePort | undefined {
  return ports.find(({ protocol, port }) =>
    other.ports.some((otherPort) => otherPort.protocol === protocol && otherPort.port === port),
  );
}

/** Why the two Services cannot share an address. The text completes the sentence "NAME, which …". */
export function describeIncompatibility(
  service: Service,
  other: Pick<SharingInfo, "ports" | "externalTrafficPolicy"> & Partial<Pick<SharingInfo, "selector">>,
): string | undefined {
  const port = commonPort(service, other);
  if (port !== undefined) return `also uses port ${port.port}/${port.protocol}`;
  const policy = other.externalTrafficPolicy;
  if (policy !== service.externalTrafficPolicy) {
    return `has externalTrafficPolicy ${policy} while this Service has ${service.externalTrafficPolicy}`;
  }
  if (
    policy === "Local" &&
    other.selector !== undefined &&
    sortedJson(other.selector) !== sortedJson(service.selector)
  ) {
    return "has a different selector (selectors must match with externalTrafficPolicy Local)";
  }
  return undefined;
}
