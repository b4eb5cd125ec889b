/**
 * Reconciles VirtualIPs:
 * - The InPool condition is kept up to date. It says whether the pool still contains the address.
 * - A VirtualIP without Services is deleted once its holder has stopped announcing and its BGP routes are withdrawn.
 * - A quarantined VirtualIP is deleted when its time is up.
 */

import { DONE, type Outcome } from "../../lib/kube/reconcile-loop.ts";
import { serviceKey } from "../../lib/model/service.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { Clock } from "../../lib/runtime/clock.ts";
import { assertNever, BerthError } from "../../lib/runtime/errors.ts";
import type { Logger } from "../../lib/runtime/log.ts";
import type { ClusterState } from "../cluster/cluster-state.ts";
import type { QueueKey } from "../cluster/queue-key.ts";
import { deleteVip, removeVipFinalizer, writeVipCondition } from "../cluster/writes.ts";
import { claimsOn } from "../ipam/allocation/allocations.ts";
import { holderOf, ipOfVipName } from "../ipam/allocation/vips.ts";
import { isMovingToNewPrefix } from "../ipam/assignment/prefix-change.ts";
import { isMovingToOtherPool } from "../ipam/rules/pool-source.ts";
import { isInNoPool, remainingQuarantineMs } from "../ipam/rules/quarantine.ts";
import { isManagedByBerth } from "../ipam/rules/requests.ts";
import type { LeaseReadDeps } from "../leases/read-lease.ts";
import * as metrics from "../metrics.ts";
import { createHolderChecker, type HolderChecker } from "./holder-checker.ts";
import { planVipCondition } from "./in-pool-condition.ts";
import { evaluateRelease, HOLDER_CHECK_MS } from "./release.ts";

/** The wall clock may be adjusted, so a long quarantine is checked at this interval. */
const QUARANTINE_RECHECK_MS = 600_000;
/** How often to check a VirtualIP that lists no Services although a Service's status still has the address. */
const CLAIMED_RECHECK_MS = 60_000;

interface VipReconcilerDeps extends LeaseReadDeps {
  readonly clock: Clock;
  readonly log: Logger;
  /** Whether Berth manages Services that have no loadBalancerClass. */
  readonly classLess: boolean;
  isLeader(): boolean;
  /** Whether a live speaker still announces a BGP route to the address. */
  isRouted(vip: VirtualIP): boolean;
  enqueue(key: QueueKey): void;
}

export class VipReconciler {
  readonly #cluster: ClusterState;
  readonly #deps: VipReconcilerDeps;
  readonly #holderChecker: HolderChecker;

  constructor(cluster: ClusterState, deps: VipReconcilerDeps) {
    this.#cluster = cluster;
    this.#deps = deps;
    this.#holderChecker = createHolderChecker(deps, deps.clock);
  }

  /** Forgets old observations of the speakers' Leases. */
  sweep(now: number): void {
    this.#holderChecker.expire(now);
  }

