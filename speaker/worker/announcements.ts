/** Announcements by others of addresses that this node does not answer for: whoever is next in line waits for nobody twice. */
import type { Counters } from "../frames/counters.ts";
import type { Announcement } from "../frames/messages.ts";
import { ANNOUNCED_LIMITS, ReportLimiter } from "./hearing-limit.ts";

/** Who announced an address last, and does so again within this time, says nothing new. */
const DEDUPLICATE_MS = 1_000;
/** Addresses remembered; a segment with more of them within a second is under attack, and then repeats are told until the limit. */
const MAX_REMEMBERED = 16_384;

export class ObservedAnnouncements {
  readonly #counters: Counters;
  readonly #limiter = new ReportLimiter(ANNOUNCED_LIMITS);
  /** BOUNDED by REMEMBERED_MAX. */
  #lastReported = new Map<string, { readonly mac: string; readonly atMs: number }>();
  #entries: Announcement[] = [];

  constructor(counters: Counters) {
    this.#counters = counters;
  }

  add(entry: Announcement, isPeer: boolean, now: number): void {
    const key = `${entry.interface} ${entry.address}`;
    const last = this.#lastReported.get(key);
    // Not so where another one has announced in between: who was heard last is believed, and of two that begin at once only one goes on.
    if (last !== undefined && last.mac === entry.mac && now - last.atMs < DEDUPLICATE_MS) return;
    if (!this.#limiter.tryAcquire(entry.address, "announcement", isPeer, now)) {
      this.#counters.add("heard-not-told");
      return;
    }
    if (this.#lastReported.size >= MAX_REMEMBERED) this.#lastReported = new Map();
    this.#lastReported.set(key, { mac: entry.mac, atMs: now });
    this.#entries.push(entry);
  }

  /** Those of this turn. BOUNDED by the frames of one turn, and by the limit. */
  take(): readonly Announcement[] {
    const entries = this.#entries;
    if (entries.length > 0) this.#entries = [];
    return entries;
  }
}
