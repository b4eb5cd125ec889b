/**
 * Services that lack an address or a part of their request. When an address becomes free the oldest is woken first, then the oldest of
 * each other namespace, and so on in turn: thousands that wait in one keep nobody else from it. Not all of them are woken, or one
 * address would cost thousands of passes: of those that ask for the very same, one that looks in vain stands for the rest. What these are told may
 * be older than what it is told, until the rules change. It is changed in place, since thousands may wait, but it knows no clock: same calls,
 * same answers.
 */
import { addToIndex, type NameIndex, removeFromIndex } from "../books/name-index.ts";

export interface PendingService {
  /** `namespace/name`. */
  readonly key: string;
  /** creationTimestamp: RFC 3339 texts of one zone sort by time. */
  readonly createdAt: string;
  /** What it asks for; two with the same text are given an address, or not, for the same reasons. "" for one that is like no other. */
  readonly requestFingerprint: string;
  /** Names of the VirtualIPs of the addresses that it asks for. */
  readonly requestedVips: readonly string[];
}

/** Woken at once; one more for each of them that has looked. */
const WAKE_BATCH_SIZE = 16;

/** All its collections are BOUNDED by the Services of the cluster. */
export class PendingQueue {
  readonly #byKey = new Map<string, PendingService>();
  /** By namespace, each sorted by `placeOf`. */
  readonly #byNamespace = new Map<string, PendingService[]>();
  /** Kinds of which one has looked in vain since an address became free. */
  readonly #failedFingerprints = new Set<string>();
  readonly #woken = new Set<string>();
  /** Keys of those that ask for an address, by the name of its VirtualIP. */
  readonly #requesters: NameIndex = new Map();
  /** Namespaces in which somebody may still be woken, the next one first, and the place of who was woken there last. */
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

  /** What a Service waits for from now on, undefined for nothing; names of the VirtualIPs that it begins or ceases to ask for. */
  update(key: string, pending: PendingService | undefined): readonly string[] {
    const before = this.#byKey.get(key)?.requestedVips ?? [];
    const current = pending?.requestedVips ?? [];
    if (pending === undefined) this.remove(key);
    else this.add(pending);
    return [...before, ...current].filter((name) => before.includes(name) !== current.includes(name));
  }

  /** It waits, and for an address by name. */
  requestsAddress(key: string): boolean {
    return (this.#byKey.get(key)?.requestedVips.length ?? 0) > 0;
  }

  /** It waits from now on, or waits for something else. */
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

  /** It has what it wants, or is gone. */
  remove(key: string): void {
    const before = this.#byKey.get(key);
    if (before === undefined) return;
    this.#byKey.delete(key);
    for (const name of before.requestedVips) removeFromIndex(this.#requesters, name, key);
    const queue = this.#byNamespace.get(namespaceOf(before)) ?? [];
    queue.splice(upperBound(queue, sortKeyOf(before)) - 1, 1);
    if (queue.length === 0) this.#byNamespace.delete(namespaceOf(before));
  }

  /** All of them, the oldest first: the rules have changed, and with them what each is told. */
  all(): readonly string[] {
    const all = [...this.#byNamespace.values()].flat();
    return all.sort(byAge).map(({ key }) => key);
  }

  /** Those that ask for the address of this VirtualIP: what they are told changes with who has it. */
  requestersOf(name: string): readonly string[] {
    return [...(this.#requesters.get(name) ?? [])];
  }

  /** An address has become free: who is to look first. Call `looked` for every pass from now on; it tells who is next. */
  wake(): readonly string[] {
    this.#failedFingerprints.clear();
    this.#woken.clear();
    const first = [...this.#byNamespace.values()].flatMap(([oldest]) => oldest ?? []).sort(byAge);
    this.#cursors = first.map((oldest) => ({ namespace: namespaceOf(oldest), lastSortKey: "" }));
    return this.#wakeNext(WAKE_BATCH_SIZE);
  }

  /** A pass over this Service has been decided; `inVain` if it waits on and nothing is to be written about it. */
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

/** Index of the first that comes after this place. */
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
