/**
 * Checks pool access rules and quotas during a random run. Each call that assigns an address is evaluated against what
 * its controller could have known when planning it, which may be stale.
 */
import { asText, fields, items, type Json } from "../../../lib/model/decode.ts";
import type { IPPool } from "../../../lib/model/ip-pool.ts";
import type { Namespace } from "../../../lib/model/namespace.ts";
import type { LabelSelector } from "../../../lib/model/selector.ts";
import { type Service, serviceKey } from "../../../lib/model/service.ts";
import type { VirtualIP, VirtualIPService } from "../../../lib/model/virtual-ip.ts";
import type { ControllerProcess } from "../crash/simulation.ts";
import { findOwningPool } from "../vip-oracle.ts";
import {
  listVipEntries,
  POOLS,
  POSSIBLE_ADDRESSES,
  pools,
  QUOTAS,
  type RandomRun,
  RECENT_STEPS,
  SERVICE_KEYS,
  services,
  vips,
} from "./cluster.ts";

export function mayUsePool({ access }: IPPool, service: Service, namespace: Namespace | undefined): boolean {
  const isOpen = access.namespaces.length === 0 && access.namespaceSelector === undefined;
  const isNear = isOpen || (namespace !== undefined && hasLabels(namespace.labels, access.namespaceSelector));
  return isNear && hasLabels(service.meta.labels, access.serviceSelector);
}

/**
 * True if the pool is not being deleted, and it either assigns automatically or the Service requests it or specific
 * addresses.
 */
function isWelcome(pool: IPPool, { meta }: Service): boolean {
  const { "berth.dev/ips": ips, "berth.dev/pool": named = "" } = meta.annotations;
  const isNamed = ips !== undefined || named.split(",").includes(pool.meta.name);
  return pool.meta.deletionTimestamp === undefined && (pool.autoAssign || isNamed);
}

/** Independent of the code under test. Random runs use only matchLabels selectors. */
function hasLabels(labels: Readonly<Record<string, string>>, selector: LabelSelector | undefined): boolean {
  return Object.entries(selector?.matchLabels ?? {}).every(([key, value]) => labels[key] === value);
}

/** Counts the pool's addresses that the namespace holds. */
export function countHeldAddresses(wild: RandomRun, pool: string, namespace: string): number {
  return vips(wild).filter((vip) => vip.pool === pool && vip.services.some((one) => one.namespace === namespace))
    .length;
}

/** Tracks facts that change over time, with the last step at which each was true. */
class RecentFacts {
  readonly #wild: RandomRun;
  readonly #facts: () => Iterable<string>;
  #now: ReadonlySet<string> = new Set();
  #seen = "";
  /** The last step of each fact that is no longer true. Bounded by the length of the run. */
  readonly #ended = new Map<string, number>();

  constructor(wild: RandomRun, facts: () => Iterable<string>) {
    this.#wild = wild;
    this.#facts = facts;
    this.look();
  }

