/**
 * Keeps a minimum interval between writes of the same object. Times are monotonic milliseconds. The caller bounds the
 * number of keys, by forgetting those of deleted objects.
 */
export class WriteThrottle {
  readonly #minIntervalMs: number;
  readonly #lastWriteMs = new Map<string, number>();

  constructor(minIntervalMs: number) {
    this.#minIntervalMs = minIntervalMs;
  }

  /** How long the next write must wait, or 0 if it may be sent now. `intervalMs` can lengthen the minimum interval. */
  waitMs(key: string, now: number, intervalMs = 0): number {
    const lastWriteMs = this.#lastWriteMs.get(key) ?? Number.NEGATIVE_INFINITY;
    return Math.max(0, lastWriteMs + Math.max(intervalMs, this.#minIntervalMs) - now);
  }

  recordWrite(key: string, now: number): void {
    this.#lastWriteMs.set(key, now);
  }

  hasWritten(key: string): boolean {
    return this.#lastWriteMs.has(key);
  }

  forget(key: string): void {
    this.#lastWriteMs.delete(key);
  }

  /** Forgets the keys that were last written at or before this time. */
  forgetUpTo(timeMs: number): void {
    for (const [key, writtenMs] of this.#lastWriteMs) if (writtenMs <= timeMs) this.#lastWriteMs.delete(key);
  }

  clear(): void {
    this.#lastWriteMs.clear();
  }
}
