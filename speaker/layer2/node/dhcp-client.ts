/**
 * Decides whether this node runs a pool's DHCP client (speaker/dhcp/). It uses the ranking of the election, but does not
 * affect it. Two clients for a moment are harmless, because they use the same MACs.
 */
import { type Ip, parseIp } from "../../../lib/address/ip.ts";
import { DHCP_REPORTS_ANNOTATION, type DhcpPoolRequest } from "../../../lib/model/dhcp.ts";
import { parseCurrentReport } from "../../../lib/model/lease-report.ts";
import { matchesSelector } from "../../../lib/model/selector.ts";
import { ANY_ENDPOINT } from "../../eligibility/endpoints.ts";
import {
  interfacesForAddress,
  isInConnectedSubnet,
  type NodeInterface,
  withParsedSubnets,
} from "../candidates/interfaces.ts";
import { type ClusterNode, findCandidates, markIsolated, orderCandidates } from "../candidates/order.ts";
import { ownClusterNode } from "../candidates/placement.ts";
import { rendezvousWeights } from "../candidates/rendezvous.ts";
import { clusterSnapshot } from "./placements.ts";
import type { SpeakerState } from "./state.ts";

/** A speaker that has not reported for this long after it saw the requests is too old to have a DHCP client. */
const FIRST_REPORT_MS = 3_000;
/**
 * Without the API server, no Lease expires, although the client may have died with it. After this long, the next node
 * therefore runs a client too. That is early enough to renew a two-minute lease.
 */
const API_OUTAGE_MS = 20_000;
const NO_ADDRESS: Ip = { family: 4, value: 0n };

export interface DhcpRole {
  readonly interface: NodeInterface;
  /** The node runs the client once it has had a role for this long. */
  readonly delayMs: number;
}

export function findDhcpRole(state: SpeakerState, request: DhcpPoolRequest): DhcpRole | undefined {
  if (!state.view.acting) return undefined;
  const { pool, l2 } = request;
  const interfaces = selectInterfaces(state, request);
  // During an API outage, even a Lease that had already expired counts as fresh, but not as a voter's.
  const running = [ownClusterNode(clusterSnapshot(state)), ...state.peers.values().filter((peer) => peer.isVoter)];
  const nodes = running.map(
    ({ name, speaker }): ClusterNode => ({
      name,
      node: state.nodesWithAllLabels.get(name),
      speaker: speaker && { ...speaker, interfaces: interfaces.get(name) ?? [] },
    }),
  );
  const rules = { address: pool, ip: NO_ADDRESS, l2: { ...l2, interfaces: ["*"] }, endpoints: ANY_ENDPOINT };
  const candidates = markIsolated(findCandidates(rules, nodes));
  const ordered = orderCandidates({ candidates, weightOf: rendezvousWeights(pool) });
  const rank = ordered.findIndex(({ node }) => node === state.node);
  const own = state.interfaces.find(({ name }) => name === ordered[rank]?.interface);
  if (own === undefined) return undefined;
  const better = ordered.slice(0, rank).filter(({ node }) => hasDhcpClient(state, node));
  if (better.length === 0) return { interface: own, delayMs: rank === 0 ? 0 : FIRST_REPORT_MS };
  return better.length === 1 && !state.canEvaluateLeases ? { interface: own, delayMs: API_OUTAGE_MS } : undefined;
}

/**
 * The interfaces that may run the client, by node. If any selected node, even a dead one, has an interface in a lease's
 * subnet, only such interfaces qualify. A server on another LAN would renumber the Services. Otherwise, as after a
 * change of router, those that `l2.interfaces` names qualify, or else those with a default route.
 */
function selectInterfaces(
  state: SpeakerState,
  { l2, requests }: DhcpPoolRequest,
): ReadonlyMap<string, readonly NodeInterface[]> {
  const globs = l2.interfaces.length > 0 ? l2.interfaces : ["*"];
  const selected = [...state.nodesWithAllLabels]
    .filter(([, { labels }]) => matchesSelector(l2.nodeSelector, labels))
    .map(([name]) => [name, interfacesForAddress(interfacesOf(state, name), globs, NO_ADDRESS)] as const);
  const leased = requests.flatMap(({ lease }) => {
    const ip = parseIp(lease?.address ?? "");
    return ip.ok ? [ip.value] : [];
  });
  const keep = (isWanted: (iface: NodeInterface) => boolean) =>
    new Map(selected.map(([name, interfaces]) => [name, interfaces.filter(isWanted)]));
  const inSubnet = keep((iface) => leased.some((ip) => isInConnectedSubnet(iface, ip)));
  if (inSubnet.values().some((interfaces) => interfaces.length > 0)) return inSubnet;
  return keep(({ routes = [] }) => l2.interfaces.length > 0 || routes.some(({ to }) => to === "0.0.0.0/0"));
}

/** Unlike `state.peers`, includes the interfaces in a released Lease. */
function interfacesOf({ node, interfaces, peers, peerLeases }: SpeakerState, name: string): readonly NodeInterface[] {
  if (name === node) return interfaces;
  const published = peerLeases.peers.get(name)?.lease.nodeInfo.interfaces ?? [];
  return peers.get(name)?.speaker?.interfaces ?? withParsedSubnets(published);
}

/** While a pool has `dhcp`, every speaker that has a DHCP client reports, if only an empty list. */
function hasDhcpClient({ peerLeases }: SpeakerState, node: string): boolean {
  const lease = peerLeases.peers.get(node)?.lease;
  return parseCurrentReport(lease?.meta.annotations[DHCP_REPORTS_ANNOTATION], lease?.instance ?? "") !== undefined;
}
