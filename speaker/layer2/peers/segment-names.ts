/**
 * Gives each L2 segment a name that all nodes on it agree on. A node can then tell from another node's Lease whether
 * the two share a segment. This matters when a holder's Lease expires. Only nodes on the same segment can probe that
 * node, so nodes on other segments leave the take-over to them.
 *
 * `reachedPaths` holds a key (see pathKey) for each peer and local interface on which that peer has replied to a probe.
 */
import { hasCarrier, type InterfaceInfo } from "../candidates/interfaces.ts";
import { parsePathKey } from "./path.ts";

/**
 * Returns the segment name of each interface, to be published in the Lease. The name is that of the alphabetically
 * first node on the segment. This node counts, and so does each peer that has replied on the interface and still has a
 * Lease. Nodes that all reach each other get the same name, and a node that reaches no peer uses its own name.
 *
 * The subnet cannot serve as the name, because nodes in one subnet may be unable to reach each other, as at two sites
 * or in a private VLAN. A full list of which node reaches which would grow quadratically. If frames are lost at
 * start-up, one segment may get two names and be treated as two. A node that wants to take over an address from the
 * "other" segment then waits until the Leases of the nodes there have expired.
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
    const { node: peerNode, ownInterface: name } = parsePathKey(key);
    const first = names[name];
    if (first !== undefined && peerNode < first && hasLease(peerNode)) names[name] = peerNode;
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
