/** Chooses a session's source address, next hops and router ID from the node's addresses. */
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

export const isLoopback = (address: string): boolean => address === "::1" || address.startsWith("127.");

/** kube-vip and keepalived add the addresses that they move between nodes as /32 and /128 by default. */
function mayFloat({ ip, prefixLength, isLeased }: InterfaceAddress): boolean {
  return prefixLength === (ip.family === 4 ? 32 : 128) && !isLeased;
}

/** An interface's global addresses, best first. Among equals, `kernelSource` and then the kernel's order decide. */
function rankAddresses(
  name: string | undefined,
  config: SessionConfig,
  { addresses, internalIps, inUse }: NodeAddresses,
  kernelSource?: InterfaceAddress,
): readonly InterfaceAddress[] {
  const router = parseIp(config.address);
  const score = (address: InterfaceAddress) =>
    [
      address.isStable,
      !mayFloat(address),
      router.ok && subnetContains(address.ip, address.prefixLength, router.value),
      internalIps.some((ip) => sameIp(ip, address.ip)),
      inUse.some((ip) => sameIp(ip, address.ip)),
      address === kernelSource,
    ].reduce((sum, isMet) => 2 * sum + Number(isMet), 0);
  return addresses
    .filter(({ interfaceName, ip }) => interfaceName === name && checkUsable(ip).ok)
    .toSorted((left, right) => score(right) - score(left));
}

/** The addresses of `config.sourceInterface` from which the session can connect, best first. */
export function sourceInterfaceAddresses(config: SessionConfig, node: NodeAddresses): readonly Ip[] {
  const family = config.address.includes(":") ? 6 : 4;
  return rankAddresses(config.sourceInterface, config, node).flatMap(({ ip }) => (ip.family === family ? [ip] : []));
}

/**
 * A better source address than the one that the kernel would choose, if its interface has one. In IPv6, the kernel
 * prefers the newest address, which is often a floating one. The subnet stays, because the router may have no route to
 * another one.
 */
export function replaceKernelSource(config: SessionConfig, source: string, node: NodeAddresses): Ip | undefined {
  const chosen = node.addresses.find(({ ip }) => formatIp(ip) === source && checkUsable(ip).ok);
  if (chosen === undefined) return undefined;
  const best = rankAddresses(chosen.interfaceName, config, node, chosen).find(
    ({ ip, prefixLength }) =>
      ip.family === chosen.ip.family && (mayFloat(chosen) || subnetContains(ip, prefixLength, chosen.ip)),
  );
  return best === chosen ? undefined : best?.ip;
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
    ...names.flatMap((one) => rankAddresses(one, config, nodeAddresses).map(({ ip }) => ip)),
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
