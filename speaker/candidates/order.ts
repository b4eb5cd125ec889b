/**
 * Who may hold an address, and in which order (election.md section 3). Pure: the same facts give the same list on every node.
 *
 * The order knows no load, and nothing is rebalanced. A load is made of all other records, some of them under way, so each node would see
 * another one, and a take-over on the wire needs one order without a word. A node that came back holds little until others fail: that costs
 * bandwidth, and a move costs every open connection. Whoever wants a node used says so by `l2.preferred`. Nor is there a load for the first holder
 * alone: the second in line acts a second later, and would have to know why the first did not.
 */
import type { Ip } from "../../lib/address/ip.ts";
import type { Labels } from "../../lib/model/meta.ts";
import { type L2Rules, matchesSelector, preferenceScore } from "../../lib/model/selector.ts";
import type { ExclusionReason, FaultReason } from "../reasons.ts";
import { interfacesForAddress, type NodeInterface } from "./interfaces.ts";
import { rendezvousWeight } from "./rendezvous.ts";

/** One node: its Node object and its speaker's Lease, as this observer judges them. */
export interface ClusterNode {
  readonly name: string;
  /** undefined: there is no Node object. */
  readonly node: NodeObjectInfo | undefined;
  /** undefined: there is no Lease. */
  readonly speaker: SpeakerStatus | undefined;
}

export interface NodeObjectInfo {
  readonly labels: Labels;
  readonly ready: boolean;
  readonly networkUnavailable: boolean;
  readonly excluded: boolean;
  readonly drained: boolean;
  readonly outOfService: boolean;
}

export interface SpeakerStatus {
  readonly instance: string;
  /** Not renewed for too long, by the observer's own clock. */
  readonly expired: boolean;
  readonly leaving: boolean;
  readonly interfaces: readonly NodeInterface[];
  /** kube-proxy there translates, or there is none (E14). */
  readonly proxyReady: boolean;
  /** What its own kernel answers for, speaker or not (kernel-answers.ts). */
  readonly kernelAnswers: ReadonlySet<string>;
  /** Its interfaces whose gateway does not answer it any more (uplink.ts). */
  readonly uplinkLost: ReadonlySet<string>;
  /** By interface, whether it hears anybody there (hearing.ts). */
  readonly connectivity: Readonly<Record<string, boolean>>;
  /** Whether it answers where nobody else may while its Node has the exclude label. Each tells it of itself, or two nodes whose flags differ would compute two orders. */
  readonly answersExcluded: boolean;
}

/** Where the endpoints of the address's Services are; a shared address needs every one of its Local Services on the node. */
export interface AddressEndpoints {
  readonly hasServices: boolean;
  /** A ready or serving endpoint of one of its Services at least exists somewhere: one that has none must not silence the others. */
  readonly hasAny: boolean;
  /** externalTrafficPolicy Local: nodes with a ready endpoint. undefined: Cluster, any node does. */
  readonly readyNodes: ReadonlySet<string> | undefined;
  /** externalTrafficPolicy Local: nodes with an endpoint that still carries traffic, ready or not. */
  readonly servingNodes: ReadonlySet<string> | undefined;
}

/** 0: a plain node; 1: it has the exclude label; 2: it is drained. Two ranks, since all nodes have the label where all are control planes. */
export type LastResortRank = 0 | 1 | 2;

export interface Candidate {
  readonly node: string;
  readonly instance: string;
  readonly interface: string;
  readonly mac: string;
  /** Whether it hears anybody on that interface; undefined: nobody has answered its process yet, as on a segment of its own, where it is sound. */
  readonly hasConnectivity: boolean | undefined;
  /**
   * It hears nobody any more, while another candidate does: it comes last, and takes nothing (E1). Where nobody hears anybody, nobody is. Not
   * ruled out: when the switch between the nodes is off none of them hears another, and hosts may still reach one.
   */
  readonly isolated: boolean;
  /**
   * Its Node has the exclude label, or is drained of addresses: comes after all of a lower rank, whatever is wrong with those, and answers only where none of them may. It stands
   * in the same line: a dead node is a candidate until its Lease has run out, and who joined the line only then would take over ten seconds late.
   */
  readonly lastResort: LastResortRank;
  /**
   * Passed the hard rules but not the soft ones: comes after all others, is never silenced. An address that must leave goes to a node that will
   * translate in some seconds rather than to nobody.
   */
  readonly demoted: boolean;
  /** What the pool says about who should: the larger one comes first (`l2.preferred`). */
  readonly preference: number;
  /** Why a holder there should hand over to one that has no such fault; of what demotes only that which breaks its traffic. */
  readonly fault: FaultReason | undefined;
}

export interface ExcludedNode {
  readonly node: string;
  readonly reason: ExclusionReason;
}

export interface Candidates {
  /** Best first. */
  readonly ordered: readonly Candidate[];
  /** By node name, each with the first rule that it breaks. */
  readonly excluded: readonly ExcludedNode[];
}

export interface AddressInfo {
  readonly address: string;
  readonly ip: Ip;
  readonly l2: L2Rules;
  readonly endpoints: AddressEndpoints;
}

