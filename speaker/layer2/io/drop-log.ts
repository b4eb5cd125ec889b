import type { Logger } from "../../../lib/runtime/log.ts";
import { isMalformed } from "../responder/drops.ts";
import type { FromWorker } from "../worker/messages.ts";

/** At most one line is logged in this interval, however many frames are dropped. */
export const LOG_INTERVAL_MS = 60_000;
/**
 * Frames that the kernel dropped because a receive queue was full. They are not malformed, but are logged too, since
 * this should never happen.
 */
const OVERFLOW = "receive-dropped";

/** Logs the invalid frames that the worker dropped, with the count and the last sender's MAC for each reason. */
export class DropLog {
  readonly #log: Logger;
  #loggedMs = Number.NEGATIVE_INFINITY;
  /** The worker's running totals when the last line was logged. Bounded by the fixed list of reasons. */
  #loggedTotals: Readonly<Record<string, number>> = {};

  constructor(log: Logger) {
    this.#log = log;
  }

  /** Logs a line if a count has increased and the last line is old enough. */
  update({ counters, senders }: Extract<FromWorker, { type: "counters" }>, nowMs: number): void {
    if (nowMs - this.#loggedMs < LOG_INTERVAL_MS) return;
    const totals = Object.entries(counters).filter(([reason]) => isMalformed(reason) || reason === OVERFLOW);
    const increases = totals
      .map(([reason, total]) => [reason, total - (this.#loggedTotals[reason] ?? 0)] as const)
      .filter(([, increase]) => increase > 0);
    if (increases.length === 0) return;
    this.#loggedMs = nowMs;
    this.#loggedTotals = Object.fromEntries(totals);
    const frames = Object.fromEntries(increases);
    const lastSender = Object.fromEntries(Object.entries(senders).filter(([reason]) => reason in frames));
    this.#log.warn({ frames, lastSender }, "Dropped invalid frames");
  }
}
