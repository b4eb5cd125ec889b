/** Who answers for an address, who would come next, and why the others do not. */

import { parseIp } from "../../lib/address/ip.ts";
import { isTrouble } from "../../lib/model/conditions.ts";
import { isDrained } from "../../lib/model/node.ts";
import { listed } from "../../lib/model/text.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { serviceEndpoints } from "../../speaker/candidates/endpoints.ts";
import { candidatesOf, mustStayDrained } from "../../speaker/candidates/order.ts";
import { endpointsOf } from "../../speaker/candidates/place.ts";
import { type ExclusionReason, exclusionText } from "../../speaker/reasons.ts";
import { nodesOf, type Snapshot } from "../snapshot.ts";
import type { Link } from "./chain.ts";

/** Nodes that one line names. */
const NAMED_MAX = 8;

export const PROXY_NOT_READY =
  "kube-proxy is not ready (to check it, run on the node: curl http://127.0.0.1:10256/healthz)";

const SEE_SPEAKERS = "check the speaker pods: kubectl -n berth-system get pods -o wide";
/** For the reasons whose own text names no way out. */
const REMEDIES: Partial<Record<ExclusionReason, string>> = {
  "node-selector": "label a node, or change spec.l2.nodeSelector in the IPPool",
  "no-such-interface": "set spec.l2.interfaces to an interface that exists on the nodes (list them with: ip -br link)",
  "no-carrier": "check the cable and the switch port",
  "no-speaker": SEE_SPEAKERS,
  "speaker-lease-expired": SEE_SPEAKERS,
};

export function holderLink(snapshot: Snapshot, vip: VirtualIP): Link {
  const what = vip.address;
  const troubles = vip.conditions.filter(isTrouble).map((one) => one.message);
  const { ordered, excluded } = candidates(snapshot, vip);
  const { holder } = vip;
  const held = holder === undefined || holder.node === "" ? undefined : holder;
  const drained = new Set(snapshot.nodes.filter(isDrained).map(({ meta }) => meta.name));
  const named = (node: string): string => (drained.has(node) ? `${node} (drained)` : node);
  const next = ordered.map((one) => one.node).filter((node) => node !== held?.node);
  const reasons = Map.groupBy(excluded, (one) => one.reason);
  // The record may go on naming a node that has fallen silent.
  const isSilent = vip.conditions.some(({ type, status }) => type === "Announced" && status === "False");
  const lines = [
    held === undefined || isSilent
      ? "not announced by any node"
      : `announced by ${named(held.node)} on ${held.interface} (MAC ${held.mac}) since ${held.since} (${held.reason})`,
    ...(next.length === 0 ? [] : [`standby nodes: ${listed(next.map(named), NAMED_MAX)}`]),
    ...[...reasons].map(([reason, nodes]) => {
      const names = nodes.map((one) => one.node);
      return `${listed(names, NAMED_MAX)} not eligible: ${exclusionText(reason)}`;
    }),
  ];
  const [trouble] = troubles;
  if (trouble !== undefined) {
    const remedies = new Set(ordered.length > 0 ? [] : excluded.flatMap(({ reason }) => REMEDIES[reason] ?? []));
    return { what, state: "broken", lines: [...troubles, ...lines], wayOut: [trouble, ...remedies].join("; ") };
  }
  if (held === undefined) {
    if (next.length === 0) return { what, state: "broken", lines };
    const wayOut = `${what} is not announced yet. If this persists, check the speaker logs on ${next[0]}`;
    return { what, state: "open", lines, wayOut };
  }
  if (excluded.some((one) => one.node === held.node && one.reason === "speaker-lease-expired")) {
    const wayOut = `The speaker on ${held.node} is not renewing its Lease. Check its pod: kubectl -n berth-system get pods -o wide`;
    return { what, state: "broken", lines: [wayOut, ...lines] };
  }
  if (snapshot.speakers.some(({ node, facts }) => node === held.node && !facts.proxyReady)) {
    // Not broken: the rules that it has written may still carry the traffic.
    const wayOut = `Node ${held.node}: ${PROXY_NOT_READY}`;
    return { what, state: "open", lines: [wayOut, ...lines], wayOut };
  }
  return { what, state: "ok", lines };
}

/** Whether a drained holder has somebody to hand over to: the first in line is not drained. */
export function hasRelief(snapshot: Snapshot, vip: VirtualIP): boolean {
  const [first] = candidates(snapshot, vip).ordered;
  return snapshot.nodes.some((node) => node.meta.name === first?.node && !isDrained(node));
}

/** Why the node may not have the address; undefined if it may. */
export function refusal(snapshot: Snapshot, vip: VirtualIP, node: string): string | undefined {
  const { ordered, excluded } = candidates(snapshot, vip);
  const target = ordered.find((one) => one.node === node);
  if (target !== undefined && mustStayDrained(target, ordered))
    return `cannot move ${vip.address} to node "${node}": the node is drained. First run: kubectl berth undrain ${node}`;
  if (target !== undefined) return undefined;
  const found = excluded.find((one) => one.node === node);
  if (found !== undefined) return `cannot move ${vip.address} to node "${node}": ${exclusionText(found.reason)}`;
  return missingNode(snapshot, node);
}

/** What to say of a node that the cluster does not have; undefined if it does. */
export function missingNode({ nodes }: Pick<Snapshot, "nodes">, node: string): string | undefined {
  const names = nodes.map(({ meta }) => meta.name);
  return names.includes(node)
    ? undefined
    : `node "${node}" not found. Available: ${listed(names, NAMED_MAX) || "<none>"}`;
}

function candidates(snapshot: Snapshot, vip: VirtualIP): ReturnType<typeof candidatesOf> {
  const ip = parseIp(vip.address);
  if (!ip.ok) return { ordered: [], excluded: [] };
  const slices = Map.groupBy(snapshot.slices, (one) => one.service);
  const byService = new Map([...slices].map(([key, own]) => [key, serviceEndpoints(own)]));
  const endpoints = endpointsOf(vip, ip.value.family, byService);
  return candidatesOf({ address: vip.address, ip: ip.value, l2: vip.l2, endpoints }, nodesOf(snapshot));
}
