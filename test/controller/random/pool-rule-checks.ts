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
  const allowsNamespace = isOpen || (namespace !== undefined && hasLabels(namespace.labels, access.namespaceSelector));
  return allowsNamespace && hasLabels(service.meta.labels, access.serviceSelector);
}

/**
 * True if the pool is not being deleted, and it either assigns automatically or the Service requests it or specific
 * addresses.
 */
function maySelectPool(pool: IPPool, { meta }: Service): boolean {
  const { "berth.dev/ips": ips, "berth.dev/pool": named = "" } = meta.annotations;
  const isNamed = ips !== undefined || named.split(",").includes(pool.meta.name);
  return pool.meta.deletionTimestamp === undefined && (pool.autoAssign || isNamed);
}

/** Independent of the code under test. Random runs use only matchLabels selectors. */
function hasLabels(labels: Readonly<Record<string, string>>, selector: LabelSelector | undefined): boolean {
  return Object.entries(selector?.matchLabels ?? {}).every(([key, value]) => labels[key] === value);
}

/** Counts the pool's addresses that the namespace holds. */
export function countHeldAddresses(run: RandomRun, pool: string, namespace: string): number {
  return vips(run).filter((vip) => vip.pool === pool && vip.services.some((one) => one.namespace === namespace)).length;
}

/** Tracks facts that change over time, with the last step at which each was true. */
class RecentFacts {
  readonly #run: RandomRun;
  readonly #facts: () => Iterable<string>;
  #now: ReadonlySet<string> = new Set();
  #seen = "";
  /** The last step of each fact that is no longer true. Bounded by the length of the run. */
  readonly #ended = new Map<string, number>();

  constructor(run: RandomRun, facts: () => Iterable<string>) {
    this.#run = run;
    this.#facts = facts;
    this.update();
  }

