/**
 * Records when this process saw each node's Lease renewed, and judges the Lease's age. Times are monotonic
 * milliseconds. Mutated in place and uses no clock.
 */
import { DEFAULT_LEASE_SECONDS } from "../../lib/model/lease-seconds.ts";
import { isRenewed, type Renewal } from "../../lib/model/speaker-lease.ts";

const TIMEOUTS_MS = {
  /** By default, a kubelet renews its Lease every 10 to 10.4 s. */
  kubelet: 11_000,
  /** A speaker that has stopped is no longer probing the foreign hosts that it reported. */
  foreignHosts: 60_000,
};

interface AgeOptions {
  /** Replaces the duration in the Lease. */
  readonly timeout?: keyof typeof TIMEOUTS_MS;
  /** Renewals may have failed or been missed until then, as in an API server outage. The age counts from no earlier. */
  readonly sinceMs?: number;
}

interface Entry {
  readonly renewal: Renewal;
  readonly renewedMs: number;
  readonly isFirstSeen: boolean;
}

export class LeaseTracker {
  /** By node. Bounded by the number of Leases. */
  readonly #entries = new Map<string, Entry>();
  #latestRenewalMs = Number.NEGATIVE_INFINITY;

  /** Call it for every version of a Lease, and with undefined once it is deleted. Returns whether it was renewed. */
  observe(node: string, lease: Renewal | undefined, nowMs: number): boolean {
    if (lease === undefined) {
      this.#entries.delete(node);
      return false;
    }
    if (!this.isUnseen(node, lease)) return false;
    const renewal = { instance: lease.instance, renewTime: lease.renewTime, leaseSeconds: lease.leaseSeconds };
    this.#entries.set(node, { renewal, renewedMs: nowMs, isFirstSeen: !this.#entries.has(node) });
    this.#latestRenewalMs = nowMs;
    return true;
  }

  /** Call it before a new watch starts. A Lease may have changed days ago, while no watch was running. */
  clear(): void {
    this.#entries.clear();
  }

  /** When the Lease was last renewed, or first seen. -Infinity if the node has none. */
  renewedMs(node: string): number {
    return this.#entries.get(node)?.renewedMs ?? Number.NEGATIVE_INFINITY;
  }

  /** The wall time of the last renewal by its writer's clock, which may be wrong. NaN if unknown. */
  renewedWallMs(node: string): number {
    return Date.parse(this.#entries.get(node)?.renewal.renewTime ?? "");
  }

  /**
   * - "expired": the timeout has passed without a renewal. A missing Lease counts as never renewed.
   * - "unconfirmed": not expired, but no renewal was seen after first sight and `sinceMs`. The node may be long dead.
   * - "fresh": a renewal was seen. Releasing a Lease counts as one, so check its holder too.
   */
  state(node: string, nowMs: number, options: AgeOptions = {}): "fresh" | "unconfirmed" | "expired" {
    if (nowMs >= this.expiryMs(node, options)) return "expired";
    const { sinceMs = Number.NEGATIVE_INFINITY } = options;
    return this.#entries.get(node)?.isFirstSeen === false && this.renewedMs(node) > sinceMs ? "fresh" : "unconfirmed";
  }

  /** When the Lease expires, unless it is renewed. */
  expiryMs(node: string, { timeout, sinceMs = Number.NEGATIVE_INFINITY }: AgeOptions = {}): number {
    const leaseSeconds = this.#entries.get(node)?.renewal.leaseSeconds ?? DEFAULT_LEASE_SECONDS;
    return Math.max(this.renewedMs(node), sinceMs) + (timeout ? TIMEOUTS_MS[timeout] : leaseSeconds * 1_000);
  }

  /** When any Lease was last renewed, including those deleted since. */
  get latestRenewalMs(): number {
    return this.#latestRenewalMs;
  }

  /** Whether this version of the Lease has a renewal that `observe` has not been given. */
  isUnseen(node: string, lease: Renewal): boolean {
    const before = this.#entries.get(node);
    return before === undefined || isRenewed(before.renewal, lease);
  }
}
