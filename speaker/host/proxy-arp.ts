/**
 * Finds the addresses for which this node's kernel replies by proxy ARP. With proxy_arp set, the kernel replies on one
 * interface for the addresses that it routes through another (Linux, arp_fwd_proxy). This needs IP forwarding, which
 * every Kubernetes node has on.
 */
import type { ProxyArpScope } from "../../lib/model/speaker-interface.ts";
import type { Link } from "../sockets/link.ts";
import { bestRoutes, DEFAULT_IPV4_KEY, isDefaultRoute, networkKey, type RouteTable, subnetKey } from "./route-table.ts";

/**
 * Sets each link's `proxyArp` field, which says for which addresses the kernel does proxy ARP on that link:
 * - "subnets": addresses in the link's own subnets. Set if those subnets are routed through another link.
 * - "others": all other addresses. Set if the default route goes through another link.
 *
 * More specific routes through other links are ignored. They come and go with pods, and each change would have to be
 * published in this node's Lease.
 * @param settings the effective proxy_arp value by interface
 */
export function withProxyArp(
  links: readonly Link[],
  { ipv4 }: RouteTable,
  settings: ReadonlyMap<string, number>,
): readonly Link[] {
  if (settings.values().every((value) => value === 0)) return links;
  const routes = ipv4.filter(({ isUp }) => isUp);
  const best = bestRoutes(routes);
  return links.map((link) => {
    if ((settings.get(link.name) ?? 0) === 0) return link;
    const isRoutedElsewhere = (network: string): boolean => (best.get(network)?.interface ?? link.name) !== link.name;
    const subnets = link.addresses.map(subnetKey).filter((network) => best.has(network));
    // Any other route through this link could cover the Service address, and then the kernel would not reply for it here.
    const hasNoOtherRoutes = routes.every(
      (route) =>
        route.interface !== link.name || isDefaultRoute(route) || subnets.includes(networkKey(route.destination)),
    );
    const proxyArp: ProxyArpScope[] = [];
    if (subnets.length > 0 && subnets.every(isRoutedElsewhere)) proxyArp.push("subnets");
    if (hasNoOtherRoutes && isRoutedElsewhere(DEFAULT_IPV4_KEY)) proxyArp.push("others");
    return proxyArp.length === 0 ? link : { ...link, proxyArp };
  });
}
