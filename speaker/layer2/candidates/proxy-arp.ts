/**
 * Detects nodes that reply for a virtual IP by proxy ARP. With proxy_arp set, the kernel replies on one interface for
 * the addresses that it routes through another (Linux, arp_fwd_proxy). This needs IP forwarding, which every Kubernetes
 * node has on. Such replies draw clients away from the holder, the node elected to announce the address. With
 * externalTrafficPolicy Local, the traffic of those clients is dropped.
 *
 * Proxy ARP is only reported to the user, and never bars a node from announcing. The detection can be wrong, because we
 * read only the main routing table, and a wrong guess must not stop an address from being announced.
 */
import type { Ip } from "../../../lib/address/ip.ts";
import type { ProxyArpScope } from "../../../lib/model/speaker-interface.ts";
import type { Link } from "../../sockets/link.ts";
import { interfacesForAddress, isInConnectedSubnet, type NodeInterface } from "./interfaces.ts";
import type { ClusterNode } from "./order.ts";
import { bestRoutes, DEFAULT_NETWORK, parseRoutes } from "./reverse-path.ts";
import { procRouteNetwork } from "./route-metrics.ts";

export interface ArpProxy {
  readonly node: string;
  readonly interface: string;
}

/**
 * Sets each link's `proxyArp` field, which says for which addresses the kernel does proxy ARP on that link:
 * - "subnets": addresses in the link's own subnets. Set if those subnets are routed through another link.
 * - "others": all other addresses. Set if the default route goes through another link.
 *
 * More specific routes through other links are ignored. They come and go with pods, and each change would have to be
 * published in this node's Lease.
 * @param routes4 the contents of /proc/net/route
 * @param settings the effective proxy_arp value by interface
 */
export function withProxyArp(
  links: readonly Link[],
  routes4: string,
  settings: ReadonlyMap<string, number>,
): readonly Link[] {
  if (settings.values().every((value) => value === 0)) return links;
  const routes = parseRoutes(routes4);
  const best = bestRoutes(routes);
  return links.map((link) => {
    if ((settings.get(link.name) ?? 0) === 0) return link;
    const isRoutedElsewhere = (network: string): boolean => (best.get(network)?.interface ?? link.name) !== link.name;
    const subnets = link.addresses.map(procRouteNetwork).filter((network) => best.has(network));
    // Any other route through this link could cover the virtual IP, and then the kernel would not reply for it here.
    const hasNoOtherRoutes = routes.every(
      (route) => route.interface !== link.name || route.network === DEFAULT_NETWORK || subnets.includes(route.network),
    );
    const proxyArp: ProxyArpScope[] = [];
    if (subnets.length > 0 && subnets.every(isRoutedElsewhere)) proxyArp.push("subnets");
    if (hasNoOtherRoutes && isRoutedElsewhere(DEFAULT_NETWORK)) proxyArp.push("others");
    return proxyArp.length === 0 ? link : { ...link, proxyArp };
  });
}

/**
 * Finds the first other node that replies for the address by proxy ARP, whether or not that node may announce it.
 * `ownNode` is skipped because only the holder reports the result. Proxy replies from the holder do no harm, since they
 * lead clients to the right node.
 */
export function findArpProxy(
  ip: Ip,
  interfaceGlobs: readonly string[],
  ownNode: string,
  nodes: readonly ClusterNode[],
): ArpProxy | undefined {
  for (const { name, speaker } of nodes) {
    // `speaker` is what Berth's agent on the node publishes in its Lease, and `expired` means that the Lease has
    // expired.
    if (name === ownNode || speaker === undefined || speaker.expired) continue;
    const proxy = findProxyArpInterface(speaker.interfaces, interfaceGlobs, ip);
    if (proxy !== undefined) return { node: name, interface: proxy.name };
  }
  return undefined;
}

/** The interface on which a node's kernel replies for the address by proxy ARP. */
export function findProxyArpInterface(
  interfaces: readonly NodeInterface[],
  interfaceGlobs: readonly string[],
  ip: Ip,
): NodeInterface | undefined {
  if (ip.family !== 4 || interfaces.every((iface) => iface.proxyArp === undefined)) return undefined;
  return interfacesForAddress(interfaces, interfaceGlobs, ip).find(
    (iface) => iface.carrier && iface.proxyArp?.includes(isInConnectedSubnet(iface, ip) ? "subnets" : "others"),
  );
}

/** The message for the user, including the remedy. The sysctl key uses slashes because a VLAN's name contains a dot. */
export function arpProxyMessage(proxy: ArpProxy): string {
  const command = `sysctl -w net/ipv4/conf/${proxy.interface}/proxy_arp=0 net/ipv4/conf/all/proxy_arp=0`;
  return `the kernel on node ${proxy.node} also replies for this address on ${proxy.interface} (proxy ARP) and diverts client traffic. On that node, run ${command}, and persist it in /etc/sysctl.d`;
}