  async reconcile(name: string): Promise<Outcome> {
    const vip = this.#cluster.vips.get(name);
    if (vip === undefined) return DONE;
    const decision = evaluateRelease(vip);
    switch (decision.type) {
      case "stays":
        return vip.meta.deletionTimestamp === undefined ? this.#updateInPoolCondition(vip) : DONE;
      case "remove-finalizer":
        return this.#requeueOnConflict(removeVipFinalizer(this.#deps.api, vip));
      case "quarantined": {
        const { allocations, pools } = this.#cluster.planContext();
        const remainingMs = remainingQuarantineMs(decision.quarantine, this.#deps.clock.wallMs());
        const pool = pools.get(vip.pool)?.pool;
        // The user has removed the address from the pool, for example with `spec.excluded`, so no Service can get it
        // anyway.
        const isExcluded = isInNoPool(allocations, vip);
        if (remainingMs === 0 || isExcluded || pool === undefined || pool.meta.deletionTimestamp !== undefined) {
          return this.#release(vip);
        }
        return { type: "requeue", afterMs: Math.min(remainingMs, QUARANTINE_RECHECK_MS) };
      }
      case "releasing":
        return this.#isStillClaimed(vip) ? { type: "requeue", afterMs: CLAIMED_RECHECK_MS } : this.#release(vip);
      default:
        return assertNever(decision);
    }
  }

  async #updateInPoolCondition(vip: VirtualIP): Promise<Outcome> {
    const context = this.#cluster.planContext();
    const { allocations } = context;
    const condition = planVipCondition(vip, allocations);
    if (condition === undefined) return DONE;
    // A Service's reconcile is about to move the VirtualIP to another pool or to release it, which would make the
    // condition out of date. Retry later, in case it does not. All retries in this file wait for HOLDER_CHECK_MS.
    const isAboutToMove = isMovingToOtherPool(vip, (key) => this.#cluster.services.get(key), allocations);
    if (isAboutToMove || isMovingToNewPrefix(vip, context)) return { type: "requeue", afterMs: HOLDER_CHECK_MS };
    await this.#requeueOnConflict(writeVipCondition(this.#deps.api, vip, condition, this.#deps.clock.wallMs()));
    return DONE;
  }

  /**
   * Whether a Service's status still claims the address, although a user removed all Services from the VirtualIP. Such
   * Services are enqueued so that they are added to it again.
   */
  #isStillClaimed({ meta }: VirtualIP): boolean {
    const { allocations, services } = this.#cluster;
    const ip = ipOfVipName(meta.name);
    if (ip === undefined || meta.deletionTimestamp !== undefined) return false;
    const listed = claimsOn(allocations, ip).flatMap(({ key }) => services.get(key) ?? []);
    // A Service of another class got the address elsewhere and never joins the VirtualIP.
    const claims = listed.filter((service) => isManagedByBerth(service, this.#deps.classLess));
    for (const service of claims) this.#deps.enqueue({ type: "service", name: serviceKey(service.meta) });
    // `creating` has the addresses for which a Service's reconcile is creating a VirtualIP right now.
    return claims.length > 0 || allocations.creating.has(meta.name);
  }

  /**
   * A conflict means that the object has changed. The watch delivers the new version and triggers another reconcile.
   */
  async #requeueOnConflict(write: Promise<void>): Promise<Outcome> {
    try {
      await write;
    } catch (thrown) {
      if (BerthError.from(thrown).code !== "conflict") throw thrown;
      return { type: "requeue", afterMs: HOLDER_CHECK_MS };
    }
    return DONE;
  }

  /** Deletes the VirtualIP, which frees the address, once no node announces it any more. */
  async #release(vip: VirtualIP): Promise<Outcome> {
    const { api, clock, log } = this.#deps;
    const node = holderOf(vip);
    // Here "released" means that no node holds the address, and "holding" that the holder may still be announcing it.
    const holderStatus = node === undefined ? "released" : await this.#holderChecker.check(node, clock.monotonicMs());
    if (holderStatus === "holding" || this.#deps.isRouted(vip)) return { type: "requeue", afterMs: HOLDER_CHECK_MS };
    if (!this.#deps.isLeader()) return DONE;
    const isDeleting = vip.meta.deletionTimestamp !== undefined;
    const outcome = await this.#requeueOnConflict(isDeleting ? removeVipFinalizer(api, vip) : deleteVip(api, vip.meta));
    if (outcome.type === "done") reportRelease(log, vip.address, holderStatus, node);
    return outcome;
  }
}

/** `because` says how Berth knows that the holder has stopped announcing. It is a metric label. */
export function reportRelease(
  log: Logger,
  address: string,
  because: "released" | "node-gone" | "lease-expired",
  holder = "",
): void {
  metrics.addressesReleased.inc({ because });
  log.info({ address, reason: because, holder }, "Released address");
}
