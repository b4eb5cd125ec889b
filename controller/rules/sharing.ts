/**
 * When several Services have one address: the same key, no port of one protocol twice, the same externalTrafficPolicy, and
 * with Local the same selector, since then only nodes with a pod of every one of them could answer for all. Services of
 * other namespaces only where the pool says so.
 */
import { compareIps, type Family, type Ip } from "../../lib/address/ip.ts";
import { sortedJson } from "../../lib/model/decode.ts";
import { type Service, type ServicePort, serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP, VirtualIPService } from "../../lib/model/virtual-ip.ts";
import { clusterUseOf, findPoolSpace, poolOf } from "../books/allocator.ts";
import { reportedForeignMac } from "../books/foreign-host.ts";
import type { Allocations, SharingInfo } from "../books/ledger.ts";
import { familyOfVipName, ipOfVipName } from "../books/vip-names.ts";
import { hasAddress } from "../pools/pools.ts";
import { quotaProblem, type RuleContext, ruleProblem } from "./pool-rules.ts";
import { resolvePool } from "./pool-source.ts";
import { requestedPoolsOf } from "./requests.ts";

/** As the schema of VirtualIPs allows. They join one after the other: so many at once are as many writes to the VirtualIP, and 1,600 passes. */
export const MAX_SERVICES_PER_ADDRESS = 256;

export function sharingInfoOf(service: Service, key: string): SharingInfo {
  const { externalTrafficPolicy, ports, selector } = service;
  return {
    uid: service.meta.uid,
    sharingKey: key,
    externalTrafficPolicy,
    ports,
    selector,
    pools: requestedPoolsOf(service),
  };
}

/** Why this Service cannot be among the others that have this address, to end the sentence "ADDRESS is in use by …"; undefined if it can. */
export function shareRefusal(context: RuleContext, service: Service, key: string, vip: VirtualIP): string | undefined {
  const others = vip.services.filter((entry) => entry.uid !== service.meta.uid);
  const [first] = others;
  if (first === undefined) return undefined;
  const users = others.map(serviceKey).join(", ");
  const vipKey = effectiveSharingKey(context.allocations, service.meta.uid, key, vip);
  if (vipKey === "" || key === "") {
    return `${users}; to share an address, all Services need the same berth.dev/sharing-key annotation`;
  }
  if (vipKey !== key) return `${users} with sharing key "${vipKey}", not "${key}"`;
  const pool = resolvePool(vip, service, context.allocations).name;
  const allowsOtherNamespaces = findPoolSpace(context.allocations.allocator, pool)?.pool.sharing === "AcrossNamespaces";
  const inOtherNamespace = others.find((entry) => entry.namespace !== service.meta.namespace);
  if (inOtherNamespace !== undefined && !allowsOtherNamespaces) {
    return `${serviceKey(inOtherNamespace)} in another namespace, and IPPool "${pool}" has spec.sharing: SameNamespace (set AcrossNamespaces to allow this)`;
  }
  if (others.length >= MAX_SERVICES_PER_ADDRESS) return `${MAX_SERVICES_PER_ADDRESS} Services, which is the maximum`;
  for (const other of others) {
    const current = currentSharingInfo(other, context.allocations);
    if (current !== undefined && current.sharingKey !== key)
      return `${serviceKey(other)}, which has ${describeKey(current.sharingKey)}`;
    const text = describeIncompatibility(service, current ?? other);
    if (text !== undefined) return `${serviceKey(other)}, which ${text}`;
  }
  return undefined;
}

/** The key that the VirtualIP stands for: what all of its Services have changed to, else the one that they have met under. */
export function effectiveSharingKey(allocations: Allocations, uid: string, key: string, vip: VirtualIP): string {
  const others = vip.services
    .filter((entry) => entry.uid !== uid)
    .map((entry) => allocations.sharers.get(serviceKey(entry)));
  return key !== "" && others.every((other) => other?.sharingKey === key) ? key : (vip.sharingKey ?? "");
}

/** The Services that have the address do not go together (any more): nothing is taken away, but told. */
export function describeSharingConflict(
  context: RuleContext,
  service: Service,
  key: string,
  vip: VirtualIP,
): string | undefined {
  const text = shareRefusal(context, service, key, vip);
  return text === undefined
    ? undefined
    : `${vip.address} is shared with ${text}. Make the Services compatible, or move one to a different address`;
}

