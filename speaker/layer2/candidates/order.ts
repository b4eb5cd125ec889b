/**
 * Decides which nodes are candidates for an address, and ranks them. The functions are pure, so the same input gives
 * the same order on every node.
 *
 * The order ignores how many addresses a node already holds, and only a user rebalances them. A fast failover needs all
 * nodes to agree on the order without communicating. They would not agree on the load, because it is counted from the
 * status of all VirtualIPs, which changes during a failover and reaches each node at a different time. A node that
 * comes back therefore holds few addresses until others fail. That only costs bandwidth, whereas a move breaks every
 * open connection. Users who want a particular node to be used can set the IPPool's `l2.preferred`.
 *
 * Load is ignored even for a new address. Candidates try to take it in turn, one second apart, so here too they must
 * agree on whose turn it is.
 */

import type { Ip } from "../../../lib/address/ip.ts";
import { type L2Rules, preferenceScore } from "../../../lib/model/selector.ts";
import { type AddressEndpoints, endpointExclusion } from "../../eligibility/endpoints.ts";
import { type LastResortRank, lastResortRank, type NodeObjectInfo, nodeExclusion } from "../../eligibility/node.ts";
import type { ExclusionReason, FaultReason } from "../reasons.ts";
import { interfacesForAddress, type NodeInterface } from "./interfaces.ts";
import { rendezvousWeights } from "./rendezvous.ts";

/** One node as this speaker sees it: its Node object and the state of its speaker's Lease. */
export interface ClusterNode {
  readonly name: string;
  /** undefined if there is no Node object. */
  readonly node: NodeObjectInfo | undefined;
  /** undefined if there is no Lease. */
  readonly speaker: SpeakerStatus | undefined;
}

export interface SpeakerStatus {
  /** The ID of the speaker process that the Lease names. */
  readonly instance: string;
  /** The Lease has not been renewed in time, by the observer's own clock. */
  readonly expired: boolean;
  /** The speaker is shutting down and giving up its addresses. */
  readonly leaving: boolean;
  readonly interfaces: readonly NodeInterface[];
  /** kube-proxy on the node is healthy, or is not installed. */
  readonly proxyReady: boolean;
  /** Service addresses that the node's kernel treats as its own. It replies to ARP and NDP for them by itself. */
  readonly kernelOwnedAddresses: ReadonlySet<string>;
  /** Interfaces whose gateway has stopped replying. */
  readonly uplinkLost: ReadonlySet<string>;
  /** For each interface, whether any other host replies to the probes that the node sends on it. */
  readonly connectivity: Readonly<Record<string, boolean>>;
  /**
   * Whether the node may announce as a last resort while it has the label
   * node.kubernetes.io/exclude-from-external-load-balancers (the "exclude label"). Each node publishes its own setting.
   * Otherwise two nodes with different flags would compute different orders.
   */
  readonly announcesDespiteExcludeLabel: boolean;
}

export interface Candidate {
  readonly node: string;
  readonly instance: string;
  readonly interface: string;
  readonly mac: string;
  /**
   * Whether other hosts reply to the node's probes on that interface. undefined if none has replied since its speaker
   * started, which is normal for a node that is alone on its segment.
   */
  readonly hasConnectivity: boolean | undefined;
  /**
   * The node has lost connectivity while another candidate still has it. It ranks last and takes no addresses over,
   * because its own link may be dead, which makes all other nodes look dead to it. If no candidate has connectivity,
   * none counts as isolated. An isolated node stays a candidate: when the switch between the nodes is off they cannot
   * reach each other, but clients may still reach one of them.
   */
  readonly isolated: boolean;
  /**
   * Normally 0. It is 1 if the Node has the exclude label. It is 2 if the Node is drained: an operator has set the
   * annotation berth.dev/drained to move its addresses away. A node ranks below all nodes with a lower value, even
   * unhealthy ones, and announces only if none of them can.
   *
   * Such a node is a candidate even while better ones exist. Otherwise it would take over from the last of them ten
   * seconds late, because a dead node remains a candidate until its Lease expires.
   */
  readonly lastResort: LastResortRank;
  /**
   * The node is eligible but unhealthy, for example not Ready or without a working kube-proxy. It comes after the
   * healthy candidates but is never made to stop announcing. An address that has to move is better off on a node that
   * will forward traffic in a few seconds than on none.
   */
  readonly demoted: boolean;
  /** The node's score from the pool's `l2.preferred`. Higher scores come first. */
  readonly preference: number;
  /**
   * Set if the node is demoted for a reason that breaks traffic. A holder with a fault should hand the address over to
   * a node without one.
   */
  readonly fault: FaultReason | undefined;
}

