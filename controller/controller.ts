/**
 * The reconciler: takes one key at a time from the work queue, plans from the current state and executes the plan.
 *
 * A VirtualIP is the custom resource for one allocated address. A speaker is Berth's agent on each node. A Service is
 * "pending" while its request is not fully met. A "reminder" is a warning event that is repeated while its cause lasts.
 */

import { type Ip, virtualIpName } from "../lib/address/ip.ts";
import type { KubeApi } from "../lib/kube/api.ts";
import { DONE, type Outcome } from "../lib/kube/reconcile-loop.ts";
import { FIELD_MANAGER } from "../lib/model/meta.ts";
import { NEXT_ADDRESSES_ANNOTATION } from "../lib/model/next-addresses.ts";
import { type Service, serviceKey } from "../lib/model/service.ts";
import { nodeOfLeaseKey } from "../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../lib/model/virtual-ip.ts";
import type { Clock } from "../lib/runtime/clock.ts";
import { BerthError } from "../lib/runtime/errors.ts";
import type { Logger } from "../lib/runtime/log.ts";
import { BgpReconciler, type BgpReconcilerDeps } from "./bgp/reconciler.ts";
import { ClusterState, type ClusterStateDeps } from "./cluster/cluster-state.ts";
import type { Warning } from "./events/limiter.ts";
import { addressReminders, noSpeakerReminder, serviceReminders, vipReminders } from "./events/ongoing-warnings.ts";
import { type Reminder, Reminders } from "./events/reminders.ts";
import { logStatusWrite } from "./events/sender.ts";
import { beginCreation, endCreation, isClaimedByOtherService } from "./ipam/allocation/allocations.ts";
import { formatNextAddresses } from "./ipam/allocation/next-addresses.ts";
import { problemsReportedBySpeakers } from "./ipam/assignment/address-warnings.ts";
import { plannedCreations, vipWrites } from "./ipam/assignment/effects.ts";
import { isStatusRepair, planService } from "./ipam/assignment/plan.ts";
import { PoolSettling } from "./ipam/pools/pool-settling.ts";
import type { Pools } from "./ipam/pools/pools.ts";
import { otherWriterMessage } from "./ipam/rules/other-writers.ts";
import { beginPendingWrites, endPendingWrites } from "./ipam/rules/quota-usage.ts";
import { LeaseTracker } from "./leases/tracker.ts";
import * as metrics from "./metrics.ts";
import { PoolWriter } from "./pool-status/reconciler.ts";
import { type ExecutorDeps, executePlan } from "./services/executor.ts";
import { PendingQueue } from "./services/pending-queue.ts";
import { VipLocks } from "./services/vip-locks.ts";
import { VipReconciler } from "./vips/reconciler.ts";

export interface ControllerDeps extends Omit<ClusterStateDeps, "renewals"> {
  readonly leases: BgpReconcilerDeps["leases"];
  readonly bgpPeers: BgpReconcilerDeps["bgpPeers"];
  readonly api: KubeApi;
  readonly clock: Clock;
  /** Checked before every write. */
  isLeader(): boolean;
  warn(warning: Warning): void;
  readonly log: Logger;
  /** Whether Berth manages Services that have no loadBalancerClass. */
  readonly classLess: boolean;
  /** The namespace of the speakers' Leases. */
  readonly namespace: string;
}

/**
 * A status repair rewrites a Service's status after another program has overwritten it. It happens at most this often
 * per Service, to avoid a write storm.
 */
const MIN_REPAIR_INTERVAL_MS = 1_000;
/** How long a repair is remembered. A second overwrite within this time suggests another program, not a manual edit. */
const REPAIR_MEMORY_MS = 600_000;
/**
 * If no speaker's Lease is renewed for this long, no speaker is assumed to be running. This period spans several Lease
 * renewals, and is longer than a speaker takes to restart, in case the cluster has only one speaker.
 */
const NO_SPEAKER_MS = 30_000;

export class Controller {
  /** The renewals of the speakers' Leases. A standby tracks them too. */
  readonly renewals = new LeaseTracker();
  readonly #deps: ControllerDeps;
  readonly #cluster: ClusterState;
  readonly #vipReconciler: VipReconciler;
  readonly #poolWriter: PoolWriter;
  readonly #bgp: BgpReconciler;
  /** The dependencies that all reconciles share. */
  readonly #executorDeps: Omit<ExecutorDeps, "isOutdated">;
  readonly #pending = new PendingQueue();
  readonly #poolSettling = new PoolSettling();
  readonly #reminders = new Reminders();
  readonly #vipLocks = new VipLocks();
  /** When each Service's status was last repaired. Bounded because the sweep removes old entries. */
  readonly #lastRepairMs = new Map<string, number>();
  /** True between `begin` and `end`: this process is the leader and has loaded the cluster's state. */
  #active = false;
  #activeSinceMs = 0;
  #lacksSpeakers = false;
  /** How often this process has seen etcd restored from a backup. */
  #restoreCount = 0;

