const MAIN = 0;
const WORKER = 1;

/**
 * When the main thread and the worker last ran, in milliseconds of CLOCK_BOOTTIME. The times are in shared memory,
 * because a message would wake the other thread. Each has one writer, and on x64 and arm64 an aligned 64-bit access is
 * atomic.
 */
export class AliveTimes {
  readonly buffer: SharedArrayBuffer;
  readonly #times: Float64Array;

  /** The second thread passes the first one's `buffer`. */
  constructor(buffer = new SharedArrayBuffer(2 * Float64Array.BYTES_PER_ELEMENT)) {
    this.buffer = buffer;
    this.#times = new Float64Array(buffer);
  }

  /** Set once a second. The worker stops replying to ARP and NDP if it is 3 s old and no message has arrived since. */
  get mainAt(): number {
    return this.#times[MAIN] as number;
  }

  set mainAt(now: number) {
    this.#times[MAIN] = now;
  }

  /** Set once a second by the worker's loop, for the main thread's watchdog. 0 until then. */
  get workerAt(): number {
    return this.#times[WORKER] as number;
  }

  set workerAt(now: number) {
    this.#times[WORKER] = now;
  }
}
