/**
 * Explains which node announces an address, which other nodes could take over (the standby nodes), and why the rest are
 * not eligible.
 */

import { bgpNodesOf, listBgpReports } from "../../controller/view/bgp.ts";
import { agentNotReadyMessage, listSilentOnReadyNodes, silentSpeakerMessage } from "../../controller/view/status.ts";
import { findOutages } from "../../controller/view/unreachable-nodes.ts";
import { parseIp } from "../../lib/address/ip.ts";
import { announcementMode, usesLayer2 } from "../../lib/model/bgp/rules.ts";
import { isProblemCondition } from "../../lib/model/conditions.ts";
import { isAgentNotReady, isDrained } from "../../lib/model/node.ts";
import { readProxyState } from "../../lib/model/speaker-lease.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { sharingAdvice } from "../../speaker/eligibility/endpoints.ts";
import { isInConnectedSubnet } from "../../speaker/layer2/candidates/interfaces.ts";
import { isDrainedAndReplaceable, rankCandidates } from "../../speaker/layer2/candidates/order.ts";
import { type ExclusionReason, exclusionText } from "../../speaker/layer2/reasons.ts";
import { endpointsOf, listNodesWithSpeakers, type Snapshot } from "../cluster/snapshot.ts";
import { formatAge } from "../output/age.ts";
import { formatList } from "../output/text.ts";
import { ALLOCATE_ONLY } from "./bgp.ts";
import type { Link } from "./explanation.ts";
import type { EntryPoint, NodeAddress } from "./next-steps.ts";
import { describeWrongSubnet } from "./wrong-subnet.ts";

export const KUBE_PROXY_NOT_READY =
  "kube-proxy is not ready (to check it, run on the node: curl http://127.0.0.1:10256/healthz)";

export const USE_BGP_INSTEAD = "to announce it by BGP instead, set bgp: {} in the IPPool's spec and remove l2";

/** Remedies for the exclusion reasons whose own text does not include one. */
const remediesIn = ({ namespace, bgpPeers = [] }: Snapshot): Partial<Record<ExclusionReason, string>> => ({
  ...(bgpPeers.length === 0 ? {} : { "no-interface": USE_BGP_INSTEAD }),
  "node-selector": "label a node, or change spec.l2.nodeSelector in the IPPool",
  "no-such-interface": "set spec.l2.interfaces to an interface that exists on the nodes (list them with: ip -br link)",
  "no-carrier": "check the cable and the switch port",
  "no-speaker": `check the speaker pods: kubectl -n ${namespace} get daemonset,pods -o wide`,
  "speaker-lease-expired": `check the speaker pods: kubectl -n ${namespace} get daemonset,pods -o wide`,
});

