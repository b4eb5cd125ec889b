/**
 * Caches the results of a pure function of a string. Callers share each result, so they must not modify it. A cache that
 * has reached `maxEntries` is emptied, which is enough for inputs that rarely change.
 */
export function memoize<T extends object>(compute: (key: string) => T, maxEntries: number): (key: string) => T {
  const results = new Map<string, T>();
  return (key) => {
    const cached = results.get(key);
    if (cached !== undefined) return cached;
    const result = compute(key);
    if (results.size >= maxEntries) results.clear();
    results.set(key, result);
    return result;
  };
}

/** Like `memoize`, for a function of an immutable object. Each result is kept for as long as its object is. */
export function memoizeByIdentity<K extends object, T>(compute: (key: K) => T): (key: K) => T {
  const results = new WeakMap<K, T>();
  return (key) => {
    if (!results.has(key)) results.set(key, compute(key));
    return results.get(key) as T;
  };
}