  /** Call at every step. */
  look(): void {
    const seen = `${this.#wild.api.events.length} ${this.#wild.deliveries}`;
    if (seen === this.#seen) return;
    this.#seen = seen;
    const before = this.#now;
    this.#now = new Set(this.#facts());
    for (const fact of before) if (!this.#now.has(fact)) this.#ended.set(fact, this.#wild.steps);
  }

  has(fact: string): boolean {
    const ended = this.#ended.get(fact) ?? Number.NEGATIVE_INFINITY;
    return this.#now.has(fact) || ended >= this.#wild.steps - RECENT_STEPS;
  }
}

/** Checks each call by which one controller assigns an address to a Service. */
export class AllocationChecker {
  readonly #wild: RandomRun;
  readonly #process: ControllerProcess;
  /** `mayUsePool uid pool`, `pool gives address`, `shares pool`, `has uid address`. */
  readonly #lately: RecentFacts;
  /**
   * The names of all VirtualIPs seen, since the cache may still hold a deleted one. Bounded by the pools' addresses.
   */
  readonly #names = new Set<string>();
  /**
   * Service versions that the controller got from its own calls, by `namespace/name`. It uses them until its cache has
   * another version.
   */
  readonly #shown = new Map<string, { readonly basedOn: string | undefined; readonly versions: Set<Service> }>();

  constructor(wild: RandomRun, process: ControllerProcess) {
    this.#wild = wild;
    this.#process = process;
    this.#lately = new RecentFacts(wild, () => this.#known());
    process.onCall = (verb, path, body) => this.#judge(verb, path, body);
  }

  look(): void {
    for (const { meta } of vips(this.#wild)) this.#names.add(meta.name);
    for (const key of SERVICE_KEYS) this.#lookAtCalls(key);
    this.#lately.look();
  }

  /** A call in flight may return whatever the API server holds now. */
  #lookAtCalls(key: string): void {
    const basedOn = this.#process.cached<Service>("services", key)?.meta.resourceVersion;
    if (this.#shown.get(key)?.basedOn !== basedOn) this.#shown.delete(key);
    const path = `/namespaces/${key.replace("/", "/services/")}`;
    const now = services(this.#wild).find(({ meta }) => serviceKey(meta) === key);
    const isAsked = this.#process.pending.some(
      (call) => call.path.endsWith(path) || call.path.endsWith(`${path}/status`),
    );
    if (now === undefined || !isAsked) return;
    const shown = this.#shown.get(key) ?? { basedOn, versions: new Set() };
    this.#shown.set(key, shown);
    shown.versions.add(now);
  }

  *#known(): Iterable<string> {
    const known = POOLS.flatMap((name) => this.#process.cached<IPPool>("ippools", name) ?? []);
    for (const pool of known) if (pool.sharing === "AcrossNamespaces") yield `shares ${pool.meta.name}`;
    for (const address of POSSIBLE_ADDRESSES) yield `${findOwningPool(known, address)?.meta.name} gives ${address}`;
    yield* [...listVipEntries(this.#wild)].map((one) => `has ${one}`);
    for (const name of this.#names) {
      const late = this.#process.cached<VirtualIP>("virtualips", name);
      for (const { uid } of late?.services ?? []) yield `has ${uid} ${late?.address}`;
    }
    for (const key of SERVICE_KEYS) {
      const now = services(this.#wild).find(({ meta }) => serviceKey(meta) === key);
      const late = this.#process.cached<Service>("services", key);
      const namespace = this.#process.cached<Namespace>("namespaces", key.split("/")[0] ?? "");
      const shown = this.#shown.get(key)?.versions ?? [];
      for (const service of [now, late, ...shown].filter((one) => one !== undefined)) {
        const { uid } = service.meta;
        for (const ip of claimed(service)) yield `has ${uid} ${ip}`;
        for (const pool of known)
          if (mayUsePool(pool, service, namespace) && isWelcome(pool, service))
            yield `mayUsePool ${uid} ${pool.meta.name}`;
      }
    }
  }

  #judge(verb: string, path: string, body: Json | undefined): void {
    if (!path.includes("/virtualips") || path.endsWith("/status")) return;
    this.look();
    const spec = verb === "create" ? fields(body)["spec"] : specOfPatch(body);
    if (spec === undefined) return;
    const { address = "", pool = "", services: named } = fields(spec);
    const entries = items(named).map((one) => fields(one));
    for (const { uid, namespace, name } of entries) {
      // An address that the Service already has, in its status or a VirtualIP, is kept rather than allocated.
      if (this.#lately.has(`has ${uid} ${address}`)) continue;
      const what = `${verb} ${address} of ${pool} for ${namespace}/${name}`;
      if (!this.#lately.has(`mayUsePool ${uid} ${pool}`)) this.#wild.faults.push(`${what}, which may not draw from it`);
      const isGiven = verb !== "create" || this.#lately.has(`${pool} gives ${address}`);
      if (!isGiven) this.#wild.faults.push(`${what}, which does not give it out`);
      const abroad = entries.some((one) => one["namespace"] !== namespace);
      if (abroad && !this.#lately.has(`shares ${pool}`)) this.#wild.faults.push(`${what}, beside another namespace`);
    }
  }
}

function specOfPatch(body: Json | undefined): Json | undefined {
  return items(body)
    .map(fields)
    .find((one) => asText(one["path"]) === "/spec")?.["value"];
}

function claimed(service: Service): readonly string[] {
  const says = service.conditions.find((one) => one.type === "berth.dev/AddressAssigned");
  const recorded = says?.status === "True" ? [...says.message.matchAll(/(\S+) from IPPool/g)] : [];
  return [...service.ingress.map(({ ip }) => ip), ...recorded.map(([, ip = ""]) => ip)];
}

/**
 * Checks quotas against the API server's state: a newly created VirtualIP must not exceed the pool's largest recent
 * quota. This applies only with one controller at a time, since two count independently. It is also skipped just after
 * VirtualIPs were edited by hand or etcd was restored, because repairs may exceed the quota.
 */
export class QuotaChecker {
  readonly #wild: RandomRun;
  /** `pool quota`, as seen by the API server and by each controller, and `address of pool`. */
  readonly #lately: RecentFacts;

  constructor(wild: RandomRun) {
    this.#wild = wild;
    this.#lately = new RecentFacts(wild, () => {
      const late = wild.processes.flatMap((one) => POOLS.flatMap((name) => one.cached<IPPool>("ippools", name) ?? []));
      const quotas = [...pools(wild), ...late].map(({ meta, quota }) => `${meta.name} ${quota ?? "any"}`);
      return [...quotas, ...vips(wild).map(({ pool, address }) => `${address} of ${pool}`)];
    });
  }

  look(): void {
    this.#lately.look();
    // The grace period starts only when all caches have seen the disruption.
    if (this.#wild.processes.some((one) => one.lag(this.#wild.upsetBefore) > 0)) this.#wild.upsetAt = this.#wild.steps;
  }

  /** Checks the quota after this VirtualIP was created. */
  checkCreated(vip: VirtualIP): void {
    const [owner] = vip.services;
    if (owner === undefined || this.#wild.steps - this.#wild.upsetAt <= RECENT_STEPS) return;
    const service = services(this.#wild).find((one) => one.meta.uid === owner.uid);
    if (service !== undefined && claimed(service).includes(vip.address)) return;
    const quota = [...QUOTAS].sort((one, other) => other - one).find((most) => this.#lately.has(`${vip.pool} ${most}`));
    if (this.#lately.has(`${vip.pool} any`) || quota === undefined) return;
    const near = vips(this.#wild).filter((one) => one.services.some(({ namespace }) => namespace === owner.namespace));
    const counted = near.filter((one) => one.pool === vip.pool && !this.#isTakenOver(one));
    const replaced = counted.filter((one) => isReplaced(one, near, owner));
    if (counted.length - replaced.length > quota)
      this.#wild.faults.push(
        `${vip.address} of ${vip.pool} is beyond the quota ${quota} of ${owner.namespace}: ${counted.length}`,
      );
  }

  /** An address that a pool takes over is kept regardless of the quota, and counts towards it from that write on. */
  #isTakenOver(vip: VirtualIP): boolean {
    return POOLS.some((pool) => pool !== vip.pool && this.#lately.has(`${vip.address} of ${pool}`));
  }
}

/**
 * True if the Service is the address's only user in the namespace and is about to replace it with a newer one of the
 * same family.
 */
function isReplaced(vip: VirtualIP, near: readonly VirtualIP[], owner: VirtualIPService): boolean {
  const isOwn = (one: VirtualIP) =>
    one.services.every(({ namespace, uid }) => namespace !== owner.namespace || uid === owner.uid);
  const isNewer = (one: VirtualIP) =>
    one.address.includes(":") === vip.address.includes(":") && bornAt(one) > bornAt(vip);
  return isOwn(vip) && near.some((one) => isNewer(one) && one.services.some(({ uid }) => uid === owner.uid));
}

/** Returns the creation order. The test API server numbers its objects. */
function bornAt({ meta }: VirtualIP): number {
  return Number(meta.uid.replace("uid-", ""));
}