/** Checks whether the address is announced in layer 2. */
export function checkHolder(snapshot: Snapshot, vip: VirtualIP): Link {
  const { ordered, excluded } = rankNodes(snapshot, vip);
  const holder = announcingHolder(vip);
  const drained = new Set(snapshot.nodes.filter(isDrained).map(({ meta }) => meta.name));
  const labelNode = (node: string): string => (drained.has(node) ? `${node} (drained)` : node);
  const standby = ordered.map((candidate) => candidate.node).filter((node) => node !== holder?.node);
  const excludedByText = Map.groupBy(excluded, ({ reason, sharer }) => exclusionText(reason, sharer));
  const lines = [
    describeAnnouncement(vip, snapshot.wallMs, labelNode),
    ...(standby.length === 0 ? [] : [`standby nodes: ${formatList(standby.map(labelNode))}`]),
    ...[...excludedByText].map(([text, nodes]) => {
      const names = nodes.map((exclusion) => exclusion.node);
      return `${formatList(names)} not eligible: ${text}`;
    }),
  ];
  const link = { what: vip.address, ...(holder === undefined ? {} : { since: holder.since }) };
  const wrongSubnet = excluded.some(({ reason }) => reason === "no-interface")
    ? describeWrongSubnet(snapshot, vip)
    : undefined;
  // The Announced condition has a less specific form of the same advice.
  const problems = vip.conditions
    .filter((condition) => isProblemCondition(condition) && !(wrongSubnet && condition.type === "Announced"))
    // The check of the holder's Lease below has a more specific remedy.
    .filter((condition) => condition.status !== "Unknown")
    .map((condition) => condition.message);
  if (problems.length > 0 || (holder === undefined && standby.length === 0)) {
    const remedyByReason = remediesIn(snapshot);
    const remedies = new Set(ordered.length > 0 ? [] : excluded.flatMap(({ reason }) => remedyByReason[reason] ?? []));
    const sharing = excluded.some(({ sharer }) => sharer) ? sharingAdvice(endpointsOf(snapshot, vip)) : undefined;
    const cause = problems[0] ?? wrongSubnet ?? sharing ?? `No node can announce ${vip.address}`;
    const wayOut = [cause, ...remedies].join("; ");
    return { ...link, state: "broken", lines: [...problems, ...lines], wayOut };
  }
  if (holder === undefined) {
    const remedy = `${vip.address} is not announced yet. If this persists, check the speaker logs on ${standby[0]}`;
    return { ...link, state: "open", lines, wayOut: remedy };
  }
  const speaker = listNodesWithSpeakers(snapshot).find(({ name }) => name === holder.node)?.speaker;
  if (speaker === undefined || speaker.expired) {
    const remedy =
      describeSilentSpeaker(snapshot, holder.node) ??
      `The speaker on ${holder.node} is not renewing its Lease. Check its pod: kubectl -n ${snapshot.namespace} get pods -o wide`;
    return { ...link, state: "broken", lines: [remedy, `last report: ${lines[0]}`, ...lines.slice(1)] };
  }
  // Only a warning: the rules that were already written may still carry the traffic.
  const warning = describeStaleRules(snapshot, holder.node);
  if (warning !== undefined) return { ...link, state: "open", lines: [warning, ...lines], wayOut: warning };
  if (excluded.some(({ node }) => node === holder.node)) {
    const wayOut = `${holder.node} holds ${vip.address}, but is no longer eligible. If this persists, check the speaker logs there`;
    return { ...link, state: "open", lines, wayOut };
  }
  return { ...link, state: "ok", lines };
}

/** Why the node's forwarding rules are not being updated, if they are not. */
function describeStaleRules({ nodes, speakers }: Snapshot, name: string): string | undefined {
  if (nodes.some((node) => node.meta.name === name && isAgentNotReady(node))) return agentNotReadyMessage([name]);
  const isProxyDown = speakers.some((lease) => lease.node === name && readProxyState(lease) === "not-ready");
  return isProxyDown ? `Node ${name}: ${KUBE_PROXY_NOT_READY}` : undefined;
}

/** The likely cause, if the node is unreachable, or is Ready but its speaker has stopped renewing its Lease. */
export function describeSilentSpeaker(snapshot: Snapshot, node: string): string | undefined {
  const outage = findOutages(snapshot).find(({ nodes }) => nodes.includes(node));
  if (outage !== undefined) return outage.message;
  return listSilentOnReadyNodes(snapshot).includes(node) ? silentSpeakerMessage(snapshot, [node]) : undefined;
}

/** `status.holder` has an empty node name if no node holds the address, and may name one that has withdrawn it. */
export function announcingHolder({ holder, conditions }: VirtualIP): VirtualIP["holder"] {
  const isWithdrawn = conditions.some(({ type, status }) => type === "Announced" && status === "False");
  return isWithdrawn || holder?.node === "" ? undefined : holder;
}

export function describeAnnouncement(vip: VirtualIP, wallMs: number, labelNode = (node: string) => node): string {
  const holder = announcingHolder(vip);
  if (holder === undefined) return "not announced by any node";
  return `announced by ${labelNode(holder.node)} on ${holder.interface} (MAC ${holder.mac}) for ${formatAge(holder.since, wallMs)} (${holder.reason})`;
}

/**
 * Returns the announcing node, and the next one that `kubectl berth move` would accept, with their own IPs. For a
 * BGP-only address, returns two of the announcing nodes.
 */
