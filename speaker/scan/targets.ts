/** Which of the addresses that are given next this node asks for: on each segment one speaker does, by the order of candidates. */
import { type Family, formatIp, type Ip, parseIp, virtualIpName } from "../../lib/address/ip.ts";
import { type IpRange, rangeContains } from "../../lib/address/range.ts";
import type { NextAddresses } from "../../lib/model/next-addresses.ts";
import { poolFamilyKey } from "../../lib/model/speaker-lease.ts";
import { interfacesForAddress, type NodeInterface } from "../candidates/interfaces.ts";
import { type AddressEndpoints, type Candidate, type ClusterNode, rankCandidates } from "../candidates/order.ts";

export interface ScanTarget {
  readonly address: string;
  /** The name that its VirtualIP would have. */
  readonly name: string;
  /** Its `poolFamilyKey`. */
  readonly poolFamily: string;
  readonly interface: string;
  /** Own address to ask from; undefined where this node has none beside it. */
  readonly from: string | undefined;
}

/** Where this node stands, and how the segments are named that it and the others stand on; undefined: not known. */
export interface ScanTopology {
  readonly node: string;
  readonly interfaces: readonly NodeInterface[];
  readonly segmentOf: (node: string, name: string) => string | undefined;
}

/** More than are asked for within ten minutes at the pace of `scan.ts`. */
export const MAX_SCAN_TARGETS = 4_096;
/** BOUNDED: a range that somebody else wrote into the Lease may be of any length. */
const MAX_RANGE_LENGTH = 1_024n;

/**
 * The interfaces on which this node could answer for the pools' addresses, whoever asks for them. All listen there alike before the first
 * address of all: one that heard others sooner than the rest would take every address of the first Services (election.md section 5).
 */
export function findPoolInterfaces(
  next: readonly NextAddresses[],
  interfaces: readonly NodeInterface[],
): readonly string[] {
  const names = next.flatMap(({ l2, ranges }) =>
    ranges.flatMap(({ family, first }) => {
      const matching = interfacesForAddress(interfaces, l2.interfaces, { family, value: first });
      return matching.filter((iface) => iface.carrier).map((one) => one.name);
    }),
  );
  return [...new Set(names)].sort();
}

/** No Service has the address yet, so no endpoint says who may hold it. */
const ANY_ENDPOINT: AddressEndpoints = {
  hasServices: true,
  hasAny: true,
  readyNodes: undefined,
  servingNodes: undefined,
};

/** In the order in which they are given. `nodes` with this one. */
export function selectScanTargets(
  next: readonly NextAddresses[],
  topology: ScanTopology,
  nodes: readonly ClusterNode[],
): readonly ScanTarget[] {
  const targets: ScanTarget[] = [];
  for (const { pool, l2, ranges } of next) {
    /** By interface. */
    const isScanner = new Map<string, boolean>();
    for (const range of ranges) {
      const ip = { family: range.family, value: range.first };
      const own = interfacesForAddress(topology.interfaces, l2.interfaces, ip).find((iface) => iface.carrier);
      if (own === undefined) continue;
      // The name of the pool stands for all its addresses: another first one, with each that is given, must not be another speaker's.
      const facts = { address: pool, ip, l2, endpoints: ANY_ENDPOINT };
      if (!isScanner.has(own.name))
        isScanner.set(own.name, isFirstOnSegment(rankCandidates(facts, nodes).ordered, topology));
      if (isScanner.get(own.name) !== true) continue;
      const limit = MAX_SCAN_TARGETS - targets.length;
      if (limit === 0) return targets;
      targets.push(...targetsInRange(pool, range, own, limit));
    }
  }
  return targets;
}

/** Two that do not know yet that they are on one segment both ask, which does no harm. */
function isFirstOnSegment(ordered: readonly Candidate[], { node, segmentOf }: ScanTopology): boolean {
  const own = ordered.find((candidate) => candidate.node === node);
  if (own === undefined) return false;
  const ownSegment = segmentOf(node, own.interface);
  const isOnOwnSegment = (candidate: Candidate): boolean => {
    const otherSegment = segmentOf(candidate.node, candidate.interface);
    return ownSegment === undefined || otherSegment === undefined || otherSegment === ownSegment;
  };
  return ordered.find(isOnOwnSegment) === own;
}

function targetsInRange(
  pool: string,
  { family, first, last }: IpRange,
  own: NodeInterface,
  limit: number,
): readonly ScanTarget[] {
  const rangeLength = last - first + 1n;
  const length = Math.min(Number(rangeLength < MAX_RANGE_LENGTH ? rangeLength : MAX_RANGE_LENGTH), limit);
  const from = sourceAddressFor({ family, value: first }, own);
  const poolFamily = poolFamilyKey(pool, family);
  return Array.from({ length }, (_, index) => {
    const ip = { family, value: first + BigInt(index) };
    return { address: formatIp(ip), name: virtualIpName(ip), poolFamily, interface: own.name, from };
  });
}

/** A host answers whom it finds on its own network; a kernel may drop the question of anybody else. */
function sourceAddressFor(ip: Ip, own: NodeInterface): string | undefined {
  if (ip.family === 6) return own.linkLocal === "" ? undefined : own.linkLocal;
  const network = own.networks.find((subnet) => rangeContains(subnet, ip));
  return own.addresses.find((text) => isInNetwork(network, text, ip.family));
}

function isInNetwork(network: IpRange | undefined, text: string, family: Family): boolean {
  const ip = parseIp(text);
  return network !== undefined && ip.ok && ip.value.family === family && rangeContains(network, ip.value);
}
