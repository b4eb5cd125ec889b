/**
 * With proxy_arp a kernel that forwards, as every node's does, answers on an interface for what it routes through another one (Linux, arp_fwd_proxy).
 * It draws clients away from the holder, and with externalTrafficPolicy Local drops them. It is told, and rules no node out: only the main table
 * of routes is read, and a wrong guess must not silence an address.
 */
import type { Ip } from "../../lib/address/ip.ts";
import type { ProxyArpScope } from "../../lib/model/speaker-lease.ts";
import { interfacesForAddress, isInConnectedSubnet } from "./interfaces.ts";
import type { Link } from "./link.ts";
import type { ClusterNode } from "./order.ts";
import { bestRoutes, DEFAULT_NETWORK, parseRoutes } from "./reverse-path.ts";
import { procRouteNetwork } from "./route-metrics.ts";

export interface ArpProxy {
  readonly node: string;
  readonly interface: string;
}

/**
 * By the routes of the link's subnets and the default one. Others come and go with pods, and each change would be a write to the Lease.
 * @param routes4 /proc/net/route
 * @param settings what proxy_arp amounts to, by interface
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
    // A further route through the link may be that of the pool.
    const hasNoOtherRoutes = routes.every(
      (route) => route.interface !== link.name || route.network === DEFAULT_NETWORK || subnets.includes(route.network),
    );
    const proxyArp: ProxyArpScope[] = [];
    if (subnets.length > 0 && subnets.every(isRoutedElsewhere)) proxyArp.push("subnets");
    if (hasNoOtherRoutes && isRoutedElsewhere(DEFAULT_NETWORK)) proxyArp.push("others");
    return proxyArp.length === 0 ? link : { ...link, proxyArp };
  });
}

/** The first of the other nodes that answers for the address so, candidate or not. The holder's own answers lead to the right node. */
export function findArpProxy(
  ip: Ip,
  globs: readonly string[],
  ownNode: string,
  nodes: readonly ClusterNode[],
): ArpProxy | undefined {
  if (ip.family !== 4) return undefined;
  for (const { name, speaker } of nodes) {
    if (name === ownNode || speaker === undefined || speaker.expired) continue;
    if (speaker.interfaces.every((iface) => iface.proxyArp === undefined)) continue;
    const proxy = interfacesForAddress(speaker.interfaces, globs, ip).find(
      (iface) => iface.carrier && iface.proxyArp?.includes(isInConnectedSubnet(iface, ip) ? "subnets" : "others"),
    );
    if (proxy !== undefined) return { node: name, interface: proxy.name };
  }
  return undefined;
}

/** With the way out. The key has slashes, since the name of a VLAN has a dot. */
export function arpProxyMessage(proxy: ArpProxy): string {
  const command = `sysctl -w net/ipv4/conf/${proxy.interface}/proxy_arp=0 net/ipv4/conf/all/proxy_arp=0`;
  return `the kernel on node ${proxy.node} also replies for this address on ${proxy.interface} (proxy ARP) and diverts client traffic. On that node, run ${command}, and persist it in /etc/sysctl.d`;
}
