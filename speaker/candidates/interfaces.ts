/**
 * Which interfaces of a node can carry announcements, and which one carries an address (election.md section 3). The same facts
 * are published in the speaker's Lease, so that others know where this node would answer and with which MAC.
 */
import { formatIp, type Ip, parseIp } from "../../lib/address/ip.ts";
import { cidrRange, type IpRange, parseCidr, rangeContains } from "../../lib/address/range.ts";
import { ALT_NAMES_MAX, BOND_MACS_MAX, OWN_ADDRESSES_MAX, type ProxyArpScope } from "../../lib/model/speaker-lease.ts";
import type { Link, LinkAddress } from "./link.ts";

/** One interface, best first in its list: lowest metric, then lowest index. */
export interface InterfaceInfo {
  readonly name: string;
  /** See SpeakerInterface. */
  readonly altNames?: readonly string[] | undefined;
  readonly mac: string;
  /** See SpeakerInterface. */
  readonly bondMacs?: readonly string[] | undefined;
  /** See SpeakerInterface. */
  readonly proxyArp?: readonly ProxyArpScope[] | undefined;
  /** See SpeakerInterface. */
  readonly gateways?: readonly string[] | undefined;
  /** Connected networks, `network/length`, without link-local ones; sorted. */
  readonly subnets: readonly string[];
  readonly carrier: boolean;
  /** The node's own IPv6 link-local address there, "" without one. */
  readonly linkLocal: string;
  /** The node's own IPv4 address there, which its kernel answers for; "" without one. */
  readonly address4: string;
  /** All of the node's own addresses there that last, without link-local ones; sorted. */
  readonly addresses: readonly string[];
}

/** The facts with their networks read once: 1,000 addresses × 100 nodes ask for them at each change. */
export interface NodeInterface extends InterfaceInfo {
  readonly networks: readonly IpRange[];
}

const LINK_LOCAL_4: IpRange = parseRangeOrThrow("169.254.0.0/16");
const LINK_LOCAL_6: IpRange = parseRangeOrThrow("fe80::/10");

/**
 * The usable links of this node: broadcast Ethernet that no other device owns (a bridge or bond is used itself, its ports
 * are not). Sorted by the lowest metric of its addresses, then by index.
 */
export function usableInterfaces(links: readonly Link[]): readonly InterfaceInfo[] {
  return links
    .filter((link) => link.broadcast && link.master === "" && link.mac !== "" && !isPodInterface(link))
    .map((link) => ({ link, metric: lowestRouteMetric(link) }))
    .sort((left, right) => left.metric - right.metric || left.link.index - right.link.index)
    .map(({ link }) => toInterfaceInfo(link));
}

/** Link-local addresses have no say: the kernel gives them no metric, so every interface with IPv6 would have the lowest. */
function lowestRouteMetric(link: Link): number {
  return Math.min(
    ...link.addresses.filter(definesSubnet).map((linkAddress) => linkAddress.metric),
    Number.MAX_SAFE_INTEGER,
  );
}

/**
 * The node's end of a pod's cable (Calico, Cilium, ptp): a veth or netkit device without a network. A node has hundreds, and they come and go with
 * the pods: published, each pod would cost a write here and a look at every address on every node.
 */
function isPodInterface(link: Link): boolean {
  return (
    (link.kind === "veth" || link.kind === "netkit") &&
    link.addresses.every((linkAddress) => !definesSubnet(linkAddress))
  );
}

function definesSubnet({ address, prefixLength }: LinkAddress): boolean {
  const ip = parseIp(address);
  if (!ip.ok || rangeContains(LINK_LOCAL_6, ip.value) || rangeContains(LINK_LOCAL_4, ip.value)) return false;
  return prefixLength < (ip.value.family === 4 ? 32 : 128);
}

