/**
 * When several Services have one address: the same key, no port of one protocol twice, the same externalTrafficPolicy, and
 * with Local the same selector, since then only nodes with a pod of every one of them could answer for all. Services of
 * other namespaces only where the pool says so.
 */
import { compareIps, type Family, type Ip } from "../../lib/address/ip.ts";
import { sortedJson } from "../../lib/model/decode.ts";
import { type Service, type ServicePort, serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP, VirtualIPService } from "../../lib/model/virtual-ip.ts";
import { clusterUseOf, poolOf, spaceOf } from "../books/allocator.ts";
import { foreignMac } from "../books/foreign-host.ts";
import type { Ledger, Sharer } from "../books/ledger.ts";
import { familyOfName, ipOfName } from "../books/vip-names.ts";
import { hasAddress } from "../pools/pools.ts";
import { type DrawWorld, quotaProblem, ruleProblem } from "./pool-rules.ts";
import { sourceOf } from "./pool-source.ts";
import { askedPools } from "./requests.ts";

/** As the schema of VirtualIPs allows. They join one after the other: so many at once are as many writes to the VirtualIP, and 1,600 passes. */
export const SHARERS_MAX = 256;

export function sharerOf(service: Service, key: string): Sharer {
  const { externalTrafficPolicy, ports, selector } = service;
  return { uid: service.meta.uid, key, externalTrafficPolicy, ports, selector, pools: askedPools(service) };
}

/** Why this Service cannot be among the others that have this address, to end the sentence "ADDRESS is in use by …"; undefined if it can. */
export function shareRefusal(world: DrawWorld, service: Service, key: string, vip: VirtualIP): string | undefined {
  const others = vip.services.filter((one) => one.uid !== service.meta.uid);
  const [first] = others;
  if (first === undefined) return undefined;
  const users = others.map(serviceKey).join(", ");
  const taken = commonKey(world.ledger, service.meta.uid, key, vip);
  if (taken === "" || key === "") {
    return `${users}; to share an address, all Services need the same berth.dev/sharing-key annotation`;
  }
  if (taken !== key) return `${users} with sharing key "${taken}", not "${key}"`;
  const pool = sourceOf(vip, service, world.ledger).name;
  const across = spaceOf(world.ledger.allocator, pool)?.pool.sharing === "AcrossNamespaces";
  const abroad = others.find((one) => one.namespace !== service.meta.namespace);
  if (abroad !== undefined && !across) {
    return `${serviceKey(abroad)} in another namespace, and IPPool "${pool}" has spec.sharing: SameNamespace (set AcrossNamespaces to allow this)`;
  }
  if (others.length >= SHARERS_MAX) return `${SHARERS_MAX} Services, which is the maximum`;
  for (const other of others) {
    const now = known(other, world.ledger);
    if (now !== undefined && now.key !== key) return `${serviceKey(other)}, which has ${keyText(now.key)}`;
    const text = collision(service, now ?? other);
    if (text !== undefined) return `${serviceKey(other)}, which ${text}`;
  }
  return undefined;
}

/** The key that the VirtualIP stands for: what all of its Services have changed to, else the one that they have met under. */
export function commonKey(ledger: Ledger, uid: string, key: string, vip: VirtualIP): string {
  const others = vip.services.filter((one) => one.uid !== uid).map((one) => ledger.sharers.get(serviceKey(one)));
  return key !== "" && others.every((other) => other?.key === key) ? key : (vip.sharingKey ?? "");
}

/** The Services that have the address do not go together (any more): nothing is taken away, but told. */
export function shareConflict(world: DrawWorld, service: Service, key: string, vip: VirtualIP): string | undefined {
  const text = shareRefusal(world, service, key, vip);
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
  world: DrawWorld,
  service: Service,
  family: Family,
  key: string,
  pools: readonly string[] | undefined,
): Joinable {
  if (key === "") return { vip: undefined, refusal: undefined };
  let near: string | undefined;
  let far: string | undefined;
  for (const { vip } of withKey(world.ledger, key, family)) {
    if (vip.services.some((one) => one.uid === service.meta.uid) || vip.meta.deletionTimestamp !== undefined) continue;
    const text = joinRefusal(world, service, key, vip, pools);
    if (text === undefined) return { vip, refusal: undefined };
    const refusal = `${vip.address} is not shared: ${text}`;
    if (vip.services.some((one) => one.namespace === service.meta.namespace)) near ??= refusal;
    else far ??= refusal;
  }
  return { vip: undefined, refusal: near ?? far };
}