export function findEntryPoint(snapshot: Snapshot, vip: VirtualIP): EntryPoint {
  const { address } = vip;
  const mode = announcementMode(vip);
  const locate = (node: string): NodeAddress => {
    const addresses = snapshot.nodes.find(({ meta }) => meta.name === node)?.addresses ?? [];
    const own = addresses.find(
      (entry) => entry.type === "InternalIP" && entry.address.includes(":") === address.includes(":"),
    );
    return { node, ip: own?.address };
  };
  if (!usesLayer2(vip)) {
    const [first, second] = bgpNodesOf(listBgpReports(snapshot), vip).slice(0, 2).map(locate);
    return { address, mode, ...(first && { holder: first }), ...(second && { standby: second }) };
  }
  const holder = announcingHolder(vip);
  if (holder === undefined) return { address, mode };
  const { ordered } = rankNodes(snapshot, vip);
  const standby = ordered.find((other) => other.node !== holder.node && !isDrainedAndReplaceable(other, ordered));
  const { node, ip } = locate(holder.node);
  const { interfaces } = listNodesWithSpeakers(snapshot).find(({ name }) => name === node)?.speaker ?? {};
  const announcing = interfaces?.find(({ name }) => name === holder.interface);
  const nodeIp = parseIp(ip ?? "");
  return {
    address,
    mode,
    holder: { node, ip, mac: holder.mac },
    isNodeIpElsewhere: nodeIp.ok && announcing !== undefined && !isInConnectedSubnet(announcing, nodeIp.value),
    ...(standby === undefined ? {} : { standby: locate(standby.node) }),
  };
}

/**
 * Whether a drained holder can pass the address to another node. It can if the most preferred eligible node is not
 * drained.
 */
export function hasHandOverTarget(snapshot: Snapshot, vip: VirtualIP): boolean {
  const [first] = rankNodes(snapshot, vip).ordered;
  return snapshot.nodes.some((node) => node.meta.name === first?.node && !isDrained(node));
}

/** Returns why the node may not hold the address, or undefined if it may. */
export function ineligibilityMessage(snapshot: Snapshot, vip: VirtualIP, node: string): string | undefined {
  if (announcementMode(vip) === "external") return `cannot move ${vip.address}: ${ALLOCATE_ONLY}`;
  if (!usesLayer2(vip))
    return `cannot move ${vip.address}: IPPool "${vip.pool}" uses only BGP, so the router chooses among the announcing nodes. To take traffic off a node, run: kubectl berth drain NODE`;
  const { ordered, excluded } = rankNodes(snapshot, vip);
  const target = ordered.find((candidate) => candidate.node === node);
  if (target !== undefined && isDrainedAndReplaceable(target, ordered))
    return `cannot move ${vip.address} to node "${node}": the node is drained. First run: kubectl berth undrain ${node}`;
  if (target !== undefined) return undefined;
  const exclusion = excluded.find((exclusion) => exclusion.node === node);
  if (exclusion === undefined) return unknownNodeMessage(snapshot, node);
  const cause = exclusion.reason === "speaker-lease-expired" ? describeSilentSpeaker(snapshot, node) : undefined;
  return `cannot move ${vip.address} to node "${node}": ${cause ?? exclusionText(exclusion.reason, exclusion.sharer)}`;
}

/** Returns an error message if the cluster has no such node, otherwise undefined. */
export function unknownNodeMessage({ nodes }: Pick<Snapshot, "nodes">, node: string): string | undefined {
  const names = nodes.map(({ meta }) => meta.name);
  return names.includes(node) ? undefined : `node "${node}" not found. Available: ${formatList(names) || "<none>"}`;
}

/** Ranks the nodes as the speakers do, applying the pool's node and interface restrictions (`vip.l2`). */
function rankNodes(snapshot: Snapshot, vip: VirtualIP): ReturnType<typeof rankCandidates> {
  const ip = parseIp(vip.address);
  if (!ip.ok) return { ordered: [], excluded: [] };
  const endpoints = endpointsOf(snapshot, vip);
  return rankCandidates({ address: vip.address, ip: ip.value, l2: vip.l2, endpoints }, listNodesWithSpeakers(snapshot));
}
