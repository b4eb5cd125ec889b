/**
 * Writes the status of each IPPool, at a limited rate, and updates the pool metrics. A new IPv6 prefix takes effect only
 * when the watch delivers it in the status, so a controller that restarts knows every prefix that Services have moved to.
 */

import type { KubeApi } from "../../lib/kube/api.ts";
import { apiPath } from "../../lib/kube/path.ts";
import { DONE, type Outcome } from "../../lib/kube/reconcile-loop.ts";
import type { IPPool, IPPoolStatus } from "../../lib/model/ip-pool.ts";
import { API_VERSION, FIELD_MANAGER, POOL_FINALIZER } from "../../lib/model/meta.ts";
import { WriteThrottle } from "../../lib/rate/write-throttle.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { removePoolFinalizer } from "../cluster/writes.ts";
import type { Warning } from "../events/warning.ts";
import { type Allocations, countVips } from "../ipam/allocation/allocations.ts";
import type { Notice } from "../ipam/assignment/effects.ts";
import type { PlanContext } from "../ipam/context.ts";
import { isInvalid, type PoolEntry } from "../ipam/pools/pools.ts";
import * as metrics from "../metrics.ts";
import { type PrefixCaches, type PrefixDecision, PrefixTracker } from "./prefix-tracker.ts";
import { planPoolStatus } from "./status.ts";

/** The status of one pool is written at most this often. */
const MIN_STATUS_INTERVAL_MS = 1_000;

interface PoolStatusReconcilerDeps extends PrefixCaches {
  readonly api: KubeApi;
  readonly clock: Clock;
  warn(warning: Warning): void;
}

export class PoolStatusReconciler {
  readonly #deps: PoolStatusReconcilerDeps;
  /** This and the collections below are bounded by the number of pools. */
  readonly #throttle = new WriteThrottle(MIN_STATUS_INTERVAL_MS);
  /** The pools whose reconcile is postponed until their status may be written again. */
  readonly #postponed = new Set<string>();
  readonly #poolsWithMetrics = new Set<string>();
  readonly #prefixTrackers = new Map<string, PrefixTracker>();

  constructor(deps: PoolStatusReconcilerDeps) {
    this.#deps = deps;
  }

  /**
   * Whether a postponed reconcile of the pool is already scheduled. When many Services are created at once, each
   * changes the pool's counts, and that one reconcile covers them all. A change of prefix cannot wait for it.
   */
  isPostponed(name: string): boolean {
    return this.#postponed.has(name) && !this.#prefixTrackers.has(name);
  }

  clear(): void {
    this.#throttle.clear();
    this.#postponed.clear();
    this.#prefixTrackers.clear();
    for (const pool of this.#poolsWithMetrics) this.#removePoolMetrics(pool);
  }

  /** Brings one pool's status and metrics up to date. */
  async reconcile(name: string, { allocations, pools }: PlanContext): Promise<Outcome> {
    const entry = pools.get(name);
    const now = this.#deps.clock.monotonicMs();
    const decision = this.#decidePrefix(name, entry, allocations, now);
    const isPrefixChange = decision !== undefined && decision.prefix !== entry?.pool.status.ipv6Prefix;
    const waitMs = isPrefixChange ? 0 : this.#throttle.waitMs(name, now);
    if (entry !== undefined && waitMs > 0) {
      this.#postponed.add(name);
      return { type: "requeue", afterMs: Math.min(waitMs, decision?.waitMs ?? waitMs) };
    }
    this.#postponed.delete(name);
    for (const family of [4, 6] as const)
      metrics.addressesInUse.set({ family: `IPv${family}` }, countVips(allocations, family));
    metrics.poolsInvalid.set({}, [...pools.values()].filter(isInvalid).length);
    if (entry === undefined) {
      this.#removePoolMetrics(name);
      this.#throttle.forget(name);
      return DONE;
    }
    const hasOldFinalizer = entry.pool.meta.finalizers.includes(POOL_FINALIZER);
    const { status, apply, warning } = planPoolStatus(entry, allocations, this.#deps.clock.wallMs(), decision);
    this.#setPoolMetrics(name, status, allocations.poolUsage.get(name)?.quarantined.size ?? 0);
    if (decision === undefined) metrics.prefixAdvertised.remove({ pool: name });
    else metrics.prefixAdvertised.set({ pool: name }, Number(decision.condition.status === "True"));
    const outcome: Outcome = decision?.waitMs === undefined ? DONE : { type: "requeue", afterMs: decision.waitMs };
    if (!hasOldFinalizer && apply === undefined) return outcome;
    this.#throttle.recordWrite(name, now);
    if (hasOldFinalizer) await removePoolFinalizer(this.#deps.api, entry.pool);
    // Earlier versions of Berth put a finalizer on each pool. Removing it may have completed the pool's deletion, so do
    // not write the status now. The removal causes a watch event, and so another reconcile.
    if (apply === undefined || hasOldFinalizer) return DONE;
    const path = apiPath(API_VERSION, "ippools", { name, subresource: "status" });
    await this.#deps.api.patch(path, "apply", apply, { query: { fieldManager: FIELD_MANAGER, force: "true" } });
    if (warning !== undefined) this.#warn(entry.pool, warning);
    const [before, after] = [entry.pool.status.ipv6Prefix, status.ipv6Prefix];
    if (isPrefixChange && before !== undefined && after !== undefined) {
      metrics.prefixChanges.inc({});
      this.#warn(entry.pool, {
        reason: "PrefixChanged",
        message: `The IPv6 prefix changed from ${before} to ${after}`,
      });
    }
    return outcome;
  }

  #decidePrefix(
    name: string,
    entry: PoolEntry | undefined,
    allocations: Allocations,
    now: number,
  ): PrefixDecision | undefined {
    const tracker = this.#prefixTrackers.get(name) ?? new PrefixTracker(this.#deps);
    const decision = entry && tracker.decide(entry, allocations, now);
    if (decision === undefined) this.#prefixTrackers.delete(name);
    else this.#prefixTrackers.set(name, tracker);
    if (entry !== undefined && decision?.shouldWarn === true) this.#warn(entry.pool, decision.condition);
    return decision;
  }

  #warn({ meta }: IPPool, { reason, message }: Notice): void {
    this.#deps.warn({ kind: "IPPool", apiVersion: API_VERSION, meta, reason, action: "ReadPool", message });
  }

  #setPoolMetrics(pool: string, status: IPPoolStatus, quarantined: number): void {
    this.#poolsWithMetrics.add(pool);
    metrics.quarantined.set({ pool }, quarantined);
    metrics.poolAddresses.set({ pool, family: "IPv4" }, status.totalIPv4);
    metrics.poolAddresses.set({ pool, family: "IPv6" }, status.totalIPv6);
    metrics.poolAddressesInUse.set({ pool, family: "IPv4" }, status.assignedIPv4);
    metrics.poolAddressesInUse.set({ pool, family: "IPv6" }, status.assignedIPv6);
  }

  #removePoolMetrics(pool: string): void {
    this.#poolsWithMetrics.delete(pool);
    metrics.quarantined.remove({ pool });
    metrics.prefixAdvertised.remove({ pool });
    for (const family of ["IPv4", "IPv6"]) {
      metrics.poolAddresses.remove({ pool, family });
      metrics.poolAddressesInUse.remove({ pool, family });
    }
  }
}