/** Why the Service cannot join this VirtualIP without requesting its address; undefined if it can. */
export function joinRefusal(
  world: DrawWorld,
  service: Service,
  key: string,
  vip: VirtualIP,
  pools: readonly string[] | undefined,
): string | undefined {
  // Nobody is brought to an address that a foreign host uses.
  const mac = foreignMac(vip);
  if (mac !== undefined) return `it is in use by a host with MAC ${mac}`;
  const keptOff = poolRefusal(world, service, vip, pools, false);
  if (keptOff !== undefined) return keptOff;
  const text = shareRefusal(world, service, key, vip);
  return text === undefined ? undefined : `it is in use by ${text}`;
}

/**
 * Why no address of the pool that the VirtualIP belongs to (`sourceOf`) may come to this Service; undefined if it may. One that its namespace
 * has already counts no second time. `isByIp`: the Service asks for this very address, whatever the pool's autoAssign, and whether or not the pool
 * has it still.
 */
export function poolRefusal(
  world: DrawWorld,
  service: Service,
  vip: VirtualIP,
  pools: readonly string[] | undefined,
  isByIp: boolean,
): string | undefined {
  const { name } = sourceOf(vip, service, world.ledger);
  const space = spaceOf(world.ledger.allocator, name);
  if (space === undefined) return `IPPool "${name}" is missing or invalid`;
  if (pools !== undefined && !pools.includes(name)) {
    return `it belongs to IPPool "${name}", but this Service requests ${pools.join(" or ")}`;
  }
  const rule = ruleProblem(world, service, space.pool);
  if (rule !== undefined) return rule.message;
  // Who has it keeps it; nobody is added to it unawares, or the address that was taken out would never be free.
  const ip = ipOfName(vip.meta.name);
  if (!isByIp && (ip === undefined || !hasAddress(space.pool, ip))) {
    return `it is no longer in IPPool "${name}", so only Services that request it explicitly (berth.dev/ips) can share it`;
  }
  const clusterUse = clusterUseOf(world.ledger.allocator, ip);
  if (clusterUse !== undefined) return `it is ${clusterUse}`;
  if (pools === undefined && !isByIp && !space.pool.autoAssign) {
    return `IPPool "${name}" has autoAssign: false and must be requested with the berth.dev/pool annotation`;
  }
  const { namespace } = service.meta;
  if (vip.services.some((one) => one.namespace === namespace)) return undefined;
  return quotaProblem(world, service, familyOfName(vip.meta.name), space)?.message;
}

function withKey(ledger: Ledger, key: string, family: Family): readonly { readonly vip: VirtualIP; readonly ip: Ip }[] {
  const found = [...(ledger.byKey.get(key) ?? [])].flatMap((name) => {
    const [vip, ip] = [ledger.vips.get(name), ipOfName(name)];
    return vip === undefined || ip?.family !== family ? [] : [{ vip, ip }];
  });
  return found.sort((left, right) => compareIps(left.ip, right.ip));
}

/** Whether a Service that has the address could have it together with this one, whatever VirtualIPs there are. */
export function goesWith(world: DrawWorld, service: Service, key: string, other: string, ip: Ip): boolean {
  const sharer = world.ledger.sharers.get(other);
  if (key === "" || sharer?.key !== key || collision(service, sharer) !== undefined) return false;
  const isNear = other.startsWith(`${service.meta.namespace}/`);
  return isNear || (poolOf(world.ledger.allocator, ip)?.sharing ?? "AcrossNamespaces") === "AcrossNamespaces";
}

/** The other Service as it is now, if that is known. */
function known(entry: VirtualIPService, ledger: Ledger): Sharer | undefined {
  const sharer = ledger.sharers.get(serviceKey(entry));
  return sharer?.uid === entry.uid ? sharer : undefined;
}

function keyText(key: string): string {
  return key === "" ? "no berth.dev/sharing-key annotation" : `sharing key "${key}"`;
}

/** The first port that both have for one protocol. */
export function commonPort({ ports }: Pick<Sharer, "ports">, other: Pick<Sharer, "ports">): ServicePort | undefined {
  return ports.find(({ protocol, port }) => other.ports.some((one) => one.protocol === protocol && one.port === port));
}

/** What keeps the two from one address, to end the sentence "NAME, which …". */
export function collision(
  service: Service,
  other: Pick<Sharer, "ports" | "externalTrafficPolicy"> & Partial<Pick<Sharer, "selector">>,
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
