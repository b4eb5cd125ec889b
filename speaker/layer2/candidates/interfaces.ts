/**
 * Decides which interfaces of a node can announce addresses, and which of them suit a given address. The speaker
 * publishes the same interface info in its Lease, so that other nodes know on which interface and with which MAC this
 * node would announce.
 */
import { formatIp, type Ip, parseIp } from "../../../lib/address/ip.ts";
import { cidrRange, type IpRange, parseCidr, rangeContains } from "../../../lib/address/range.ts";
import { matchesGlob } from "../../../lib/model/selector.ts";
import {
  ALT_NAMES_MAX,
  BOND_MACS_MAX,
  type InterfaceRoute,
  OWN_ADDRESSES_MAX,
  type ProxyArpScope,
} from "../../../lib/model/speaker-interface.ts";
import type { Link, LinkAddress } from "../../sockets/link.ts";

/** One usable interface. Lists of these are ordered best first: by lowest route metric, then by lowest index. */
export interface InterfaceInfo {
  readonly name: string;
  /** The kernel's alternative names for the interface (altname in `ip link`). */
  readonly altNames?: readonly string[] | undefined;
  readonly mac: string;
  /** For a bond, the MACs of its ports, from which its frames may also come. */
  readonly bondMacs?: readonly string[] | undefined;
  /** Whether the kernel does proxy ARP on this interface for addresses inside its subnets, outside them, or both. */
  readonly proxyArp?: readonly ProxyArpScope[] | undefined;
  /** The addresses of the interface's default gateways. */
  readonly gateways?: readonly string[] | undefined;
  /** The routes by which replies to clients leave through the interface. They do not affect the election. */
  readonly routes?: readonly InterfaceRoute[] | undefined;
  /** Connected networks, `network/length`, without link-local ones; sorted. A /128 adds its on-link prefix too. */
  readonly subnets: readonly string[];
  readonly carrier: boolean;
  /** The node's own IPv6 link-local address on the interface; "" if there is none. */
  readonly linkLocal: string;
  /** The node's own IPv4 address on the interface, for which the kernel replies to ARP; "" if there is none. */
  readonly address4: string;
  /** The node's own addresses on the interface, sorted. Excludes temporary and link-local addresses. */
  readonly addresses: readonly string[];
}

/**
 * An interface with its `subnets` already parsed into `networks`. With 1,000 addresses and 100 nodes, parsing them on
 * every change would be too slow.
 */
export interface NodeInterface extends InterfaceInfo {
  readonly networks: readonly IpRange[];
}

const LINK_LOCAL_4: IpRange = parseRangeOrThrow("169.254.0.0/16");
const LINK_LOCAL_6: IpRange = parseRangeOrThrow("fe80::/10");

/**
 * The usable interfaces of this node: broadcast Ethernet links that are not part of another device (a bridge or bond is
 * used, its ports are not). Sorted by the lowest route metric of their addresses, then by index.
 *
 * Two kinds probably do not work, judging by the kernel's source. An ipvlan passes traffic for Service addresses to its
 * parent interface, and a VLAN with `reorder_hdr off` keeps the tag in the frame.
 */
export function usableInterfaces(
  links: readonly Link[],
  internalIps: readonly string[] = [],
): readonly InterfaceInfo[] {
  return links
    .filter((link) => link.broadcast && link.master === "" && link.mac !== "" && !isPodInterface(link))
    .map((link) => ({ link, metric: lowestRouteMetric(link) }))
    .sort((left, right) => left.metric - right.metric || left.link.index - right.link.index)
    .map(({ link }) => toInterfaceInfo(link, internalIps));
}

/**
 * Link-local addresses are ignored. The kernel gives them no metric, so every interface with IPv6 would tie for the
 * lowest. The on-link prefix of a /128 ranks behind every 32-bit metric, so that it never reorders interfaces that have
 * other subnets.
 */
