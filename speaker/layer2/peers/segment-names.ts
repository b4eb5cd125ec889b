/**
 * Names L2 segments after the peers that have replied on each interface. `reachedPaths` holds the pathKey of each such
 * peer and interface.
 */
import { hasCarrier, type InterfaceInfo } from "../candidates/interfaces.ts";
import { parsePathKey } from "./path.ts";

/**
 * The segment name of each interface, for the Lease: the alphabetically first of this node and the peers that replied
 * there and still have a Lease. Nodes that all reach each other get the same name, and an isolated node gets its own.
 *
 * Subnets cannot be used instead: two sites may share one, and nodes in a private VLAN would wait for each other. A
 * full list of which node reaches which would grow quadratically. If frames are lost at start-up, one segment may get
 * two names, and its nodes then wait for each other's Leases.
 */
export function segmentNames(
  node: string,
  interfaces: readonly string[],
  reachedPaths: ReadonlySet<string>,
  hasLease: (node: string) => boolean,
): Readonly<Record<string, string>> {
  const names: Record<string, string> = {};
  for (const name of [...interfaces].sort()) names[name] = node;
  for (const key of reachedPaths) {
    const { node: other, ownInterface: name } = parsePathKey(key);
    const first = names[name];
    if (first !== undefined && other < first && hasLease(other)) names[name] = other;
  }
  return names;
}

/** Forgets the peers on interfaces without carrier, because the cable may be moved to another switch. */
export function reachedPathsWithCarrier(
  reachedPaths: ReadonlySet<string>,
  interfaces: readonly InterfaceInfo[],
): ReadonlySet<string> {
  const kept = [...reachedPaths].filter((key) => hasCarrier(interfaces, parsePathKey(key).ownInterface));
  return kept.length === reachedPaths.size ? reachedPaths : new Set(kept);
}

/** Forgets nodes that have had no Lease for an hour. If one returns, it must reply again. */
export function reachedPathsWithSpeaker(
  reachedPaths: ReadonlySet<string>,
  speakers: { readonly has: (node: string) => boolean },
): ReadonlySet<string> {
  const kept = [...reachedPaths].filter((key) => speakers.has(parsePathKey(key).node));
  return kept.length === reachedPaths.size ? reachedPaths : new Set(kept);
}
