/**
 * Chooses which free pool addresses this node scans. All nodes rank the candidates in the same way, and on each L2
 * segment only the first candidate probes.
 */
import { type Family, formatIp, type Ip, parseIp, virtualIpName } from "../../../lib/address/ip.ts";
import { type IpRange, rangeContains } from "../../../lib/address/range.ts";
import type { NextAddresses } from "../../../lib/model/next-addresses.ts";
import { poolFamilyKey } from "../../../lib/model/speaker-lease.ts";
import { ANY_ENDPOINT } from "../../eligibility/endpoints.ts";
import { interfacesForAddress, type NodeInterface } from "../candidates/interfaces.ts";
import {
  type Candidate,
  type ClusterNode,
  findCandidates,
  markIsolated,
  type Ranking,
  rankOf,
} from "../candidates/order.ts";
import { rendezvousWeights } from "../candidates/rendezvous.ts";

export interface ScanTarget {
  readonly address: string;
  /** The name that the address's VirtualIP object would have. */
  readonly name: string;
  /** The address's pool and IP family, as "POOL/IPv4" or "POOL/IPv6". */
  readonly poolFamily: string;
  readonly interface: string;
  /** The local address to send the probe from. Undefined if this node has none in the same network. */
  readonly from: string | undefined;
}

/**
 * This node's name and interfaces. `segmentOf` returns the name of the L2 segment that the given interface of any node
 * is on, or undefined if that is unknown.
 */
interface ScanTopology {
  readonly node: string;
  readonly interfaces: readonly NodeInterface[];
  readonly segmentOf: (node: string, name: string) => string | undefined;
}

/** More than the scan can probe in ten minutes. */
export const MAX_SCAN_TARGETS = 4_096;
/** The ranges come from the controller's Lease and could have any length, so they are truncated. */
const MAX_RANGE_LENGTH = 1_024n;

/**
 * The interfaces on which this node could announce the pools' addresses, whether or not it is the node that scans them.
 *
 * New addresses go preferably to nodes that have received a reply from another host on the interface. Every node
 * therefore opens its sockets on these interfaces before the first address is allocated. If the nodes waited for that
 * allocation, the first node to receive a reply would get all addresses of the first Services.
 */
export function findPoolInterfaces(
  next: readonly NextAddresses[],
  interfaces: readonly NodeInterface[],
): readonly string[] {
  const names = next.flatMap(({ l2, ranges }) =>
    ranges.flatMap(({ family, first }) => {
      const matching = interfacesForAddress(interfaces, l2.interfaces, { family, value: first });
      return matching.filter((iface) => iface.carrier).map((iface) => iface.name);
    }),
  );
  return [...new Set(names)].sort();
}

/** Returns the targets in allocation order. `nodes` includes this node. */
export function selectScanTargets(
  next: readonly NextAddresses[],
  topology: ScanTopology,
  nodes: readonly ClusterNode[],
): readonly ScanTarget[] {
  const targets: ScanTarget[] = [];
  for (const { pool, l2, ranges } of next) {
    /** Whether this node is the one that probes the pool's addresses, by interface name. */
    const isScanner = new Map<string, boolean>();
    for (const range of ranges) {
      const ip = { family: range.family, value: range.first };
      const own = interfacesForAddress(topology.interfaces, l2.interfaces, ip).find((iface) => iface.carrier);
      if (own === undefined) continue;
      if (!isScanner.has(own.name)) {
        // No Service has the address yet, so endpoints do not restrict the candidates.
        const candidates = markIsolated(findCandidates({ address: pool, ip, l2, endpoints: ANY_ENDPOINT }, nodes));
        // Rank by a hash of the pool's name. The first free address would not do: it changes with every allocation,
        // which would keep moving the scan to another node.
        isScanner.set(own.name, isFirstOnSegment({ candidates, weightOf: rendezvousWeights(pool) }, topology));
      }
      if (isScanner.get(own.name) !== true) continue;
      const limit = MAX_SCAN_TARGETS - targets.length;
      if (limit === 0) return targets;
      targets.push(...targetsInRange(pool, range, own, limit));
    }
  }
  return targets;
}

/**
 * Whether this node is the first of the ranked candidates on its segment. Two nodes that wrongly assume that they are
 * on different segments both scan, which is harmless.
 */
function isFirstOnSegment(ranking: Ranking, { node, segmentOf }: ScanTopology): boolean {
  const own = ranking.candidates.get(node);
  if (own === undefined) return false;
  const ownSegment = segmentOf(node, own.interface);
  const isOnOwnSegment = (candidate: Candidate): boolean => {
    const otherSegment = segmentOf(candidate.node, candidate.interface);
    return ownSegment === undefined || otherSegment === undefined || otherSegment === ownSegment;
  };
  return rankOf(ranking, node, isOnOwnSegment) === 0;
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

/** Picks a source address in the same network as `ip`, since a kernel may drop requests from other networks. */
function sourceAddressFor(ip: Ip, own: NodeInterface): string | undefined {
  if (ip.family === 6) return own.linkLocal === "" ? undefined : own.linkLocal;
  const network = own.networks.find((subnet) => rangeContains(subnet, ip));
  return own.addresses.find((text) => isInNetwork(network, text, ip.family));
}

function isInNetwork(network: IpRange | undefined, text: string, family: Family): boolean {
  const ip = parseIp(text);
  return network !== undefined && ip.ok && ip.value.family === family && rangeContains(network, ip.value);
}