export interface ExcludedNode {
  readonly node: string;
  readonly reason: ExclusionReason;
  /** If the address is shared and the node lacks a ready endpoint, the first Service of which it has none. */
  readonly sharer?: string;
}

export interface Candidates {
  /** Best first. */
  readonly ordered: readonly Candidate[];
  /** The nodes that may not hold the address, sorted by name, each with the first rule that it fails. */
  readonly excluded: readonly ExcludedNode[];
}

export interface AddressInfo {
  readonly address: string;
  readonly ip: Ip;
  /** The pool's rules on which nodes and interfaces may announce the address, and which nodes are preferred. */
  readonly l2: L2Rules;
  readonly endpoints: AddressEndpoints;
}

/** The candidates for one address, and what is needed to rank them. Ranking is left until a decision depends on it. */
export interface Ranking {
  /** By node name, in no particular order. */
  readonly candidates: ReadonlyMap<string, Candidate>;
  /** The node's rendezvous weight for the address. */
  readonly weightOf: (node: string) => number;
}

/** Evaluates and ranks all nodes. A speaker avoids this cost per address by sharing the results (placer.ts). */
export function rankCandidates(address: AddressInfo, nodes: readonly ClusterNode[]): Candidates {
  const candidates = markIsolated(findCandidates(address, nodes));
  const ordered = orderCandidates({ candidates, weightOf: rendezvousWeights(address.address) });
  return { ordered, excluded: findExcluded(address, nodes) };
}

/** The nodes that may hold the address. None is marked as isolated yet. */
export function findCandidates(address: AddressInfo, nodes: readonly ClusterNode[]): readonly Candidate[] {
  return nodes.map((clusterNode) => evaluateNode(address, clusterNode)).filter((result) => typeof result !== "string");
}

/** The nodes that may not hold the address, sorted by name. */
export function findExcluded(address: AddressInfo, nodes: readonly ClusterNode[]): readonly ExcludedNode[] {
  const excluded: ExcludedNode[] = [];
  for (const clusterNode of nodes) {
    const reason = evaluateNode(address, clusterNode);
    if (typeof reason !== "string") continue;
    const node = clusterNode.name;
    const isLocalReason = reason === "no-local-endpoint" || reason === "local-endpoint-terminating";
    const sharer = isLocalReason && address.endpoints.localSharers?.find(({ ready }) => !ready.has(node))?.service;
    excluded.push(sharer ? { node, reason, sharer } : { node, reason });
  }
  return excluded.sort((left, right) => compare(left.node, right.node));
}

/** Takes all candidates for an address, and returns them by node name with `isolated` set. */
export function markIsolated(candidates: readonly Candidate[]): ReadonlyMap<string, Candidate> {
  const anyHasConnectivity = candidates.some((candidate) => candidate.hasConnectivity === true);
  const byNode = new Map<string, Candidate>();
  for (const candidate of candidates) {
    const isolated = anyHasConnectivity && candidate.hasConnectivity === false;
    byNode.set(candidate.node, isolated ? { ...candidate, isolated, demoted: true } : candidate);
  }
  return byNode;
}

/**
 * Negative if `left` ranks higher. The criteria, most significant first:
 * - isolated nodes come last;
 * - ordinary nodes come first, then nodes with the exclude label, then drained nodes;
 * - healthy nodes come before demoted ones;
 * - the pool's preference;
 * - rendezvous hashing of the address and the node name.
 */
export function compareCandidates({ weightOf }: Ranking, left: Candidate, right: Candidate): number {
  return (
    Number(left.isolated) - Number(right.isolated) ||
    left.lastResort - right.lastResort ||
    Number(left.demoted) - Number(right.demoted) ||
    right.preference - left.preference ||
    weightOf(right.node) - weightOf(left.node) ||
    compare(left.node, right.node)
  );
}

/** All candidates, best first. */
export function orderCandidates(ranking: Ranking): readonly Candidate[] {
  return [...ranking.candidates.values()].sort((left, right) => compareCandidates(ranking, left, right));
}

