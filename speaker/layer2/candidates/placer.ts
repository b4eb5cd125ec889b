/**
 * Computes the placements of addresses (placement.ts).
 *
 * Addresses with the same pool rules and subnets form a group, for which the nodes are evaluated only once. Within a
 * group, the candidates differ only by the Services' endpoints and by the nodes whose kernel owns the address.
 */
import { type Ip, parseIp } from "../../../lib/address/ip.ts";
import { formatSubnetAdvice } from "../../../lib/model/pool-advice.ts";
import { matchesSelector } from "../../../lib/model/selector.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { ok } from "../../../lib/runtime/result.ts";
import { ANY_ENDPOINT, addressEndpoints, type ServiceEndpoints, sharingAdvice } from "../../eligibility/endpoints.ts";
import type { NodeInterface } from "./interfaces.ts";
import { interfacesForAddress } from "./interfaces.ts";
import { findLanSubnets, isOutsideAllSubnets } from "./lan-subnets.ts";
import {
  type AddressInfo,
  type Candidate,
  type ClusterNode,
  clusterExclusion,
  type ExcludedNode,
  evaluateNode,
  findCandidates,
  findExcluded,
  kernelExclusion,
  markIsolated,
  type Ranking,
  trafficFault,
} from "./order.ts";
import {
  type ClusterSnapshot,
  type Eligibility,
  listClusterNodes,
  ownClusterNode,
  type Placement,
  type UsableInterface,
} from "./placement.ts";
import { type ArpProxy, findArpProxy } from "./proxy-arp.ts";
import { rendezvousWeights } from "./rendezvous.ts";
import { groupBySegment } from "./segments.ts";

/** The result of evaluating all nodes for a group of addresses. */
interface Group {
  /** By name, the nodes that are candidates unless an address's endpoints or their kernel exclude them. */
  readonly eligible: ReadonlyMap<string, Candidate>;
  /** The nodes from which the reporter is chosen. */
  readonly reporters: ReadonlySet<string>;
  readonly arpProxy: ArpProxy | undefined;
  readonly ownInterfaces: OwnInterfaces;
  /** The subnets to suggest instead. Set only if no node is in the addresses' subnet, and the pool names no interface. */
  readonly lanSubnets: readonly string[] | undefined;
  /**
   * For the addresses with externalTrafficPolicy Cluster, by whether they have endpoints and which kernels own them.
   */
  readonly shared: Map<string, SharedPlacement>;
}

type OwnInterfaces = Pick<Eligibility, "usable" | "segments" | "unusable">;

/** The part of a placement that does not depend on the hash of the address. */
type SharedPlacement = Omit<Placement, "ip" | "weightOf" | "isReporter" | "subnetAdvice" | "sharingAdvice">;

/**
 * Computes placements for one state of the nodes, and must be replaced when that changes. Its only mutable state is a
 * cache of the groups.
 */
export class Placer {
  readonly #cluster: ClusterSnapshot;
  readonly #nodes: readonly ClusterNode[];
  readonly #nodesByName: ReadonlyMap<string, ClusterNode>;
  /** By address, the nodes whose kernel owns it. Bounded by the addresses that the Leases list. */
  readonly #kernelOwners = new Map<string, ClusterNode[]>();
  readonly #subnetClassOf: (ip: Ip) => number;
  readonly #groups = new Map<string, Group>();
  #cacheSize = 0;

