/**
 * Chooses a session's source address, next hops and router ID from the node's addresses. It avoids floating addresses,
 * such as kube-vip's and keepalived's, and keeps an address for as long as it exists.
 *
 * If the Node's InternalIP is itself floating, or is missing, a floating address may still be chosen. IPv6 routes carry
 * a link-local next hop only on link-local sessions.
 */
import { checkUsable, type Family, formatIp, type Ip, parseIp, sameIp } from "../../../lib/address/ip.ts";
import { subnetContains } from "../../../lib/address/range.ts";
import type { SessionConfig } from "../engine.ts";
import { hashText } from "../hash.ts";

export interface InterfaceAddress {
  readonly interfaceName: string;
  readonly ip: Ip;
  /** False for a temporary, deprecated or tentative IPv6 address. */
  readonly isStable: boolean;
  readonly prefixLength: number;
  /** True for an IPv6 address with a limited lifetime, as DHCPv6 and SLAAC assign them. */
  readonly isLeased: boolean;
}

export interface NodeAddresses {
  readonly node: string;
  readonly addresses: readonly InterfaceAddress[];
  /** The Node's addresses of type InternalIP. */
  readonly internalIps: readonly Ip[];
  /** The next hops that the session has used last. */
  readonly inUse: readonly Ip[];
  /** The interfaces that have a default route. Needed only for a router on the node itself. */
  readonly defaultInterfaces: readonly string[];
}

export interface LocalAddresses {
  readonly routerId: number;
  /** See `Path.nextHop`. Empty if the session has no usable address of the family. */
  readonly nextHops: Readonly<Record<Family, readonly Ip[]>>;
}

/** A router may run on the node itself, although FRR refuses sessions from 127.0.0.1. */
export const isLoopback = (address: string): boolean => address === "::1" || address.startsWith("127.");

const includesIp = (list: readonly Ip[], { ip }: InterfaceAddress) => list.some((one) => sameIp(one, ip));
const isHostAddress = ({ ip, prefixLength }: InterfaceAddress) => prefixLength === (ip.family === 4 ? 32 : 128);

/** An interface's global addresses of one family. Stable ones come first, and otherwise the kernel's order stays. */
function globalAddressesOf(name: string | undefined, family: Family, { addresses }: NodeAddresses) {
  return addresses
    .filter(({ interfaceName, ip }) => interfaceName === name && ip.family === family && checkUsable(ip).ok)
    .toSorted((left, right) => Number(right.isStable) - Number(left.isStable));
}

/**
 * Replaces an address that kube-vip or keepalived may move to another node. They add a /32 or /128 by default. In IPv6,
 * any static address is suspect beside the InternalIP, because the kernel puts the newest one first.
 */
function avoidFloating(
  address: InterfaceAddress,
  others: readonly InterfaceAddress[],
  { internalIps }: NodeAddresses,
): InterfaceAddress {
  const isHost = isHostAddress(address);
  if (includesIp(internalIps, address) || address.isLeased || (!isHost && address.ip.family === 4)) return address;
  const stable = others.filter(({ isStable }) => isStable);
  const internal = stable.find((other) => includesIp(internalIps, other));
  return internal ?? stable.find((other) => isHost && !isHostAddress(other)) ?? address;
}

function inSubnetWith({ ip }: InterfaceAddress, all: readonly InterfaceAddress[]): readonly InterfaceAddress[] {
  return all.filter((other) => subnetContains(other.ip, other.prefixLength, ip));
}

/**
 * The source addresses to try, best first. Empty if `config.sourceInterface` has none, or if the kernel's choice is
 * not a global address. Routers know a node by its source, so the plain choice, which is the kernel's or the source
 * interface's first address, is replaced only within its subnet, and remains as the alternative.
 */
