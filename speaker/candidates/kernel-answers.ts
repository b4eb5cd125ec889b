/**
 * Which addresses the kernel of this node answers for by itself (election.md section 3, E12): it has them as its own. Then every
 * node that has them answers, and no election decides who gets the traffic.
 */
import { parseIp } from "../../lib/address/ip.ts";
import { type IpRange, parseRange, rangeContains } from "../../lib/address/range.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { interfacesForAddress, type NodeInterface } from "./interfaces.ts";
import type { Link } from "./link.ts";

/** Every node has it, and no pool. */
const LOOPBACK = "127.0.0.0/8";

export interface KernelNetworkState {
  readonly interfaces: readonly NodeInterface[];
  /** The links that have an address as their own, by address. */
  readonly local: ReadonlyMap<string, readonly string[]>;
  /** IPv4 networks that are the node's own by a route alone. */
  readonly localRoutes: readonly IpRange[];
  /** By interface: the larger one of `all` and its own, as the kernel takes it. Unknown counts as 0, the kernel's default. */
  readonly arpIgnore: ReadonlyMap<string, number>;
}

/** Addresses as text, each with the links that have it. */
export function localAddresses(links: readonly Link[]): ReadonlyMap<string, readonly string[]> {
  const local = new Map<string, readonly string[]>();
  for (const link of links) {
    for (const { address } of link.addresses) local.set(address, [...(local.get(address) ?? []), link.name]);
  }
  return local;
}

/**
 * What the kernel takes as its own by a route (`ip route add local`), though no link has it as an address; `network/length`. Of the tables that
 * count for everybody: others have a local default route, for the packets that a transparent proxy (Cilium, Istio) has marked.
 * @param trie /proc/net/fib_trie: by table and network, a line for each route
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

/** Texts that are no network are left out. */
export function parseNetworkRanges(networks: readonly string[]): readonly IpRange[] {
  return networks.map(parseRange).flatMap((range) => (range.ok ? [range.value] : []));
}

/**
 * Sorted. An address on the very interface that would announce it is answered whatever the settings; one on another device
 * (kube-ipvs0), or by a local route, is answered for ARP unless arp_ignore is 1 or more (Linux, ip-sysctl), and never for ND.
 */
export function findKernelAnsweredAddresses(vips: readonly VirtualIP[], kernel: KernelNetworkState): readonly string[] {
  return vips
    .filter((vip) => isAnsweredByKernel(vip, kernel))
    .map((vip) => vip.address)
    .sort();
}

function isAnsweredByKernel(
  vip: VirtualIP,
  { interfaces, local, localRoutes, arpIgnore }: KernelNetworkState,
): boolean {
  const owners = local.get(vip.address) ?? [];
  // Nearly always; thousands of addresses are asked for with each piece of news.
  if (owners.length === 0 && localRoutes.length === 0) return false;
  const ip = parseIp(vip.address);
  if (!ip.ok || (owners.length === 0 && !localRoutes.some((route) => rangeContains(route, ip.value)))) return false;
  const matching = interfacesForAddress(interfaces, vip.l2.interfaces, ip.value);
  if (matching.some((iface) => owners.includes(iface.name))) return true;
  return ip.value.family === 4 && matching.some((iface) => (arpIgnore.get(iface.name) ?? 0) < 1);
}
