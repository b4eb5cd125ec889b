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
  return rendezvousWeights(address)(node);
}

/** Returns `rendezvousWeight` for one address, which is then hashed only once. */
export function rendezvousWeights(address: string): (node: string) => number {
  const prefix = fnv1a(fnv1a(0x811c9dc5, address), "\u0000");
  return (node) => {
    let hash = fnv1a(prefix, node);
    hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
    hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
    return (hash ^ (hash >>> 16)) >>> 0;
  };
}

function fnv1a(initial: number, text: string): number {
  let hash = initial;
  for (let index = 0; index < text.length; index++) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193);
  return hash;
}

/** Sorts the nodes by descending weight, breaking ties by name. */
export function rendezvousOrder(address: string, nodes: readonly string[]): readonly string[] {
  const weightOf = rendezvousWeights(address);
  return nodes
    .map((node) => ({ node, weight: weightOf(node) }))
    .sort((left, right) => right.weight - left.weight || (left.node < right.node ? -1 : 1))
    .map((entry) => entry.node);
}