export type CandidateFilter = (candidate: Candidate) => boolean;

/** The first `limit` candidates that pass the filter, best first. With a small limit, this takes linear time. */
export function bestCandidates(
  ranking: Ranking,
  limit: number,
  filter: CandidateFilter = () => true,
): readonly Candidate[] {
  const best: Candidate[] = [];
  for (const candidate of ranking.candidates.values()) {
    if (!filter(candidate)) continue;
    let index = best.length;
    while (index > 0 && compareCandidates(ranking, candidate, best[index - 1] as Candidate) < 0) index -= 1;
    if (index >= limit) continue;
    best.splice(index, 0, candidate);
    if (best.length > limit) best.pop();
  }
  return best;
}

/** The node's zero-based position among the candidates that pass the filter; -1 if it is not one of them. */
export function rankOf(ranking: Ranking, node: string, filter: CandidateFilter = () => true): number {
  const own = ranking.candidates.get(node);
  if (own === undefined || !filter(own)) return -1;
  let rank = 0;
  for (const other of ranking.candidates.values())
    if (compareCandidates(ranking, other, own) < 0 && filter(other)) rank += 1;
  return rank;
}

/** Checks the rules in the order in which they are reported to the user: configuration first, then runtime state. */
export function evaluateNode(address: AddressInfo, clusterNode: ClusterNode): Candidate | ExclusionReason {
  const exclusion = clusterExclusion(address, clusterNode);
  if (exclusion !== undefined) return exclusion;
  const { speaker } = clusterNode;
  if (speaker === undefined) return "no-speaker";
  if (speaker.expired) return "speaker-lease-expired";
  if (speaker.leaving) return "speaker-leaving";
  const excludedByKernel = kernelExclusion(speaker.kernelOwnedAddresses, address.address);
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

/**
 * Whether the node is drained while another candidate is not. No address moves to such a node, even if a user requests
 * that with berth.dev/move-to.
 */
export function isDrainedAndReplaceable(candidate: Candidate, candidates: Iterable<Candidate>): boolean {
  return candidate.lastResort === 2 && [...candidates].some((other) => other.lastResort < 2);
}

/**
 * The fault, if any, that breaks traffic for an address announced on this interface. Fault names start with
 * "hand-over", because they also serve as the reason for the resulting move to another node. A NotReady Node and an
 * unresponsive kube-proxy are not faults, because both come and go while traffic still flows.
 */
export function trafficFault(
  node: NodeObjectInfo | undefined,
  uplinkLost: ReadonlySet<string>,
  interfaceName: string,
): FaultReason | undefined {
  // A failed gateway probe is stronger evidence than a condition written by the network plugin.
  if (uplinkLost.has(interfaceName)) return "hand-over-uplink-lost";
  if (node?.networkUnavailable === true) return "hand-over-network-unavailable";
  return node?.agentNotReady === true ? "hand-over-agent-not-ready" : undefined;
}

/** Why none of the node's interfaces can announce the address. */
function interfaceExclusion(l2: L2Rules, usable: readonly NodeInterface[]): ExclusionReason {
  if (usable.length > 0) return "no-carrier";
  return l2.interfaces.length > 0 ? "no-such-interface" : "no-interface";
}

/** Applies the rules that do not depend on the node's interfaces: its Services, the Node object and the endpoints. */
export function clusterExclusion(
  address: AddressInfo,
  { name, node, speaker }: ClusterNode,
): ExclusionReason | undefined {
  if (!address.endpoints.hasServices) return "no-service";
  // A node without a speaker is not excluded for having the exclude label. A later rule reports "no-speaker".
  const rules = {
    nodeSelector: address.l2.nodeSelector,
    strictExcludeLabel: speaker?.announcesDespiteExcludeLabel === false,
  };
  return nodeExclusion(node, rules) ?? endpointExclusion(address.endpoints, name);
}

/**
 * If the address is configured on a node, its kernel replies to ARP and NDP for it, even when another node is the
 * holder. Such a node can neither take the address over nor give it up.
 */
export function kernelExclusion(
  kernelOwnedAddresses: ReadonlySet<string>,
  address: string,
): ExclusionReason | undefined {
  return kernelOwnedAddresses.has(address) ? "answered-by-kernel" : undefined;
}

function compare(left: string, right: string): number {
  return left < right ? -1 : left > right ? 1 : 0;
}
