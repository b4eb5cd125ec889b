/** The `bgp` block that IPPools and VirtualIPs share. */
import type { Json } from "../decode.ts";
import * as field from "../field.ts";
import { type L2Rules, type LabelSelector, labelSelectorJson, parseLabelSelector } from "../selector.ts";
import { ATTRIBUTE_FIELDS, optionalNames } from "./attributes.ts";

/** The CRD admits no invalid selector. If there is one anyway, it selects no node. */
const routeNodeSelector: field.Field<LabelSelector | undefined> = {
  parse: (raw) => (raw ? (parseLabelSelector(raw) ?? NO_LAYER2.nodeSelector) : undefined),
  toJson: labelSelectorJson,
};

const ROUTE_FIELDS = {
  /** Narrows `BgpRules.peers`. */
  peers: optionalNames,
  nodeSelector: routeNodeSelector,
  /** The length of the aggregate, by IP family. Without one, the address gets a host route. */
  prefixLength: field.optionalObject({ 4: field.named("ipv4", field.integer), 6: field.named("ipv6", field.integer) }),
  attributes: field.inline(ATTRIBUTE_FIELDS),
};
/** One entry of `bgp.routes`. */
export type RouteRule = field.Values<typeof ROUTE_FIELDS>;

export const BGP_FIELDS = {
  /** The BGPPeers that get the routes. Undefined means all. With an empty list, Berth only allocates the addresses. */
  peers: optionalNames,
  /** Read it through `routeRules`. */
  routes: field.nonEmpty(field.list(field.object(ROUTE_FIELDS))),
};
export type BgpRules = field.Values<typeof BGP_FIELDS>;

const DEFAULT_ROUTES: readonly RouteRule[] = [{ attributes: {} }];

export function bgpRulesJson(rules: BgpRules): Json {
  return field.fieldsJson(BGP_FIELDS, rules);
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
