/**
 * A controller work queue with the semantics of client-go's util/workqueue. A key is waiting (dirty), being processed,
 * or neither. A key that is added while it is being processed is processed again afterwards, so no key runs twice at
 * once and no update is lost. The queue also supports delayed adds and per-key back-off. Namespaces are served
 * round-robin, so a namespace with thousands of constantly changing objects barely delays the others.
 *
 * The queue is deterministic, because time and randomness are parameters. It is mutable, so that a burst of thousands
 * of keys does not copy them all on every step.
 */
import { type Backoff, jitteredBackoffMs } from "../rate/backoff.ts";

/**
 * The first retry is quick, because most failures are conflicts. Later retries are slow, because a persistent failure
 * needs a user to act.
 */
const DEFAULT_BACKOFF: Backoff = { minMs: 20, maxMs: 30_000 };

interface DequeuedKey {
  readonly key: string;
  /** How long the key waited after it was due. */
  readonly waitedMs: number;
}

interface QueueSnapshot {
  readonly waiting: readonly string[];
  readonly processing: readonly string[];
  readonly delayed: readonly (readonly [key: string, atMs: number])[];
  readonly failures: readonly (readonly [key: string, count: number])[];
}

interface NamespaceQueue {
  /** In order of arrival. */
  readonly keys: Set<string>;
  /**
   * An iterator over `keys` that is kept between dequeues, and also yields keys added later. Creating one for each
   * dequeue would be slow, because it would have to skip the slots of all the keys deleted so far.
   */
  readonly iterator: Iterator<string>;
}

/**
 * Returns `kind:namespace` for a key of the form `kind:namespace/name`. Returns "" for a key without a namespace, so
 * all such keys share one queue.
 */
function namespacePrefix(key: string): string {
  return key.slice(0, Math.max(0, key.lastIndexOf("/")));
}

/** All maps are bounded by the number of keys: those of objects in the informers, and of recently deleted objects. */
export class WorkQueue {
  readonly #backoff: Backoff;
  /**
   * Maps each waiting key to its arrival time. A key added while it is being processed is here, but not yet in a
   * namespace queue.
   */
  readonly #dirty = new Map<string, number>();
  /** In round-robin order: the first entry is served next. */
  readonly #namespaceQueues = new Map<string, NamespaceQueue>();
  readonly #processing = new Set<string>();
  readonly #delayed = new Map<string, number>();
  /** When the earliest delayed key is due; Infinity if no key is delayed. */
  #nextDelayedMs = Number.POSITIVE_INFINITY;
  readonly #failures = new Map<string, number>();

  constructor(backoff: Backoff = DEFAULT_BACKOFF) {
    this.#backoff = backoff;
  }

  /** The number of keys waiting for a worker, excluding delayed keys. */
  get depth(): number {
    return this.#dirty.size;
  }

  /** Queues the key for the next free worker, even if it is in a back-off. */
  add(key: string, now: number): void {
    if (this.#dirty.has(key)) return;
    this.#dirty.set(key, now);
    if (!this.#processing.has(key)) this.#enqueue(key);
  }

  /** Queues the key after a delay. If it is already delayed, the earlier time wins. */
  addAfter(key: string, delayMs: number, now: number): void {
    const dueMs = now + Math.max(0, delayMs);
    if (dueMs <= now) {
      this.add(key, now);
      return;
    }
    this.#delayed.set(key, Math.min(dueMs, this.#delayed.get(key) ?? dueMs));
    this.#nextDelayedMs = Math.min(this.#nextDelayedMs, dueMs);
  }

  /**
   * Returns the next key, which counts as being processed until `finish` is called. Returns undefined if no key is
   * waiting.
   */
  dequeue(now: number): DequeuedKey | undefined {
    this.#enqueueDueKeys(now);
    const [name, queue] = this.#namespaceQueues.entries().next().value ?? [];
    const key = queue?.iterator.next().value;
    if (name === undefined || queue === undefined || key === undefined) return undefined;
    queue.keys.delete(key);
    this.#namespaceQueues.delete(name);
    if (queue.keys.size > 0) this.#namespaceQueues.set(name, queue);
    const since = this.#dirty.get(key) ?? now;
    this.#dirty.delete(key);
    this.#processing.add(key);
    return { key, waitedMs: Math.max(0, now - since) };
  }

  /** Ends the processing of a key. If it was added in the meantime, it is queued again. */
  finish(key: string): void {
    if (this.#processing.delete(key) && this.#dirty.has(key)) this.#enqueue(key);
  }

  /**
   * Queues a failed key after its back-off, or after `minDelayMs` if that is longer. Returns the delay.
   */
  retry(key: string, now: number, random: number, minDelayMs = 0): number {
    const failures = this.#failures.get(key) ?? 0;
    this.#failures.set(key, failures + 1);
    const delayMs = Math.max(jitteredBackoffMs(this.#backoff, failures, random), minDelayMs);
    this.addAfter(key, delayMs, now);
    return delayMs;
  }

  /** Resets the key's back-off, after a success or a failure that is not retried. */
  forget(key: string): void {
    this.#failures.delete(key);
  }

  /** Returns when the next delayed key is due, or undefined if there is none. */
  wakeAt(): number | undefined {
    return Number.isFinite(this.#nextDelayedMs) ? this.#nextDelayedMs : undefined;
  }

  snapshot(): QueueSnapshot {
    return {
      waiting: [...this.#dirty.keys()],
      processing: [...this.#processing].sort(),
      delayed: [...this.#delayed].sort(([left], [right]) => (left < right ? -1 : 1)),
      failures: [...this.#failures].sort(([left], [right]) => (left < right ? -1 : 1)),
    };
  }

  #enqueue(key: string): void {
    const name = namespacePrefix(key);
    const queue = this.#namespaceQueues.get(name);
    if (queue !== undefined) {
      queue.keys.add(key);
      return;
    }
    const keys = new Set([key]);
    this.#namespaceQueues.set(name, { keys, iterator: keys.values() });
  }

  /** Queues the delayed keys that are due, earliest first. */
  #enqueueDueKeys(now: number): void {
    if (now < this.#nextDelayedMs) return;
    const due = [...this.#delayed].filter(([, dueMs]) => dueMs <= now).sort(([, left], [, right]) => left - right);
    for (const [key, dueMs] of due) {
      this.#delayed.delete(key);
      this.add(key, dueMs);
    }
    this.#nextDelayedMs = this.#delayed
      .values()
      .reduce((earliest, dueMs) => Math.min(earliest, dueMs), Number.POSITIVE_INFINITY);
  }
}
