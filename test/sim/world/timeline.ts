/** A scheduled event. Events run in time order, and in scheduling order if their times are equal. */
interface Entry {
  readonly at: number;
  readonly order: number;
  readonly run: () => void;
  /**
   * The event cannot by itself change which node announces or what a record says, so the full invariant check is
   * skipped.
   */
  readonly isQuiet: boolean;
}

/** Time as a process sees it. */
export interface Time {
  readonly now: number;
  after(delayMs: number, run: () => void): void;
  afterQuiet(delayMs: number, run: () => void): void;
}

/** The clocks of one machine. The monotonic clock runs slightly fast or slow, and the wall clock can jump. */
export interface Clocks {
  /** Milliseconds of this clock per simulated millisecond. */
  readonly rate: number;
  readonly offsetMs: number;
  /** How far the wall clock was set ahead. */
  wallJumpMs: number;
}

/** The wall clocks of the simulation start on 2026-01-01. */
const EPOCH_MS = Date.UTC(2026, 0, 1);

/** The time on one machine. Pausing the whole machine leaves no gap in it. */
export class MachineTime implements Time {
  readonly #timeline: Time;
  readonly #clocks: Clocks;
  #missedMs = 0;

  constructor(timeline: Time, clocks: Clocks) {
    this.#timeline = timeline;
    this.#clocks = clocks;
  }

  get now(): number {
    return this.#clocks.offsetMs + (this.#timeline.now - this.#missedMs) * this.#clocks.rate;
  }

  /** The machine's wall clock, formatted for the API server. */
  get wallText(): string {
    return new Date(Math.round(EPOCH_MS + this.now - this.#clocks.offsetMs + this.#clocks.wallJumpMs)).toISOString();
  }

  /** Removes a pause of `ms`, measured by this clock, from the machine's time. */
  skip(ms: number): void {
    this.#missedMs += ms / this.#clocks.rate;
  }

  after(delayMs: number, run: () => void): void {
    this.#timeline.after(delayMs / this.#clocks.rate, run);
  }

  afterQuiet(delayMs: number, run: () => void): void {
    this.#timeline.afterQuiet(delayMs / this.#clocks.rate, run);
  }
}

const NOTHING = (): void => {};

export class Timeline implements Time {
  now = 0;
  #order = 0;
  /** A binary heap by (at, order). */
  readonly #heap: Entry[] = [];

  after(delayMs: number, run: () => void): void {
    this.#push({ at: this.now + Math.max(0, delayMs), order: this.#order++, run, isQuiet: false });
  }

  /** Like `after`, for frequent small events such as probes and replies, which skip the full invariant check. */
  afterQuiet(delayMs: number, run: () => void): void {
    this.atQuiet(this.now + delayMs, run);
  }

  atQuiet(atMs: number, run: () => void): void {
    this.#push({ at: Math.max(this.now, atMs), order: this.#order++, run, isQuiet: true });
  }

  /**
   * Runs all events up to and including `until`, calling `checkQuiet` after quiet ones and `check` after the rest.
   * Returns the number of events.
   */
  runUntil(until: number, check: () => void = NOTHING, checkQuiet: () => void = NOTHING): number {
    let count = 0;
    for (let next = this.#heap[0]; next !== undefined && next.at <= until; next = this.#heap[0]) {
      this.#pop();
      this.now = next.at;
      next.run();
      if (next.isQuiet) checkQuiet();
      else check();
      count += 1;
    }
    this.now = until;
    return count;
  }

  #push(entry: Entry): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(entry);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!isEarlier(entry, heap[parent] as Entry)) break;
      heap[at] = heap[parent] as Entry;
      at = parent;
    }
    heap[at] = entry;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      if (child + 1 < heap.length && isEarlier(heap[child + 1] as Entry, heap[child] as Entry)) child += 1;
      if (!isEarlier(heap[child] as Entry, last)) break;
      heap[at] = heap[child] as Entry;
      at = child;
    }
    heap[at] = last;
  }
}

function isEarlier(left: Entry, right: Entry): boolean {
  return left.at < right.at || (left.at === right.at && left.order < right.order);
}
