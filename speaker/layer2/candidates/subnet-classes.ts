import type { Ip } from "../../../lib/address/ip.ts";
import type { NodeInterface } from "./interfaces.ts";

/**
 * Returns a function that numbers the intervals between the boundaries of all these interfaces' subnets. Two addresses
 * of one IP family with the same number are in exactly the same subnets. A lookup is a binary search, because every
 * node may have a subnet of its own for its pods.
 */
export function subnetClassifier(interfaces: readonly NodeInterface[]): (ip: Ip) => number {
  const distinct = { 4: new Set<bigint>(), 6: new Set<bigint>() };
  for (const { networks } of interfaces)
    for (const { family, first, last } of networks) distinct[family].add(first).add(last + 1n);
  const sorted = (values: ReadonlySet<bigint>) => [...values].sort((left, right) => (left < right ? -1 : 1));
  const boundaries = { 4: sorted(distinct[4]), 6: sorted(distinct[6]) };
  return ({ family, value }) => {
    let [low, high] = [0, boundaries[family].length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((boundaries[family][middle] as bigint) <= value) low = middle + 1;
      else high = middle;
    }
    return low;
  };
}
