/** What the controller knows: the ledger and the pools, fed from the caches and from its own writes. */

import { type Ip, parseIp } from "../../lib/address/ip.ts";
import type { IPPool } from "../../lib/model/ip-pool.ts";
import type { Namespace } from "../../lib/model/namespace.ts";
import type { NodeAddressList } from "../../lib/model/node.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import type { ServiceCidr } from "../../lib/model/service-cidr.ts";
import { type NetworksText, speakerLeaseName } from "../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { poolOf } from "../books/allocator.ts";
import { type AssumeCache, createAssumeCache } from "../books/assume-cache.ts";
import { macOf } from "../books/foreign-host.ts";
import {
  createLedger,
  type Ledger,
  setPools,
  setRequests,
  setService,
  setSharer,
  setVip,
  vipsOfService,
} from "../books/ledger.ts";
import { ipOfName } from "../books/vip-names.ts";
import { isOurs } from "../plan/plan.ts";
import type { World } from "../plan/problems.ts";
import { clusterIpLimits, clusterRanges } from "../pools/cluster-ranges.ts";
import { externalLimits } from "../pools/off-limits.ts";
import { activePools, type PoolEntry, type Pools, setPool } from "../pools/pools.ts";
import { isLeft, isOthers, mayServe, outsiders } from "../queue/wakes.ts";
import { isProxyRuledOut, judgedAnew } from "../rules/quarantine.ts";
import { askedKey, parseRequest } from "../rules/requests.ts";
import { sharerOf } from "../rules/sharing.ts";
import type { Seen } from "./executor.ts";
import { type OffLimitCaches, OffLimitSource } from "./off-limit-source.ts";
import type { Cache } from "./watches.ts";

export interface Caches extends OffLimitCaches {
  readonly services: Cache<Service>;
  readonly vips: Cache<VirtualIP>;
  readonly pools: Cache<IPPool>;
  readonly namespaces: Cache<Namespace>;
  /** Empty or absent where the API is unavailable. */
  readonly serviceCidrs?: Cache<ServiceCidr>;
}

export interface ClusterStateDeps extends Caches {
  /** Keys are `service:namespace/name`, `vip:name`, `pool:name`, `waiting` (the rules have changed) and `freed` (an address has). */
  enqueue(key: string): void;
}

export class ClusterState {
  readonly services: AssumeCache<Service>;
  readonly vips: AssumeCache<VirtualIP>;
  ledger: Ledger = createLedger();
  pools: Pools = new Map();
  readonly #deps: ClusterStateDeps;
  readonly #offLimits: OffLimitSource;
  readonly #asking: (name: string) => readonly string[];
  /** Pools or addresses that are off limits have changed: the allocator is built again before it is asked next. */
  #stale = false;
  /** What the off-limit addresses were last read from, by `node/…`, `lease/…` and `namespace/…`. BOUNDED by these objects. */
  readonly #read = new Map<string, string>();

  /** The externalIPs of Services that have some, by `namespace/name`. BOUNDED by these. */
  readonly #external = new Map<string, readonly string[]>();
  /** The same for ClusterIPs. */
  readonly #clusterIps = new Map<string, readonly string[]>();

  /** `asking` names the Services that wait for the address of a VirtualIP, by `namespace/name`. */
  constructor(deps: ClusterStateDeps, asking: (name: string) => readonly string[]) {
    this.#deps = deps;
    this.#offLimits = new OffLimitSource(deps);
    this.#asking = asking;
    this.services = createAssumeCache<Service>((key) => deps.services.get(key));
    this.vips = createAssumeCache<VirtualIP>((name) => deps.vips.get(name));
  }

