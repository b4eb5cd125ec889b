/**
 * Keeps the allocation state and the pools up to date from the caches and the controller's own writes, and enqueues the
 * objects that each change affects.
 */

import { parseIp } from "../../lib/address/ip.ts";
import { CLUSTER_NAMESPACE } from "../../lib/model/namespace.ts";
import type { NodeAddressList } from "../../lib/model/node.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import { type RawNodeNetworks, speakerLeaseName } from "../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import {
  type Allocations,
  createAllocations,
  setRequests,
  setService,
  setVip,
  vipsOfService,
} from "../ipam/allocation/allocations.ts";
import { poolOf } from "../ipam/allocation/allocator.ts";
import { ipOfVipName, knownForeignMac } from "../ipam/allocation/vips.ts";
import { type Caches, loadAllocations, loadPools, type PlanContext, rebuildAllocator } from "../ipam/context.ts";
import { type PoolEntry, type Pools, setPool } from "../ipam/pools/pools.ts";
import { ReservedAddressSource } from "../ipam/pools/reserved-address-source.ts";
import { vipsToReevaluate } from "../ipam/rules/quarantine.ts";
import { requestedIps } from "../ipam/rules/requests.ts";
import { recordSharingInfo } from "../ipam/rules/sharing.ts";
import type { LeaseTracker } from "../leases/tracker.ts";
import { type AssumeCache, createAssumeCache } from "./assume-cache.ts";
import type { QueueKey } from "./queue-key.ts";
import { hasServiceLeft, mayUnblockPending, servicesChanged, vipsWithoutPool } from "./wake-triggers.ts";

interface ClusterStateDeps extends Caches {
  readonly renewals: LeaseTracker;
  enqueue(key: QueueKey): void;
}

/**
 * The latest state of a Service (`key` is `namespace/name`) or a VirtualIP. The object is undefined if it does not
 * exist.
 */
export type Observation =
  | { readonly type: "service"; readonly key: string; readonly service: Service | undefined }
  | { readonly type: "vip"; readonly name: string; readonly vip: VirtualIP | undefined };

export class ClusterState {
  readonly services: AssumeCache<Service>;
  readonly vips: AssumeCache<VirtualIP>;
  allocations: Allocations = createAllocations();
  pools: Pools = new Map();
  readonly #deps: ClusterStateDeps;
  readonly #reservedSource: ReservedAddressSource;
  readonly #requestersOf: (name: string) => readonly string[];
  /** The pools or the reserved addresses have changed, so the allocator is rebuilt before its next use. */
  #isAllocatorStale = false;
  /** The relevant fields of each Node, Lease and Namespace as last seen, by `kind/name`. Bounded by their number. */
  readonly #fingerprints = new Map<string, string>();

  /** `requestersOf` returns the pending Services (`namespace/name`) that request a VirtualIP's address. */
  constructor(deps: ClusterStateDeps, requestersOf: (name: string) => readonly string[]) {
    this.#deps = deps;
    this.#reservedSource = new ReservedAddressSource(deps, deps.renewals);
    this.#requestersOf = requestersOf;
    this.services = createAssumeCache<Service>((key) => deps.services.get(key));
    this.vips = createAssumeCache<VirtualIP>((name) => deps.vips.get(name));
  }

