/**
 * The queue of "pending" Services. A Service is pending if it has no address, or lacks a particular address or IP
 * family that it requests. When an address becomes free, the queue "wakes" Services: it returns them to the caller for
 * another reconcile. It wakes the oldest first and takes the namespaces in turn, so that thousands of pending Services
 * in one namespace cannot starve the others.
 *
 * Waking all of them would cost thousands of reconciles per address. Once one Service makes no progress, those with an
 * identical request are therefore skipped. Their condition messages may then be out of date until a change to a pool or
 * a namespace's labels reconciles them all.
 *
 * The queue can be large, so it is mutated in place. It uses no clock: the same calls give the same results.
 */
import { addToIndex, type NameIndex, removeFromIndex } from "../../lib/collections/name-index.ts";

interface PendingService {
  /** `namespace/name`. */
  readonly key: string;
  /** The creationTimestamp. RFC 3339 timestamps in the same time zone sort as strings. */
  readonly createdAt: string;
  /**
   * Services with the same fingerprint get an address, or fail to, for the same reasons. "" matches no other Service.
   */
  readonly requestFingerprint: string;
  /** The specific addresses that the Service requests, as VirtualIP names. */
  readonly requestedVips: readonly string[];
}

/** How many Services are woken at once. Each one that is reconciled wakes one more. */
const WAKE_BATCH_SIZE = 16;

/** All collections are bounded by the number of Services. */
export class PendingQueue {
  readonly #byKey = new Map<string, PendingService>();
  /** Each list is sorted by `sortKeyOf`. */
  readonly #byNamespace = new Map<string, PendingService[]>();
  /** Fingerprints for which a reconcile has made no progress since an address last became free. */
  readonly #failedFingerprints = new Set<string>();
  readonly #woken = new Set<string>();
  /** The keys of the Services that request each address, by VirtualIP name. */
  readonly #requesters: NameIndex = new Map();
  /**
   * One cursor for each namespace that may have more Services to wake, in the order of their turns. A cursor marks the
   * last Service that was woken in its namespace.
   */
  #cursors: readonly NamespaceCursor[] = [];

  get size(): number {
    return this.#byKey.size;
  }

  clear(): void {
    this.#byKey.clear();
    this.#byNamespace.clear();
    this.#cursors = [];
    this.#failedFingerprints.clear();
    this.#woken.clear();
    this.#requesters.clear();
  }

  /**
   * Adds or updates a Service, or removes it if `pending` is undefined. Returns the VirtualIP names that it starts or
   * stops requesting.
   */
  update(key: string, pending: PendingService | undefined): readonly string[] {
    const before = this.#byKey.get(key)?.requestedVips ?? [];
    const current = pending?.requestedVips ?? [];
    if (pending === undefined) this.remove(key);
    else this.add(pending);
    return [...before, ...current].filter((name) => before.includes(name) !== current.includes(name));
  }

  /** Whether the Service is pending and requests a specific address. */
  requestsAddress(key: string): boolean {
    return (this.#byKey.get(key)?.requestedVips.length ?? 0) > 0;
  }

  /** Adds the Service or updates its request. */
  add(pending: PendingService): void {
    const before = this.#byKey.get(pending.key);
    const isSame = before?.createdAt === pending.createdAt && before.requestFingerprint === pending.requestFingerprint;
    if (isSame && before.requestedVips.join() === pending.requestedVips.join()) return;
    this.remove(pending.key);
    this.#byKey.set(pending.key, pending);
    for (const name of pending.requestedVips) addToIndex(this.#requesters, name, pending.key);
    const namespace = namespaceOf(pending);
    const queue = this.#byNamespace.get(namespace) ?? [];
    this.#byNamespace.set(namespace, queue);
    queue.splice(upperBound(queue, sortKeyOf(pending)), 0, pending);
  }

  /** Call it when the Service's request is satisfied or the Service is gone. */
  remove(key: string): void {
    const before = this.#byKey.get(key);
    if (before === undefined) return;
    this.#byKey.delete(key);
    for (const name of before.requestedVips) removeFromIndex(this.#requesters, name, key);
    const queue = this.#byNamespace.get(namespaceOf(before)) ?? [];
    queue.splice(upperBound(queue, sortKeyOf(before)) - 1, 1);
    if (queue.length === 0) this.#byNamespace.delete(namespaceOf(before));
  }

  /**
   * All pending Services, oldest first. Used when pools or namespace labels change, which can affect every one of them.
   */
  all(): readonly string[] {
    const all = [...this.#byNamespace.values()].flat();
    return all.sort(byAge).map(({ key }) => key);
  }

  /** The Services that request this VirtualIP's address. Their condition messages name the Service that has it. */
  requestersOf(name: string): readonly string[] {
    return [...(this.#requesters.get(name) ?? [])];
  }

  /**
   * Call it when an address becomes free. Returns the first batch of Services to reconcile. `onReconciled` then returns
   * the rest one by one.
   */
  wake(): readonly string[] {
    this.#failedFingerprints.clear();
    this.#woken.clear();
    const first = [...this.#byNamespace.values()].flatMap(([oldest]) => oldest ?? []).sort(byAge);
    this.#cursors = first.map((oldest) => ({ namespace: namespaceOf(oldest), lastSortKey: "" }));
    return this.#wakeNext(WAKE_BATCH_SIZE);
  }

  /**
   * Call it on every reconcile of a Service. `madeNoProgress` means that the Service is still pending and the reconcile
   * found nothing to write to the API server. Returns the Services to wake next.
   */
  onReconciled(key: string, madeNoProgress: boolean): readonly string[] {
    const requestFingerprint = this.#byKey.get(key)?.requestFingerprint ?? "";
    if (madeNoProgress && requestFingerprint !== "") this.#failedFingerprints.add(requestFingerprint);
    return this.#woken.delete(key) ? this.#wakeNext(1) : [];
  }

  #wakeNext(count: number): readonly string[] {
    const keys: string[] = [];
    const cursors = [...this.#cursors];
    while (keys.length < count) {
      const cursor = cursors.shift();
      if (cursor === undefined) break;
      const pending = this.#nextInNamespace(cursor);
      if (pending === undefined) continue;
      this.#woken.add(pending.key);
      keys.push(pending.key);
      cursors.push({ ...cursor, lastSortKey: sortKeyOf(pending) });
    }
    this.#cursors = cursors;
    return keys;
  }

  #nextInNamespace({ namespace, lastSortKey }: NamespaceCursor): PendingService | undefined {
    const queue = this.#byNamespace.get(namespace) ?? [];
    for (let index = upperBound(queue, lastSortKey); index < queue.length; index++) {
      const pending = queue[index];
      if (pending !== undefined && !this.#failedFingerprints.has(pending.requestFingerprint)) return pending;
    }
    return undefined;
  }
}

interface NamespaceCursor {
  readonly namespace: string;
  readonly lastSortKey: string;
}

/** The index of the first entry that sorts after `sortKey`. */
function upperBound(queue: readonly PendingService[], sortKey: string): number {
  let low = 0;
  let high = queue.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    const pending = queue[middle];
    if (pending !== undefined && sortKeyOf(pending) <= sortKey) low = middle + 1;
    else high = middle;
  }
  return low;
}

function sortKeyOf({ createdAt, key }: PendingService): string {
  return `${createdAt} ${key}`;
}

function byAge(left: PendingService, right: PendingService): number {
  return sortKeyOf(left) < sortKeyOf(right) ? -1 : 1;
}

function namespaceOf({ key }: PendingService): string {
  return key.slice(0, key.indexOf("/"));
}
