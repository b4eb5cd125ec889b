/**
 * The work that only the leader does. Passes watch events to the cluster state, which enqueues the objects that they
 * affect, and passes each key of the work queue to the reconciler for its subject.
 */

import type { KubeApi } from "../lib/kube/api.ts";
import type { Cache } from "../lib/kube/informer.ts";
import { DONE, type Outcome } from "../lib/kube/reconcile-loop.ts";
import type { PeerWithStatus } from "../lib/model/bgp/peer.ts";
import { REPORT_IPV6_PREFIXES_ANNOTATION } from "../lib/model/ipv6-prefixes.ts";
import { NEXT_ADDRESSES_ANNOTATION } from "../lib/model/next-addresses.ts";
import type { VirtualIP } from "../lib/model/virtual-ip.ts";
import { assertNever } from "../lib/runtime/errors.ts";
import type { Logger } from "../lib/runtime/log.ts";
import { BgpReconciler } from "./bgp/reconciler.ts";
import { ClusterState } from "./cluster/cluster-state.ts";
import { type QueueKey, queueKeys } from "./cluster/queue-key.ts";
import { DhcpReconciler } from "./dhcp/reconciler.ts";
import { ReminderSender } from "./events/reminder-sender.ts";
import type { Warning } from "./events/warning.ts";
import { formatNextAddresses } from "./ipam/allocation/next-addresses.ts";
import type { Caches } from "./ipam/context.ts";
import type { Pools } from "./ipam/pools/pools.ts";
import type { LeaseSummary } from "./leases/summary.ts";
import type { LeaseTracker } from "./leases/tracker.ts";
import { PoolStatusReconciler } from "./pool-status/reconciler.ts";
import { ServiceReconciler } from "./services/reconciler.ts";
import { DeadHolders } from "./vips/dead-holders.ts";
import { VipReconciler } from "./vips/reconciler.ts";
import type { WatchEvent } from "./watches.ts";

interface ControllerDeps extends Caches {
  readonly leases: Cache<LeaseSummary>;
  readonly bgpPeers: Cache<PeerWithStatus>;
  readonly renewals: LeaseTracker;
  readonly api: KubeApi;
  readonly log: Logger;
  /** Whether Berth manages Services that have no loadBalancerClass. */
  readonly classLess: boolean;
  /** The namespace of the speakers' Leases. */
  readonly namespace: string;
  /** Whether this process holds the leader's Lease. */
  holdsLease(): boolean;
  /** Adds to the work queue, which later calls `reconcile` with the same text. */
  addToQueue(text: string): void;
  /** Renews the leader's Lease early, because `leaseAnnotations` has a change that the speakers wait for. */
  publishAnnotations?(): void;
  warn(warning: Warning): void;
}

export class Controller {
  readonly #deps: ControllerDeps;
  readonly #cluster: ClusterState;
  readonly #reminders: ReminderSender;
  readonly #services: ServiceReconciler;
  readonly #vips: VipReconciler;
  readonly #deadHolders: DeadHolders;
  readonly #poolStatus: PoolStatusReconciler;
  readonly #bgp: BgpReconciler;
  readonly #dhcp: DhcpReconciler;
  /** True between `begin` and `end`: this process is the leader and has loaded the cluster's state. */
  #active = false;

  constructor(deps: ControllerDeps) {
    this.#deps = deps;
    const reconcilerDeps = {
      ...deps,
      enqueue: (key: QueueKey) => this.#enqueue(key),
      isLeader: () => this.#mayWrite(),
      isRouted: (vip: VirtualIP) => this.#bgp.isRouted(vip),
    };
    this.#cluster = new ClusterState(reconcilerDeps, (name) => this.#services.pending.requestersOf(name));
    this.#reminders = new ReminderSender(this.#cluster, reconcilerDeps);
    this.#services = new ServiceReconciler(this.#cluster, this.#reminders, reconcilerDeps);
    this.#vips = new VipReconciler(this.#cluster, reconcilerDeps);
    this.#deadHolders = new DeadHolders(reconcilerDeps);
    this.#poolStatus = new PoolStatusReconciler(reconcilerDeps);
    this.#bgp = new BgpReconciler(reconcilerDeps);
    this.#dhcp = new DhcpReconciler(this.#cluster, reconcilerDeps);
  }

  get pools(): Pools {
    return this.#cluster.pools;
  }

  /**
   * Call it on becoming leader, once the caches have synced. Nothing may be allocated until all addresses in use are
   * known.
   */
  begin(): void {
    const now = this.#deps.clock.monotonicMs();
    this.#active = true;
    this.#reminders.begin(now);
    this.#services.poolSettling.restart(now);
    // The BGP reports come first, because `load` can already release addresses.
    this.#bgp.load();
    this.#cluster.load();
    this.#services.loadLeaseNeeds(this.#deps.services.list());
    this.#dhcp.begin();
    this.#deadHolders.load();
  }

  /**
   * Call it on losing leadership. Forgets everything but the pools: a standby keeps tracking them, so that it knows
   * each pool's last valid spec. The informer caches belong to the caller and are unaffected.
   */
  end(): void {
    this.#active = false;
    this.#cluster.reset();
    this.#reminders.clear();
    this.#services.clear();
    this.#poolStatus.clear();
    this.#bgp.clear();
    this.#dhcp.clear();
    this.#deadHolders.clear();
  }

