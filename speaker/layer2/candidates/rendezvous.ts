/**
 * Rendezvous hashing (highest random weight; Thaler and Ravishankar 1998), which orders the nodes that could announce
 * an address. Every node computes the same order without communicating, and adding or removing a node affects only that
 * node's addresses.
 */

/**
 * FNV-1a over the UTF-16 code units, followed by the MurmurHash3 finaliser. It is cheap, and uniform enough to spread
 * addresses.
 */
export function rendezvousWeight(address: string, node: string): number {
  let hash = 0x811c9dc5;
  for (const text of [address, "\u0000", node]) {
    for (let index = 0; index < text.length; index++) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193);
  }
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

/** Sorts the nodes by descending weight, breaking ties by name. */
export function rendezvousOrder(address: string, nodes: readonly string[]): readonly string[] {
  return nodes
    .map((node) => ({ node, weight: rendezvousWeight(address, node) }))
    .sort((left, right) => right.weight - left.weight || (left.node < right.node ? -1 : 1))
    .map((entry) => entry.node);
}
