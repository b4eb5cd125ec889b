import { hasCarrier, type InterfaceInfo } from "../candidates/interfaces.ts";

/**
 * The map key of a path: another node as reached through one local interface. The results of failure detection probes
 * always apply to a path and not to the whole node, so that one failed interface does not affect addresses on another.
 */
export function pathKey(node: string, ownInterface: string): string {
  return `${node} ${ownInterface}`;
}

/** The inverse of `pathKey`. Neither name can contain a space. */
export function parsePathKey(key: string): { readonly node: string; readonly ownInterface: string } {
  const [node = "", ownInterface = ""] = key.split(" ");
  return { node, ownInterface };
}

/** Returns the map without `key`, or the same map if the key is absent. */
export function withoutPath<T>(paths: ReadonlyMap<string, T>, key: string): ReadonlyMap<string, T> {
  if (!paths.has(key)) return paths;
  const kept = new Map(paths);
  kept.delete(key);
  return kept;
}

/** Drops the entries, keyed by pathKey, of interfaces without carrier. The detector forgets the peers there too. */
export function keepPathsWithCarrier<T>(
  byPath: ReadonlyMap<string, T>,
  interfaces: readonly InterfaceInfo[],
): ReadonlyMap<string, T> {
  const kept = [...byPath].filter(([key]) => hasCarrier(interfaces, parsePathKey(key).ownInterface));
  return kept.length === byPath.size ? byPath : new Map(kept);
}
