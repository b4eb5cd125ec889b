/** Writes the status of the pools, of each at most once in a while. */
import type { KubeApi } from "../../lib/kube/api.ts";
import type { Outcome } from "../../lib/kube/loop.ts";
import { apiPath } from "../../lib/kube/path.ts";
import type { IPPoolStatus } from "../../lib/model/ip-pool.ts";
import { API_VERSION, POOL_FINALIZER } from "../../lib/model/meta.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { countVips } from "../books/ledger.ts";
import * as metrics from "../metrics.ts";
import type { Warning } from "../plan/events.ts";
import { MIN_STATUS_INTERVAL_MS, planPoolStatus } from "../plan/pool-status.ts";
import type { PlanContext } from "../plan/problems.ts";
import { isInvalid } from "../pools/pools.ts";
import { FIELD_MANAGER } from "../rules/other-writers.ts";
import { removePoolFinalizer } from "./writes.ts";

export interface PoolWriterDeps {
  readonly api: KubeApi;
  readonly clock: Clock;
  warn(warning: Warning): void;
}

const DONE: Outcome = { type: "done" };

export class PoolWriter {
  readonly #deps: PoolWriterDeps;
  /** When the status of a pool was last written. BOUNDED by the pools, as is the next. */
  readonly #lastWriteMs = new Map<string, number>();
  /** Keys of pools that are looked at again as soon as they may be written. */
  readonly #queued = new Set<string>();
  /** Pools whose addresses have been counted. */
  readonly #poolsWithMetrics = new Set<string>();

  constructor(deps: PoolWriterDeps) {
    this.#deps = deps;
  }

  /** This pool's turn comes by itself: in a burst every address changes its counts, and one look at the end is enough. */
  isQueued(key: string): boolean {
    return this.#queued.has(key);
  }

  clear(): void {
    this.#lastWriteMs.clear();
    this.#queued.clear();
    for (const pool of this.#poolsWithMetrics) this.#removePoolMetrics(pool);
  }

  async reconcile(name: string, { allocations, pools }: PlanContext, nowText: string): Promise<Outcome> {
    const entry = pools.get(name);
    const now = this.#deps.clock.monotonicMs();
    const due = nextWriteMs(this.#lastWriteMs, name);
    if (entry !== undefined && now < due) {
      this.#queued.add(`pool:${name}`);
      return { type: "requeue", afterMs: due - now };
    }
    this.#queued.delete(`pool:${name}`);
    for (const family of [4, 6] as const)
      metrics.addressesInUse.set({ family: `IPv${family}` }, countVips(allocations, family));
    metrics.poolsInvalid.set({}, [...pools.values()].filter(isInvalid).length);
    if (entry === undefined) {
      this.#removePoolMetrics(name);
      this.#lastWriteMs.delete(name);
      return DONE;
    }
    const hasOldFinalizer = entry.pool.meta.finalizers.includes(POOL_FINALIZER);
    const { status, apply, warning } = planPoolStatus(entry, allocations, nowText);
    this.#setPoolMetrics(name, status, allocations.poolUsage.get(name)?.quarantined.size ?? 0);
    if (!hasOldFinalizer && apply === undefined) return DONE;
    this.#lastWriteMs.set(name, now);
    if (hasOldFinalizer) await removePoolFinalizer(this.#deps.api, entry.pool);
    // The watch brings what has become of it; a pool that was being deleted may be gone.
    if (apply === undefined || hasOldFinalizer) return DONE;
    const path = apiPath(API_VERSION, "ippools", { name, subresource: "status" });
    await this.#deps.api.patch(path, "apply", apply, { query: { fieldManager: FIELD_MANAGER, force: "true" } });
    if (warning !== undefined) {
      const { reason, message } = warning;
      const { meta } = entry.pool;
      this.#deps.warn({ kind: "IPPool", apiVersion: API_VERSION, meta, reason, action: "ReadPool", message });
    }
    return DONE;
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
    for (const family of ["IPv4", "IPv6"]) {
      metrics.poolAddresses.remove({ pool, family });
      metrics.poolAddressesInUse.remove({ pool, family });
    }
  }
}

/** When what was last done at that time may be done again. */
function nextWriteMs(times: ReadonlyMap<string, number>, name: string): number {
  return (times.get(name) ?? Number.NEGATIVE_INFINITY) + MIN_STATUS_INTERVAL_MS;
}
