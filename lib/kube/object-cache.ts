/** The parsed objects of one list, and what a delivery of the reflector changes in them. */
import { asText, fields, type Json } from "../model/decode.ts";
import { assertNever } from "../runtime/errors.ts";
import { objectKey } from "./path.ts";
import type { Delivery } from "./reflector-types.ts";

interface Entry<T> {
  readonly value: T;
  /** uid and resourceVersion: the object is the same if this is. */
  readonly version: string;
}

export interface CacheChange {
  /** Keys that came, changed or went, sorted and without repeats. */
  readonly changed: readonly string[];
  /** Keys of objects that could not be read ("" for one without a name). */
  readonly unreadable: readonly string[];
}

export class ObjectCache<T> {
  readonly #parse: (raw: Json) => T | undefined;
  /** BOUNDED by the size of the collection in the API server. */
  #entries = new Map<string, Entry<T>>();
  /** The pages so far of a list that is under way. BOUNDED like the entries. */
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

  /** All objects, sorted by key; the same array until something changes. */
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
   * What is not in the list is gone: its deletion happened while nobody watched. After a rollback of the API server a version
   * that is known may be given a second time, to something else. Where the list does not tell of the rollback, as when its own version is not lower,
   * such an object stays as it was until it changes.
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
