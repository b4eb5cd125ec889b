/**
 * Finds the metric of the route to each of the node's connected subnets. The kernel reports the metric as an attribute
 * of the address (IFA_RT_PRIORITY) only if the address was added with one. NetworkManager and systemd-networkd add the
 * route separately, and then the metric is only in the routing table.
 */
import type { Link, LinkAddress } from "../sockets/link.ts";
import { networkKey, type RouteTable, subnetKey } from "./route-table.ts";

/**
 * Returns the links with the route metric filled in for each address that has none. Berth prefers to announce Service
 * addresses on the interface with the lowest metric. An address without a route gets the highest metric. Some tools add
 * the address first and its route a moment later, and the interface must not be preferred in between.
 */
export function withRouteMetrics(links: readonly Link[], { ipv4, ipv6 }: RouteTable): readonly Link[] {
  const metrics = new Map<string, number>();
  for (const route of [...ipv4, ...ipv6]) {
    if (!route.isUp || route.usesGateway) continue;
    const key = `${route.interface} ${networkKey(route.destination)}`;
    metrics.set(key, Math.min(route.metric, metrics.get(key) ?? Number.MAX_SAFE_INTEGER));
  }
  const metricOf = (name: string, linkAddress: LinkAddress): number =>
    linkAddress.metric || (metrics.get(`${name} ${subnetKey(linkAddress)}`) ?? Number.MAX_SAFE_INTEGER);
  return links.map((link) => {
    // Skip links without broadcast. Nothing is announced on them, and one of them (kube-ipvs0) has thousands of
    // addresses.
    if (!link.broadcast) return link;
    return {
      ...link,
      addresses: link.addresses.map((linkAddress) => ({ ...linkAddress, metric: metricOf(link.name, linkAddress) })),
    };
  });
}
