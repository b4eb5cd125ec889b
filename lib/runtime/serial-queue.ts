/**
 * Handles the inputs of a state machine strictly one after another. An input that arrives from a callback while another
 * input's effects are running is queued, so that no step starts from a state that a running step is about to replace.
 */
export class SerialQueue<Input> {
  readonly #handle: (input: Input) => void;
  /** Bounded by the number of callbacks that the current input's effects trigger. */
  readonly #waiting: Input[] = [];
  #running = false;

  constructor(handle: (input: Input) => void) {
    this.#handle = handle;
  }

  /**
   * Handles the input now, or after the inputs ahead of it. An exception from `handle` propagates to the caller, and
   * the remaining inputs wait for the next call.
   */
  enqueue(input: Input): void {
    this.#waiting.push(input);
    if (this.#running) return;
    this.#running = true;
    try {
      for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) this.#handle(next);
    } finally {
      this.#running = false;
    }
  }
}