  onWatchEvent({ resource, key, isRenewal = false }: WatchEvent): void {
    if (!this.#active && resource !== "ippools") return;
    switch (resource) {
      case "services":
        this.#cluster.onService(key);
        return;
      case "virtualips":
        this.#bgp.onVip(key);
        this.#cluster.onVip(key);
        this.#dhcp.onVip(key);
        this.#deadHolders.onVip(key);
        return;
      case "ippools":
        this.#onPool(key);
        return;
      case "namespaces":
        this.#cluster.onNamespace(key);
        return;
      case "nodes":
        this.#cluster.onNode(key);
        return;
      case "leases":
        this.#cluster.onLease(key);
        this.#bgp.onLease(key, isRenewal);
        this.#dhcp.onLease(key);
        return;
      case "servicecidrs":
        this.#cluster.onServiceCidr();
        return;
      case "bgppeers":
        this.#bgp.onPeer(key);
        return;
      default:
        assertNever(resource);
    }
  }

  onApiFailure(): void {
    this.#bgp.onApiFailure();
    this.#deadHolders.onApiFailure();
  }

  /** etcd was restored from a backup, so this process's own writes may have been lost. */
  onEtcdRestored(): void {
    this.#services.onEtcdRestored();
    // Sweeping at time Infinity discards all of this process's writes that the watch has not confirmed yet.
    if (this.#active) this.#cluster.sweep(Number.POSITIVE_INFINITY);
  }

  /**
   * The annotations for the controller's Lease. Returns undefined while this process is inactive, so that the previous
   * leader's annotations stay in place.
   */
  leaseAnnotations(probeFreeAddresses: boolean): Readonly<Record<string, string>> | undefined {
    if (!this.#active) return undefined;
    // An empty list disables probing. It replaces an earlier leader's list, and speakers of every version understand it.
    const toProbe = probeFreeAddresses ? formatNextAddresses(this.#cluster.planContext().allocations) : "[]";
    const reportPrefixes = this.#dynamicPools().length > 0 ? { [REPORT_IPV6_PREFIXES_ANNOTATION]: "true" } : {};
    return { [NEXT_ADDRESSES_ANNOTATION]: toProbe, ...reportPrefixes, ...this.#dhcp.annotations() };
  }

  /** Housekeeping; call it every ten seconds. */
  sweep(): void {
    const now = this.#deps.clock.monotonicMs();
    this.#vips.sweep(now);
    this.#services.sweep(now);
    if (!this.#active) return;
    this.#cluster.sweep(now);
    if (this.#services.poolSettling.expire(now)) this.#enqueue({ type: "retry-all-pending" });
    // The choice of a prefix also depends on Lease expiry and Node labels, which enqueue no pool.
    for (const name of this.#dynamicPools()) this.#enqueue({ type: "pool", name });
    this.#dhcp.sweep();
    this.#reminders.sweep(now);
  }

  async reconcile(text: string): Promise<Outcome> {
    if (!this.#mayWrite()) return DONE;
    const key = queueKeys.parse(text);
    switch (key.type) {
      case "service":
        return this.#services.reconcile(key.name);
      case "retry-next-pending":
        return this.#services.retryNextPending();
      case "retry-all-pending":
        return this.#services.retryAllPending();
      case "vip":
        this.#reminders.updateVip(key.name);
        return this.#vips.reconcile(key.name);
      case "dead-holders":
        return this.#deadHolders.reconcile();
      case "pool":
        return this.#poolStatus.reconcile(key.name, this.#cluster.planContext());
      case "dhcp-list":
        return this.#dhcp.reconcileList();
      case "dhcp-vip":
        return this.#dhcp.reconcileVip(key.name);
      case "bgp-peer":
        return this.#bgp.reconcilePeer(key.name);
      case "bgp-vip":
        return this.#bgp.reconcileVip(key.name);
      case "bgp-scan":
        return this.#bgp.scan();
      case "bgp-expiry":
        return this.#bgp.expireLeases();
      default:
        return assertNever(key);
    }
  }

  #enqueue(key: QueueKey): void {
    if (key.type !== "pool" || !this.#poolStatus.isPostponed(key.name)) this.#deps.addToQueue(queueKeys.format(key));
  }

  /** The names of the pools that follow an IPv6 prefix. */
  #dynamicPools(): readonly string[] {
    return [...this.pools].flatMap(([name, { effectiveConfig }]) =>
      effectiveConfig?.dynamic === undefined ? [] : name,
    );
  }

  #mayWrite(): boolean {
    return this.#active && this.#deps.holdsLease();
  }

  #onPool(name: string): void {
    if (this.#deps.pools.get(name)?.meta.generation !== this.#cluster.pools.get(name)?.pool.meta.generation)
      this.#services.poolSettling.restart(this.#deps.clock.monotonicMs());
    if (this.#active) this.#cluster.onPool(name);
    else this.#cluster.rememberPool(name);
  }
}
