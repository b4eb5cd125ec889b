/**
 * Decides which routes this node announces by BGP. There is no election: every node that can serve an address
 * announces it, unless a better node can. What this node knows about other nodes comes from EndpointSlices and from the
 * BGPPeers' status, never from their Node objects or Leases.
 */
import { formatIp } from "../../lib/address/ip.ts";
import { cidrRange, parseCidr } from "../../lib/address/range.ts";
import { mergeAttributes, type RouteAttributes } from "../../lib/model/bgp/attributes.ts";
import type { BGPPeer, ConnectedNode } from "../../lib/model/bgp/peer.ts";
import { type BgpRules, type RouteRule, routeRules } from "../../lib/model/bgp/rules.ts";
import { type LabelSelector, matchesSelector } from "../../lib/model/selector.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { type AddressEndpoints, addressEndpoints, type ServiceEndpoints } from "../eligibility/endpoints.ts";
import { lastResortRank, type NodeObjectInfo, nodeExclusion } from "../eligibility/node.ts";
import { hashText } from "./hash.ts";

export interface OwnNode {
  readonly name: string;
  readonly info: NodeObjectInfo | undefined;
  /** Whether the exclude label rules the node out, instead of making it a last resort. */
  readonly strictExcludeLabel: boolean;
  /** Whether kube-proxy has been ready at some time, so that the node has forwarding rules. */
  readonly wasProxyReady: boolean;
}

export interface RouteInputs {
  readonly node: OwnNode;
  readonly peers: readonly BGPPeer[];
  readonly vips: readonly VirtualIP[];
  /** By `namespace/name` of the Service. */
  readonly endpoints: ReadonlyMap<string, ServiceEndpoints>;
}

/** Added to the rank of a node that cannot forward traffic, which puts it behind even a drained node. */
const CANNOT_FORWARD_RANK = 3;

/**
 * Returns `BgpReport.rank`. A NotReady Node and a restarting kube-proxy do not count: traffic still flows, and a
 * withdrawal would make the router rehash open connections.
 */
export function rankOf({ info, strictExcludeLabel, wasProxyReady }: OwnNode): number | undefined {
  if (nodeExclusion(info, { nodeSelector: undefined, strictExcludeLabel }) !== undefined) return undefined;
  const canForward = wasProxyReady && info?.networkUnavailable === false;
  return lastResortRank(info) + (canForward ? 0 : CANNOT_FORWARD_RANK);
}

export interface RoutePlan {
  /** By the name of the BGPPeer. See `Routes`. */
  readonly routes: ReadonlyMap<string, Map<string, RouteAttributes>>;
  /** For each aggregate, the addresses on whose behalf the node announces it. */
  readonly aggregates: Map<string, Set<string>>;
  /** `BgpReport.selectors`. */
  readonly selectors: readonly string[] | undefined;
}

export function planRoutes({ node, peers, vips, endpoints }: RouteInputs): RoutePlan {
  const matchesNode = (selector: LabelSelector | undefined) => matchesSelector(selector, node.info?.labels ?? {});
  const selectors = vips
    .flatMap(({ bgp }) => bgp?.routes ?? [])
    .flatMap(({ nodeSelector }) => (nodeSelector && matchesNode(nodeSelector) ? [selectorKey(nodeSelector)] : []));
  const plan: RoutePlan = {
    routes: new Map(peers.map(({ meta }) => [meta.name, new Map()])),
    aggregates: new Map(),
    selectors: selectors.length === 0 ? undefined : [...new Set(selectors)].sort(),
  };
  const rank = rankOf(node);
  if (rank === undefined) return plan;
  // Routers in different ASes may serve different clients, so a better node replaces this one only within an AS.
  const peersByAs = [...Map.groupBy(peers, ({ asn }) => asn).values()];
  for (const vip of vips) {
    const { bgp, address } = vip;
    if (bgp === undefined) continue;
    const serviceEndpoints = addressEndpoints(vip, address.includes(":") ? 6 : 4, endpoints);
    // An aggregate would also draw a Local address's traffic to nodes that have none of its pods.
    const isLocal = serviceEndpoints.readyNodes !== undefined;
    const wanting = peersByAs.filter((sameAs) => shouldAnnounce(node.name, rank, serviceEndpoints, bgp, sameAs));
    for (const { meta } of wanting.flat())
      for (const rule of routeRules(bgp, meta.name).filter(({ nodeSelector }) => matchesNode(nodeSelector)))
        addRoute(plan, meta.name, address, isLocal ? address : prefixOf(address, rule), rule.attributes);
  }
  return plan;
}

/** A short name for a node selector that is the same on every node. */
export function selectorKey(selector: LabelSelector): string {
  return hashText(JSON.stringify(selector)).toString(16);
}

function addRoute(plan: RoutePlan, peer: string, address: string, prefix: string, attributes: RouteAttributes): void {
  const routes = plan.routes.get(peer);
  routes?.set(prefix, mergeAttributes(routes.get(prefix) ?? attributes, attributes));
  if (prefix !== address) plan.aggregates.set(prefix, (plan.aggregates.get(prefix) ?? new Set<string>()).add(address));
}

function prefixOf(address: string, { prefixLength }: RouteRule): string {
  const family = address.includes(":") ? 6 : 4;
  const length = prefixLength?.[family];
  if (length === undefined || length === (family === 4 ? 32 : 128)) return address;
  const cidr = parseCidr(`${address}/${length}`);
  return cidr.ok ? `${formatIp({ family, value: cidrRange(cidr.value).first })}/${length}` : address;
}

function shouldAnnounce(
  node: string,
  rank: number,
  endpoints: AddressEndpoints,
  rules: BgpRules,
  peers: readonly BGPPeer[],
): boolean {
  // Both sets are undefined with externalTrafficPolicy Cluster, where every node can serve the address.
  const { hasAny, readyNodes, servingNodes } = endpoints;
  if (!hasAny || servingNodes?.has(node) === false) return false;
  // A node whose last pod is terminating is worse than any node with a ready pod.
  const ownRank = readyNodes?.has(node) === false ? Number.POSITIVE_INFINITY : rank;
  if (ownRank === 0) return true;
  const isBetter = (other: ConnectedNode) =>
    other.rank < ownRank && other.name !== node && readyNodes?.has(other.name) !== false;
  return !peers.some(({ meta, connectedNodes }) =>
    routeRules(rules, meta.name).some(({ nodeSelector }) => {
      const key = nodeSelector && selectorKey(nodeSelector);
      return connectedNodes.some((other) => isBetter(other) && (key === undefined || other.selectors?.includes(key)));
    }),
  );
}