/**
 * Told as the node's own is what is configured, whether or not the kernel uses it just now: duplicate address detection runs again
 * with each carrier, and a deprecated address is answered for like any other (keepalived adds its IPv6 ones so). Only temporary ones
 * are left out: they change by themselves, and each change would be a write here and news for every node.
 */
function toInterfaceInfo(link: Link): InterfaceInfo {
  const subnets = new Set<string>();
  const permanent = new Set<string>();
  let linkLocal = "";
  let address4 = "";
  for (const linkAddress of link.addresses) {
    const ip = parseIp(linkAddress.address);
    if (!ip.ok) continue;
    if (rangeContains(LINK_LOCAL_6, ip.value)) linkLocal ||= linkAddress.address;
    else if (!rangeContains(LINK_LOCAL_4, ip.value)) {
      subnets.add(formatSubnet(linkAddress.address, linkAddress.prefixLength));
      if (linkAddress.temporary !== true) permanent.add(linkAddress.address);
      if (ip.value.family === 4) address4 ||= linkAddress.address;
    }
  }
  const { name, mac, carrier, proxyArp, gateways } = link;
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
    subnets: [...subnets].sort(),
    carrier,
    linkLocal,
    address4,
    addresses,
  };
}

/** The interfaces that may carry the address, best first, whatever their carrier. */
export function interfacesForAddress(
  interfaces: readonly NodeInterface[],
  globs: readonly string[],
  address: Ip,
): readonly NodeInterface[] {
  if (globs.length === 0) return interfaces.filter((iface) => isInConnectedSubnet(iface, address));
  // An explicit list may name a segment on which the node has no address of its own; where it has one, that goes first.
  const isNamed = (name: string): boolean => globs.some((glob) => matchesGlob(glob, name));
  const named = interfaces.filter((iface) => allNames(iface).some(isNamed));
  return [
    ...named.filter((iface) => isInConnectedSubnet(iface, address)),
    ...named.filter((iface) => !isInConnectedSubnet(iface, address)),
  ];
}

/** A pool may name an interface by any of them. */
function allNames({ name, altNames = [] }: InterfaceInfo): readonly string[] {
  return [name, ...altNames];
}

export function isInConnectedSubnet(iface: NodeInterface, address: Ip): boolean {
  return iface.networks.some((network) => rangeContains(network, address));
}

/** A subnet that cannot be read (another version's Lease) is left out. */
export function withParsedSubnets(interfaces: readonly InterfaceInfo[]): readonly NodeInterface[] {
  return interfaces.map((iface) => ({
    ...iface,
    networks: iface.subnets.flatMap((subnet) => {
      const cidr = parseCidr(subnet);
      return cidr.ok ? [cidrRange(cidr.value)] : [];
    }),
  }));
}

/** `*` stands for any run of characters, `?` for one; everything else for itself. */
export function matchesGlob(glob: string, name: string): boolean {
  const pattern = glob
    .replace(/[.+^${}()|[\]\\]/g, "\\$&")
    .replaceAll("*", ".*")
    .replaceAll("?", ".");
  return new RegExp(`^${pattern}$`).test(name);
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

/** Whether the cable of the interface of that name is in. */
export function hasCarrier(interfaces: readonly InterfaceInfo[], name: string): boolean {
  return interfaces.some((iface) => iface.carrier && iface.name === name);
}

/**
 * By their networks. Where neither has one, a pool names the interfaces, and nodes are cabled alike: by that name (E6). Where such nodes name them
 * differently only the holders are known there, and every node watches each of them.
 */
export function sharesSegment(own: NodeInterface, peer: NodeInterface): boolean {
  if (own.subnets.some((subnet) => peer.subnets.includes(subnet))) return true;
  if (hasSubnet(own) || hasSubnet(peer)) return false;
  const names = allNames(peer);
  return allNames(own).some((name) => names.includes(name));
}

/** An address of its own alone (/32, /128) is no network. */
function hasSubnet(iface: NodeInterface): boolean {
  return iface.networks.some((network) => network.first !== network.last);
}
