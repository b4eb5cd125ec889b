/** The `bgp` block of an IPPool. The controller copies it into each VirtualIP, so that the nodes need not read IPPools. */
import type { Family } from "../../address/ip.ts";
import { asInteger, asObject, fields, items, type Json, texts } from "../decode.ts";
import { type L2Rules, type LabelSelector, labelSelectorJson, parseLabelSelector } from "../selector.ts";
import type { RouteAttributes } from "./attributes.ts";

export interface BgpRules {
  /** The BGPPeers that get the routes. Undefined means all. With an empty list, Berth only allocates the addresses. */
  readonly peers: readonly string[] | undefined;
  /** Absent or not empty. Read it through `routeRules`. */
  readonly routes?: readonly RouteRule[] | undefined;
}

/** One entry of `bgp.routes`. */
export interface RouteRule {
  /** Narrows `BgpRules.peers`. */
  readonly peers?: readonly string[] | undefined;
  readonly nodeSelector?: LabelSelector | undefined;
  /** The length of the aggregate. Without one, the address gets a host route. */
  readonly prefixLength?: Readonly<Record<Family, number | undefined>> | undefined;
  readonly attributes: RouteAttributes;
}

const DEFAULT_ROUTES: readonly RouteRule[] = [{ attributes: {} }];

/** Returns undefined if the block is absent, which means that the addresses are not announced by BGP. */
export function parseBgpRules(raw: Json | undefined): BgpRules | undefined {
  const bgp = asObject(raw);
  if (bgp === undefined) return undefined;
  const routes = items(bgp["routes"]).map(parseRouteRule);
  return { peers: optionalTexts(bgp["peers"]), ...(routes.length === 0 ? {} : { routes }) };
}

function parseRouteRule(raw: Json): RouteRule {
  const { peers, nodeSelector, prefixLength, communities, localPreference, med, prepend } = fields(raw);
  const lengths = asObject(prefixLength);
  return {
    peers: optionalTexts(peers),
    // The CRD admits no invalid selector. If there is one anyway, it must not select every node.
    nodeSelector: nodeSelector ? (parseLabelSelector(nodeSelector) ?? NO_LAYER2.nodeSelector) : undefined,
    prefixLength: lengths && { 4: asInteger(lengths["ipv4"]), 6: asInteger(lengths["ipv6"]) },
    attributes: {
      communities: optionalTexts(communities),
      localPreference: asInteger(localPreference),
      med: asInteger(med),
      prepend: asInteger(prepend),
    },
  };
}

function optionalTexts(raw: Json | undefined): readonly string[] | undefined {
  return Array.isArray(raw) ? texts(raw).map((text) => text.trim()) : undefined;
}

/** Absent fields are omitted, so that equal rules give equal JSON. */
export function bgpRulesJson({ peers, routes }: BgpRules): Json {
  return withoutUndefined({
    peers,
    routes: routes?.map(({ peers, nodeSelector, prefixLength, attributes }) =>
      withoutUndefined({
        peers,
        nodeSelector: nodeSelector && labelSelectorJson(nodeSelector),
        prefixLength: prefixLength && withoutUndefined({ ipv4: prefixLength[4], ipv6: prefixLength[6] }),
        ...attributes,
      }),
    ),
  });
}

function withoutUndefined(object: Readonly<Record<string, Json | undefined>>): Json {
  return Object.fromEntries(Object.entries(object).filter((entry): entry is [string, Json] => entry[1] !== undefined));
}

/** The rules that give routes to the BGPPeer with this name. */
export function routeRules({ peers, routes = DEFAULT_ROUTES }: BgpRules, peer: string): readonly RouteRule[] {
  return peers?.includes(peer) === false ? [] : routes.filter((rule) => rule.peers?.includes(peer) !== false);
}

export function selectsPeer(rules: BgpRules, peer: string): boolean {
  return routeRules(rules, peer).length > 0;
}

/** The rules for an address that may lie outside its pool, where an aggregate would cover other hosts' addresses. */
export function withoutAggregates(rules: BgpRules | undefined): BgpRules | undefined {
  return rules?.routes
    ? { ...rules, routes: rules.routes.map((rule) => ({ ...rule, prefixLength: undefined })) }
    : rules;
}

/** The names of all BGPPeers that the rules mention. */
export function namedPeers({ peers = [], routes = [] }: BgpRules): readonly string[] {
  return [...new Set([...peers, ...routes.flatMap((rule) => rule.peers ?? [])])];
}

const BGP_ONLY_KEY = "berth.dev/bgp-only";

/**
 * The `l2` rules of a pool that has `bgp` but no `l2`. No node matches the contradictory selector, so speakers from
 * before BGP mode, for which a missing `l2` means every node, never reply to ARP or NDP for the address.
 */
export const NO_LAYER2: L2Rules = {
  interfaces: [],
  nodeSelector: {
    matchLabels: {},
    matchExpressions: [
      { key: BGP_ONLY_KEY, operator: "Exists", values: [] },
      { key: BGP_ONLY_KEY, operator: "DoesNotExist", values: [] },
    ],
  },
  preferred: [],
};

/** Whether a pool's or a VirtualIP's addresses are announced by BGP. */
export function hasBgpPeers({ bgp }: { readonly bgp?: BgpRules | undefined }): boolean {
  return bgp !== undefined && bgp.peers?.length !== 0;
}

/** Whether a pool's or a VirtualIP's addresses are announced by ARP and NDP. */
export function usesLayer2({ l2 }: { readonly l2: L2Rules }): boolean {
  return l2.nodeSelector?.matchExpressions.some(({ key }) => key === BGP_ONLY_KEY) !== true;
}

/** How Berth announces an address. "external" means that it only allocates it (`bgp.peers: []`). */
export type AnnouncementMode = "layer2" | "bgp" | "both" | "external";

export function announcementMode(subject: {
  readonly l2: L2Rules;
  readonly bgp?: BgpRules | undefined;
}): AnnouncementMode {
  const hasPeers = hasBgpPeers(subject);
  if (usesLayer2(subject)) return hasPeers ? "both" : "layer2";
  return hasPeers ? "bgp" : "external";
}

/** How tables and an IPPool's Mode condition name each mode. */
export const MODE_NAMES: Readonly<Record<AnnouncementMode, string>> = {
  layer2: "Layer2",
  bgp: "BGP",
  both: "Layer2AndBGP",
  external: "AllocateOnly",
};

export function usesBgp(mode: AnnouncementMode): boolean {
  return mode === "bgp" || mode === "both";
}
