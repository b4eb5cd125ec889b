/** The address ranges that Kubernetes uses for Services and pods, and what an overlap with a pool means. */
import { parseIp } from "../../../lib/address/ip.ts";
import {
  cidrRange,
  formatRange,
  type IpRange,
  parseCidr,
  rangeContains,
  rangesOverlap,
} from "../../../lib/address/range.ts";
import { announcementMode } from "../../../lib/model/bgp/rules.ts";
import type { NodeAddressList } from "../../../lib/model/node.ts";
import type { ServiceCidr } from "../../../lib/model/service.ts";
import { joinWithLimit } from "../../../lib/model/text.ts";
import { overlap, runs } from "./interval-set.ts";
import type { AddressSets, PoolConfig, PoolProblem } from "./pool-config.ts";
import type { ReservedAddress } from "./reserved-addresses.ts";

export interface ClusterRange extends IpRange {
  /** For messages: "the Service CIDR 10.96.0.0/16 (ServiceCIDR kubernetes)". */
  readonly description: string;
}

export interface ClusterRanges {
  /** The Service CIDRs. Their addresses are never allocated. */
  readonly services: readonly ClusterRange[];
  /**
   * The pod CIDRs. An overlap with them only causes a warning, because it may be harmless: some CNIs ignore
   * `spec.podCIDRs`, and the common pod range 192.168.0.0/16 contains most home networks.
   */
  readonly pods: readonly ClusterRange[];
  /** The nodes' connected subnets, as far as the speakers have reported them. */
  readonly nodeSubnets?: readonly IpRange[];
}

const MAX_RANGES_PER_MESSAGE = 3;

export function clusterRanges(serviceCidrs: readonly ServiceCidr[], nodes: readonly NodeAddressList[]): ClusterRanges {
  return {
    services: serviceCidrs.flatMap(({ name, cidrs }) => parseRanges(cidrs, "Service", `ServiceCIDR ${name}`)),
    pods: nodes.flatMap(({ name, podCIDRs }) => parseRanges(podCIDRs, "pod", `Node ${name}`)),
  };
}

/**
 * The ClusterIPs that no known Service CIDR covers. Each is reserved individually, so that no pool allocates it. On a
 * cluster without the ServiceCIDR API, this applies to every ClusterIP.
 */
export function reservedClusterIps(
  clusterIpsByService: ReadonlyMap<string, readonly string[]>,
  { services }: ClusterRanges,
): readonly ReservedAddress[] {
  return [...clusterIpsByService.keys()].sort().flatMap((key) =>
    (clusterIpsByService.get(key) ?? []).flatMap((text): readonly ReservedAddress[] => {
      const ip = parseIp(text);
      if (!ip.ok || services.some((range) => rangeContains(range, ip.value))) return [];
      return [{ ip: ip.value, description: `the ClusterIP of Service ${key}`, isUsedByCluster: true }];
    }),
  );
}

/** The ranges that have an address in common with a pool. */
export function overlappingRanges({ services, pods }: ClusterRanges, pool: AddressSets): ClusterRanges {
  const overlaps = (range: ClusterRange) => overlap(pool[range.family], range).length > 0;
  return { services: services.filter(overlaps), pods: pods.filter(overlaps) };
}

/** What a pool reports about the ranges that it overlaps. */
export function overlapProblems({ services, pods }: ClusterRanges): readonly PoolProblem[] {
  const problems: PoolProblem[] = [];
  if (services.length > 0) {
    const message = `spec.addresses overlaps ${describeRanges(services)}, whose addresses are never allocated. Use a free range of the node network`;
    problems.push({ reason: "ServiceCIDROverlap", message });
  }
  if (pods.length > 0) {
    const message = `spec.addresses overlaps ${describeRanges(pods)}. Use a different range, unless your CNI ignores spec.podCIDRs`;
    problems.push({ reason: "PodCIDROverlap", message });
  }
  return problems;
}

/** Hosts do not use the router for addresses in their own subnet, so they never see a BGP route to one. */
export function nodeSubnetProblems(
  { nodeSubnets = [] }: ClusterRanges,
  config: PoolConfig,
  owned: AddressSets,
): readonly PoolProblem[] {
  if (announcementMode(config) !== "bgp") return [];
  // A host address, such as a /32, has no neighbours.
  const subnets = nodeSubnets.filter(({ first, last }) => first < last);
  const overlapping = ([4, 6] as const)
    .flatMap((family) => runs(owned[family]).map((run) => ({ family, ...run })))
    .filter((range) => subnets.some((subnet) => rangesOverlap(subnet, range)));
  if (overlapping.length === 0) return [];
  const message = `${joinWithLimit(overlapping.map(formatRange), MAX_RANGES_PER_MESSAGE)} overlaps a node's subnet. Hosts there use ARP or NDP instead of the router, and get no reply. Add l2: {} to the IPPool's spec, or use another subnet`;
  return [{ reason: "NodeSubnetOverlap", message }];
}

function describeRanges(ranges: readonly ClusterRange[]): string {
  return joinWithLimit(
    ranges.map(({ description }) => description),
    MAX_RANGES_PER_MESSAGE,
  );
}

function parseRanges(cidrs: readonly string[], kind: string, source: string): readonly ClusterRange[] {
  return cidrs.flatMap((text) => {
    const cidr = parseCidr(text);
    return cidr.ok ? [{ ...cidrRange(cidr.value), description: `the ${kind} CIDR ${text} (${source})` }] : [];
  });
}
