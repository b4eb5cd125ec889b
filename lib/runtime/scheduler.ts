import { histogram } from "./metrics.ts";

/** An abstraction of timers. Tests supply one that they advance manually. */
export interface Scheduler {
  /**
   * Runs the callback once after the delay. The returned function cancels it, and does nothing if it has already run.
   */
  after(delayMs: number, run: () => void): () => void;
}

/** Longer delays overflow Node's timers and would fire at once. */
const MAX_DELAY_MS = 2 ** 31 - 1;

/**
 * How late timers fire. This is measured on the timers that the program sets anyway, such as those for Lease renewal,
 * because a dedicated timer would keep waking an idle process. A stall during which no timer is due is not detected.
 */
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

/**
 * The single timer of a state machine. After each input, a machine returns `wakeAt`, the monotonic time at which it
 * next needs to run (undefined for never), and its caller passes that to `set`.
 */
export class WakeTimer {
  readonly #scheduler: Scheduler;
  readonly #run: () => void;
  #dueMs: number | undefined;
  #cancel: () => void = () => {};

  constructor(scheduler: Scheduler, run: () => void) {
    this.#scheduler = scheduler;
    this.#run = run;
  }

  /**
   * Fires at `wakeAt` or earlier. An earlier timer that is already set is kept, because a state machine that is woken
   * too early does nothing and returns its `wakeAt` again. This avoids resetting the timer for every watch event.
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