export function selectSources(config: SessionConfig, kernelSource: string, node: NodeAddresses): readonly Ip[] {
  const family = config.address.includes(":") ? 6 : 4;
  const isKernelSource = ({ ip }: InterfaceAddress) => formatIp(ip) === kernelSource;
  const name = config.sourceInterface ?? node.addresses.find(isKernelSource)?.interfaceName;
  const all = globalAddressesOf(name, family, node);
  const plain = config.sourceInterface === undefined ? all.find(isKernelSource) : all[0];
  if (plain === undefined) return [];
  // In IPv4, the kernel takes an additional address only if a route says so.
  if (config.sourceInterface === undefined && family === 4) return [plain.ip];
  const accepted = all.find((address) => address.isStable && includesIp(node.inUse, address));
  const internal = all.find((address) => includesIp(node.internalIps, address));
  const ranked = new Set([accepted, avoidFloating(plain, inSubnetWith(plain, all), node), plain, internal]);
  return [...ranked].flatMap((address) => address?.ip ?? []);
}

function selectNextHop(name: string | undefined, family: Family, node: NodeAddresses): readonly Ip[] {
  const all = globalAddressesOf(name, family, node);
  const plain = all.find((address) => address.isStable && includesIp(node.inUse, address)) ?? all[0];
  if (plain === undefined) return [];
  return [avoidFloating(plain, isHostAddress(plain) ? all : inSubnetWith(plain, all), node).ip];
}

/**
 * The next hop is the socket's address in its own family, and a global address of the same interface in the other. A
 * router on the node itself passes the routes on, so it gets the addresses of the interface with the default route.
 * @param socketAddress The local address of the TCP connection, with a zone if it is link-local.
 */
export function selectLocalAddresses(
  config: SessionConfig,
  socketAddress: string,
  nodeAddresses: NodeAddresses,
): LocalAddresses {
  const { node, addresses, defaultInterfaces } = nodeAddresses;
  const [text = "", zone] = socketAddress.split("%");
  const parsed = parseIp(text);
  const own = parsed.ok ? [parsed.value] : [];
  const name =
    config.sourceInterface ?? zone ?? addresses.find(({ ip }) => own.some((one) => sameIp(one, ip)))?.interfaceName;
  const names = isLoopback(text) ? [...defaultInterfaces, name] : [name];
  const globals = [
    // Unlike other link-local addresses, that of an IPv4 session is a valid next hop. Tunnels often use them.
    ...own.filter((ip) => checkUsable(ip).ok || text.startsWith("169.254.")),
    ...names.flatMap((one) => [...selectNextHop(one, 4, nodeAddresses), ...selectNextHop(one, 6, nodeAddresses)]),
  ];
  const ipv4 = globals.find(({ family }) => family === 4);
  const ipv6 = globals.find(({ family }) => family === 6);
  // A router on the node itself probably has the node's address as its ID, and IDs must differ within an AS.
  const mayCollide = isLoopback(config.address) && config.asn === config.localAsn;
  // Without a global address, the link-local one takes its place, as in FRR.
  const ipv6Hops = zone === undefined ? [ipv6] : [ipv6 ?? own[0], own[0]];
  return {
    routerId: ipv4 === undefined || mayCollide ? hashToRouterId(node) : Number(ipv4.value),
    nextHops: {
      4: ipv4 === undefined ? [] : [ipv4],
      6: ipv6Hops.filter((ip) => ip !== undefined),
    },
  };
}

/** With the extended next hop capability (RFC 8950), IPv4 routes can use the IPv6 next hop if there is no IPv4 one. */
export function nextHopsOf({ nextHops }: LocalAddresses, hasExtendedNextHop: boolean): LocalAddresses["nextHops"] {
  return hasExtendedNextHop && nextHops[4].length === 0 ? { ...nextHops, 4: nextHops[6] } : nextHops;
}

/** In 1.0.0.0 to 126.255.255.255, because older routers accept only a unicast address as an ID. */
function hashToRouterId(node: string): number {
  return 2 ** 24 + (hashText(node) % (126 * 2 ** 24));
}
