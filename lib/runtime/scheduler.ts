import { histogram } from "./metrics.ts";

/** Timers as the shells see them; a test gives one that it moves by hand. */
export interface Scheduler {
  /** Runs once after so many milliseconds; the returned function cancels, and does nothing afterwards. */
  after(delayMs: number, run: () => void): () => void;
}

/** Longer delays overflow Node's timers and would fire at once. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/** By the timers that run anyway, for the Leases at least: one of its own would keep an idle process awake. A stall between two goes unseen. */
const eventLoopLag = histogram("berth_process_event_loop_lag_seconds", "Delay of timers on the main thread.");

export const systemScheduler: Scheduler = {
  after(delayMs, run) {
    const waitMs = Math.min(Math.max(0, Math.ceil(delayMs)), MAX_DELAY_MS);
    const dueMs = performance.now() + waitMs;
    const timer = setTimeout(() => {
      const lateMs = performance.now() - dueMs;
      eventLoopLag.observe({}, lateMs > 0 ? lateMs / 1_000 : 0);
      run();
    }, waitMs);
    return () => clearTimeout(timer);
  },
};

/** One wake-up at a time: the shell of a machine tells it the `wakeAt` of each step. */
export class Alarm {
  readonly #scheduler: Scheduler;
  readonly #run: () => void;
  #dueMs: number | undefined;
  #cancel: () => void = () => {};

  constructor(scheduler: Scheduler, run: () => void) {
    this.#scheduler = scheduler;
    this.#run = run;
  }

  /**
   * Wakes at `wakeAt`, or somewhat before: an earlier wake-up that is already set stays, since a machine that is woken
   * too early does nothing and says again when it wants to be. That saves a timer for each event of a watch.
   */
  set(wakeAt: number | undefined, now: number): void {
    if (wakeAt !== undefined && this.#dueMs !== undefined && this.#dueMs <= wakeAt) return;
    this.clear();
    if (wakeAt === undefined) return;
    this.#dueMs = wakeAt;
    this.#cancel = this.#scheduler.after(wakeAt - now, () => {
      this.#dueMs = undefined;
      this.#run();
    });
  }

  clear(): void {
    this.#cancel();
    this.#cancel = () => {};
    this.#dueMs = undefined;
  }
}
