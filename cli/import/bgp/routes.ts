/** Fits the routes of an imported pool to what an IPPool accepts, and to the BGPPeers that were imported. */
import { checkRoutes } from "../../../controller/ipam/pools/bgp-routes.ts";
import { addAll } from "../../../controller/ipam/pools/interval-set.ts";
import type { Family } from "../../../lib/address/ip.ts";
import { type BgpRules, namedPeers, type RouteRule, selectsPeer } from "../../../lib/model/bgp/rules.ts";
import { addNote, addProblem, type Report } from "../input/report.ts";
import type { NamedPool } from "../pools/pools.ts";
import type { ImportedPeers } from "./peers.ts";

/** The limits of the IPPool schema. */
const MAX_ROUTES = 16;
const MAX_COMMUNITIES = 16;
const MAX_PEERS = 64;
const ADDRESS_BITS = { 4: 32, 6: 128 } as const;

export function fitRoutes(report: Report, pool: NamedPool, peers: ImportedPeers): NamedPool {
  if (pool.bgp === undefined) return pool;
  const fitted = (pool.bgp.routes ?? []).map((route) => ({
    ...route,
    // A peer that was not imported keeps its name, because a route without peers would go to every router.
    peers: route.peers?.flatMap((name) => peers.newNames.get(name) ?? name),
    prefixLength: fitPrefixLengths(report, pool, route),
  }));
  const routes = [...new Map(fitted.map((route) => [JSON.stringify(route), route])).values()];
  const isDefault = routes.every((route) => JSON.stringify(route) === JSON.stringify({ attributes: {} }));
  const bgp = { ...pool.bgp, routes: isDefault ? undefined : routes };
  noteMissingPeers(report, `IPPool ${pool.newName}`, bgp, peers);
  const isTooLarge = ({ peers = [], attributes: { communities = [] } }: RouteRule) =>
    peers.length > MAX_PEERS || communities.length > MAX_COMMUNITIES;
  if (routes.length <= MAX_ROUTES && !routes.some(isTooLarge)) return { ...pool, bgp };
  const reason = `an IPPool allows at most ${MAX_ROUTES} bgp.routes, each with ${MAX_COMMUNITIES} communities and ${MAX_PEERS} peers. Use fewer advertisements, node selectors, communities or peers for this pool`;
  addProblem(report, pool.at, "", reason);
  return { ...pool, bgp: { peers: [] } };
}

/** Keeps only the aggregates that the controller accepts: the pool must consist of whole prefixes of that length. */
function fitPrefixLengths(report: Report, pool: NamedPool, { prefixLength }: RouteRule): RouteRule["prefixLength"] {
  const lengthFor = (family: Family): number | undefined => {
    const length = prefixLength?.[family];
    const ranges = pool.ranges.flatMap(({ range }) => (range.family === family ? range : []));
    if (length === undefined || length === ADDRESS_BITS[family] || ranges.length === 0) return undefined;
    const addresses = { 4: undefined, 6: undefined, [family]: addAll(undefined, ranges) };
    const isWhole =
      checkRoutes({ peers: undefined, routes: [{ prefixLength, attributes: {} }] }, addresses).length === 0;
    const text = isWhole
      ? "Services with externalTrafficPolicy: Local get host routes instead of the aggregate. Check that the router accepts them"
      : `The IPv${family} aggregation length ${length} was not imported, because the pool does not consist of whole /${length} prefixes. Berth announces host routes with the same attributes instead. Check that the router accepts them, or resize the pool and set prefixLength in spec.bgp.routes`;
    addNote(report, `IPPool ${pool.newName}`, text);
    return isWhole ? length : undefined;
  };
  const lengths = { 4: lengthFor(4), 6: lengthFor(6) };
  return (lengths[4] ?? lengths[6]) === undefined ? undefined : lengths;
}

function noteMissingPeers(report: Report, subject: string, bgp: BgpRules, { objects }: ImportedPeers): void {
  const names = objects.map(({ metadata }) => metadata.name);
  const missing = namedPeers(bgp).filter((name) => !names.includes(name));
  const remedy = "Create the BGPPeer yourself (see docs/bgp.md), unless the peer is only missing from the input";
  if (missing.length > 0)
    addNote(report, subject, `Has routes for BGPPeer ${missing.join(", ")}, which was not imported. ${remedy}`);
  else if (bgp.peers === undefined && !names.some((name) => selectsPeer(bgp, name)))
    addNote(report, subject, `Uses BGP, but no BGPPeer was imported, so no router gets its routes. ${remedy}`);
}
