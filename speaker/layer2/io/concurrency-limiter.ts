/**
 * The limit on concurrent API calls that read or write holder records. When a node dies, the other speakers make such
 * calls for hundreds of addresses. Those calls must not delay a speaker's renewals of its own Lease.
 */
export const CONCURRENT_RECORD_CALLS_MAX = 32;

/** Runs at most `max` calls at a time, and queues the rest in order. */
export class ConcurrencyLimiter {
  readonly #max: number;
  #running = 0;
  /**
   * The queued calls by key, in arrival order. A key names an operation and its object, such as a read of one
   * VirtualIP, so the queue holds at most one call for each.
   */
  readonly #waiting = new Map<string, () => Promise<unknown>>();

  constructor(max: number) {
    this.#max = max;
  }

  /**
   * Queues a call, which must not reject: the caller handles its own errors. A queued call with the same key is out of
   * date, so the new one replaces it and takes its position. A call that is already running is not affected.
   */
  run(key: string, call: () => Promise<unknown>): void {
    this.#waiting.set(key, call);
    this.#startNext();
  }

  #startNext(): void {
    if (this.#running >= this.#max) return;
    const [first] = this.#waiting;
    if (first === undefined) return;
    const [key, call] = first;
    this.#waiting.delete(key);
    this.#running += 1;
    call().finally(() => {
      this.#running -= 1;
      this.#startNext();
    });
  }
}
