/**
 * Finds this node's default gateways. The failure detector probes them as well as the other nodes, because a gateway's
 * reply proves that this node's link works. In IPv4, only the main routing table is visible, and only the first hop of
 * a multipath route.
 */
import { checkUsable, formatIp } from "../../lib/address/ip.ts";
import { GATEWAYS_MAX } from "../../lib/model/speaker-interface.ts";
import type { Gateway } from "../eligibility/uplink.ts";
import type { Link } from "../sockets/link.ts";
import { isDefaultRoute, type Route, type RouteTable } from "./route-table.ts";

const LINK_LOCAL = /^fe[89ab][0-9a-f]:/;

/** The default gateway of each interface, in both IP families. If there are several, the first is used. */
export function gatewaysByInterface({ ipv4, ipv6 }: RouteTable): ReadonlyMap<string, Gateway> {
  const gateways = new Map<string, Gateway>();
  for (const { interface: name, gateway } of ipv4.filter(hasDefaultGateway)) {
    if (!gateways.has(name)) gateways.set(name, { address4: formatIp(gateway), linkLocal: "" });
  }
  for (const { interface: name, gateway } of ipv6.filter(hasDefaultGateway)) {
    const before = gateways.get(name);
    const linkLocal = formatIp(gateway);
    // The speaker sends its NDP probes from a link-local address, so the gateway's address must be link-local too.
    if (!LINK_LOCAL.test(linkLocal) || (before?.linkLocal ?? "") !== "") continue;
    gateways.set(name, { address4: before?.address4 ?? "", linkLocal });
  }
  return gateways;
}

/**
 * The node's IPv4 default gateways or, if it has none, its IPv6 ones, sorted. A link-local address gets its interface as
 * the zone.
 */
export function listDefaultGateways({ ipv4, ipv6 }: RouteTable): readonly string[] {
  const routes = (ipv4.some(hasDefaultGateway) ? ipv4 : ipv6).filter(hasDefaultGateway);
  const addresses = routes.map(({ interface: name, gateway }) =>
    LINK_LOCAL.test(formatIp(gateway)) ? `${formatIp(gateway)}%${name}` : formatIp(gateway),
  );
  return [...new Set(addresses)].sort().slice(0, GATEWAYS_MAX);
}

/**
 * Adds to each link the addresses of its default gateways, including those of backup routes with a higher metric.
 * Addresses that no IPPool could contain, such as link-local ones, are left out.
 */
export function withGateways(links: readonly Link[], { ipv4, ipv6 }: RouteTable): readonly Link[] {
  const routes = [...ipv4, ...ipv6].filter((route) => hasDefaultGateway(route) && checkUsable(route.gateway).ok);
  return links.map((link) => {
    const ownRoutes = routes.filter((route) => route.interface === link.name);
    const gateways = new Set(ownRoutes.map(({ gateway }) => formatIp(gateway)));
    return gateways.size === 0 ? link : { ...link, gateways: [...gateways].sort().slice(0, GATEWAYS_MAX) };
  });
}

/** The interfaces with an IPv4 default route through any router, and then those with a link-local IPv6 gateway. */
export function defaultRouteInterfaces(routes: RouteTable): readonly string[] {
  const ipv4 = routes.ipv4.filter(isDefaultViaRouter).map((route) => route.interface);
  return [...new Set([...ipv4, ...gatewaysByInterface(routes).keys()])];
}

/** /proc/net/route lists the IPv6 next hop of an IPv4 route (RFC 8950) as 0.0.0.0, which is not a gateway's address. */
function hasDefaultGateway(route: Route): boolean {
  return isDefaultViaRouter(route) && route.gateway.value !== 0n;
}

function isDefaultViaRouter(route: Route): boolean {
  return isDefaultRoute(route) && route.isUp && route.usesGateway;
}
