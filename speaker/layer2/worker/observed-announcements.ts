/**
 * Collects other hosts' announcements of addresses that this node does not hold. They show a standby node that another
 * node has already taken an address over.
 */
import type { Counters } from "../frames/counters.ts";
import type { Announcement } from "../frames/messages.ts";
import { ANNOUNCED_LIMITS, ReportLimiter } from "./report-limiter.ts";

/** A repeated announcement from the same MAC within this time is not reported again. */
const DEDUPLICATE_MS = 1_000;
/**
 * A segment with more announced addresses than this in a second is under attack. Repeats are then reported, up to the
 * rate limit.
 */
const MAX_REMEMBERED = 16_384;

export class ObservedAnnouncements {
  readonly #counters: Counters;
  readonly #limiter = new ReportLimiter(ANNOUNCED_LIMITS);
  /** Bounded by MAX_REMEMBERED. */
  #lastReported = new Map<string, { readonly mac: string; readonly atMs: number }>();
  #entries: Announcement[] = [];

  constructor(counters: Counters) {
    this.#counters = counters;
  }

  add(entry: Announcement, isPeer: boolean, now: number): void {
    const key = `${entry.interface} ${entry.address}`;
    const last = this.#lastReported.get(key);
    // A repeat is reported if another MAC announced in between. The latest announcer is taken to be the holder, and if
    // two nodes start at once only one continues.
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
