/**
 * Groups this node's interfaces by L2 segment. Only one interface per segment may announce an address, or clients would
 * learn two MACs for it.
 */
import type { Ip } from "../../../lib/address/ip.ts";
import { type InterfaceInfo, isInConnectedSubnet, type NodeInterface } from "./interfaces.ts";
/**
 * Pairs of interfaces that are known to share a segment, because one has received a frame sent by the other. Each
 * element is the two names in alphabetical order, joined by a space, as in "eth0 eth1".
 */
export type SameSegmentPairs = ReadonlySet<string>;

export const NO_SAME_SEGMENT_PAIRS: SameSegmentPairs = new Set();

export function addSameSegmentPair(
  pairs: SameSegmentPairs,
  [first, second]: readonly [string, string],
): SameSegmentPairs {
  const pair = `${first} ${second}`;
  return pairs.has(pair) ? pairs : new Set([...pairs, pair]);
}

/**
 * Keeps a pair only while both interfaces exist, keep their MACs and have carrier. A cable that was unplugged may now
 * lead to another switch.
 */
export function retainValidPairs(
  pairs: SameSegmentPairs,
  before: readonly InterfaceInfo[],
  after: readonly InterfaceInfo[],
): SameSegmentPairs {
  const isUnchanged = (name: string): boolean => {
    const [old, current] = [before, after].map((interfaces) => interfaces.find((iface) => iface.name === name));
    return old?.carrier === true && current?.carrier === true && old.mac === current.mac;
  };
  const kept = [...pairs].filter((pair) => pair.split(" ").every(isUnchanged));
  return kept.length === pairs.size ? pairs : new Set(kept);
}

/**
 * Groups interfaces by segment. `usable` lists those that may announce the address, in order of preference, and each
 * group keeps that order. The first of each group announces the address on that segment.
 */
export function groupBySegment(
  usable: readonly NodeInterface[],
  address: Ip,
  pairs: SameSegmentPairs,
): readonly (readonly string[])[] {
  let segments: (readonly NodeInterface[])[] = [];
  for (const iface of usable) {
    const connected = segments.filter((members) =>
      members.some((member) => isSameSegment(member, iface, address, pairs)),
    );
    const merged = [...connected.flat(), iface];
    // The merged group takes the position of the first group that it absorbs.
    const index = connected[0] === undefined ? segments.length : segments.indexOf(connected[0]);
    const before = segments.slice(0, index);
    segments = [...before, merged, ...segments.slice(index).filter((members) => !connected.includes(members))];
  }
  return segments.map((members) => members.map((iface) => iface.name));
}

/**
 * Interfaces are assumed to share a segment if both have a subnet that contains the address, if they share a subnet, or
 * if they are listed in `pairs`.
 */
function isSameSegment(left: NodeInterface, right: NodeInterface, address: Ip, pairs: SameSegmentPairs): boolean {
  if (isInConnectedSubnet(left, address) && isInConnectedSubnet(right, address)) return true;
  if (left.subnets.some((subnet) => right.subnets.includes(subnet))) return true;
  return pairs.has(`${left.name} ${right.name}`) || pairs.has(`${right.name} ${left.name}`);
}
