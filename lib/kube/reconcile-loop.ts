/** Runs a reconcile function on the keys of a work queue, with bounded concurrency. */

import type { Backoff } from "../rate/backoff.ts";
import type { Clock } from "../runtime/clock.ts";
import { assertNever, BerthError } from "../runtime/errors.ts";
import type { Logger } from "../runtime/log.ts";
import { counter, gauge, histogram } from "../runtime/metrics.ts";
import type { Random } from "../runtime/random.ts";
import { type Scheduler, systemScheduler, WakeTimer } from "../runtime/scheduler.ts";
import { retryAfterMsOf } from "./errors.ts";
import { WorkQueue } from "./workqueue.ts";

/** The result of reconciling one key. */
export type Outcome =
  | { readonly type: "done" }
  /** Succeeded, but reconcile again after this delay. */
  | { readonly type: "requeue"; readonly afterMs: number }
  /** Failed, so retry after the key's back-off. An exception from the reconcile function is treated the same way. */
  | { readonly type: "retry"; readonly error: BerthError }
  /** Failed in a way that only a change to the object can fix. It is not retried until the key is added again. */
  | { readonly type: "terminal"; readonly error: BerthError };

export const DONE: Outcome = { type: "done" };

export interface LoopOptions {
  /** The queue's name in logs and metrics, such as "service" or "pool". */
  readonly name: string;
  /** How many keys may be worked on at once. */
  readonly concurrency: number;
  /** Reconciles one key from the current state of the caches. It does not know which event triggered it. */
  readonly reconcile: (key: string) => Promise<Outcome>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly backoff?: Backoff;
  readonly scheduler?: Scheduler;
}

export interface Loop {
  add(key: string): void;
  addAfter(key: string, delayMs: number): void;
  /** Keys can be added earlier, but nothing runs until this is called. */
  start(): void;
  /** Starts no further keys, and resolves when those in progress have finished. */
  stop(): Promise<void>;
  /** The number of keys waiting or in progress, excluding delayed keys. */
  readonly size: number;
}

const outcomeCounter = counter("berth_reconcile_total", "Reconciles, by work queue and outcome.", ["queue", "outcome"]);
const reconcileDuration = histogram("berth_reconcile_seconds", "Duration of one reconcile.", ["queue"]);
const queueWaitDuration = histogram(
  "berth_queue_wait_seconds",
  "Time from when a reconcile was due until it started.",
  ["queue"],
);
const depthGauge = gauge("berth_queue_depth", "Reconciles waiting for a worker.", ["queue"]);

export function createLoop(options: LoopOptions): Loop {
  return new ReconcileLoop(options);
}

class ReconcileLoop implements Loop {
  readonly #options: LoopOptions;
  readonly #queue: WorkQueue;
  readonly #log: Logger;
  readonly #wakeTimer: WakeTimer;
  #state: "new" | "running" | "stopped" = "new";
  #active = 0;
  /**
   * The last value written to the gauge, or -1 before the first. `#dispatch` runs several times per key, so it writes
   * the gauge only when the depth has changed.
   */
  #reportedDepth = -1;
  #onDrained: (() => void) | undefined;

  constructor(options: LoopOptions) {
    this.#options = options;
    this.#queue = new WorkQueue(options.backoff);
    this.#log = options.log.child({ queue: options.name });
    this.#wakeTimer = new WakeTimer(options.scheduler ?? systemScheduler, () => this.#dispatch());
  }

  get size(): number {
    return this.#queue.depth + this.#active;
  }

  add(key: string): void {
    this.#queue.add(key, this.#now());
    this.#dispatch();
  }

  addAfter(key: string, delayMs: number): void {
    this.#queue.addAfter(key, delayMs, this.#now());
    this.#dispatch();
  }

  start(): void {
    if (this.#state !== "new") return;
    this.#state = "running";
    this.#dispatch();
  }

  stop(): Promise<void> {
    this.#state = "stopped";
    this.#wakeTimer.clear();
    if (this.#active === 0) return Promise.resolve();
    const { promise, resolve } = Promise.withResolvers<void>();
    const previous = this.#onDrained;
    this.#onDrained = () => {
      previous?.();
      resolve();
    };
    return promise;
  }

  #now(): number {
    return this.#options.clock.monotonicMs();
  }

  /** Starts waiting keys up to the concurrency limit, and sets the timer for the next delayed key. */
  #dispatch(): void {
    if (this.#state !== "running") return;
    while (this.#active < this.#options.concurrency) {
      const dequeued = this.#queue.dequeue(this.#now());
      if (dequeued === undefined) break;
      this.#active++;
      queueWaitDuration.observe({ queue: this.#options.name }, dequeued.waitedMs / 1000);
      void this.#run(dequeued.key);
    }
    if (this.#queue.depth !== this.#reportedDepth) {
      this.#reportedDepth = this.#queue.depth;
      depthGauge.set({ queue: this.#options.name }, this.#reportedDepth);
    }
    const isFull = this.#active >= this.#options.concurrency;
    this.#wakeTimer.set(isFull ? undefined : this.#queue.wakeAt(), this.#now());
  }

  async #run(key: string): Promise<void> {
    const started = this.#now();
    let outcome: Outcome;
    try {
      outcome = await this.#options.reconcile(key);
    } catch (thrown) {
      outcome = { type: "retry", error: BerthError.from(thrown) };
    }
    reconcileDuration.observe({ queue: this.#options.name }, (this.#now() - started) / 1000);
    outcomeCounter.inc({ queue: this.#options.name, outcome: outcome.type });
    this.#handleOutcome(key, outcome);
    this.#queue.finish(key);
    this.#active--;
    if (this.#active === 0) this.#onDrained?.();
    this.#dispatch();
  }

  #handleOutcome(key: string, outcome: Outcome): void {
    switch (outcome.type) {
      case "done":
        this.#queue.forget(key);
        return;
      case "requeue":
        this.#queue.forget(key);
        this.#queue.addAfter(key, outcome.afterMs, this.#now());
        return;
      case "retry": {
        const { error } = outcome;
        const minDelayMs = retryAfterMsOf(error) ?? 0;
        const delayMs = this.#queue.retry(key, this.#now(), this.#options.random(), minDelayMs);
        // Conflicts are normal when two writers update the same object.
        const level = error.code === "conflict" ? "debug" : "warn";
        this.#log[level]({ key, error, delayMs: Math.round(delayMs) }, "Reconcile failed, retrying");
        return;
      }
      case "terminal":
        this.#queue.forget(key);
        this.#log.error({ key, error: outcome.error }, "Reconcile failed, not retrying until the object changes");
        return;
      default:
        assertNever(outcome);
    }
  }
}
