/** Reconciles Services: plans from the current state, executes the plan, and retries the Services that are pending. */

import { type Ip, virtualIpName } from "../../lib/address/ip.ts";
import type { KubeApi } from "../../lib/kube/api.ts";
import type { Cache } from "../../lib/kube/informer.ts";
import { DONE, type Outcome } from "../../lib/kube/reconcile-loop.ts";
import { FIELD_MANAGER } from "../../lib/model/meta.ts";
import type { NodeAddressList } from "../../lib/model/node.ts";
import { type Service, serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { WriteThrottle } from "../../lib/rate/write-throttle.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { BerthError } from "../../lib/runtime/errors.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import { byStartupOrder, type ClusterState, type Observation } from "../cluster/cluster-state.ts";
import type { QueueKey } from "../cluster/queue-key.ts";
import type { ReminderSender } from "../events/reminder-sender.ts";
import { serviceWarning, type Warning } from "../events/warning.ts";
import {
  type Allocations,
  beginCreation,
  endCreation,
  isClaimedByOtherService,
} from "../ipam/allocation/allocations.ts";
import { setLeaseNeeds } from "../ipam/allocation/dhcp-leases.ts";
import { type Plan, plannedCreations, vipWrites } from "../ipam/assignment/effects.ts";
import { isStatusRepair, planService } from "../ipam/assignment/plan.ts";
import { PoolSettling } from "../ipam/pools/pool-settling.ts";
import { otherWriterMessage } from "../ipam/rules/other-writers.ts";
import { beginPendingWrites, endPendingWrites } from "../ipam/rules/quota-usage.ts";
import * as metrics from "../metrics.ts";
import { type ExecutorDeps, executePlan } from "./executor.ts";
import { PendingQueue } from "./pending-queue.ts";
import { VipLocks } from "./vip-locks.ts";

interface ServiceReconcilerDeps {
  readonly api: KubeApi;
  readonly clock: Clock;
  readonly log: Logger;
  readonly nodes: Cache<NodeAddressList>;
  /** Whether Berth manages Services that have no loadBalancerClass. */
  readonly classLess: boolean;
  /** Checked before every write. */
  isLeader(): boolean;
  /** Whether a live speaker still announces a BGP route to the address. */
  isRouted(vip: VirtualIP): boolean;
  enqueue(key: QueueKey): void;
  warn(warning: Warning): void;
}

/**
 * A status repair rewrites a Service's status after another program has overwritten it. It happens at most this often
 * per Service, to avoid a write storm.
 */
const MIN_REPAIR_INTERVAL_MS = 1_000;
/** How long a repair is remembered. A second overwrite within this time suggests another program, not a manual edit. */
const REPAIR_MEMORY_MS = 600_000;

export class ServiceReconciler {
  readonly pending = new PendingQueue();
  readonly poolSettling = new PoolSettling();
  readonly #cluster: ClusterState;
  readonly #reminders: ReminderSender;
  readonly #deps: ServiceReconcilerDeps;
  readonly #vipLocks = new VipLocks();
  /** Bounded because `sweep` forgets old repairs. */
  readonly #repairs = new WriteThrottle(MIN_REPAIR_INTERVAL_MS);
  /** How often this process has seen etcd restored from a backup. */
  #restoreCount = 0;

  constructor(cluster: ClusterState, reminders: ReminderSender, deps: ServiceReconcilerDeps) {
    this.#cluster = cluster;
    this.#reminders = reminders;
    this.#deps = deps;
  }

  clear(): void {
    this.pending.clear();
    this.#vipLocks.clear();
    metrics.pendingServices.set({}, 0);
  }

  /**
   * Finds out which DHCP leases the Services need, before any list is published. A list that lacked the leases of
   * Services that are still queued would make the speaker release them.
   */
  loadLeaseNeeds(services: readonly Service[]): void {
    const context = this.#cluster.planContext();
    if (context.allocations.allocator.dhcpPools.length === 0) return;
    const { classLess, clock } = this.#deps;
    for (const service of [...services].sort(byStartupOrder)) {
      const key = serviceKey(service.meta);
      if (context.allocations.dhcp.needs.has(key)) continue;
      const { leaseNeeds } = planService({ key, service, context, classLess, wallMs: clock.wallMs() });
      setLeaseNeeds(context.allocations.dhcp, key, leaseNeeds);
    }
  }

  sweep(now: number): void {
    this.#repairs.forgetUpTo(now - REPAIR_MEMORY_MS);
  }

  onEtcdRestored(): void {
    this.#restoreCount += 1;
  }

  /** `key` is the Service's `namespace/name`. */
  reconcile(key: string): Promise<Outcome> {
    return this.#planAndExecute(key).finally(() => this.#enqueueServices(this.#vipLocks.release(key)));
  }

  retryNextPending(): Outcome {
    this.#enqueueServices(this.pending.wake());
    return DONE;
  }

  retryAllPending(): Outcome {
    this.#enqueueServices(this.pending.all());
    return DONE;
  }

  async #planAndExecute(key: string): Promise<Outcome> {
    const { clock, nodes, classLess, isRouted, enqueue } = this.#deps;
    const startedMs = clock.monotonicMs();
    const context = { ...this.#cluster.planContext(), isRouted };
    const { allocations } = context;
    const service = this.#cluster.services.get(key);
    const mayGetPool = (ip: Ip) => this.poolSettling.mayGetPool(ip, nodes.list());
    const plan = planService({ key, service, context, classLess, wallMs: clock.wallMs(), mayGetPool });
    this.#reportPlan(key, plan);
    const usesDhcp = plan.leaseNeeds !== undefined || allocations.dhcp.needs.has(key);
    setLeaseNeeds(allocations.dhcp, key, plan.leaseNeeds);
    if (usesDhcp) enqueue({ type: "dhcp-list" });
    this.#reminders.updateService(key, service, plan, startedMs);
    this.#updatePending(key, service, plan, allocations);
    if (plan.effects.length === 0) return DONE;
    const written = vipWrites(plan.effects);
    const names = written.map((write) => write.name);
    // If another reconcile is writing one of these VirtualIPs, this Service is queued again when the lock is released.
    if (!this.#vipLocks.tryAcquire(key, names)) return DONE;
    if (service !== undefined && isStatusRepair(service, plan)) {
      const waitMs = this.#repairs.waitMs(key, startedMs);
      if (waitMs > 0) return { type: "requeue", afterMs: waitMs };
      this.#warnAboutOtherWriter(service, plan, this.#repairs.hasWritten(key));
      this.#repairs.recordWrite(key, startedMs);
    }
    // Reserve the addresses and the namespace quota that the writes will use. There is no `await` between planning and
    // these reservations, so no other reconcile can take the same address or use up the quota in between.
    const creations = plannedCreations(plan.effects);
    for (const { ip, sharingKey } of creations) beginCreation(allocations, ip, key, sharingKey);
    beginPendingWrites(allocations, key, written);
    try {
      const result = await executePlan(this.#executorDeps(), key, service, plan.effects);
      return result === "replan" ? { type: "retry", error: new BerthError("conflict", `${key} has changed`) } : DONE;
    } finally {
      for (const { ip } of creations) this.#cluster.enqueuePoolOf(virtualIpName(ip));
      const freed = creations.map(({ ip }) => endCreation(allocations, ip)).includes(true);
      // Another Service may want to share the new address (same sharing key), or already list it in its status.
      const mayOtherServiceBeWaiting = creations.some(
        ({ ip, sharingKey }) => sharingKey !== "" || isClaimedByOtherService(allocations, ip, key),
      );
      if (endPendingWrites(allocations, key) || freed || mayOtherServiceBeWaiting)
        enqueue({ type: "retry-next-pending" });
      metrics.reconcileSeconds.observe({}, (clock.monotonicMs() - startedMs) / 1000);
    }
  }

  #reportPlan(service: string, { outcome, isPending, effects }: Plan): void {
    metrics.reconciles.inc({ outcome });
    const fields = { service, outcome, waits: isPending, effects: effects.map(({ type }) => type) };
    this.#deps.log.debug(fields, "Reconciled Service");
  }

  #updatePending(key: string, service: Service | undefined, plan: Plan, { vips }: Allocations): void {
    const { isPending, requestFingerprint = "", requestedVips = [] } = plan;
    const sizeBefore = this.pending.size;
    const createdAt = service?.meta.creationTimestamp ?? "";
    const entry = isPending ? { key, createdAt, requestFingerprint, requestedVips } : undefined;
    for (const name of this.pending.update(key, entry)) {
      // This Service has started or stopped requesting the address `name`. The Service that has that address may in
      // turn be waiting for this Service's address, which is a deadlock. Reconcile that other Service, so that its
      // condition shows the remedy.
      const users = (vips.get(name)?.services ?? []).map(serviceKey);
      this.#enqueueServices(users.filter((user) => user !== key && this.pending.requestsAddress(user)));
    }
    // If `retryNextPending` led to this reconcile, the next pending Service gets its turn.
    this.#enqueueServices(this.pending.onReconciled(key, isPending && plan.effects.length === 0));
    if (sizeBefore !== this.pending.size) metrics.pendingServices.set({}, this.pending.size);
  }

  #enqueueServices(keys: readonly string[]): void {
    for (const name of keys) this.#deps.enqueue({ type: "service", name });
  }

  /** Each write by the other program briefly removes the addresses. */
  #warnAboutOtherWriter(service: Service, plan: Plan, isRepeated: boolean): void {
    // A program that only added a hostname is the list's field manager too.
    if (!plan.effects.some((effect) => effect.type === "write-service" && effect.ingress !== undefined)) return;
    const { ingress, ingressWriter } = service;
    if (ingressWriter === FIELD_MANAGER || (ingress.length > 0 && ingressWriter === undefined)) return;
    const message = otherWriterMessage(ingressWriter, isRepeated, plan.outcome !== "not-assigned");
    if (message !== undefined) this.#deps.warn(serviceWarning(service, { reason: "StatusOverwritten", message }));
  }

  /** A response that was in flight when etcd was restored may describe a lost write, so it is not observed. */
  #executorDeps(): ExecutorDeps {
    const restoreCount = this.#restoreCount;
    const isOutdated = () => this.#restoreCount !== restoreCount;
    const { api, clock, log, isLeader, warn } = this.#deps;
    const observe = (observation: Observation): void => {
      if (!isOutdated()) this.#cluster.observe(observation, clock.monotonicMs());
    };
    return { api, clock, log, isLeader, warn, isOutdated, observe };
  }
}