export interface Joinable {
  readonly vip: VirtualIP | undefined;
  /** Why the first of those with the same key could not be joined, in the Service's own namespace if there is one. */
  readonly refusal: string | undefined;
}

/** The lowest address of this family whose Services this one can be among. */
export function findJoinable(
  context: RuleContext,
  service: Service,
  family: Family,
  key: string,
  pools: readonly string[] | undefined,
): Joinable {
  if (key === "") return { vip: undefined, refusal: undefined };
  let sameNamespaceRefusal: string | undefined;
  let otherNamespaceRefusal: string | undefined;
  for (const { vip } of vipsWithKey(context.allocations, key, family)) {
    if (vip.services.some((entry) => entry.uid === service.meta.uid) || vip.meta.deletionTimestamp !== undefined)
      continue;
    const text = joinRefusal(context, service, key, vip, pools);
    if (text === undefined) return { vip, refusal: undefined };
    const refusal = `${vip.address} is not shared: ${text}`;
    if (vip.services.some((entry) => entry.namespace === service.meta.namespace)) sameNamespaceRefusal ??= refusal;
    else otherNamespaceRefusal ??= refusal;
  }
  return { vip: undefined, refusal: sameNamespaceRefusal ?? otherNamespaceRefusal };
}

/** Why the Service cannot join this VirtualIP without requesting its address; undefined if it can. */
export function joinRefusal(
  context: RuleContext,
  service: Service,
  key: string,
  vip: VirtualIP,
  pools: readonly string[] | undefined,
): string | undefined {
  // Nobody is brought to an address that a foreign host uses.
  const mac = reportedForeignMac(vip);
  if (mac !== undefined) return `it is in use by a host with MAC ${mac}`;
  const refusedByPool = poolRefusal(context, service, vip, pools, false);
  if (refusedByPool !== undefined) return refusedByPool;
  const text = shareRefusal(context, service, key, vip);
  return text === undefined ? undefined : `it is in use by ${text}`;
}

/**
 * Why no address of the pool that the VirtualIP belongs to (`sourceOf`) may come to this Service; undefined if it may. One that its namespace
 * has already counts no second time. `isByIp`: the Service asks for this very address, whatever the pool's autoAssign, and whether or not the pool
 * has it still.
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
  // Who has it keeps it; nobody is added to it unawares, or the address that was taken out would never be free.
  const ip = ipOfVipName(vip.meta.name);
  if (!isRequestedByIp && (ip === undefined || !hasAddress(space.pool, ip))) {
    return `it is no longer in IPPool "${name}", so only Services that request it explicitly (berth.dev/ips) can share it`;
  }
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
  key: string,
  family: Family,
): readonly { readonly vip: VirtualIP; readonly ip: Ip }[] {
  const found = [...(allocations.vipsBySharingKey.get(key) ?? [])].flatMap((name) => {
    const [vip, ip] = [allocations.vips.get(name), ipOfVipName(name)];
    return vip === undefined || ip?.family !== family ? [] : [{ vip, ip }];
  });
  return found.sort((left, right) => compareIps(left.ip, right.ip));
}

/** Whether a Service that has the address could have it together with this one, whatever VirtualIPs there are. */
export function canShareWith(context: RuleContext, service: Service, key: string, other: string, ip: Ip): boolean {
  const sharer = context.allocations.sharers.get(other);
  if (key === "" || sharer?.sharingKey !== key || describeIncompatibility(service, sharer) !== undefined) return false;
  const isSameNamespace = other.startsWith(`${service.meta.namespace}/`);
  return (
    isSameNamespace || (poolOf(context.allocations.allocator, ip)?.sharing ?? "AcrossNamespaces") === "AcrossNamespaces"
  );
}

/** The other Service as it is now, if that is known. */
function currentSharingInfo(entry: VirtualIPService, allocations: Allocations): SharingInfo | undefined {
  const sharer = allocations.sharers.get(serviceKey(entry));
  return sharer?.uid === entry.uid ? sharer : undefined;
}

function describeKey(key: string): string {
  return key === "" ? "no berth.dev/sharing-key annotation" : `sharing key "${key}"`;
}

/** The first port that both have for one protocol. */
export function commonPort(
  { ports }: Pick<SharingInfo, "ports">,
  other: Pick<SharingInfo, "ports">,
): ServicePort | undefined {
  return ports.find(({ protocol, port }) =>
    other.ports.some((otherPort) => otherPort.protocol === protocol && otherPort.port === port),
  );
}

/** What keeps the two from one address, to end the sentence "NAME, which …". */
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
