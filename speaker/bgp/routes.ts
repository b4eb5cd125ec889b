/**
 * Decides which routes this node announces by BGP. There is no election: every node that can serve an address announces
 * it, unless a better node can. What this node knows about other nodes comes from EndpointSlices and from the BGPPeers'
 * status, never from their Node objects or Leases.
 *
 * Limit: during an upgrade without graceful restart, a last-resort node steps in only after the other node's routes are
 * gone.
 */
import { formatIp } from "../../lib/address/ip.ts";
import { cidrRange, parseCidr } from "../../lib/address/range.ts";
import { mergeAttributes, type RouteAttributes } from "../../lib/model/bgp/attributes.ts";
import type { BGPPeer } from "../../lib/model/bgp/peer.ts";
import { type BgpRules, type RouteRule, routeRules } from "../../lib/model/bgp/rules.ts";
import { type LabelSelector, matchesSelector } from "../../lib/model/selector.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { addressEndpoints, type ServiceEndpoints } from "../eligibility/endpoints.ts";
import { lastResortRank, type NodeObjectInfo, nodeExclusion } from "../eligibility/node.ts";
import { hashText } from "./hash.ts";

export interface OwnNode {
  readonly name: string;
  readonly info: NodeObjectInfo | undefined;
  /** Whether the exclude label rules the node out, instead of making it a last resort. */
  readonly strictExcludeLabel: boolean;
  /** Whether kube-proxy has been ready at some time, so that the node has forwarding rules. */
  readonly wasProxyReady: boolean;
  /** The node's network agent has been not ready for less than `AGENT_RESTART_MS`. */
  readonly isAgentRestarting?: boolean;
}

/** Added to the rank of a node that cannot forward traffic, which puts it behind even a drained node. */
const CANNOT_FORWARD_RANK = 3;

/**
 * Returns `BgpReport.rank`. A NotReady Node and a restarting kube-proxy do not count: traffic still flows, and a
 * withdrawal would make the router rehash open connections.
 */
export function rankOf({ info, strictExcludeLabel, wasProxyReady }: OwnNode): number | undefined {
  if (nodeExclusion(info, { nodeSelector: undefined, strictExcludeLabel }) !== undefined) return undefined;
  const canForward = wasProxyReady && info?.networkUnavailable === false && !info.agentNotReady;
  return lastResortRank(info) + (canForward ? 0 : CANNOT_FORWARD_RANK);
}

/** The rank for the addresses that the node already announces. They keep working while its network agent restarts. */
export function rankForAnnounced(node: OwnNode): number | undefined {
  const { info, isAgentRestarting } = node;
  return rankOf(info && isAgentRestarting ? { ...node, info: { ...info, agentNotReady: false } } : node);
}

/** What this node announces on behalf of one address. */
export interface AddressPlan {
  readonly address: string;
  readonly routes: readonly { readonly peer: string; readonly prefix: string; readonly attributes: RouteAttributes }[];
  /** The `selectorKey` of each of the address's node selectors that matches this node. */
  readonly selectors: readonly string[];
  /** Whether a change to the BGPPeers' `connectedNodes` can change `routes`. */
  readonly dependsOnOtherNodes: boolean;
}

export interface RoutePlan {
  /** By the name of the BGPPeer. See `Routes`. */
  readonly routes: ReadonlyMap<string, Map<string, RouteAttributes>>;
  /** For each aggregate, the addresses on whose behalf the node announces it. */
  readonly aggregates: Map<string, Set<string>>;
  /** `BgpReport.selectors`. */
  readonly selectors: readonly string[] | undefined;
}

