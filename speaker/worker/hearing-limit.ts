import type { ClaimKind } from "../frames/messages.ts";

/** What was heard is told to the main thread at most so often in a second, so that no flood of frames becomes one of messages. */
export interface ReportLimits {
  readonly perAddress: number;
  readonly total: number;
}

/** Of addresses that this node answers for. Of two that have taken one address the limit can swallow the answer that confirms one. */
export const HELD_LIMITS: ReportLimits = { perAddress: 10, total: 1000 };
/** Announcements of others: two speakers that take everything from dead ones may announce at full pace. */
export const ANNOUNCED_LIMITS: ReportLimits = { perAddress: 10, total: 2000 };
const WINDOW_MS = 1000;

/**
 * The nodes of the cluster and all others have a limit each: no stranger can talk so much that a peer is not heard. So have questions:
 * several candidates that ask at once must not hide the announcement of the one that takes over.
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

  /** Whether one more of this address may be told now; if so, it counts. */
  tryAcquire(address: string, how: ClaimKind, isPeer: boolean, now: number): boolean {
    const window = how === "probe" ? this.#probes : isPeer ? this.#peers : this.#foreignHosts;
    return window.tryAcquire(address, now);
  }
}

class RateWindow {
  readonly #limits: ReportLimits;
  #startedAt = Number.NEGATIVE_INFINITY;
  #total = 0;
  /** How often each address was told in this window. BOUNDED by the limit in all. */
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
