/**
 * Decides from a Node object whether the node may announce an address. These rules do not depend on the protocol used
 * to announce it.
 */
import type { Labels } from "../../lib/model/meta.ts";
import { isAgentNotReady, isDrained, isExcluded, isOutOfService, type Node } from "../../lib/model/node.ts";
import { type LabelSelector, matchesSelector } from "../../lib/model/selector.ts";

/**
 * How long a node keeps its addresses while its network agent is not ready. The agent's rules outlive it, so a restart
 * loses no traffic, and it can take a minute because the agent compiles its BPF programs.
 */
export const AGENT_RESTART_MS = 120_000;

/** The parts of a Node object that affect announcing. */
export interface NodeObjectInfo {
  readonly labels: Labels;
  readonly ready: boolean;
  readonly networkUnavailable: boolean;
  /** The node has the taint node.cilium.io/agent-not-ready, so it would not forward traffic for a new address. */
  readonly agentNotReady: boolean;
  /** The node has the label node.kubernetes.io/exclude-from-external-load-balancers. */
  readonly excluded: boolean;
  /** The node has the annotation berth.dev/drained, by which a user moves addresses off it. */
  readonly drained: boolean;
  /** The node has the taint node.kubernetes.io/out-of-service. */
  readonly outOfService: boolean;
  /** The addresses of type InternalIP, unparsed. */
  readonly internalIps: readonly string[];
  readonly kubeletPort: number;
}

export function toNodeObjectInfo(node: Node): NodeObjectInfo {
  return {
    labels: node.meta.labels,
    ready: node.ready,
    networkUnavailable: node.networkUnavailable,
    agentNotReady: isAgentNotReady(node),
    excluded: isExcluded(node),
    drained: isDrained(node),
    outOfService: isOutOfService(node),
    internalIps: node.addresses.filter(({ type }) => type === "InternalIP").map(({ address }) => address),
    kubeletPort: node.kubeletPort,
  };
}

/**
 * Why a node may not announce: no Node object is known for it, it has the out-of-service taint or the exclude label, or
 * the IPPool's node selector does not match it.
 */
export type NodeExclusion = "node-unknown" | "out-of-service" | "exclude-label" | "node-selector";

interface NodeRules {
  /** The node selector of the address's IPPool; undefined selects every node. */
  readonly nodeSelector: LabelSelector | undefined;
  /**
   * If true, a node with the exclude-from-external-load-balancers label never announces. If false, it announces only
   * when no unlabelled node can.
   */
  readonly strictExcludeLabel: boolean;
}

/** Why configuration by the user or the cluster operator excludes the node, if it does. */
export function nodeExclusion(node: NodeObjectInfo | undefined, rules: NodeRules): NodeExclusion | undefined {
  if (node === undefined) return "node-unknown";
  if (node.outOfService) return "out-of-service";
  if (node.excluded && rules.strictExcludeLabel) return "exclude-label";
  if (!matchesSelector(rules.nodeSelector, node.labels)) return "node-selector";
  return undefined;
}

/**
 * Nodes with a higher value are used only if no node with a lower value can announce the address: 0 for a normal node,
 * 1 if it has the exclude label, 2 if it is drained. Drained nodes need a value of their own: in a cluster of only
 * control plane nodes every node has the label, and draining one must still move its addresses to the others.
 */
export type LastResortRank = 0 | 1 | 2;

export function lastResortRank(node: NodeObjectInfo | undefined): LastResortRank {
  if (node?.drained === true) return 2;
  return node?.excluded === true ? 1 : 0;
}
