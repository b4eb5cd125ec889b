/**
 * Collects other hosts' announcements of addresses that this node does not announce itself. They tell a node that is
 * waiting to take an address over that another node has already done so.
 */
import type { Counters } from "../responder/counters.ts";
import type { Announcement } from "./messages.ts";
import { OTHER_ADDRESS_REPORT_LIMITS, ReportLimiter } from "./report-limiter.ts";

/**
 * A repeated announcement from the same MAC within this time is not reported again. A node that has lost an address can
 * take it back after `TIMES.newRecordGraceMs` on its own clock. That is no repeat, so this must be shorter.
 */
const DEDUPLICATE_MS = 900;
/**
 * A segment with more announced addresses than this in a second is under attack. The memory of earlier reports is then
 * cleared, so repeats are reported too, up to the rate limit.
 */
const MAX_REMEMBERED = 16_384;

export class ObservedAnnouncements {
  readonly #counters: Counters;
  readonly #limiter = new ReportLimiter(OTHER_ADDRESS_REPORT_LIMITS);
  /** Bounded by MAX_REMEMBERED. */
  #lastReported = new Map<string, { readonly mac: string; readonly atMs: number }>();
  #entries: Announcement[] = [];

  constructor(counters: Counters) {
    this.#counters = counters;
  }

  add(entry: Announcement, isPeer: boolean, now: number): void {
    const key = `${entry.interface} ${entry.address}`;
    const last = this.#lastReported.get(key);
    // A repeat is reported if another MAC announced in between. When two nodes start announcing at once, one of them
    // soon gives up, so the main thread must know which MAC announced last.
    if (last !== undefined && last.mac === entry.mac && now - last.atMs < DEDUPLICATE_MS) return;
    if (!this.#limiter.tryAcquire(entry.address, "announcement", isPeer, now)) {
      this.#counters.add("heard-not-told");
      return;
    }
    if (this.#lastReported.size >= MAX_REMEMBERED) this.#lastReported = new Map();
    this.#lastReported.set(key, { mac: entry.mac, atMs: now });
    this.#entries.push(entry);
  }

  /** Returns and clears the announcements of this loop iteration. Bounded by its frames and by the rate limit. */
  take(): readonly Announcement[] {
    const entries = this.#entries;
    if (entries.length > 0) this.#entries = [];
    return entries;
  }
}
