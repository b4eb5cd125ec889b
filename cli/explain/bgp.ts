/** Explains which nodes announce an address by BGP, or why none does. */

import {
  bgpNodesOf,
  describeSessions,
  listBgpReports,
  listSessions,
  type NodeReport,
  type NodeSession,
} from "../../controller/view/bgp.ts";
import { usesLayer2 } from "../../lib/model/bgp/rules.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { endpointExclusion, sharingAdvice } from "../../speaker/eligibility/endpoints.ts";
import type { LastResortRank } from "../../speaker/eligibility/node.ts";
import { endpointsOf, type Snapshot } from "../cluster/snapshot.ts";
import { formatList } from "../output/text.ts";
import { describeRoutes, isSessionSelected, missingPeerProblems, unusedRouteProblems } from "./bgp-routes.ts";
import { type Link, skippedLink } from "./explanation.ts";

const LABEL = "BGP";
const DRAINED_RANK: LastResortRank = 2;

export const ALLOCATE_ONLY = "the IPPool has spec.bgp.peers: [], so another program must announce its addresses";
export const BGP_PEERS_UNREAD = "you need permission to list BGPPeers";

/** Returns no check if the address's pool has no `bgp` block. */
export function bgpLinks(snapshot: Snapshot, vip: VirtualIP): readonly Link[] {
  const { address, bgp } = vip;
  if (bgp === undefined) return [];
  if (bgp.peers?.length === 0) return usesLayer2(vip) ? [] : [skippedLink(LABEL, ALLOCATE_ONLY)];
  const reports = listBgpReports(snapshot);
  const nodes = bgpNodesOf(reports, vip);
  const allSessions = listSessions(reports);
  const sessions = allSessions.filter((session) => isSessionSelected(snapshot, bgp, session));
  const connected = sessions.filter(({ isEstablished }) => isEstablished);
  const problems = [
    ...missingPeerProblems(snapshot, bgp),
    ...describeSessions(sessions),
    ...unusedRouteProblems(snapshot, bgp, allSessions),
  ];
  const announcing = connected.filter(({ node }) => nodes.includes(node));
  const lines = [
    `${address} is announced by ${formatList(nodes) || "no node"}`,
    ...(bgp.routes === undefined ? [] : describeRoutes(snapshot, vip, announcing)),
    ...problems,
  ];
  const skipped = snapshot.bgpPeers === undefined ? [skippedLink("BGPPeers", BGP_PEERS_UNREAD)] : [];
  if (nodes.length > 0) {
    const [wayOut] = problems;
    return [
      { what: LABEL, lines, ...(wayOut === undefined ? { state: "ok" } : { state: "open", wayOut }) },
      ...skipped,
    ];
  }
  const noSession = `No speaker reports a BGP session for ${address}. To check the BGPPeers, run: kubectl berth doctor`;
  const cause = connected.length > 0 ? whyNotAnnounced(snapshot, vip, reports, connected) : (problems[0] ?? noSession);
  return [{ what: LABEL, state: "broken", lines: [...new Set([...lines, cause])], wayOut: cause }, ...skipped];
}

/** @param connected The established sessions that the pool selects. */
function whyNotAnnounced(
  snapshot: Snapshot,
  vip: VirtualIP,
  reports: readonly NodeReport[],
  connected: readonly NodeSession[],
): string {
  const endpoints = endpointsOf(snapshot, vip);
  if (!endpoints.hasAny) return `No node announces ${vip.address}, because the Service has no ready endpoint`;
  const serving = reports.filter(
    ({ node }) =>
      connected.some((session) => session.node === node) && endpointExclusion(endpoints, node) === undefined,
  );
  const sharing = serving.length === 0 && sharingAdvice(endpoints);
  if (sharing) return `No node with an established BGP session can announce ${vip.address}. ${sharing}`;
  if (serving.length === 0)
    return "No node that the IPPool selects has both an established BGP session and a ready endpoint (externalTrafficPolicy Local). Run a pod on such a node, or use the policy Cluster";
  const eligible = serving.find(({ rank }) => rank !== undefined)?.node;
  if (eligible === undefined)
    return `Every node that could announce ${vip.address} is out of service, or is excluded by label under --strict-exclude-label. To see which, run: kubectl berth status`;
  const family = vip.address.includes(":") ? "IPv6" : "IPv4";
  return `${eligible} has a BGP session but does not announce ${vip.address}. Check that the session carries ${family} routes, and check the speaker logs on ${eligible}`;
}

/**
 * Whether the drained node withdraws the address from all its routers. As in speaker/bgp/routes.ts, that takes a node with
 * a lower rank, which the pool selects, in each of their ASes.
 */
export function hasBgpReplacement(
  snapshot: Snapshot,
  reports: readonly NodeReport[],
  vip: VirtualIP,
  drainedNode: string,
): boolean {
  const { bgp } = vip;
  const endpoints = endpointsOf(snapshot, vip);
  // In a dry run, the node's report does not show the drain.
  const ownRank = Math.max(DRAINED_RANK, reports.find(({ node }) => node === drainedNode)?.rank ?? 0);
  const better = reports.filter(
    ({ node, rank = ownRank }) =>
      node !== drainedNode && rank < ownRank && endpointExclusion(endpoints, node) === undefined,
  );
  const asnOf = new Map(snapshot.bgpPeers?.map(({ meta, asn }) => [meta.name, asn]));
  const connectedAsns = (nodes: readonly NodeReport[]) =>
    new Set(
      listSessions(nodes)
        .filter((session) => session.isEstablished && bgp && isSessionSelected(snapshot, bgp, session))
        .map(({ peer }) => asnOf.get(peer)),
    );
  return connectedAsns(reports.filter(({ node }) => node === drainedNode)).isSubsetOf(connectedAsns(better));
}
