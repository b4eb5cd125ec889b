/** Explains what a pool's `bgp` block selects, and which of its settings have no effect. */

import type { NodeSession } from "../../controller/view/bgp.ts";
import type { RouteAttributes } from "../../lib/model/bgp/attributes.ts";
import type { BGPPeer } from "../../lib/model/bgp/peer.ts";
import { type BgpRules, namedPeers, type RouteRule, routeRules } from "../../lib/model/bgp/rules.ts";
import { matchesSelector } from "../../lib/model/selector.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { createAddressPlanner, mergePlans } from "../../speaker/bgp/routes.ts";
import { toNodeObjectInfo } from "../../speaker/eligibility/node.ts";
import { endpointsByService, type Snapshot } from "../cluster/snapshot.ts";
import { formatList } from "../output/text.ts";

/** Whether the pool selects both the session's BGPPeer and its node. */
export function isSessionSelected(snapshot: Snapshot, rules: BgpRules, { node, peer }: NodeSession): boolean {
  return routeRules(rules, peer).some((rule) => selectsNode(snapshot, rule, node));
}

function selectsNode({ nodes }: Snapshot, { nodeSelector }: RouteRule, node: string): boolean {
  if (nodeSelector === undefined) return true;
  return matchesSelector(nodeSelector, nodes.find(({ meta }) => meta.name === node)?.meta.labels ?? {});
}

/** Reports the BGPPeers that a pool needs but that do not exist. Returns nothing if the BGPPeers were not read. */
export function missingPeerProblems({ bgpPeers }: Snapshot, rules: BgpRules): readonly string[] {
  if (bgpPeers === undefined) return [];
  const names = namedPeers(rules);
  if (names.length === 0) return bgpPeers.length > 0 ? [] : ["No BGPPeer found. Create one for your router"];
  return names
    .filter((name) => !bgpPeers.some(({ meta }) => meta.name === name))
    .map((name) => {
      const field = rules.peers?.includes(name) ? "peers" : "routes";
      return `BGPPeer "${name}" not found. Create it, or correct spec.bgp.${field} in the IPPool`;
    });
}

/** Reports the entries of `bgp.routes` that no node uses, although their BGPPeers have established sessions. */
export function unusedRouteProblems(
  snapshot: Snapshot,
  rules: BgpRules,
  sessions: readonly NodeSession[],
): readonly string[] {
  return (rules.routes ?? []).flatMap((rule, index) => {
    const field = `spec.bgp.routes[${index}]`;
    if (rule.peers?.every((peer) => rules.peers?.includes(peer) === false))
      return `${field}.peers names no BGPPeer that spec.bgp.peers allows. Correct one of the two lists in the IPPool`;
    const connected = sessions
      .filter(({ peer, isEstablished }) => isEstablished && routeRules(rules, peer).includes(rule))
      .map(({ node }) => node);
    if (connected.length === 0 || connected.some((node) => selectsNode(snapshot, rule, node))) return [];
    const names = formatList([...new Set(connected)]);
    return `${field}.nodeSelector matches none of the connected nodes (${names}). Label a node, or correct the selector in the IPPool`;
  });
}

/** Reports the attributes in `bgp.routes` that are sent to none of the entry's BGPPeers. */
export function ignoredAttributeProblems({ bgpPeers = [] }: Snapshot, rules: BgpRules): readonly string[] {
  return (rules.routes ?? []).flatMap((rule, index) => {
    const peers = bgpPeers.filter(({ meta }) => routeRules(rules, meta.name).includes(rule));
    const { localPreference, prepend } = rule.attributes;
    const field = `spec.bgp.routes[${index}]`;
    if (peers.length === 0) return [];
    if (localPreference !== undefined && !peers.some(isInternal))
      return `${field}.localPreference has no effect, because its BGPPeers use eBGP (asn differs from localASN). Use med or prepend instead`;
    if (prepend && peers.every(isInternal))
      return `${field}.prepend has no effect, because its BGPPeers use iBGP (asn equals localASN). Use localPreference or med instead`;
    return [];
  });
}

function isInternal({ asn, localAsn }: BGPPeer): boolean {
  return asn === localAsn;
}

/**
 * Lists the prefixes and attributes for the address, as the speakers compute them. Nodes with the same route share a line.
 * @param sessions The established sessions of the nodes that announce the address.
 */
export function describeRoutes(
  snapshot: Snapshot,
  vip: VirtualIP,
  sessions: readonly NodeSession[],
): readonly string[] {
  const { nodes, bgpPeers: peers = [] } = snapshot;
  const endpoints = endpointsByService(snapshot);
  const hostLength = vip.address.includes(":") ? 128 : 32;
  const routes = nodes.flatMap((object) => {
    const { name } = object.meta;
    const node = { name, info: toNodeObjectInfo(object), strictExcludeLabel: false, wasProxyReady: true };
    const plan = mergePlans(peers, [createAddressPlanner(node, peers, endpoints)(vip)]);
    return peers
      .filter(({ meta }) => sessions.some((session) => session.node === name && session.peer === meta.name))
      .flatMap((peer) =>
        [...(plan.routes.get(peer.meta.name) ?? [])].map(([prefix, attributes]) => {
          const cidr = prefix.includes("/") ? prefix : `${prefix}/${hostLength}`;
          return { name, text: `${cidr}${formatAttributes(attributes, peer)} to BGPPeer ${peer.meta.name}` };
        }),
      );
  });
  return [...Map.groupBy(routes, ({ text }) => text)].map(([text, group]) => {
    const names = group.map(({ name }) => name);
    return `route ${text} from ${formatList(names)}`;
  });
}

/** Leaves out what is not sent to this peer. */
function formatAttributes({ communities = [], localPreference, med, prepend }: RouteAttributes, peer: BGPPeer): string {
  const sent = {
    communities: communities.join(" ") || undefined,
    med,
    ...(isInternal(peer) ? { localPreference } : { prepend }),
  };
  const texts = Object.entries(sent).flatMap(([name, value]) => (value === undefined ? [] : `${name} ${value}`));
  return texts.length === 0 ? "" : ` (${texts.join(", ")})`;
}