function lowestRouteMetric(link: Link): number {
  return Math.min(
    ...link.addresses.filter(definesSubnet).map((linkAddress) => linkAddress.metric),
    ...link.addresses.filter(({ onLinkLength }) => onLinkLength !== undefined).map(({ metric }) => 2 ** 32 + metric),
    Number.MAX_SAFE_INTEGER,
  );
}

/**
 * Whether the link is the host side of a pod's interface (Calico, Cilium, ptp): a veth or netkit device without a
 * subnet. A node has hundreds, and they come and go with the pods. If they were published, each pod would cost a Lease
 * write and make every node re-evaluate every address.
 *
 * If the node is itself a container, its own interfaces are veths too. Docker, LXC and Incus name those eth0, eth1 and
 * so on, which no network plugin does with the host side.
 */
function isPodInterface(link: Link): boolean {
  return (
    (link.kind === "veth" || link.kind === "netkit") &&
    !/^eth\d+$/.test(link.name) &&
    link.addresses.every((linkAddress) => !definesSubnet(linkAddress))
  );
}

function definesSubnet({ address, prefixLength }: LinkAddress): boolean {
  const ip = parseIp(address);
  if (!ip.ok || rangeContains(LINK_LOCAL_6, ip.value) || rangeContains(LINK_LOCAL_4, ip.value)) return false;
  return prefixLength < (ip.value.family === 4 ? 32 : 128);
}

/**
 * Peers probe a node at one address per interface and family. If that were a floating address, such as kube-vip's or
 * keepalived's, the node would seem dead when it moves. So the Node's InternalIP comes first, and a /32 or /128, which
 * those programs add by default, comes last. Otherwise the oldest address wins, which is the primary one of its subnet.
 */
function mostStableFirst(addresses: readonly LinkAddress[], internalIps: readonly string[]): readonly LinkAddress[] {
  const rank = ({ address, prefixLength }: LinkAddress): number => {
    if (internalIps.includes(address)) return 0;
    return prefixLength < (address.includes(":") ? 128 : 32) ? 1 : 2;
  };
  return addresses.toSorted((left, right) => rank(left) - rank(right));
}

/**
 * Includes every configured address, even a tentative or deprecated one. Addresses become tentative whenever carrier
 * returns, because duplicate address detection reruns, and the kernel replies for a deprecated address like any other
 * (keepalived adds its IPv6 addresses as deprecated). Only temporary (IPv6 privacy) addresses are left out: they rotate
 * by themselves, and each change would cost a Lease write and an update on every node.
 */
function toInterfaceInfo(link: Link, internalIps: readonly string[]): InterfaceInfo {
  const subnets = new Set<string>();
  const permanent = new Set<string>();
  let linkLocal = "";
  let address4 = "";
  for (const linkAddress of mostStableFirst(link.addresses, internalIps)) {
    const ip = parseIp(linkAddress.address);
    if (!ip.ok) continue;
    if (rangeContains(LINK_LOCAL_6, ip.value)) linkLocal ||= linkAddress.address;
    else if (!rangeContains(LINK_LOCAL_4, ip.value)) {
      const { address, prefixLength, onLinkLength = prefixLength } = linkAddress;
      for (const length of [prefixLength, onLinkLength]) subnets.add(formatSubnet(address, length));
      if (linkAddress.temporary !== true) permanent.add(linkAddress.address);
      if (ip.value.family === 4) address4 ||= linkAddress.address;
    }
  }
  const { name, mac, carrier, proxyArp, gateways, routes } = link;
  const altNames = link.altNames?.slice(0, ALT_NAMES_MAX);
  const bondMacs = link.bondMacs?.slice(0, BOND_MACS_MAX);
  const addresses = [...permanent].sort().slice(0, OWN_ADDRESSES_MAX);
  return {
    name,
    altNames,
    mac,
    bondMacs,
    proxyArp,
    gateways,
    routes,
    subnets: [...subnets].sort(),
    carrier,
    linkLocal,
    address4,
    addresses,
  };
}

