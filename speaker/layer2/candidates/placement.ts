/**
 * The placement of an address says which nodes may hold it, whether this node may, and on which interfaces. placer.ts
 * computes it from a snapshot of the API objects and the kernel's state.
 */
import type { Ip } from "../../../lib/address/ip.ts";
import type { NodeObjectInfo } from "../../eligibility/node.ts";
import type { ReversePathDrop } from "../../host/reverse-path.ts";
import type { ExclusionReason, FaultReason } from "../reasons.ts";
import type { NodeInterface } from "./interfaces.ts";
import type { ClusterNode, ExcludedNode, Ranking, SpeakerStatus } from "./order.ts";
import type { ArpProxy } from "./proxy-arp.ts";
import type { SameSegmentPairs } from "./segments.ts";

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
}

/**
 * An interface of this node that can announce an address, with any problems that would break the address's traffic
 * there.
 */
export interface UsableInterface {
  readonly interface: string;
  readonly mac: string;
  /** Set if the Node reports a problem with its pod network, or this interface's gateway has stopped replying. */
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

export interface Placement extends Ranking {
  readonly ip: Ip;
  /** Lists all other nodes, sorted by name, each with the first rule that it fails. */
  readonly excluded: () => readonly ExcludedNode[];
  /** The node's reason in `excluded`; undefined if it is a candidate or unknown. */
  readonly exclusionOf: (node: string) => ExclusionReason | undefined;
  readonly eligibility: Eligibility;
  /** No node can hold the address, and this node is the one that reports that in the VirtualIP's conditions. */
  readonly isReporter: boolean;
  /** How to correct the pool, if no node is in the address's subnet. Set only for the reporter. */
  readonly subnetAdvice?: string | undefined;
  /** Set only if there are no candidates. */
  readonly sharingAdvice?: string | undefined;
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

export function ownClusterNode(cluster: ClusterSnapshot): ClusterNode {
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
