import type { Logger } from "../../../lib/runtime/log.ts";
import { initialDropLog, stepDropLog } from "../responder/drops.ts";
import type { FromWorker } from "../worker/messages.ts";

/**
 * Logs invalid ARP and NDP frames that the speaker (Berth's per-node process) dropped, at most once a minute. The log
 * line has the count and the last sender's MAC for each drop reason.
 */
export class DropLog {
  readonly #log: Logger;
  #state = initialDropLog;

  constructor(log: Logger) {
    this.#log = log;
  }

  /** Takes a report of frame counters from the worker thread that receives the frames. */
  update({ counters, senders }: Extract<FromWorker, { type: "counters" }>, nowMs: number): void {
    // `line` has the counts to log by drop reason. It is undefined if there is nothing to log yet.
    const { state, line } = stepDropLog(this.#state, counters, nowMs);
    this.#state = state;
    if (line === undefined) return;
    const lastSender = Object.fromEntries(Object.entries(senders).filter(([reason]) => reason in line));
    this.#log.warn({ frames: line, lastSender }, "Dropped invalid frames");
  }
}
