/**
 * Handles the inputs of a state machine strictly one after another. Handling an input can trigger a callback that
 * submits another input. That input is queued until the first is finished, so the handler is never re-entered while it
 * is updating the state.
 */
export class SerialQueue<Input> {
  readonly #handle: (input: Input) => void;
  /** Bounded by the number of callbacks that handling the current input triggers. */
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