  constructor(cluster: ClusterSnapshot, otherNodes: Iterable<ClusterNode>) {
    this.#cluster = cluster;
    this.#nodes = listClusterNodes(cluster, otherNodes);
    this.#nodesByName = new Map(this.#nodes.map((node) => [node.name, node]));
    this.#subnetClassOf = subnetClassifier(this.#nodes.flatMap(({ speaker }) => speaker?.interfaces ?? []));
    for (const node of this.#nodes)
      for (const address of node.speaker?.kernelOwnedAddresses ?? [])
        this.#kernelOwners.getOrInsertComputed(address, () => []).push(node);
  }

  /** The number of cached results. The caller bounds it by replacing the Placer. */
  get cacheSize(): number {
    return this.#cacheSize;
  }

  /**
   * Returns undefined if the address is invalid. No node announces such an address.
   * @param byService the endpoints by `namespace/name` of the Service
   * @param previous an earlier placement of the address. Parsing an IPv6 address again would take longer than placing
   * it.
   */
  place(vip: VirtualIP, byService: ReadonlyMap<string, ServiceEndpoints>, previous?: Placement): Placement | undefined {
    const parsed = previous === undefined ? parseIp(vip.address) : ok(previous.ip);
    if (!parsed.ok) return undefined;
    const ip = parsed.value;
    const { address, l2 } = vip;
    const info: AddressInfo = { address, ip, l2, endpoints: addressEndpoints(vip, ip.family, byService) };
    const groupKey = `${ip.family} ${this.#subnetClassOf(ip)} ${JSON.stringify(l2)}`;
    const group = this.#groups.getOrInsertComputed(groupKey, () => this.#evaluateGroup(info));
    const shared = this.#sharedPlacement(info, group);
    const weightOf = previous?.weightOf ?? rendezvousWeights(address);
    const isReporter = shared.candidates.size === 0 && isFirstByWeight(this.#cluster.node, group.reporters, weightOf);
    // The subnet of a lease is the DHCP server's choice, so no edit of the pool's addresses would help.
    const subnets = isReporter && vip.dhcp === undefined ? group.lanSubnets : undefined;
    const subnetAdvice = subnets && formatSubnetAdvice({ pool: vip.pool, family: ip.family, subnets });
    const advice = shared.candidates.size === 0 ? sharingAdvice(info.endpoints) : undefined;
    return { ip, weightOf, isReporter, subnetAdvice, sharingAdvice: advice, ...shared };
  }

  #evaluateGroup(info: AddressInfo): Group {
    this.#cacheSize += 1;
    // No kernel owns the address "".
    const eligible = findCandidates({ ...info, address: "", endpoints: ANY_ENDPOINT }, this.#nodes);
    const isWrongSubnet = info.l2.interfaces.length === 0 && isOutsideAllSubnets(this.#nodes, info.ip);
    return {
      eligible: new Map(eligible.map((candidate) => [candidate.node, candidate])),
      reporters: possibleReporters(info, this.#nodes),
      arpProxy: findArpProxy(info.ip, info.l2.interfaces, this.#cluster.node, this.#nodes),
      ownInterfaces: ownInterfaces(info, this.#cluster),
      lanSubnets: isWrongSubnet ? findLanSubnets(this.#nodes, info.l2, info.ip.family) : undefined,
      shared: new Map(),
    };
  }

  #sharedPlacement(info: AddressInfo, group: Group): SharedPlacement {
    const { hasServices, hasAny, readyNodes } = info.endpoints;
    const owners = this.#kernelOwners.get(info.address) ?? [];
    if (readyNodes !== undefined) return this.#narrowGroup(info, group, owners);
    return group.shared.getOrInsertComputed(`${hasServices} ${hasAny} ${owners.map(({ name }) => name).join()}`, () => {
      this.#cacheSize += 1;
      const shared = this.#narrowGroup(info, group, owners);
      let excluded: readonly ExcludedNode[] | undefined;
      return { ...shared, excluded: () => (excluded ??= shared.excluded()) };
    });
  }

  /** Applies the rules that differ between the addresses of a group. */
  #narrowGroup(info: AddressInfo, group: Group, kernelOwners: readonly ClusterNode[]): SharedPlacement {
    const { hasAny, readyNodes } = info.endpoints;
    const owners = new Set(kernelOwners.map(({ name }) => name));
    const names = hasAny ? [...(readyNodes ?? group.eligible.keys())].filter((name) => !owners.has(name)) : [];
    return {
      candidates: markIsolated(names.map((name) => group.eligible.get(name)).filter((found) => found !== undefined)),
      excluded: () => findExcluded(info, this.#nodes),
      exclusionOf: (name) => {
        const node = this.#nodesByName.get(name);
        const result = node && evaluateNode(info, node);
        return typeof result === "string" ? result : undefined;
      },
      eligibility: ownEligibility(info, this.#cluster, group.ownInterfaces),
      kernelAnsweringNodes: kernelOwners.filter(({ speaker }) => speaker?.expired === false).map(({ name }) => name),
      arpProxy: group.arpProxy,
    };
  }
}

/**
 * The nodes that may be responsible for an address that no node can hold. One speaker must report why, and probe
 * whether a foreign host uses the address.
 *
 * Rendezvous hashing picks that speaker from the live nodes that match the pool's selector and interfaces. If none
 * match, it picks from all live nodes. Speakers may disagree about which nodes are alive, so two may report. They write
 * the same message, so the worst outcome is a redundant write.
 */
function possibleReporters({ ip, l2 }: AddressInfo, nodes: readonly ClusterNode[]): ReadonlySet<string> {
  const liveNodes = nodes.filter(({ speaker }) => speaker !== undefined && !speaker.expired && !speaker.leaving);
  const matchingNodes = liveNodes.filter((clusterNode) => {
    const isSelected = matchesSelector(l2.nodeSelector, clusterNode.node?.labels ?? {});
    return (
      isSelected &&
      interfacesForAddress(clusterNode.speaker?.interfaces ?? [], l2.interfaces, ip).some(({ carrier }) => carrier)
    );
  });
  return new Set((matchingNodes.length > 0 ? matchingNodes : liveNodes).map(({ name }) => name));
}

/** Stops at the first node that comes before `node`, which is usually one of the first few. */
function isFirstByWeight(node: string, nodes: ReadonlySet<string>, weightOf: Ranking["weightOf"]): boolean {
  const weight = weightOf(node);
  const comesBefore = (other: string): boolean => (weightOf(other) - weight || (other < node ? 1 : -1)) > 0;
  return nodes.has(node) && !nodes.values().some(comesBefore);
}

function ownInterfaces({ ip, l2 }: AddressInfo, cluster: ClusterSnapshot): OwnInterfaces {
  const matching = interfacesForAddress(cluster.interfaces, l2.interfaces, ip);
  const withCarrier = matching.filter((iface) => iface.carrier);
  const usable = withCarrier.map(
    ({ name, mac }): UsableInterface => ({
      interface: name,
      mac,
      fault: trafficFault(cluster.nodes.get(cluster.node), cluster.uplinkLost, name),
      reversePathDrop: ip.family === 4 ? cluster.reversePathDrops[name] : undefined,
    }),
  );
  return {
    usable,
    segments: groupBySegment(withCarrier, ip, cluster.sameSegmentPairs),
    unusable: usable.length > 0 ? undefined : matching.length === 0 ? "no-interface" : "no-carrier",
  };
}

function ownEligibility(addressInfo: AddressInfo, cluster: ClusterSnapshot, interfaces: OwnInterfaces): Eligibility {
  const own = ownClusterNode(cluster);
  return {
    exclusion: clusterExclusion(addressInfo, own) ?? kernelExclusion(cluster.kernelOwnedAddresses, addressInfo.address),
    isLocal: addressInfo.endpoints.readyNodes !== undefined,
    isReady: own.node?.ready !== false,
    isDrained: own.node?.drained === true,
    ...interfaces,
  };
}

/**
 * Returns a function that numbers the intervals between the boundaries of all these interfaces' subnets. Two addresses
 * of one IP family with the same number are in exactly the same subnets. A lookup is a binary search, because every
 * node may have a subnet of its own for its pods.
 */
function subnetClassifier(interfaces: readonly NodeInterface[]): (ip: Ip) => number {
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
