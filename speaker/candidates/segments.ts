/**
 * Which interfaces of this node stand on one segment (election.md section 3, W3): on each segment one of them answers for an address, and
 * no more, or its clients are told two MACs.
 */
import type { Ip } from "../../lib/address/ip.ts";
import { type InterfaceInfo, isInConnectedSubnet, type NodeInterface } from "./interfaces.ts";
/** Pairs `FIRST SECOND` of interfaces, in order, one of which has heard what the other sent. */
export type SameSegmentPairs = ReadonlySet<string>;

export const NO_SAME_SEGMENT_PAIRS: SameSegmentPairs = new Set();

export function addSameSegmentPair(
  pairs: SameSegmentPairs,
  [first, second]: readonly [string, string],
): SameSegmentPairs {
  const pair = `${first} ${second}`;
  return pairs.has(pair) ? pairs : new Set([...pairs, pair]);
}

/** What was heard holds as long as both are there, under their MACs and with carrier: a cable that was out may be in another switch. */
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

/** The interfaces that may carry the address, by segment; the first of each is the one to answer there. Best first, as they came. */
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
    // In the place of the first that it belongs to.
    const index = connected[0] === undefined ? segments.length : segments.indexOf(connected[0]);
    const before = segments.slice(0, index);
    segments = [...before, merged, ...segments.slice(index).filter((members) => !connected.includes(members))];
  }
  return segments.map((members) => members.map((iface) => iface.name));
}

/** Interfaces in one subnet are meant to be on one segment, and so are all that are connected to the address. */
function isSameSegment(left: NodeInterface, right: NodeInterface, address: Ip, pairs: SameSegmentPairs): boolean {
  if (isInConnectedSubnet(left, address) && isInConnectedSubnet(right, address)) return true;
  if (left.subnets.some((subnet) => right.subnets.includes(subnet))) return true;
  return pairs.has(`${left.name} ${right.name}`) || pairs.has(`${right.name} ${left.name}`);
}