  constructor(deps: ControllerDeps) {
    this.#deps = deps;
    const { renewals } = this;
    this.#poolWriter = new PoolWriter(deps);
    this.#bgp = new BgpReconciler({ ...deps, renewals });
    const enqueue = (key: string): void => {
      // Skip the key of a pool for which a delayed reconcile is already scheduled.
      if (!this.#poolWriter.isQueued(key)) deps.enqueue(key);
    };
    this.#cluster = new ClusterState({ ...deps, renewals, enqueue }, (name) => this.#pending.requestersOf(name));
    this.#vipReconciler = new VipReconciler(this.#cluster, {
      ...deps,
      renewals,
      isLeader: () => this.#executorDeps.isLeader(),
      isRouted: (vip) => this.#bgp.isRouted(vip),
      enqueueServices: (keys) => this.#enqueueServices(keys),
      nowText: () => this.#nowText(),
    });
    this.#executorDeps = {
      api: deps.api,
      nowText: () => this.#nowText(),
      isLeader: () => this.#active && deps.isLeader(),
      observe: (observation) => this.#cluster.observe(observation, deps.clock.monotonicMs()),
      warn: ({ meta }, reason, message) =>
        deps.warn({ kind: "Service", apiVersion: "v1", meta, reason, action: "AssignAddress", message }),
      onStatusWritten: (service) => logStatusWrite(deps.log, service),
      onAddressReleased: (address) => this.#vipReconciler.reportRelease(address, "released"),
    };
  }

  get pools(): Pools {
    return this.#cluster.pools;
  }

  /**
   * Call it on becoming leader, once the caches have synced. Nothing may be allocated until all addresses in use are
   * known.
   */
  begin(): void {
    this.#active = true;
    this.#activeSinceMs = this.#deps.clock.monotonicMs();
    this.#lacksSpeakers = false;
    this.#poolSettling.restart(this.#activeSinceMs);
    // The BGP reports come first, because `load` can already release addresses.
    this.#bgp.load();
    this.#cluster.load();
  }

  /**
   * Call it on losing leadership. Forgets everything but the pools: a standby keeps tracking them, so that it knows
   * each pool's last valid spec. The informer caches belong to the caller and are unaffected.
   */
  end(): void {
    this.#active = false;
    this.#cluster.reset();
    this.#pending.clear();
    this.#reminders.clear();
    this.#vipLocks.clear();
    metrics.pendingServices.set({}, 0);
    this.#poolWriter.clear();
    this.#bgp.clear();
  }

  onService(key: string): void {
    if (this.#active) this.#cluster.onService(key);
  }

  onVip(name: string): void {
    if (!this.#active) return;
    this.#bgp.onVip(name);
    this.#cluster.onVip(name);
  }

  onPool(name: string): void {
    if (this.#deps.pools.get(name)?.meta.generation !== this.#cluster.pools.get(name)?.pool.meta.generation)
      this.#poolSettling.restart(this.#deps.clock.monotonicMs());
    if (this.#active) this.#cluster.onPool(name);
    else this.#cluster.rememberPool(name);
  }

  onNamespace(name: string): void {
    if (this.#active) this.#cluster.onNamespace(name);
  }

  onNode(name: string): void {
    if (this.#active) this.#cluster.onNode(name);
  }

  onServiceCidr(): void {
    if (this.#active) this.#cluster.onServiceCidr();
  }

  /** Returns whether the change is a renewal. */
  onLease(key: string): boolean {
    const { leases, clock } = this.#deps;
    const node = nodeOfLeaseKey(key);
    const isRenewal = node !== undefined && this.renewals.observe(node, leases.get(key), clock.monotonicMs());
    if (this.#active) {
      this.#cluster.onLease(key);
      this.#bgp.onLease(key, isRenewal);
    }
    return isRenewal;
  }

  onBgpPeer(name: string): void {
    if (this.#active) this.#bgp.onPeer(name);
  }

  onApiFailure(): void {
    this.#bgp.onApiFailure();
  }

  /**
   * The annotations for the controller's Lease. Returns undefined while this process is inactive, so that the previous
   * leader's annotations stay in place.
   */
  leaseAnnotations(probeFreeAddresses = true): Readonly<Record<string, string>> | undefined {
    if (!this.#active) return undefined;
    // The annotation lists free addresses, which the speakers probe to see whether another host uses them. An empty
    // list disables probing. It replaces an earlier leader's list, and speakers of every version understand it.
    return {
      [NEXT_ADDRESSES_ANNOTATION]: probeFreeAddresses
        ? formatNextAddresses(this.#cluster.planContext().allocations)
        : "[]",
    };
  }

  /** etcd was restored from a backup, so this process's own writes may have been lost. */
  onEtcdRestored(): void {
    this.#restoreCount += 1;
    // Sweeping at time Infinity discards all of this process's writes that the watch has not confirmed yet.
    if (this.#active) this.#cluster.sweep(Number.POSITIVE_INFINITY);
  }

  /** Housekeeping; call it every ten seconds. */
  sweep(): void {
    const now = this.#deps.clock.monotonicMs();
    this.#vipReconciler.sweep(now);
    for (const [key, repairedMs] of this.#lastRepairMs)
      if (now - repairedMs >= REPAIR_MEMORY_MS) this.#lastRepairMs.delete(key);
    if (!this.#active) return;
    this.#cluster.sweep(now);
    if (this.#poolSettling.expire(now)) this.#deps.enqueue("waiting");
    const speakerSeenMs = Math.max(this.renewals.latestRenewalMs, this.#activeSinceMs);
    const lacksSpeakers = now - speakerSeenMs >= NO_SPEAKER_MS && this.#deps.nodes.list().length > 0;
    if (lacksSpeakers !== this.#lacksSpeakers) {
      this.#lacksSpeakers = lacksSpeakers;
      for (const name of this.#cluster.allocations.vips.keys())
        this.#updateVipReminders(name, this.#cluster.vips.get(name));
    }
    // Reminders with the key prefix "address:" are about allocating an address. Those with "vip:" are about announcing
    // it.
    this.#reminders.replaceAll("address:", addressReminders(this.#cluster.planContext(), now));
    for (const { key, reminder } of this.#reminders.takeDue(now)) this.#emitReminder(key, reminder);
  }

  #updateVipReminders(name: string, vip: VirtualIP | undefined): void {
    const { clock, namespace } = this.#deps;
    const now = clock.monotonicMs();
    const conditions = vip === undefined ? [] : problemsReportedBySpeakers(vip, this.#cluster.planContext());
    const reminders =
      vip &&
      (this.#lacksSpeakers
        ? [noSpeakerReminder(vip, namespace, now)]
        : vipReminders({ conditions }, now, clock.wallMs()));
    this.#reminders.set(`vip:${name}`, reminders ?? []);
  }

  /** A reminder about an address is sent to every Service that has it. */
  #emitReminder(key: string, { reason, message }: Reminder): void {
    const { services, vips } = this.#cluster;
    const name = key.slice(key.indexOf(":") + 1);
    const keys = key.startsWith("service:") ? [name] : (vips.get(name)?.services ?? []).map(serviceKey);
    for (const service of keys.map((sharerKey) => services.get(sharerKey))) {
      if (service !== undefined) this.#executorDeps.warn(service, reason, message);
    }
  }

  /**
   * A key names an object or is one of two signals. "freed" means that an address or quota may have become available,
   * and retries pending Services a few at a time. "waiting" means that pools or namespace labels changed, and retries
   * all pending Services.
   */
  async reconcile(key: string): Promise<Outcome> {
    if (!this.#executorDeps.isLeader()) return DONE;
    const colon = key.indexOf(":");
    const name = key.slice(colon + 1);
    switch (colon < 0 ? key : key.slice(0, colon)) {
      case "service":
        return this.#reconcileService(name).finally(() => this.#enqueueServices(this.#vipLocks.release(name)));
      case "vip":
        return this.#reconcileVip(name);
      case "pool":
        return this.#poolWriter.reconcile(name, this.#cluster.planContext(), this.#nowText());
      case "bgp":
        return this.#bgp.reconcile(name, this.#nowText());
      case "freed":
        return this.#enqueueServices(this.#pending.wake());
      default:
        return this.#enqueueServices(this.#pending.all());
    }
  }

  #enqueueServices(keys: readonly string[]): Outcome {
    for (const key of keys) this.#deps.enqueue(`service:${key}`);
    return DONE;
  }

  async #reconcileService(key: string): Promise<Outcome> {
    const started = this.#deps.clock.monotonicMs();
    const context = { ...this.#cluster.planContext(), isRouted: (vip: VirtualIP) => this.#bgp.isRouted(vip) };
    const { allocations } = context;
    const service = this.#cluster.services.get(key);
    const wallMs = this.#deps.clock.wallMs();
    const mayGetPool = (ip: Ip) => this.#poolSettling.mayGetPool(ip, this.#deps.nodes.list());
    const plan = planService({ key, service, context, classLess: this.#deps.classLess, wallMs, mayGetPool });
    metrics.reconciles.inc({ outcome: plan.outcome });
    const { outcome, isPending: waits, effects } = plan;
    this.#deps.log.debug(
      { service: key, outcome, waits, effects: effects.map(({ type }) => type) },
      "Reconciled Service",
    );
    const isGone = service === undefined || plan.outcome === "released" || plan.outcome === "not-ours";
    this.#reminders.set(`service:${key}`, isGone ? [] : serviceReminders(service, plan, started));
    const { requestFingerprint = "", requestedVips = [] } = plan;
    const pendingBefore = this.#pending.size;
    const pending = plan.isPending
      ? { key, createdAt: service?.meta.creationTimestamp ?? "", requestFingerprint, requestedVips }
      : undefined;
    for (const name of this.#pending.update(key, pending)) {
      // This Service has started or stopped requesting the address `name`. The Service that has that address may in
      // turn be waiting for this Service's address, which is a deadlock. Reconcile that other Service, so that its
      // condition shows the remedy.
      const users = (allocations.vips.get(name)?.services ?? []).map(serviceKey);
      this.#enqueueServices(users.filter((sharerKey) => sharerKey !== key && this.#pending.requestsAddress(sharerKey)));
    }
    // If this Service was retried after a "freed" signal, the next pending Service gets its turn.
    this.#enqueueServices(this.#pending.onReconciled(key, plan.isPending && plan.effects.length === 0));
    if (pendingBefore !== this.#pending.size) metrics.pendingServices.set({}, this.#pending.size);
    if (plan.effects.length === 0) return DONE;
    const written = vipWrites(plan.effects);
    const names = written.map((write) => write.name);
    // If another reconcile is writing one of these VirtualIPs, this Service is queued again when the lock is released.
    if (!this.#vipLocks.tryAcquire(key, names)) return DONE;
    if (service !== undefined && isStatusRepair(service, plan)) {
      const due = (this.#lastRepairMs.get(key) ?? Number.NEGATIVE_INFINITY) + MIN_REPAIR_INTERVAL_MS;
      if (started < due) return { type: "requeue", afterMs: due - started };
      this.#warnAboutOtherWriter(service, this.#lastRepairMs.has(key));
      this.#lastRepairMs.set(key, started);
    }
    // Reserve the addresses and the namespace quota that the writes will use. There is no `await` between planning and
    // these reservations, so no other reconcile can take the same address or use up the quota in between.
    const creations = plannedCreations(plan.effects);
    for (const { ip, sharingKey } of creations) beginCreation(allocations, ip, key, sharingKey);
    beginPendingWrites(allocations, key, written);
    try {
      const result = await executePlan(this.#depsForReconcile(), key, service, plan.effects);
      return result === "replan" ? { type: "retry", error: new BerthError("conflict", `${key} has changed`) } : DONE;
    } finally {
      for (const { ip } of creations) this.#cluster.enqueuePoolOf(virtualIpName(ip));
      const freed = creations.map(({ ip }) => endCreation(allocations, ip)).includes(true);
      // Another Service may want to share the new address (same sharing key), or already list it in its status.
      const mayOtherServiceBeWaiting = creations.some(
        ({ ip, sharingKey }) => sharingKey !== "" || isClaimedByOtherService(allocations, ip, key),
      );
      if (endPendingWrites(allocations, key) || freed || mayOtherServiceBeWaiting) this.#deps.enqueue("freed");
      metrics.reconcileSeconds.observe({}, (this.#deps.clock.monotonicMs() - started) / 1000);
    }
  }

  /**
   * Warns about another program that writes to the Service's status, since each of its writes briefly removes the
   * addresses. `ingressWriter` is the field manager that last wrote `status.loadBalancer.ingress`.
   */
  #warnAboutOtherWriter(service: Service, isRepeated: boolean): void {
    const { meta, ingress, ingressWriter } = service;
    if (ingressWriter === FIELD_MANAGER || (ingress.length > 0 && ingressWriter === undefined)) return;
    const message = otherWriterMessage(ingressWriter, isRepeated);
    if (message === undefined) return;
    const action = "AssignAddress";
    this.#deps.warn({ kind: "Service", apiVersion: "v1", meta, reason: "StatusOverwritten", action, message });
  }

  /**
   * The dependencies for one reconcile. A response that was in flight when etcd was restored may describe a lost write,
   * so it is ignored.
   */
  #depsForReconcile(): ExecutorDeps {
    const before = this.#restoreCount;
    const isOutdated = () => this.#restoreCount !== before;
    const observe: ExecutorDeps["observe"] = (observation) => {
      if (!isOutdated()) this.#executorDeps.observe(observation);
    };
    return { ...this.#executorDeps, isOutdated, observe };
  }

  async #reconcileVip(name: string): Promise<Outcome> {
    const vip = this.#cluster.vips.get(name);
    this.#updateVipReminders(name, vip);
    return vip === undefined ? DONE : this.#vipReconciler.reconcile(vip);
  }

  #nowText(): string {
    return new Date(this.#deps.clock.wallMs()).toISOString();
  }
}
