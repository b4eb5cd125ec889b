/**
 * Computes the placement of an address from a snapshot of the API objects and the kernel's state: which nodes may hold
 * (announce) it, whether this node may, and on which interfaces. A speaker is Berth's agent on a node. The functions
 * are pure, and the caller tracks changes.
 */
import { parseIp } from "../../../lib/address/ip.ts";
import { matchesSelector } from "../../../lib/model/selector.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { addressEndpoints, type ServiceEndpoints } from "../../eligibility/endpoints.ts";
import type { NodeObjectInfo } from "../../eligibility/node.ts";
import type { ExclusionReason, FaultReason } from "../reasons.ts";
import { interfacesForAddress, type NodeInterface } from "./interfaces.ts";
import {
  type AddressInfo,
  type Candidates,
  type ClusterNode,
  clusterExclusion,
  kernelExclusion,
  rankCandidates,
  type SpeakerStatus,
  trafficFault,
} from "./order.ts";
import { type ArpProxy, findArpProxy } from "./proxy-arp.ts";
import { rendezvousOrder } from "./rendezvous.ts";
import type { ReversePathDrop } from "./reverse-path.ts";
import { groupBySegment, type SameSegmentPairs } from "./segments.ts";

/** What this node knows about the cluster. Bounded by the number of API objects. */
export interface ClusterSnapshot {
  /** The name of this node. */
  readonly node: string;
  /** The ID of this speaker process. */
  readonly instance: string;
  /** The relevant fields of each Kubernetes Node, by name. */
  readonly nodes: ReadonlyMap<string, NodeObjectInfo>;
  /** This node's interfaces, from rtnetlink, best first: by lowest route metric, then by lowest index. */
  readonly interfaces: readonly NodeInterface[];
  /** The pairs of this node's interfaces that were found to be on the same L2 segment. */
  readonly sameSegmentPairs: SameSegmentPairs;
  /** kube-proxy on this node is healthy, or is not installed. */
  readonly proxyReady: boolean;
  /** Addresses for which this node's kernel replies by itself. */
  readonly kernelOwnedAddresses: ReadonlySet<string>;
  /** Interfaces of this node whose gateway has stopped replying. */
  readonly uplinkLost: ReadonlySet<string>;
  /** By interface, whether this node's reverse path filter drops packets from all clients or only from routed ones. */
  readonly reversePathDrops: Readonly<Record<string, ReversePathDrop>>;
  /** By interface of this node, whether any other host replies there. */
  readonly connectivity: Readonly<Record<string, boolean>>;
  /**
   * Whether this node may announce an address despite the label
   * node.kubernetes.io/exclude-from-external-load-balancers. It does so only if no other node can announce the address.
   */
  readonly announcesDespiteExcludeLabel: boolean;
  /** Endpoints by `namespace/name` of the Service. */
  readonly endpoints: ReadonlyMap<string, ServiceEndpoints>;
}

/**
 * An interface of this node that can announce an address, with any problems that would break the address's traffic
 * there.
 */
export interface UsableInterface {
  readonly interface: string;
  readonly mac: string;
  /** Set if the Node has the NetworkUnavailable condition, or this interface's gateway has stopped replying. */
  readonly fault?: FaultReason | undefined;
  /** Set if the reverse path filter drops packets from clients on this interface. The address is still announced. */
  readonly reversePathDrop?: ReversePathDrop | undefined;
}

/** Whether, and on which interfaces, this node may hold an address. */
export interface Eligibility {
  /**
   * Why this node may not hold the address; undefined if it may. For example, the Service has no endpoints, or this
   * node's kernel already replies for the address.
   */
  readonly exclusion: ExclusionReason | undefined;
  /** The interfaces that have carrier and may announce the address, best first. */
  readonly usable: readonly UsableInterface[];
  /**
   * The names of those interfaces, grouped by L2 segment, best first. The address is announced on one interface per
   * segment.
   */
  readonly segments: readonly (readonly string[])[];
  /** externalTrafficPolicy is Local, so a node can forward traffic only to its own endpoints. */
  readonly isLocal: boolean;
  /** The Node is Ready. Also true if there is no Node object. */
  readonly isReady: boolean;
  /** The Node has the annotation berth.dev/drained, by which a user moves addresses off it. */
  readonly isDrained: boolean;
  /** Why `usable` is empty; undefined if it is not. */
  readonly unusable: "no-interface" | "no-carrier" | undefined;
}

/** `Candidates` adds `ordered`, the nodes that may hold the address (best first), and `excluded`, all other nodes. */
export interface Placement extends Candidates {
  readonly eligibility: Eligibility;
  /** No node can hold the address, and this node is the one that reports that in the VirtualIP's conditions. */
  readonly isReporter: boolean;
  /**
   * Nodes whose kernel has the address as a local address and so replies for it. Includes nodes that `excluded` lists
   * under another reason.
   */
  readonly kernelAnsweringNodes?: readonly string[];
  /** Another node whose kernel replies for the address by proxy ARP. */
  readonly arpProxy?: ArpProxy | undefined;
}

/**
 * Lists every node that has a Node object or a speaker, sorted by name. This node's entry comes from its local state.
 * Called once per change of the cluster.
 */
export function listClusterNodes(cluster: ClusterSnapshot, otherNodes: Iterable<ClusterNode>): readonly ClusterNode[] {
  const known = [...otherNodes].filter((peer) => peer.node !== undefined || peer.speaker !== undefined);
  return [ownClusterNode(cluster), ...known].sort((left, right) => (left.name < right.name ? -1 : 1));
}

function ownClusterNode(cluster: ClusterSnapshot): ClusterNode {
  // `expired` means that a speaker's Lease was not renewed in time, and `leaving` that it is shutting down.
  const speaker: SpeakerStatus = {
    instance: cluster.instance,
    expired: false,
    leaving: false,
    interfaces: cluster.interfaces,
    proxyReady: cluster.proxyReady,
    kernelOwnedAddresses: cluster.kernelOwnedAddresses,
    uplinkLost: cluster.uplinkLost,
    connectivity: cluster.connectivity,
    announcesDespiteExcludeLabel: cluster.announcesDespiteExcludeLabel,
  };
  return { name: cluster.node, node: cluster.nodes.get(cluster.node), speaker };
}

/** Returns undefined if the address is invalid. No node announces such an address. */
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
      .filter(({ speaker }) => speaker?.expired === false && speaker.kernelOwnedAddresses.has(vip.address))
      .map(({ name }) => name),
    arpProxy: findArpProxy(ip.value, vip.l2.interfaces, cluster.node, nodes),
  };
}

/**
 * Whether `node` is responsible for an address that no node can hold. One speaker must report why, and probe whether a
 * host outside the cluster uses the address.
 *
 * Rendezvous hashing picks that speaker from the live nodes that match the pool's selector and interfaces. If none
 * match, it picks from all live nodes. Speakers may disagree about which nodes are alive, so two may report. They write
 * the same message, so the worst outcome is a redundant write.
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
    exclusion: clusterExclusion(addressInfo, own) ?? kernelExclusion(cluster.kernelOwnedAddresses, addressInfo.address),
    usable,
    segments: groupBySegment(withCarrier, addressInfo.ip, cluster.sameSegmentPairs),
    isLocal: addressInfo.endpoints.readyNodes !== undefined,
    isReady: own.node?.ready !== false,
    isDrained: own.node?.drained === true,
    unusable: usable.length > 0 ? undefined : matching.length === 0 ? "no-interface" : "no-carrier",
  };
}
