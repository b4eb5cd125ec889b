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
