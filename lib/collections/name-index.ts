/**
 * A one-to-many lookup table, for example from a MAC to the names of the objects that mention it. Mutated in place. A
 * key is removed with its last name.
 */
export type NameIndex = Map<string, Set<string>>;

/** An empty key is ignored. */
export function addToIndex(index: NameIndex, key: string, name: string): void {
  if (key !== "") index.set(key, (index.get(key) ?? new Set()).add(name));
}

export function removeFromIndex(index: NameIndex, key: string, name: string): void {
  const names = index.get(key);
  names?.delete(name);
  if (names?.size === 0) index.delete(key);
}