  /** The up-to-date input for planning. */
  planContext(): PlanContext {
    if (this.#isAllocatorStale) this.#rebuildAllocator();
    const { allocations, pools } = this;
    const { namespaces } = this.#deps;
    const serviceOf = (key: string) => this.services.get(key);
    const clusterUid = namespaces.get(CLUSTER_NAMESPACE)?.uid;
    return { allocations, pools, namespaceLabels: (name) => namespaces.get(name)?.labels, clusterUid, serviceOf };
  }

  /** Loads the state from the caches, which must have synced, and enqueues every object. */
  load(): void {
    const { services, vips, nodes, leases, namespaces, clock, enqueue } = this.#deps;
    this.pools = loadPools(this.#deps, this.pools);
    this.#reservedSource.begin();
    this.allocations = loadAllocations(this.#deps, this.#reservedSource);
    for (const node of nodes.list()) this.#fingerprints.set(`node/${node.name}`, nodeFingerprint(node));
    for (const lease of leases.list())
      this.#fingerprints.set(`lease/${speakerLeaseName(lease.node)}`, leaseFingerprint(lease));
    for (const { name, labels } of namespaces.list())
      this.#fingerprints.set(`namespace/${name}`, JSON.stringify(labels));
    this.#rebuildAllocator();
    for (const { meta } of services.list()) this.services.track(serviceKey(meta), clock.monotonicMs());
    for (const service of [...services.list()].sort(byStartupOrder))
      enqueue({ type: "service", name: serviceKey(service.meta) });
    for (const vip of vips.list()) this.onVip(vip.meta.name);
    for (const name of this.pools.keys()) enqueue({ type: "pool", name });
  }

  /**
   * Forgets everything but the pools, whose last valid configuration is needed if this process becomes leader again.
   */
  reset(): void {
    this.services.clear();
    this.vips.clear();
    this.allocations = createAllocations();
    this.#reservedSource.reset();
    this.#fingerprints.clear();
  }

  onService(key: string): void {
    this.services.track(key, this.#deps.clock.monotonicMs());
    // An event that only echoes our own write needs no reconcile: the reconcile that wrote has seen the result.
    const isEcho = this.services.isConfirmed(key);
    this.#refreshService(key);
    if (isEcho) return;
    this.#deps.enqueue({ type: "service", name: key });
  }

  onVip(name: string): void {
    this.vips.track(name, this.#deps.clock.monotonicMs());
    const before = this.allocations.vips.get(name);
    const isEcho = this.vips.isConfirmed(name);
    this.#refreshVip(name);
    this.#deps.enqueue({ type: "vip", name });
    const inVip = [...(before?.services ?? []), ...(this.allocations.vips.get(name)?.services ?? [])].map(serviceKey);
    const claimed = this.allocations.claims.get(name)?.keys() ?? [];
    const affected = new Set([...inVip, ...claimed]);
    // `creator` is the Service whose reconcile is creating the VirtualIP. Skip a Service that is alone on the address
    // if its own reconcile caused this event. Never skip it while a foreign host uses the address.
    const creator = this.allocations.creating.get(name)?.key;
    const hasNoConflict = knownForeignMac(this.allocations.vips.get(name)) === "";
    if (hasNoConflict && affected.size === 1 && (isEcho || (creator !== undefined && affected.has(creator)))) return;
    for (const key of affected) this.#deps.enqueue({ type: "service", name: key });
  }

  /** Also called while another replica is the leader, so that this one knows each pool's last valid spec later. */
  rememberPool(name: string): void {
    this.pools = setPool(this.pools, name, this.#deps.pools.get(name));
  }

  onPool(name: string): void {
    const before = this.pools.get(name);
    this.rememberPool(name);
    const after = this.pools.get(name);
    // The controller's own status writes also arrive as changes. They affect nothing here.
    const isSame = before?.compiled === after?.compiled && isPoolDeleting(before) === isPoolDeleting(after);
    // `enqueue` can start the reconcile synchronously, so the allocator must be marked stale first.
    if (!isSame) this.#invalidateAllocator();
    this.#deps.enqueue({ type: "pool", name });
    if (isSame) return;
    for (const [pool, usage] of this.allocations.poolUsage) {
      // This pool's VirtualIPs carry a copy of its settings. VirtualIPs whose own pool no longer covers their address
      // may now move to this one.
      const own = this.pools.get(pool);
      const affected = pool === name || own === undefined || isPoolDeleting(own) ? usage.names : usage.outsidePool;
      for (const vip of affected) this.#enqueueServicesOf(vip);
    }
  }

  /** Namespace labels decide which pools a Service may use. Assigned addresses are not affected. */
  onNamespace(name: string): void {
    const labels = this.#deps.namespaces.get(name)?.labels;
    if (!this.#updateFingerprint(`namespace/${name}`, labels && JSON.stringify(labels))) return;
    this.allocations.poolOrderCache.delete(name);
    this.#deps.enqueue({ type: "retry-all-pending" });
  }

  onNode(name: string): void {
    const node = this.#deps.nodes.get(name);
    if (this.#updateFingerprint(`node/${name}`, node && nodeFingerprint(node))) this.#invalidateAllocator();
  }

  onServiceCidr(): void {
    this.#invalidateAllocator();
  }

  onLease(key: string): void {
    const lease = this.#deps.leases.get(key);
    const isReportBack = lease !== undefined && this.#reservedSource.isReportMissing(lease);
    const leaseChanged = this.#updateFingerprint(
      `lease/${key.slice(key.lastIndexOf("/") + 1)}`,
      lease && leaseFingerprint(lease),
    );
    if (leaseChanged || isReportBack) this.#invalidateAllocator();
  }

  /** Applies the result of our own write or read before the watch delivers it. */
  observe(observation: Observation, now: number): void {
    if (observation.type === "service") {
      this.services.assume(observation.key, observation.service, now);
      this.#refreshService(observation.key);
    } else {
      this.vips.assume(observation.name, observation.vip, now);
      this.#refreshVip(observation.name);
    }
  }

  /** Enqueues the pool that contains this VirtualIP's address, because its counts may have changed. */
  enqueuePoolOf(name: string): void {
    const ip = ipOfVipName(name);
    const pool = ip && poolOf(this.allocations.allocator, ip);
    if (pool !== undefined) this.#deps.enqueue({ type: "pool", name: pool.name });
  }

  /** Call it periodically. Forgets our writes that the watch never confirmed, and ends expired reservations. */
  sweep(now: number): void {
    if (this.#reservedSource.needsRefresh()) this.#invalidateAllocator();
    for (const key of this.services.expire(now)) this.onService(key);
    for (const name of this.vips.expire(now)) this.onVip(name);
  }

  #invalidateAllocator(): void {
    this.#isAllocatorStale = true;
    this.#deps.enqueue({ type: "retry-all-pending" });
    for (const pool of this.pools.keys()) this.#deps.enqueue({ type: "pool", name: pool });
  }

  #rebuildAllocator(): void {
    this.#isAllocatorStale = false;
    const before = vipsWithoutPool(this.allocations);
    rebuildAllocator(this.allocations, this.pools, this.#reservedSource);
    const after = vipsWithoutPool(this.allocations);
    for (const name of after.keys()) if (!before.has(name)) this.#enqueueServicesOf(name);
    // Enqueue the VirtualIPs whose InPool condition may change: a pool edit removed or restored their address, or the
    // cause changed, for example because the pool is now deleted.
    for (const name of new Set([...before.keys(), ...after.keys()])) {
      if (before.get(name) !== after.get(name)) this.#deps.enqueue({ type: "vip", name });
    }
  }

  /** Enqueues the Services that have this VirtualIP, except for `exceptKey`. */
  #enqueueServicesOf(name: string, exceptKey = ""): void {
    const keys = (this.allocations.vips.get(name)?.services ?? []).map(serviceKey);
    for (const key of keys) if (key !== exceptKey) this.#deps.enqueue({ type: "service", name: key });
  }

  /** Enqueues the Services that request this address, so that their messages name its current owner. */
  #enqueueRequesters(name: string): void {
    for (const key of this.#requestersOf(name)) this.#deps.enqueue({ type: "service", name: key });
  }

  /** Stores the fingerprint and returns whether it differs from the previous one for this key. */
  #updateFingerprint(key: string, fingerprint: string | undefined): boolean {
    const before = this.#fingerprints.get(key);
    if (fingerprint === undefined) this.#fingerprints.delete(key);
    else this.#fingerprints.set(key, fingerprint);
    return before !== fingerprint;
  }

  /** Records the Service's externalIPs and ClusterIPs. True if the allocator must be rebuilt. */
  #recordSpecAddresses(key: string, service: Service | undefined): boolean {
    const { externalIps, clusterIps } = this.#reservedSource.recordService(key, service);
    // Nearly every Service has a ClusterIP, so a changed one triggers a rebuild only if it lies inside a pool.
    return (
      externalIps.length > 0 ||
      clusterIps.map(parseIp).some((ip) => ip.ok && poolOf(this.allocations.allocator, ip.value) !== undefined)
    );
  }

  #refreshService(key: string): void {
    setRequests(this.allocations, key, requestedIps(this.services.get(key)));
    if (this.#recordSpecAddresses(key, this.services.get(key))) this.#invalidateAllocator();
    this.#refreshSharer(key);
    const before = this.allocations.claimsByService.get(key) ?? [];
    if (setService(this.allocations, key, this.services.get(key))) this.#deps.enqueue({ type: "retry-next-pending" });
    const after = this.allocations.claimsByService.get(key) ?? [];
    for (const name of [...before, ...after]) {
      if (before.includes(name) && after.includes(name)) continue;
      this.enqueuePoolOf(name);
      // The other Services on this address may be reporting a sharing conflict with this Service, which may no longer
      // use the address.
      this.#enqueueServicesOf(name, key);
      if (!before.includes(name)) this.#enqueueRequesters(name);
      // An empty VirtualIP may have been kept only because of this Service's claim.
      else if (this.allocations.vips.get(name)?.services.length === 0) this.#deps.enqueue({ type: "vip", name });
    }
  }

  /**
   * Records the Service's sharing properties. If they changed, enqueues all Services on its addresses. The VirtualIP
   * watch would miss some changes, since a VirtualIP lists each Service's ports but not its selector.
   */
  #refreshSharer(key: string): void {
    if (!recordSharingInfo(this.allocations, key, this.services.get(key))) return;
    this.#deps.enqueue({ type: "retry-next-pending" });
    for (const vip of vipsOfService(this.allocations, key)) this.#enqueueServicesOf(vip.meta.name);
  }

  #refreshVip(name: string): void {
    const before = this.allocations.vips.get(name);
    const vip = this.vips.get(name);
    const freed = setVip(this.allocations, name, vip);
    if (freed || mayUnblockPending(before, vip)) this.#deps.enqueue({ type: "retry-next-pending" });
    // Enqueue the remaining Services here, since `onVip` may skip the watch event as an echo of our own write.
    if (hasServiceLeft(before, vip)) this.#enqueueServicesOf(name);
    // Once a foreign host replies for enough addresses to suggest proxy ARP, re-evaluate the conflict on each of them.
    for (const other of vipsToReevaluate(this.allocations, before, vip)) this.#enqueueServicesOf(other);
    if (freed || before === undefined) this.enqueuePoolOf(name);
    if (before === undefined || servicesChanged(before, vip)) this.#enqueueRequesters(name);
    for (const pool of new Set([before?.pool, vip?.pool]))
      if (pool !== undefined) this.#deps.enqueue({ type: "pool", name: pool });
  }
}

function nodeFingerprint({ addresses, podCIDRs }: NodeAddressList): string {
  return [...addresses, ...podCIDRs].join();
}

function leaseFingerprint({ interfacesJson, foreignHostsJson, ipv6PrefixesJson = "" }: RawNodeNetworks): string {
  return `${interfacesJson} ${foreignHostsJson} ${ipv6PrefixesJson}`;
}

function isPoolDeleting(entry: PoolEntry | undefined): boolean {
  return entry?.pool.meta.deletionTimestamp !== undefined;
}

/**
 * Services that have addresses come first, so that those are confirmed before new ones are assigned. Then oldest first.
 */
export function byStartupOrder(left: Service, right: Service): number {
  const unassignedLast = Number(left.ingress.length === 0) - Number(right.ingress.length === 0);
  if (unassignedLast !== 0) return unassignedLast;
  const sortKeyOf = (service: Service) => `${service.meta.creationTimestamp} ${serviceKey(service.meta)}`;
  return sortKeyOf(left) < sortKeyOf(right) ? -1 : 1;
}
