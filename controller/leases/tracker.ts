/**
 * Records when this process saw each node's Lease renewed. Everything in the controller that asks whether a speaker is
 * alive uses it, each with its own timeout. Times are monotonic milliseconds. Mutated in place and uses no clock.
 */
import { isRenewed, type Renewal } from "../../lib/model/speaker-lease.ts";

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
    const renewal = { instance: lease.instance, renewTime: lease.renewTime };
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

  /** Whether `renewedMs` is only when the Lease was first seen, so that its last renewal may be days old. */
  isFirstSeen(node: string): boolean {
    return this.#entries.get(node)?.isFirstSeen === true;
  }

  /** Whether a renewal was seen after `sinceMs`. The first sight of a Lease does not count. */
  hasRenewedSince(node: string, sinceMs: number): boolean {
    return !this.isFirstSeen(node) && this.renewedMs(node) > sinceMs;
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
