/**
 * Finds the nodes that reply for a VirtualIP by proxy ARP, from what they publish in their Leases (see
 * speaker/host/proxy-arp.ts). Such replies draw clients away from the holder. With externalTrafficPolicy Local, the
 * traffic of those clients is dropped.
 *
 * Proxy ARP is only reported to the user, and never bars a node from announcing. The detection can be wrong, because
 * only the default route and the best route to the interface's subnet in the main routing table are inspected. A wrong
 * guess must not stop an address from being announced.
 */
import type { Ip } from "../../../lib/address/ip.ts";
import { interfacesForAddress, isInConnectedSubnet, type NodeInterface } from "./interfaces.ts";
import type { ClusterNode } from "./order.ts";

export interface ArpProxy {
  readonly node: string;
  readonly interface: string;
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