  /** Call at every step. */
  update(): void {
    const seen = `${this.#run.api.events.length} ${this.#run.deliveries}`;
    if (seen === this.#seen) return;
    this.#seen = seen;
    const before = this.#now;
    this.#now = new Set(this.#facts());
    for (const fact of before) if (!this.#now.has(fact)) this.#ended.set(fact, this.#run.steps);
  }

  has(fact: string): boolean {
    const ended = this.#ended.get(fact) ?? Number.NEGATIVE_INFINITY;
    return this.#now.has(fact) || ended >= this.#run.steps - RECENT_STEPS;
  }
}

/** Checks each call by which one controller assigns an address to a Service. */
export class AllocationChecker {
  readonly #run: RandomRun;
  readonly #process: ControllerProcess;
  /** `mayUsePool uid pool`, `pool owns address`, `shares pool`, `has uid address`. */
  readonly #recent: RecentFacts;
  /**
   * The names of all VirtualIPs seen, since the cache may still hold a deleted one. Bounded by the pools' addresses.
   */
  readonly #names = new Set<string>();
  /**
   * Service versions that the controller got from its own calls, by `namespace/name`. It uses them until its cache has
   * another version.
   */
  readonly #returned = new Map<string, { readonly basedOn: string | undefined; readonly versions: Set<Service> }>();

  constructor(run: RandomRun, process: ControllerProcess) {
    this.#run = run;
    this.#process = process;
    this.#recent = new RecentFacts(run, () => this.#known());
    process.onCall = (verb, path, body) => this.#checkCall(verb, path, body);
  }

  update(): void {
    for (const { meta } of vips(this.#run)) this.#names.add(meta.name);
    for (const key of SERVICE_KEYS) this.#recordCalls(key);
    this.#recent.update();
  }

  /** A call in flight may return whatever the API server holds now. */
  #recordCalls(key: string): void {
    const basedOn = this.#process.cached<Service>("services", key)?.meta.resourceVersion;
    if (this.#returned.get(key)?.basedOn !== basedOn) this.#returned.delete(key);
    const path = `/namespaces/${key.replace("/", "/services/")}`;
    const now = services(this.#run).find(({ meta }) => serviceKey(meta) === key);
    const isRequested = this.#process.pending.some(
      (call) => call.path.endsWith(path) || call.path.endsWith(`${path}/status`),
    );
    if (now === undefined || !isRequested) return;
    const returned = this.#returned.get(key) ?? { basedOn, versions: new Set() };
    this.#returned.set(key, returned);
    returned.versions.add(now);
  }

  *#known(): Iterable<string> {
    const known = POOLS.flatMap((name) => this.#process.cached<IPPool>("ippools", name) ?? []);
    for (const pool of known) if (pool.sharing === "AcrossNamespaces") yield `shares ${pool.meta.name}`;
    for (const address of POSSIBLE_ADDRESSES) yield `${findOwningPool(known, address)?.meta.name} owns ${address}`;
    yield* [...listVipEntries(this.#run)].map((one) => `has ${one}`);
    for (const name of this.#names) {
      const cachedCopy = this.#process.cached<VirtualIP>("virtualips", name);
      for (const { uid } of cachedCopy?.services ?? []) yield `has ${uid} ${cachedCopy?.address}`;
    }
    for (const key of SERVICE_KEYS) {
      const now = services(this.#run).find(({ meta }) => serviceKey(meta) === key);
      const cachedCopy = this.#process.cached<Service>("services", key);
      const namespace = this.#process.cached<Namespace>("namespaces", key.split("/")[0] ?? "");
      const returned = this.#returned.get(key)?.versions ?? [];
      for (const service of [now, cachedCopy, ...returned].filter((one) => one !== undefined)) {
        const { uid } = service.meta;
        for (const ip of claimed(service)) yield `has ${uid} ${ip}`;
        for (const pool of known)
          if (mayUsePool(pool, service, namespace) && maySelectPool(pool, service))
            yield `mayUsePool ${uid} ${pool.meta.name}`;
      }
    }
  }

  #checkCall(verb: string, path: string, body: Json | undefined): void {
    if (!path.includes("/virtualips") || path.endsWith("/status")) return;
    this.update();
    const spec = verb === "create" ? fields(body)["spec"] : specOfPatch(body);
    if (spec === undefined) return;
    const { address = "", pool = "", services: named } = fields(spec);
    const entries = items(named).map((one) => fields(one));
    for (const { uid, namespace, name } of entries) {
      // An address that the Service already has, in its status or a VirtualIP, is kept rather than allocated.
      if (this.#recent.has(`has ${uid} ${address}`)) continue;
      const what = `${verb} ${address} of ${pool} for ${namespace}/${name}`;
      if (!this.#recent.has(`mayUsePool ${uid} ${pool}`))
        this.#run.violations.push(`${what}, which may not use that pool`);
      const isInPool = verb !== "create" || this.#recent.has(`${pool} owns ${address}`);
      if (!isInPool) this.#run.violations.push(`${what}, but that pool does not own the address`);
      const hasOtherNamespace = entries.some((one) => one["namespace"] !== namespace);
      if (hasOtherNamespace && !this.#recent.has(`shares ${pool}`))
        this.#run.violations.push(`${what}, shared with another namespace`);
    }
  }
}

function specOfPatch(body: Json | undefined): Json | undefined {
  return items(body)
    .map(fields)
    .find((one) => asText(one["path"]) === "/spec")?.["value"];
}

function claimed(service: Service): readonly string[] {
  const condition = service.conditions.find((one) => one.type === "berth.dev/AddressAssigned");
  const recorded = condition?.status === "True" ? [...condition.message.matchAll(/(\S+) from IPPool/g)] : [];
  return [...service.ingress.map(({ ip }) => ip), ...recorded.map(([, ip = ""]) => ip)];
}

/**
 * Checks quotas against the API server's state: a newly created VirtualIP must not exceed the pool's largest recent
 * quota. This applies only with one controller at a time, since two count independently. It is also skipped just after
 * VirtualIPs were edited by hand or etcd was restored, because repairs may exceed the quota.
 */
export class QuotaChecker {
  readonly #run: RandomRun;
  /** `pool quota`, as seen by the API server and by each controller, and `address of pool`. */
  readonly #recent: RecentFacts;

  constructor(run: RandomRun) {
    this.#run = run;
    this.#recent = new RecentFacts(run, () => {
      const cachedCopy = run.processes.flatMap((one) =>
        POOLS.flatMap((name) => one.cached<IPPool>("ippools", name) ?? []),
      );
      const quotas = [...pools(run), ...cachedCopy].map(({ meta, quota }) => `${meta.name} ${quota ?? "any"}`);
      return [...quotas, ...vips(run).map(({ pool, address }) => `${address} of ${pool}`)];
    });
  }

  update(): void {
    this.#recent.update();
    // The grace period starts only when all caches have seen the disruption.
    if (this.#run.processes.some((one) => one.lag(this.#run.disruptedBeforeEvent) > 0))
      this.#run.disruptedAtStep = this.#run.steps;
  }

  /** Checks the quota after this VirtualIP was created. */
  checkCreated(vip: VirtualIP): void {
    const [owner] = vip.services;
    if (owner === undefined || this.#run.steps - this.#run.disruptedAtStep <= RECENT_STEPS) return;
    const service = services(this.#run).find((one) => one.meta.uid === owner.uid);
    if (service !== undefined && claimed(service).includes(vip.address)) return;
    const quota = [...QUOTAS].sort((one, other) => other - one).find((most) => this.#recent.has(`${vip.pool} ${most}`));
    if (this.#recent.has(`${vip.pool} any`) || quota === undefined) return;
    const inNamespace = vips(this.#run).filter((one) =>
      one.services.some(({ namespace }) => namespace === owner.namespace),
    );
    const counted = inNamespace.filter((one) => one.pool === vip.pool && !this.#isTakenOver(one));
    const replaced = counted.filter((one) => isReplaced(one, inNamespace, owner));
    if (counted.length - replaced.length > quota)
      this.#run.violations.push(
        `${vip.address} of ${vip.pool} is beyond the quota ${quota} of ${owner.namespace}: ${counted.length}`,
      );
  }

  /** An address that a pool takes over is kept regardless of the quota, and counts towards it from that write on. */
  #isTakenOver(vip: VirtualIP): boolean {
    return POOLS.some((pool) => pool !== vip.pool && this.#recent.has(`${vip.address} of ${pool}`));
  }
}

/**
 * True if the Service is the address's only user in the namespace and is about to replace it with a newer one of the
 * same family.
 */
function isReplaced(vip: VirtualIP, inNamespace: readonly VirtualIP[], owner: VirtualIPService): boolean {
  const isOwn = (one: VirtualIP) =>
    one.services.every(({ namespace, uid }) => namespace !== owner.namespace || uid === owner.uid);
  const isNewer = (one: VirtualIP) =>
    one.address.includes(":") === vip.address.includes(":") && creationOrder(one) > creationOrder(vip);
  return isOwn(vip) && inNamespace.some((one) => isNewer(one) && one.services.some(({ uid }) => uid === owner.uid));
}

/** Returns the creation order. The test API server numbers its objects. */
function creationOrder({ meta }: VirtualIP): number {
  return Number(meta.uid.replace("uid-", ""));
}