/** Orders the nodes that may hold the address: who hears nobody last, before it the drained, those with the exclude label, soft rules, then the pool's preference, then rendezvous hashing of (address, node name). */
export function rankCandidates(address: AddressInfo, nodes: readonly ClusterNode[]): Candidates {
  const ordered: (Candidate & { readonly weight: number })[] = [];
  const excluded: ExcludedNode[] = [];
  for (const clusterNode of nodes) {
    const result = evaluateNode(address, clusterNode);
    if (typeof result === "string") excluded.push({ node: clusterNode.name, reason: result });
    else ordered.push({ ...result, weight: rendezvousWeight(address.address, clusterNode.name) });
  }
  const anyHasConnectivity = ordered.some((entry) => entry.hasConnectivity === true);
  const ranked = ordered.map((entry) =>
    anyHasConnectivity && entry.hasConnectivity === false ? { ...entry, isolated: true, demoted: true } : entry,
  );
  ranked.sort(
    (left, right) =>
      Number(left.isolated) - Number(right.isolated) ||
      left.lastResort - right.lastResort ||
      Number(left.demoted) - Number(right.demoted) ||
      right.preference - left.preference ||
      right.weight - left.weight ||
      compare(left.node, right.node),
  );
  excluded.sort((left, right) => compare(left.node, right.node));
  return { ordered: ranked.map(({ weight: _, ...candidate }) => candidate), excluded };
}

/** The rules in the order in which they are told to the user: what the user configured before what merely is so. */
function evaluateNode(address: AddressInfo, clusterNode: ClusterNode): Candidate | ExclusionReason {
  const exclusion = nodeExclusion(address, clusterNode) ?? endpointExclusion(address.endpoints, clusterNode.name);
  if (exclusion !== undefined) return exclusion;
  const { speaker } = clusterNode;
  if (speaker === undefined) return "no-speaker";
  if (speaker.expired) return "speaker-lease-expired";
  if (speaker.leaving) return "speaker-leaving";
  const excludedByKernel = kernelExclusion(speaker.kernelAnswers, address.address);
  if (excludedByKernel !== undefined) return excludedByKernel;
  const usable = interfacesForAddress(speaker.interfaces, address.l2.interfaces, address.ip);
  const chosen = usable.find((iface) => iface.carrier);
  if (chosen === undefined) return interfaceExclusion(address.l2, usable);
  const fault = trafficFault(clusterNode.node, speaker.uplinkLost, chosen.name);
  const demoted = clusterNode.node?.ready !== true || fault !== undefined || !speaker.proxyReady;
  return {
    node: clusterNode.name,
    instance: speaker.instance,
    interface: chosen.name,
    mac: chosen.mac,
    hasConnectivity: speaker.connectivity[chosen.name],
    isolated: false,
    lastResort: lastResortRank(clusterNode.node),
    demoted,
    preference: preferenceScore(address.l2.preferred, clusterNode.node?.labels ?? {}),
    fault,
  };
}

/** Whether the node is drained while another candidate is not. A requested move does not override that. */
export function mustStayDrained(candidate: Candidate, ordered: readonly Candidate[]): boolean {
  return candidate.lastResort === 2 && ordered.some((other) => other.lastResort < 2);
}

function lastResortRank(node: NodeObjectInfo | undefined): LastResortRank {
  if (node?.drained === true) return 2;
  return node?.excluded === true ? 1 : 0;
}

/** What breaks the traffic of an address that is answered on that interface. Not Ready and a silent kube-proxy are none: they come and go while it flows. */
export function trafficFault(
  node: NodeObjectInfo | undefined,
  uplinkLost: ReadonlySet<string>,
  name: string,
): FaultReason | undefined {
  // What was asked for and not answered says more than what a network plugin wrote.
  if (uplinkLost.has(name)) return "hand-over-uplink-lost";
  return node?.networkUnavailable === true ? "hand-over-network-unavailable" : undefined;
}

/** Why none of the interfaces that may carry the address does. */
function interfaceExclusion(l2: L2Rules, usable: readonly NodeInterface[]): ExclusionReason {
  if (usable.length > 0) return "no-carrier";
  return l2.interfaces.length > 0 ? "no-such-interface" : "no-interface";
}

/** What the user or the cluster's operator has decided about the node. */
export function nodeExclusion(address: AddressInfo, clusterNode: ClusterNode): ExclusionReason | undefined {
  if (!address.endpoints.hasServices) return "no-service";
  if (clusterNode.node === undefined) return "node-unknown";
  if (clusterNode.node.outOfService) return "out-of-service";
  // Without a speaker, that is what is missing.
  if (clusterNode.node.excluded && clusterNode.speaker?.answersExcluded === false) return "exclude-label";
  if (!matchesSelector(address.l2.nodeSelector, clusterNode.node.labels)) return "node-selector";
  return undefined;
}

export function endpointExclusion(endpoints: AddressEndpoints, node: string): ExclusionReason | undefined {
  if (!endpoints.hasAny) return "no-endpoint";
  if (endpoints.readyNodes === undefined || endpoints.readyNodes.has(node)) return undefined;
  return endpoints.servingNodes?.has(node) === true ? "local-endpoint-terminating" : "no-local-endpoint";
}

/** A kernel that has the address answers with the node's MAC whoever holds it: this node can neither take it nor give it up (E12). */
export function kernelExclusion(kernelAnswers: ReadonlySet<string>, address: string): ExclusionReason | undefined {
  return kernelAnswers.has(address) ? "answered-by-kernel" : undefined;
}

function compare(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0;
}
