/**
 * From what the API server and the kernel show to what each address wants to know: who may hold it, whether this node may,
 * and where. A snapshot in, a plain value out; what changed since is nobody's business here.
 */
import { type Family, parseIp } from "../../lib/address/ip.ts";
import { isDrained, isExcluded, isOutOfService, type Node } from "../../lib/model/node.ts";
import { matchesSelector } from "../../lib/model/selector.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { ExclusionReason, FaultReason } from "../reasons.ts";
import type { ServiceEndpoints } from "./endpoints.ts";
import { interfacesForAddress, type NodeInterface } from "./interfaces.ts";
import {
  type AddressEndpoints,
  type AddressInfo,
  type Candidates,
  type ClusterNode,
  endpointExclusion,
  kernelExclusion,
  type NodeObjectInfo,
  nodeExclusion,
  rankCandidates,
  type SpeakerStatus,
  trafficFault,
} from "./order.ts";
import { type ArpProxy, findArpProxy } from "./proxy-arp.ts";
import { rendezvousOrder } from "./rendezvous.ts";
import type { ReversePathDrop } from "./reverse-path.ts";
import { groupBySegment, type SameSegmentPairs } from "./segments.ts";

/** What this node knows of the cluster. BOUNDED by the objects of the API server. */
export interface ClusterSnapshot {
  readonly node: string;
  readonly instance: string;
  /** Node objects by name. */
  readonly nodes: ReadonlyMap<string, NodeObjectInfo>;
  /** Interfaces of this node, out of rtnetlink, best first. */
  readonly interfaces: readonly NodeInterface[];
  /** Which of them were found to be on one segment. */
  readonly sameSegmentPairs: SameSegmentPairs;
  /** kube-proxy of this node translates, or there is none. */
  readonly proxyReady: boolean;
  /** Addresses that the kernel of this node answers for by itself. */
  readonly kernelAnswers: ReadonlySet<string>;
  /** Interfaces of this node whose gateway does not answer any more. */
  readonly uplinkLost: ReadonlySet<string>;
  /** Whose packets the kernel of this node drops, by interface. */
  readonly reversePathDrops: Readonly<Record<string, ReversePathDrop>>;
  /** Interfaces of this node, and whether it hears anybody there. */
  readonly connectivity: Readonly<Record<string, boolean>>;
  /** Whether this node answers where nobody else may while it has the exclude label. */
  readonly answersExcluded: boolean;
  /** Endpoints by `namespace/name` of the Service. */
  readonly endpoints: ReadonlyMap<string, ServiceEndpoints>;
}

/** One interface of this node, and what would break the traffic of an address there. */
export interface UsableInterface {
  readonly interface: string;
  readonly mac: string;
  readonly fault?: FaultReason | undefined;
  /** Whose packets for the address the kernel drops there, although it is answered. */
  readonly reversePathDrop?: ReversePathDrop | undefined;
}

/** Where this node stands with an address. */
export interface Eligibility {
  /** The rule of node, endpoints or kernel that keeps this node from the address. */
  readonly exclusion: ExclusionReason | undefined;
  /** Interfaces with carrier that may carry the address, best first. */
  readonly usable: readonly UsableInterface[];
  /** Their names by segment, best first; an address is answered on one of each. */
  readonly segments: readonly (readonly string[])[];
  /** A node can carry traffic to its own endpoints only (externalTrafficPolicy Local). */
  readonly isLocal: boolean;
  /** Its Node is Ready, as far as the API server shows one. */
  readonly isReady: boolean;
  /** Somebody drains it of addresses. */
  readonly isDrained: boolean;
  /** Why `usable` is empty. */
  readonly unusable: "no-interface" | "no-carrier" | undefined;
}

export interface Placement extends Candidates {
  readonly eligibility: Eligibility;
  /** Nobody can hold the address and this node is the one to say so. */
  readonly isReporter: boolean;
  /** Nodes whose kernel has the address as its own, even if `excluded` gives another reason for them. */
  readonly kernelAnsweringNodes?: readonly string[];
  /** Another node whose kernel answers for it by proxy ARP. */
  readonly arpProxy?: ArpProxy | undefined;
}

/** Every node that has a Node object or a speaker, by name; this node with what it sees itself. Once per change of the cluster. */
export function listClusterNodes(cluster: ClusterSnapshot, others: Iterable<ClusterNode>): readonly ClusterNode[] {
  const known = [...others].filter((peer) => peer.node !== undefined || peer.speaker !== undefined);
  return [ownClusterNode(cluster), ...known].sort((left, right) => (left.name < right.name ? -1 : 1));
}

function ownClusterNode(cluster: ClusterSnapshot): ClusterNode {
  const speaker: SpeakerStatus = {
    instance: cluster.instance,
    expired: false,
    leaving: false,
    interfaces: cluster.interfaces,
    proxyReady: cluster.proxyReady,
    kernelAnswers: cluster.kernelAnswers,
    uplinkLost: cluster.uplinkLost,
    connectivity: cluster.connectivity,
    answersExcluded: cluster.answersExcluded,
  };
  return { name: cluster.node, node: cluster.nodes.get(cluster.node), speaker };
}

