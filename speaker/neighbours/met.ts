/** Whom this node has ever heard where, and the names that segments have by it (E3). By pathKey. */
import { hasCarrier, type InterfaceInfo } from "../candidates/interfaces.ts";
import { parsePathKey } from "./path.ts";

/**
 * The name of the segment of each interface, as the Lease tells it: the first by name of the nodes that were heard there and
 * still have a Lease, this one included. Those who all hear each other have one name; who hears nobody has its own. Subnets do not tell: two
 * sites may have the same, and a private VLAN would wait for itself. A list of who hears whom would grow with the square of the nodes. Where
 * frames get lost at a start one segment may have two names; its nodes then wait for each other's Leases.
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

/** Who was heard there is forgotten with the carrier: the cable may be in another switch. */
export function reachedPathsWithCarrier(
  reachedPaths: ReadonlySet<string>,
  interfaces: readonly InterfaceInfo[],
): ReadonlySet<string> {
  const kept = [...reachedPaths].filter((key) => hasCarrier(interfaces, parsePathKey(key).ownInterface));
  return kept.length === reachedPaths.size ? reachedPaths : new Set(kept);
}

/** Who has had no Lease for an hour is no speaker any more; should it come again, it is heard anew. */
export function reachedPathsWithSpeaker(
  reachedPaths: ReadonlySet<string>,
  speakers: { readonly has: (node: string) => boolean },
): ReadonlySet<string> {
  const kept = [...reachedPaths].filter((key) => speakers.has(parsePathKey(key).node));
  return kept.length === reachedPaths.size ? reachedPaths : new Set(kept);
}
