import type { ClaimKind } from "../responder/responder.ts";

/**
 * How many of other hosts' ARP and NDP frames the worker reports to the main thread per second, so that a flood of
 * frames cannot become a flood of messages.
 */
interface ReportLimits {
  readonly perAddress: number;
  readonly total: number;
}

/**
 * For frames about addresses that this node announces. The limit has a cost. If another node announces the same
 * address, the frame that reveals this may go unreported.
 */
export const OWN_ADDRESS_REPORT_LIMITS: ReportLimits = { perAddress: 10, total: 1000 };
/**
 * For announcements of addresses that this node does not announce. The total allows for two nodes that take over from
 * dead nodes and each send their maximum of 1,000 announcements a second.
 */
export const OTHER_ADDRESS_REPORT_LIMITS: ReportLimits = { perAddress: 10, total: 2000 };
const WINDOW_MS = 1000;

/**
 * Peers, foreign hosts and duplicate address probes each have their own limit. A foreign host therefore cannot drown
 * out a peer, and several nodes that probe an address at once cannot hide the announcement of the one that takes it.
 */
export class ReportLimiter {
  readonly #peers: RateWindow;
  readonly #foreignHosts: RateWindow;
  readonly #probes: RateWindow;

  constructor(limits: ReportLimits) {
    this.#peers = new RateWindow(limits);
    this.#foreignHosts = new RateWindow(limits);
    this.#probes = new RateWindow(limits);
  }

  /** Whether another frame for this address may be reported now. If so, it is counted against the limit. */
  tryAcquire(address: string, frameKind: ClaimKind, isPeer: boolean, now: number): boolean {
    const window = frameKind === "probe" ? this.#probes : isPeer ? this.#peers : this.#foreignHosts;
    return window.tryAcquire(address, now);
  }
}

class RateWindow {
  readonly #limits: ReportLimits;
  #startedAt = Number.NEGATIVE_INFINITY;
  #total = 0;
  /** Reports per address in this window. Bounded by the total limit. */
  readonly #countByAddress = new Map<string, number>();

  constructor(limits: ReportLimits) {
    this.#limits = limits;
  }

  tryAcquire(address: string, now: number): boolean {
    if (now - this.#startedAt >= WINDOW_MS) {
      this.#startedAt = now;
      this.#total = 0;
      this.#countByAddress.clear();
    }
    const count = this.#countByAddress.get(address) ?? 0;
    if (count >= this.#limits.perAddress || this.#total >= this.#limits.total) return false;
    this.#countByAddress.set(address, count + 1);
    this.#total++;
    return true;
  }
}