/** @param endpoints By `namespace/name` of the Service. */
export function createAddressPlanner(
  node: OwnNode,
  peers: readonly BGPPeer[],
  endpoints: ReadonlyMap<string, ServiceEndpoints>,
): (vip: VirtualIP, isAnnounced?: boolean) => AddressPlan {
  const matchesNode = (selector: LabelSelector | undefined) => matchesSelector(selector, node.info?.labels ?? {});
  const [newRank, announcedRank] = [rankOf(node), rankForAnnounced(node)];
  const betterPeers = new Map<number, readonly (readonly BGPPeer[])[]>();
  return (vip, isAnnounced = false) => {
    const nodeRank = isAnnounced ? announcedRank : newRank;
    const { bgp, address } = vip;
    const selectors = (bgp?.routes ?? []).flatMap(({ nodeSelector }) =>
      nodeSelector && matchesNode(nodeSelector) ? [selectorKey(nodeSelector)] : [],
    );
    // Both sets are undefined with externalTrafficPolicy Cluster, where every node can serve the address.
    const { hasAny, readyNodes, servingNodes } = addressEndpoints(vip, address.includes(":") ? 6 : 4, endpoints);
    if (bgp === undefined || nodeRank === undefined || !hasAny || servingNodes?.has(node.name) === false)
      return { address, routes: [], selectors, dependsOnOtherNodes: false };
    // A node whose last pod is terminating is worse than any node with a ready pod.
    const rank = readyNodes?.has(node.name) === false ? Number.POSITIVE_INFINITY : nodeRank;
    const better = betterPeers.get(rank) ?? withBetterNodes(peers, node.name, rank);
    betterPeers.set(rank, better);
    const routes = better
      .filter((sameAs) => !sameAs.some((peer) => hasReplacement(peer, bgp, readyNodes)))
      .flat()
      .flatMap(({ meta: { name: peer } }) =>
        routeRules(bgp, peer)
          .filter(({ nodeSelector }) => matchesNode(nodeSelector))
          // An aggregate would also draw a Local address's traffic to nodes that have none of its pods.
          .map((rule) => ({
            peer,
            prefix: readyNodes ? address : prefixOf(address, rule),
            attributes: rule.attributes,
          })),
      );
    return { address, routes, selectors, dependsOnOtherNodes: rank > 0 };
  };
}

export function mergePlans(peers: readonly BGPPeer[], plans: Iterable<AddressPlan>): RoutePlan {
  const routes = new Map(peers.map(({ meta }) => [meta.name, new Map<string, RouteAttributes>()]));
  const aggregates = new Map<string, Set<string>>();
  const selectors = new Set<string>();
  for (const plan of plans) {
    for (const key of plan.selectors) selectors.add(key);
    for (const { peer, prefix, attributes } of plan.routes) {
      const toPeer = routes.get(peer);
      toPeer?.set(prefix, mergeAttributes(toPeer.get(prefix) ?? attributes, attributes));
      if (prefix !== plan.address)
        aggregates.set(prefix, (aggregates.get(prefix) ?? new Set<string>()).add(plan.address));
    }
  }
  return { routes, aggregates, selectors: selectors.size === 0 ? undefined : [...selectors].sort() };
}

/** A short name for a node selector that is the same on every node. */
function selectorKey(selector: LabelSelector): string {
  return hashText(JSON.stringify(selector)).toString(16);
}

function prefixOf(address: string, { prefixLength }: RouteRule): string {
  const family = address.includes(":") ? 6 : 4;
  const length = prefixLength?.[family];
  if (length === undefined || length === (family === 4 ? 32 : 128)) return address;
  const cidr = parseCidr(`${address}/${length}`);
  return cidr.ok ? `${formatIp({ family, value: cidrRange(cidr.value).first })}/${length}` : address;
}

/**
 * The BGPPeers grouped by AS, each with only those connected nodes that are better than `rank`. Routers in different ASes
 * may serve different clients, so a better node replaces this one only within an AS.
 */
function withBetterNodes(peers: readonly BGPPeer[], node: string, rank: number): readonly (readonly BGPPeer[])[] {
  const narrowed = peers.map((peer) => ({
    ...peer,
    connectedNodes: peer.connectedNodes.filter((other) => other.rank < rank && other.name !== node),
  }));
  return [...Map.groupBy(narrowed, ({ asn }) => asn).values()];
}

/** Whether one of the BGPPeer's connected nodes can announce the address to it. */
function hasReplacement(
  { meta, connectedNodes }: BGPPeer,
  rules: BgpRules,
  readyNodes: ReadonlySet<string> | undefined,
): boolean {
  if (connectedNodes.length === 0) return false;
  return routeRules(rules, meta.name).some(({ nodeSelector }) => {
    const key = nodeSelector && selectorKey(nodeSelector);
    return connectedNodes.some(
      ({ name, selectors }) => readyNodes?.has(name) !== false && (key === undefined || selectors?.includes(key)),
    );
  });
}
