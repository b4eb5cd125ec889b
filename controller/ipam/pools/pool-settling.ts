/**
 * Tracks whether more pools may be about to arrive. Helm, kubectl and GitOps tools all create pools one at a time, and
 * nothing marks the last one.
 *
 * The wait is measured on this process's monotonic clock, and starts again with each new leader. A pool's
 * `creationTimestamp` would survive a restart, but comes from the API server's clock and does not cover edits.
 */
import { formatIp, type Ip } from "../../../lib/address/ip.ts";
import type { NodeAddressList } from "../../../lib/model/node.ts";
import { isSubnetRouterAnycast } from "./pool-config.ts";

/** Spans the retries of a tool that applies pools, and a GitOps tool's pauses between its batches. */
export const POOL_SETTLE_MS = 30_000;

export class PoolSettling {
  /** In monotonic milliseconds. Undefined once the pools have settled. */
  #changedMs: number | undefined;

  /** False for addresses that no pool can assign, such as the nodes' own, which k3s's ServiceLB leaves in Services. */
  mayGetPool(ip: Ip, nodes: readonly NodeAddressList[]): boolean {
    if (this.#changedMs === undefined || isSubnetRouterAnycast(ip)) return false;
    return !nodes.some(({ addresses }) => addresses.includes(formatIp(ip)));
  }

  restart(nowMs: number): void {
    this.#changedMs = nowMs;
  }

  /** Returns true if this call ends the wait. */
  expire(nowMs: number): boolean {
    if (this.#changedMs === undefined || nowMs - this.#changedMs < POOL_SETTLE_MS) return false;
    this.#changedMs = undefined;
    return true;
  }
}
