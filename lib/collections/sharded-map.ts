/**
 * Updates and compares immutable maps in a time that hardly depends on their size. A large map is split into shards by
 * a hash of the key, and an update copies only the shards that it changes.
 *
 * Callers must not rely on the iteration order, which is the order of insertion only while the map is small.
 */

const SHARD_COUNT = 128;
/** Up to this size a map is not split. Copying it takes little time, and lookups in a plain Map are much faster. */
const MAX_UNSPLIT_SIZE = 512;

type Shards<V> = readonly ReadonlyMap<string, V>[];

class ShardedMap<V> implements ReadonlyMap<string, V> {
  readonly shards: Shards<V>;
  readonly size: number;

  constructor(shards: Shards<V>, size: number) {
    this.shards = shards;
    this.size = size;
  }

  get(key: string): V | undefined {
    return this.shards[shardIndex(key)]?.get(key);
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  forEach(callback: (value: V, key: string, map: ReadonlyMap<string, V>) => void): void {
    for (const shard of this.shards) shard.forEach((value, key) => void callback(value, key, this));
  }

  keys(): MapIterator<string> {
    return this.#list((shard) => shard.keys());
  }

  values(): MapIterator<V> {
    return this.#list((shard) => shard.values());
  }

  entries(): MapIterator<[string, V]> {
    return this.#list((shard) => shard.entries());
  }

  [Symbol.iterator](): MapIterator<[string, V]> {
    return this.entries();
  }

  /** Filling an array is several times faster than a generator. */
  #list<T>(itemsOf: (shard: ReadonlyMap<string, V>) => Iterable<T>): MapIterator<T> {
    const items: T[] = [];
    for (const shard of this.shards) if (shard.size > 0) for (const item of itemsOf(shard)) items.push(item);
    return items.values();
  }
}

function shardIndex(key: string): number {
  let hash = 0;
  for (let index = 0; index < key.length; index++) hash = (Math.imul(hash, 31) + key.charCodeAt(index)) | 0;
  return (hash >>> 0) % SHARD_COUNT;
}

/**
 * Returns a map with the changes applied, or `map` itself if they change nothing. An undefined value deletes its key.
 */
export function withChanges<V>(
  map: ReadonlyMap<string, V>,
  changes: Iterable<readonly [string, V | undefined]>,
): ReadonlyMap<string, V> {
  const isSharded = map instanceof ShardedMap;
  const before: Shards<V> = isSharded ? map.shards : [map];
  const copies = new Map<number, Map<string, V>>();
  let { size } = map;
  for (const [key, value] of changes) {
    const index = isSharded ? shardIndex(key) : 0;
    let copy = copies.get(index);
    if ((copy ?? before[index])?.get(key) === value) continue;
    if (copy === undefined) {
      copy = new Map(before[index]);
      copies.set(index, copy);
    }
    size -= copy.size;
    if (value === undefined) copy.delete(key);
    else copy.set(key, value);
    size += copy.size;
  }
  if (copies.size === 0) return map;
  const shards = [...before];
  for (const [index, copy] of copies) shards[index] = copy;
  return isSharded ? new ShardedMap(shards, size) : splitIfLarge(shards[0] ?? map);
}

function splitIfLarge<V>(map: ReadonlyMap<string, V>): ReadonlyMap<string, V> {
  if (map.size <= MAX_UNSPLIT_SIZE) return map;
  const shards = Array.from({ length: SHARD_COUNT }, () => new Map<string, V>());
  for (const [key, value] of map) shards[shardIndex(key)]?.set(key, value);
  return new ShardedMap(shards, map.size);
}

/**
 * The keys that were added or deleted, or whose values are not identical. Skips the shards that the maps share, so it
 * is fast if `after` was derived from `before` by `withChanges`.
 */
export function changedKeys<V>(before: ReadonlyMap<string, V>, after: ReadonlyMap<string, V>): readonly string[] {
  if (before === after) return [];
  if (before instanceof ShardedMap && after instanceof ShardedMap) {
    const keys: string[] = [];
    for (const [index, shard] of before.shards.entries())
      if (shard !== after.shards[index]) keys.push(...changedKeys(shard, after.shards[index] ?? shard));
    return keys;
  }
  const keys = [...before.keys()].filter((key) => !after.has(key));
  for (const [key, value] of after) if (before.get(key) !== value) keys.push(key);
  return keys;
}
