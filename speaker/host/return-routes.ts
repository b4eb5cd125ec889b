/**
 * Selects the routes that the speaker publishes in its Lease, so that `kubectl berth explain` can tell whether replies
 * to clients leave through the interface that announces an address. Each change makes every node re-evaluate its
 * addresses, so the routes that come and go with pods are left out.
 */
import { checkUsable, formatIp } from "../../lib/address/ip.ts";
import { subnetContains } from "../../lib/address/range.ts";
import { type InterfaceRoute, ROUTES_MAX } from "../../lib/model/speaker-interface.ts";
import type { Link } from "../sockets/link.ts";
import { isDefaultRoute, type Route, type RouteTable } from "./route-table.ts";

/** Sets each link's `routes`. */
export function withReturnRoutes(links: readonly Link[], { ipv4, ipv6 }: RouteTable): readonly Link[] {
  const families = [withoutBackupDefaults(ipv4), ipv6].map((routes) =>
    Map.groupBy(withoutHostRoutes(routes), (route) => route.interface),
  );
  return links.map((link) => ({
    ...link,
    routes: families.flatMap((byInterface) => selectRoutes(byInterface.get(link.name) ?? [])),
  }));
}

/**
 * Keeps only the default route in use: the one with the lowest metric, or on a tie the first. This cannot be done for
 * IPv6, because /proc/net/ipv6_route mixes all routing tables, and metrics of different tables are not comparable.
 */
function withoutBackupDefaults(routes: readonly Route[]): readonly Route[] {
  const [best] = routes.filter(isDefaultRoute).sort((left, right) => left.metric - right.metric);
  return routes.filter((route) => !isDefaultRoute(route) || route === best);
}

/** Network plugins add a host route for each pod, and IPv6 has one for each of the node's own addresses. */
function withoutHostRoutes(routes: readonly Route[]): readonly Route[] {
  return routes.filter(({ destination }) => destination.prefixLength < (destination.address.family === 4 ? 32 : 128));
}

/**
 * Takes the routes of one interface and family. A default route makes the others redundant. Otherwise on-link routes
 * come first, then the broadest, so that routes to other nodes' pod networks are the first to exceed the limit.
 */
function selectRoutes(routes: readonly Route[]): readonly InterfaceRoute[] {
  const defaultRoute = routes.find(isDefaultRoute);
  if (defaultRoute !== undefined) return [{ to: formatDestination(defaultRoute) }];
  const onLink = routes.filter(isOnLink);
  // An overlay device such as flannel.1 has a route for every node, whose next hop is in no on-link network.
  const viaRouter = routes.filter(
    (route) =>
      !isOnLink(route) &&
      onLink.some(({ destination }) => subnetContains(destination.address, destination.prefixLength, route.gateway)),
  );
  return [onLink, viaRouter]
    .flatMap((group) => group.toSorted((left, right) => left.destination.prefixLength - right.destination.prefixLength))
    .filter(({ destination }) => checkUsable(destination.address).ok)
    .slice(0, ROUTES_MAX)
    .map((route) => ({ to: formatDestination(route), ...(isOnLink(route) ? {} : { via: formatIp(route.gateway) }) }));
}

function isOnLink({ gateway }: Route): boolean {
  return gateway.value === 0n;
}

function formatDestination({ destination }: Route): string {
  return `${formatIp(destination.address)}/${destination.prefixLength}`;
}