/** undefined for an address that cannot be read; nobody announces that. */
export function computePlacement(
  vip: VirtualIP,
  cluster: ClusterSnapshot,
  nodes: readonly ClusterNode[],
): Placement | undefined {
  const ip = parseIp(vip.address);
  if (!ip.ok) return undefined;
  const endpoints = addressEndpoints(vip, ip.value.family, cluster.endpoints);
  const addressInfo: AddressInfo = { address: vip.address, ip: ip.value, l2: vip.l2, endpoints };
  const candidates = rankCandidates(addressInfo, nodes);
  return {
    ...candidates,
    eligibility: ownEligibility(addressInfo, cluster),
    isReporter: candidates.ordered.length === 0 && isReportingNode(addressInfo, cluster.node, nodes),
    kernelAnsweringNodes: nodes
      .filter(({ speaker }) => speaker?.expired === false && speaker.kernelAnswers.has(vip.address))
      .map(({ name }) => name),
    arpProxy: findArpProxy(ip.value, vip.l2.interfaces, cluster.node, nodes),
  };
}

/**
 * Without a candidate somebody must tell the user why, and hear whether a foreign host uses the address: the first living speaker of the
 * rendezvous order, candidate or not, and if there are any one of those that stand where it would be announced. Two observers that disagree
 * on who lives write the same text, so nothing worse than a needless write comes of it.
 */
function isReportingNode({ address, ip, l2 }: AddressInfo, node: string, nodes: readonly ClusterNode[]): boolean {
  const liveNodes = nodes.filter(({ speaker }) => speaker !== undefined && !speaker.expired && !speaker.leaving);
  const matchingNodes = liveNodes.filter((clusterNode) => {
    const isSelected = matchesSelector(l2.nodeSelector, clusterNode.node?.labels ?? {});
    return (
      isSelected &&
      interfacesForAddress(clusterNode.speaker?.interfaces ?? [], l2.interfaces, ip).some(({ carrier }) => carrier)
    );
  });
  const choices = matchingNodes.length > 0 ? matchingNodes : liveNodes;
  return (
    rendezvousOrder(
      address,
      choices.map(({ name }) => name),
    )[0] === node
  );
}

function ownEligibility(addressInfo: AddressInfo, cluster: ClusterSnapshot): Eligibility {
  const own = ownClusterNode(cluster);
  const matching = interfacesForAddress(cluster.interfaces, addressInfo.l2.interfaces, addressInfo.ip);
  const withCarrier = matching.filter((iface) => iface.carrier);
  const usable = withCarrier.map(
    ({ name, mac }): UsableInterface => ({
      interface: name,
      mac,
      fault: trafficFault(own.node, cluster.uplinkLost, name),
      reversePathDrop: addressInfo.ip.family === 4 ? cluster.reversePathDrops[name] : undefined,
    }),
  );
  return {
    exclusion:
      nodeExclusion(addressInfo, own) ??
      endpointExclusion(addressInfo.endpoints, cluster.node) ??
      kernelExclusion(cluster.kernelAnswers, addressInfo.address),
    usable,
    segments: groupBySegment(withCarrier, addressInfo.ip, cluster.sameSegmentPairs),
    isLocal: addressInfo.endpoints.readyNodes !== undefined,
    isReady: own.node?.ready !== false,
    isDrained: own.node?.drained === true,
    unusable: usable.length > 0 ? undefined : matching.length === 0 ? "no-interface" : "no-carrier",
  };
}

/** Services that share an address must each find what they need: a node counts when it serves all of the Local ones. */
export function addressEndpoints(
  vip: VirtualIP,
  family: Family,
  byService: ReadonlyMap<string, ServiceEndpoints>,
): AddressEndpoints {
  const found = vip.services.map((service) => ({
    local: service.externalTrafficPolicy === "Local",
    endpoints: byService.get(`${service.namespace}/${service.name}`)?.[family],
  }));
  const local = found.filter((entry) => entry.local).map((one) => one.endpoints);
  return {
    hasServices: found.length > 0,
    hasAny: found.some((entry) => entry.endpoints?.hasAny === true),
    readyNodes: intersection(local.map((localEndpoints) => localEndpoints?.ready)),
    servingNodes: intersection(local.map((localEndpoints) => localEndpoints?.serving)),
  };
}

function intersection(sets: readonly (ReadonlySet<string> | undefined)[]): ReadonlySet<string> | undefined {
  const [first, ...rest] = sets.map((set) => set ?? new Set<string>());
  return first === undefined ? undefined : rest.reduce((left, right) => left.intersection(right), first);
}

export function toNodeObjectInfo(node: Node): NodeObjectInfo {
  return {
    labels: node.meta.labels,
    ready: node.ready,
    networkUnavailable: node.networkUnavailable,
    excluded: isExcluded(node),
    drained: isDrained(node),
    outOfService: isOutOfService(node),
  };
}
