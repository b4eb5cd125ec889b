/** Says which nodes are unreachable, where their addresses went, and what is steered around their pods. */

import { readSteeringReport } from "../../lib/model/steering.ts";
import { joinWithLimit } from "../../lib/model/text.ts";
import { type DeathEvidence, EVIDENCE_TEXTS, findUnreachableNodes, hasMovedFrom } from "./dead-nodes.ts";
import { type ClusterView, listRunningSpeakers, logAdvice } from "./view.ts";

const MAX_NAMES_PER_LIST = 8;

/** Nodes with the same evidence. They share one outage, because a move cannot be traced to one of them. */
export interface Outage {
  readonly nodes: readonly string[];
  /** False if expired Leases are the only evidence. */
  readonly isCertain: boolean;
  /** The addresses that have moved or are steered. */
  readonly addresses: readonly string[];
  /** One sentence each. */
  readonly findings: readonly string[];
  /** The findings and the remedy. */
  readonly message: string;
}

export function findOutages(view: ClusterView): readonly Outage[] {
  const groups = Map.groupBy(findUnreachableNodes(view), ([, evidence]) => evidence);
  return [...groups].map(([evidence, group]) =>
    describeOutage(
      view,
      group.map(([node]) => node),
      evidence,
    ),
  );
}

function describeOutage(view: ClusterView, nodes: readonly string[], evidence: DeathEvidence): Outage {
  const leases = view.speakers.filter(({ node }) => nodes.includes(node));
  const moved = view.vips.filter((vip) => leases.some((lease) => hasMovedFrom(vip, lease)));
  const moves = [...Map.groupBy(moved, ({ holder }) => holder?.node)].map(
    ([holder, vips]) => `${list(vips.map(({ address }) => address))} moved to ${holder}`,
  );
  const steered = listRunningSpeakers(view)
    .flatMap((lease) => readSteeringReport(lease)?.deadNodes ?? [])
    .flatMap(({ node, addresses }) => (nodes.includes(node) ? addresses : []));
  const isCertain = evidence !== "leases" && evidence !== "speaker-lease";
  const [noun, verb, its] = nodes.length === 1 ? ["Node", "is", "its"] : ["Nodes", "are", "their"];
  const findings = [
    `${noun} ${list(nodes)} ${isCertain ? verb : "may be"} unreachable (${EVIDENCE_TEXTS[evidence]})`,
    ...(moves.length === 0 ? [] : [joinWithLimit(moves, MAX_NAMES_PER_LIST, "; ")]),
    ...(steered.length === 0 ? [] : [`New connections to ${list(steered)} are steered around ${its} pods`]),
  ];
  const otherwise = isCertain ? "" : `, then the speaker's log: kubectl -n ${view.namespace} logs POD`;
  const message = [...findings, `Check ${its} power and network${otherwise}`].join(". ");
  return { nodes, isCertain, addresses: [...moved.map(({ address }) => address), ...steered], findings, message };
}

function list(names: readonly string[]): string {
  return joinWithLimit([...new Set(names)], MAX_NAMES_PER_LIST);
}

export function noControllerMessage(view: ClusterView): string {
  const nodes = [...findUnreachableNodes(view).keys()];
  if (nodes.length === 0) return `No controller is active. ${logAdvice(view)}`;
  return `No controller is active, perhaps because it ran on ${list(nodes)}. If no other takes over, check the pods and their logs: kubectl -n ${view.namespace} get pods -o wide`;
}