  /** What a plan is made from, up to date. */
  world(): World {
    if (this.#stale) this.#rebuild();
    const { ledger, pools } = this;
    const { namespaces } = this.#deps;
    const serviceOf = (key: string) => this.services.get(key);
    return { ledger, pools, namespaceLabels: (name) => namespaces.get(name)?.labels, serviceOf };
  }

  /** Reads the caches, which must be complete, and queues everything. */
  open(): void {
    const { services, vips, pools, nodes, leases, namespaces, enqueue } = this.#deps;
    this.ledger = createLedger();
    const known: Pools = new Map([...this.pools].filter(([name]) => pools.get(name) !== undefined));
    this.pools = pools.list().reduce((all, pool) => setPool(all, pool.meta.name, pool), known);
    for (const vip of vips.list()) setVip(this.ledger, vip.meta.name, vip);
    for (const service of services.list()) {
      setService(this.ledger, serviceKey(service.meta), service);
      setRequests(this.ledger, serviceKey(service.meta), requestedIps(service));
      this.#noteSpecAddresses(serviceKey(service.meta), service);
      this.#noteSharer(serviceKey(service.meta), service);
    }
    for (const node of nodes.list()) this.#read.set(`node/${node.name}`, nodeFingerprint(node));
    for (const lease of leases.list()) this.#read.set(`lease/${speakerLeaseName(lease.node)}`, toldBy(lease));
    for (const { name, labels } of namespaces.list()) this.#read.set(`namespace/${name}`, JSON.stringify(labels));
    this.#rebuild();
    for (const service of [...services.list()].sort(byTurn)) enqueue(`service:${serviceKey(service.meta)}`);
    for (const vip of vips.list()) this.onVip(vip.meta.name);
    for (const name of this.pools.keys()) enqueue(`pool:${name}`);
  }

  /** Forgets everything but the pools: what was in force once counts again should this process lead again. */
  close(): void {
    this.services.clear();
    this.vips.clear();
    this.ledger = createLedger();
    this.#offLimits.forget();
    this.#external.clear();
    this.#clusterIps.clear();
    this.#read.clear();
  }

  onService(key: string): void {
    // The echo of an own write: whoever wrote it has decided from it already.
    const isEcho = this.services.confirmed(key);
    this.#refreshService(key);
    if (isEcho) return;
    this.#deps.enqueue(`service:${key}`);
  }

  onVip(name: string): void {
    const before = this.ledger.vips.get(name);
    const isEcho = this.vips.confirmed(name);
    this.#refreshVip(name);
    this.#deps.enqueue(`vip:${name}`);
    const named = [...(before?.services ?? []), ...(this.ledger.vips.get(name)?.services ?? [])].map(serviceKey);
    const claimed = this.ledger.claims.get(name)?.keys() ?? [];
    const concerned = new Set([...named, ...claimed]);
    // Of a Service that is alone on its address, the pass that creates or wrote the VirtualIP goes on without being told, but for a conflict.
    const creator = this.ledger.reserved.get(name)?.key;
    const isQuiet = macOf(this.ledger.vips.get(name)) === "";
    if (isQuiet && concerned.size === 1 && (isEcho || (creator !== undefined && concerned.has(creator)))) return;
    for (const key of concerned) this.#deps.enqueue(`service:${key}`);
  }

  /** While another process leads: the last valid spec of a pool is remembered, should this one have to go on from it. */
  rememberPool(name: string): void {
    this.pools = setPool(this.pools, name, this.#deps.pools.get(name));
  }

  onPool(name: string): void {
    const before = this.pools.get(name);
    this.rememberPool(name);
    const after = this.pools.get(name);
    // The controller's own writes to the status come back as changes too; they alter nothing here.
    const isSame = before?.compiled === after?.compiled && isLeaving(before) === isLeaving(after);
    // An idle worker reconciles a key inside `enqueue`, so the allocator must be marked stale first.
    if (!isSame) this.#changed();
    this.#deps.enqueue(`pool:${name}`);
    if (isSame) return;
    for (const [pool, use] of this.ledger.uses) {
      // The VirtualIPs of this pool carry a copy of its rules; those that their pool does not have may find a home in it.
      const own = this.pools.get(pool);
      const concerned = pool === name || own === undefined || isLeaving(own) ? use.names : use.strays;
      for (const vip of concerned) this.#wakeUsers(vip);
    }
  }

  /** Labels decide who may draw from a pool; what a Service has, it keeps. */
  onNamespace(name: string): void {
    const labels = this.#deps.namespaces.get(name)?.labels;
    if (!this.#differs(`namespace/${name}`, labels && JSON.stringify(labels))) return;
    this.ledger.drawn.delete(name);
    this.#deps.enqueue("waiting");
  }

  onNode(name: string): void {
    const node = this.#deps.nodes.get(name);
    if (this.#differs(`node/${name}`, node && nodeFingerprint(node))) this.#changed();
  }

  onServiceCidr(): void {
    this.#changed();
  }

  onLease(key: string): void {
    const lease = this.#deps.leases.get(key);
    const isLate = lease !== undefined && this.#offLimits.renewed(lease);
    const isAnother = this.#differs(`lease/${key.slice(key.lastIndexOf("/") + 1)}`, lease && toldBy(lease));
    if (isAnother || isLate) this.#changed();
  }

  /** What an own write or read has shown, believed before the watch delivers it. */
  saw(seen: Seen, now: number): void {
    if (seen.type === "service") {
      this.services.assume(seen.key, seen.service, now);
      this.#refreshService(seen.key);
    } else {
      this.vips.assume(seen.name, seen.vip, now);
      this.#refreshVip(seen.name);
    }
  }

  /** The address of this name is used or free other than before: its pool's counts may have changed. */
  countAgain(name: string): void {
    const ip = ipOfName(name);
    const pool = ip && poolOf(this.ledger.allocator, ip);
    if (pool !== undefined) this.#deps.enqueue(`pool:${pool.name}`);
  }

  /** Ends assumptions that the watch never confirmed, and what was held back for a while. */
  sweep(now: number): void {
    if (this.#offLimits.isDue()) this.#changed();
    for (const key of this.services.expire(now)) this.onService(key);
    for (const name of this.vips.expire(now)) this.onVip(name);
  }

  #changed(): void {
    this.#stale = true;
    this.#deps.enqueue("waiting");
    for (const pool of this.pools.keys()) this.#deps.enqueue(`pool:${pool}`);
  }

  #rebuild(): void {
    this.#stale = false;
    const before = outsiders(this.ledger);
    this.ledger.unanswered = this.#offLimits.unanswered();
    const { limits, blind } = this.#offLimits.read((ip) => isProxyRuledOut(this.ledger, this.pools, ip));
    const ranges = clusterRanges(this.#deps.serviceCidrs?.list() ?? [], this.#deps.nodes.list());
    const all = [...clusterIpLimits(this.#clusterIps, ranges), ...limits, ...externalLimits(this.#external)];
    setPools(this.ledger, activePools(this.pools, all, blind, ranges));
    const after = outsiders(this.ledger);
    for (const name of after.keys()) if (!before.has(name)) this.#wakeUsers(name);
    // Their condition InPool, unless another pool has taken them over by then; what it says is another thing where the pool went.
    for (const name of new Set([...before.keys(), ...after.keys()])) {
      if (before.get(name) !== after.get(name)) this.#deps.enqueue(`vip:${name}`);
    }
  }

  /** The Services that have the address of this name, but for one of them. */
  #wakeUsers(name: string, besides = ""): void {
    const keys = (this.ledger.vips.get(name)?.services ?? []).map(serviceKey);
    for (const key of keys) if (key !== besides) this.#deps.enqueue(`service:${key}`);
  }

  /** Who asks for this address is told who has it now. */
  #wakeAsking(name: string): void {
    for (const key of this.#asking(name)) this.#deps.enqueue(`service:${key}`);
  }

  /** Whether the text is another one than at the last call with this key. */
  #differs(key: string, text: string | undefined): boolean {
    const before = this.#read.get(key);
    if (text === undefined) this.#read.delete(key);
    else this.#read.set(key, text);
    return before !== text;
  }

  /** Records the Service's externalIPs and ClusterIPs. True if the allocator must be rebuilt. */
  #noteSpecAddresses(key: string, service: Service | undefined): boolean {
    const external = replaceAddresses(this.#external, key, service?.externalIPs ?? []);
    const clusterIps = replaceAddresses(this.#clusterIps, key, service?.clusterIPs ?? []).map((text) => parseIp(text));
    // Nearly every Service has a ClusterIP, so only one inside a pool may cost a rebuild.
    return (
      external.length > 0 || clusterIps.some((ip) => ip.ok && poolOf(this.ledger.allocator, ip.value) !== undefined)
    );
  }

  #refreshService(key: string): void {
    setRequests(this.ledger, key, requestedIps(this.services.get(key)));
    if (this.#noteSpecAddresses(key, this.services.get(key))) this.#changed();
    this.#refreshSharer(key);
    const before = this.ledger.claimsOf.get(key) ?? [];
    if (setService(this.ledger, key, this.services.get(key))) this.#deps.enqueue("freed");
    const after = this.ledger.claimsOf.get(key) ?? [];
    for (const name of [...before, ...after]) {
      if (before.includes(name) && after.includes(name)) continue;
      this.countAgain(name);
      // Who has the address with it was told that they do not go together, and may be named in the VirtualIP alone by now.
      this.#wakeUsers(name, key);
      if (!before.includes(name)) this.#wakeAsking(name);
      // It may have been kept for this Service alone.
      else if (this.ledger.vips.get(name)?.services.length === 0) this.#deps.enqueue(`vip:${name}`);
    }
  }

  /** What the others that have the same address must know: ports come with the VirtualIP, the selector does not. */
  #refreshSharer(key: string): void {
    const service = this.services.get(key);
    if (!this.#noteSharer(key, service)) return;
    this.#deps.enqueue("freed");
    for (const vip of vipsOfService(this.ledger, key)) this.#wakeUsers(vip.meta.name);
  }

  /** One that has taken its key back counts on while it is among others. */
  #noteSharer(key: string, service: Service | undefined): boolean {
    const text = (service && askedKey(service)) ?? "";
    const isAmongOthers = () => vipsOfService(this.ledger, key).some((vip) => vip.services.length > 1);
    const counts = service !== undefined && (text !== "" || isAmongOthers());
    return setSharer(this.ledger, key, counts ? sharerOf(service, text) : undefined);
  }

  #refreshVip(name: string): void {
    const before = this.ledger.vips.get(name);
    const vip = this.vips.get(name);
    const freed = setVip(this.ledger, name, vip);
    if (freed || mayServe(before, vip)) this.#deps.enqueue("freed");
    // Who has left has written this, so its echo tells nobody.
    if (isLeft(before, vip)) this.#wakeUsers(name);
    for (const other of judgedAnew(this.ledger, before, vip)) this.#wakeUsers(other);
    if (freed || before === undefined) this.countAgain(name);
    if (before === undefined || isOthers(before, vip)) this.#wakeAsking(name);
    for (const pool of new Set([before?.pool, vip?.pool])) if (pool !== undefined) this.#deps.enqueue(`pool:${pool}`);
  }
}

/** What a controller that begins to lead would decide from. */
export function worldOf(caches: Caches): World {
  const state = new ClusterState({ ...caches, enqueue: () => undefined }, () => []);
  state.open();
  return state.world();
}

function requestedIps(service: Service | undefined): readonly Ip[] {
  if (service === undefined || !isOurs(service, true)) return [];
  const request = parseRequest(service);
  return request.ok ? [...request.value.ips.values()] : [];
}

/** Returns the old and new addresses if they differ, else none. */
function replaceAddresses(
  byService: Map<string, readonly string[]>,
  key: string,
  after: readonly string[],
): readonly string[] {
  const before = byService.get(key) ?? [];
  if (after.length === 0) byService.delete(key);
  else byService.set(key, after);
  return before.join() === after.join() ? [] : [...before, ...after];
}

function nodeFingerprint({ addresses, podCIDRs }: NodeAddressList): string {
  return [...addresses, ...podCIDRs].join();
}

function toldBy({ text, hosts }: NetworksText): string {
  return `${text} ${hosts}`;
}

function isLeaving(entry: PoolEntry | undefined): boolean {
  return entry?.pool.meta.deletionTimestamp !== undefined;
}

/** Services with addresses first, so that they are confirmed before new ones are given; then the older first. */
function byTurn(left: Service, right: Service): number {
  const bare = Number(left.ingress.length === 0) - Number(right.ingress.length === 0);
  if (bare !== 0) return bare;
  const textOf = (service: Service) => `${service.meta.creationTimestamp} ${serviceKey(service.meta)}`;
  return textOf(left) < textOf(right) ? -1 : 1;
}