/**
 * The interfaces on which the address may be announced, best first, with or without carrier. `globs` are the interface
 * name patterns of the address's IPPool. If there are none, the interfaces with a subnet that contains the address are
 * used.
 */
export function interfacesForAddress(
  interfaces: readonly NodeInterface[],
  globs: readonly string[],
  address: Ip,
): readonly NodeInterface[] {
  if (globs.length === 0) return interfaces.filter((iface) => isInConnectedSubnet(iface, address));
  // An explicit list may name an interface that has no subnet containing the address. Those that have one come first.
  const isNamed = (name: string): boolean => globs.some((glob) => matchesGlob(glob, name));
  const named = interfaces.filter((iface) => allNames(iface).some(isNamed));
  return [
    ...named.filter((iface) => isInConnectedSubnet(iface, address)),
    ...named.filter((iface) => !isInConnectedSubnet(iface, address)),
  ];
}

/** A pool may refer to an interface by its name or by any alternative name. */
function allNames({ name, altNames = [] }: InterfaceInfo): readonly string[] {
  return [name, ...altNames];
}

export function isInConnectedSubnet(iface: NodeInterface, address: Ip): boolean {
  return iface.networks.some((network) => rangeContains(network, address));
}

/**
 * Parses the subnets of each interface. Invalid ones, which could come from the Lease of a speaker of another version,
 * are skipped.
 */
export function withParsedSubnets(interfaces: readonly InterfaceInfo[]): readonly NodeInterface[] {
  return interfaces.map((iface) => ({
    ...iface,
    networks: iface.subnets.flatMap((subnet) => {
      const cidr = parseCidr(subnet);
      return cidr.ok ? [cidrRange(cidr.value)] : [];
    }),
  }));
}

function formatSubnet(address: string, prefixLength: number): string {
  const cidr = parseCidr(`${address}/${prefixLength}`);
  if (!cidr.ok) return `${address}/${prefixLength}`;
  const { family, first } = cidrRange(cidr.value);
  return `${formatIp({ family, value: first })}/${prefixLength}`;
}

function parseRangeOrThrow(text: string): IpRange {
  const cidr = parseCidr(text);
  if (!cidr.ok) throw new RangeError(cidr.reason);
  return cidrRange(cidr.value);
}

/** Whether the named interface has carrier. */
export function hasCarrier(interfaces: readonly InterfaceInfo[], name: string): boolean {
  return interfaces.some((iface) => iface.carrier && iface.name === name);
}

/**
 * Whether an interface of this node and an interface of a peer are on the same L2 segment, going by their subnets. If
 * neither has a subnet, the pool must list interfaces by name, so this function assumes that the nodes are cabled alike
 * and compares names.
 *
 * If nodes without subnets name their interfaces differently, this function wrongly returns false. That only costs
 * extra traffic. Nodes that know that they share a segment divide up the work of probing each other to detect failures.
 * Otherwise every node probes every peer that announces an address there.
 */
export function sharesSegment(own: NodeInterface, peer: NodeInterface): boolean {
  if (own.subnets.some((subnet) => peer.subnets.includes(subnet))) return true;
  if (hasSubnet(own) || hasSubnet(peer)) return false;
  const names = allNames(peer);
  return allNames(own).some((name) => names.includes(name));
}

/**
 * A host address (/32 or /128) does not count as a subnet. Nor does the on-link prefix of a /128, because a peer on the
 * same segment may lack that route, or be too old to report it.
 */
function hasSubnet({ networks, subnets, addresses }: NodeInterface): boolean {
  const ipv6 = addresses.filter((address) => address.includes(":"));
  const hasOnlyHosts6 = ipv6.length > 0 && ipv6.every((address) => subnets.includes(`${address}/128`));
  return networks.some(({ family, first, last }) => first !== last && !(family === 6 && hasOnlyHosts6));
}
