/**
 * Finds the Service addresses for which this node's kernel replies to ARP or NDP by itself, because it has them as
 * local addresses. A kernel ignores the election, so the speakers cannot control where the traffic for these addresses
 * goes.
 */
import { parseIp } from "../../../lib/address/ip.ts";
import { type IpRange, parseRange, rangeContains } from "../../../lib/address/range.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { Link } from "../../sockets/link.ts";
import { interfacesForAddress, type NodeInterface } from "./interfaces.ts";

/** Every node has this local route, and no address pool overlaps it, so it is ignored. */
const LOOPBACK = "127.0.0.0/8";

export interface KernelNetworkState {
  readonly interfaces: readonly NodeInterface[];
  /** For each local address, the names of the links that have it. */
  readonly local: ReadonlyMap<string, readonly string[]>;
  /** IPv4 networks that are local only through a route, without being assigned to a link. */
  readonly localRoutes: readonly IpRange[];
  /**
   * The effective arp_ignore by interface: the larger of `all` and the interface's own value. If unknown it counts as
   * 0, the kernel's default.
   */
  readonly arpIgnore: ReadonlyMap<string, number>;
}

/** Maps each address of this node to the names of the links that have it. */
export function localAddresses(links: readonly Link[]): ReadonlyMap<string, readonly string[]> {
  const local = new Map<string, readonly string[]>();
  for (const link of links) {
    for (const { address } of link.addresses) local.set(address, [...(local.get(address) ?? []), link.name]);
  }
  return local;
}

/**
 * The networks that are local through a route (`ip route add local`) although no link has the address, as
 * `network/length`. Only the main and local tables count, since they apply to all packets. Other tables can have a
 * local default route for packets marked by a transparent proxy (Cilium, Istio).
 * @param trie the contents of /proc/net/fib_trie: one line per route, grouped by table and network
 */
export function parseLocalRoutes(trie: string, local: KernelNetworkState["local"]): readonly string[] {
  const routes = new Set<string>();
  let [isDefaultTable, network] = [false, ""];
  for (const [, table, leaf, length] of trie.matchAll(/^(\w.*):$|\|-- (\S+)|\/(\d+) \S+ LOCAL/gm)) {
    if (table !== undefined) isDefaultTable = table === "Main" || table === "Local";
    else if (leaf !== undefined) network = leaf;
    else if (isDefaultTable && !(length === "32" && local.has(network))) routes.add(`${network}/${length}`);
  }
  routes.delete(LOOPBACK);
  return [...routes].sort();
}

/** Parses networks into ranges, skipping invalid ones. */
export function parseNetworkRanges(networks: readonly string[]): readonly IpRange[] {
  return networks.map(parseRange).flatMap((range) => (range.ok ? [range.value] : []));
}

/**
 * Returns the addresses for which the kernel replies, sorted. The kernel always replies if the address is assigned to
 * an interface on which Berth would announce it. An address can also be local through another device, such as
 * kube-ipvs0, or through a route. The kernel then replies only to ARP, and only if arp_ignore is 0 (Linux, ip-sysctl).
 */
export function findKernelAnsweredAddresses(vips: readonly VirtualIP[], kernel: KernelNetworkState): readonly string[] {
  return vips
    .filter((vip) => isAnsweredByKernel(vip, kernel))
    .map((vip) => vip.address)
    .sort();
}

export function isAnsweredByKernel(
  vip: VirtualIP,
  { interfaces, local, localRoutes, arpIgnore }: KernelNetworkState,
): boolean {
  const linksWithAddress = local.get(vip.address) ?? [];
  // Fast path for the usual case. This runs for thousands of addresses whenever a link changes.
  if (linksWithAddress.length === 0 && localRoutes.length === 0) return false;
  const ip = parseIp(vip.address);
  if (!ip.ok || (linksWithAddress.length === 0 && !localRoutes.some((route) => rangeContains(route, ip.value))))
    return false;
  const matching = interfacesForAddress(interfaces, vip.l2.interfaces, ip.value);
  if (matching.some((iface) => linksWithAddress.includes(iface.name))) return true;
  return ip.value.family === 4 && matching.some((iface) => (arpIgnore.get(iface.name) ?? 0) < 1);
}
