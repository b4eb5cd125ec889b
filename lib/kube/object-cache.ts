/**
 * Caches the parsed objects of one API collection. The cache is updated by deliveries: the list pages and watch events
 * that the list-and-watch state machine (reflector.ts) passes on.
 */
import { asText, fields, type Json } from "../model/decode.ts";
import { assertNever } from "../runtime/errors.ts";
import { objectKey } from "./path.ts";
import type { Delivery } from "./reflector-types.ts";

interface Entry<T> {
  readonly value: T;
  /** The uid and resourceVersion. If they are unchanged, so is the object. */
  readonly version: string;
}

interface CacheChange {
  /** The keys that were added, changed or deleted, sorted and without duplicates. */
  readonly changed: readonly string[];
  /** The keys of objects that could not be parsed ("" for an object without a name). */
  readonly unreadable: readonly string[];
}

export class ObjectCache<T> {
  readonly #parse: (raw: Json) => T | undefined;
  /** Bounded by the size of the collection in the API server. */
  #entries = new Map<string, Entry<T>>();
  /** The entries received so far from a list in progress. Bounded like `#entries`. */
  #listed = new Map<string, Entry<T>>();
  #sorted: readonly T[] | undefined = [];

  constructor(parse: (raw: Json) => T | undefined) {
    this.#parse = parse;
  }

  get size(): number {
    return this.#entries.size;
  }

  get(key: string): T | undefined {
    return this.#entries.get(key)?.value;
  }

  /** Returns all objects sorted by key. The same array is returned until something changes. */
  list(): readonly T[] {
    this.#sorted ??= [...this.#entries]
      .sort(([left], [right]) => (left < right ? -1 : 1))
      .map(([, entry]) => entry.value);
    return this.#sorted;
  }

  apply(delivery: Delivery): CacheChange {
    const change = this.#applyDelivery(delivery);
    if (change.changed.length > 0) this.#sorted = undefined;
    return change;
  }

  #applyDelivery(delivery: Delivery): CacheChange {
    switch (delivery.type) {
      case "page":
        return this.#applyPage(delivery);
      case "upsert":
        return this.#upsert(delivery.object);
      case "delete":
        return this.#delete(delivery.object);
      default:
        return assertNever(delivery);
    }
  }

  /**
   * Collects one page of a list. The last page replaces the cache, which drops the objects that were deleted while no
   * watch was open.
   *
   * An object whose uid and resourceVersion are unchanged is normally not parsed again. But after etcd is restored from
   * a backup, a resourceVersion can be reused for different content. `rolledBack` signals a restore: the list's
   * resourceVersion is lower than the last one seen. Every object is then parsed. If the list's resourceVersion has
   * already caught up, the restore goes undetected, and an object with a reused version stays stale until it next
   * changes.
   */
  #applyPage({ items, first, last, rolledBack }: Extract<Delivery, { type: "page" }>): CacheChange {
    if (first) this.#listed = new Map();
    const unreadable: string[] = [];
    for (const raw of items) {
      const { key, version } = identify(raw);
      const known = this.#entries.get(key);
      const isSame = !rolledBack && known?.version === version;
      const value = isSame ? known.value : this.#parseObject(key, raw);
      if (value === undefined) unreadable.push(key);
      const entry = isSame || value === undefined ? known : { value, version };
      if (entry !== undefined) this.#listed.set(key, entry);
    }
    return { changed: last ? this.#commitList() : [], unreadable };
  }

  #commitList(): readonly string[] {
    const [before, after] = [this.#entries, this.#listed];
    this.#entries = after;
    this.#listed = new Map();
    const changed = [...after.keys()].filter((key) => after.get(key) !== before.get(key));
    const gone = [...before.keys()].filter((key) => !after.has(key));
    return [...changed, ...gone].sort();
  }

  #upsert(raw: Json): CacheChange {
    const { key, version } = identify(raw);
    if (this.#entries.get(key)?.version === version) return { changed: [], unreadable: [] };
    const value = this.#parseObject(key, raw);
    if (value === undefined) return { changed: [], unreadable: [key] };
    this.#entries.set(key, { value, version });
    return { changed: [key], unreadable: [] };
  }

  #delete(raw: Json): CacheChange {
    const { key } = identify(raw);
    return { changed: this.#entries.delete(key) ? [key] : [], unreadable: [] };
  }

  #parseObject(key: string, raw: Json): T | undefined {
    return key === "" ? undefined : this.#parse(raw);
  }
}

function identify(raw: Json): { readonly key: string; readonly version: string } {
  const meta = fields(fields(raw)["metadata"]);
  const name = asText(meta["name"]) ?? "";
  const key = name === "" ? "" : objectKey(asText(meta["namespace"]) ?? "", name);
  return { key, version: `${asText(meta["uid"]) ?? ""}@${asText(meta["resourceVersion"]) ?? ""}` };
}
