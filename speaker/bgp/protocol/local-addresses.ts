/** Chooses a session's source address, next hops and router ID from the node's addresses. */
import { checkUsable, type Family, type Ip, parseIp, sameIp } from "../../../lib/address/ip.ts";
import type { SessionConfig } from "../engine.ts";
import { hashText } from "../hash.ts";

export interface InterfaceAddress {
  readonly interfaceName: string;
  readonly ip: Ip;
  /** False for a temporary, deprecated or tentative IPv6 address. */
  readonly isStable: boolean;
}

export interface NodeAddresses {
  readonly node: string;
  readonly addresses: readonly InterfaceAddress[];
  /** The interfaces that have a default route. Needed only for a router on the node itself. */
  readonly defaultInterfaces: readonly string[];
}

export interface LocalAddresses {
  readonly routerId: number;
  /** See `Path.nextHop`. Empty if the session has no usable address of the family. */
  readonly nextHops: Readonly<Record<Family, readonly Ip[]>>;
}

export const isLoopback = (address: string): boolean => address === "::1" || address.startsWith("127.");

/** Stable addresses come first. */
export function globalAddressesOf(name: string | undefined, addresses: readonly InterfaceAddress[]): readonly Ip[] {
  return addresses
    .filter(({ interfaceName, ip }) => interfaceName === name && checkUsable(ip).ok)
    .toSorted((left, right) => Number(right.isStable) - Number(left.isStable))
    .map(({ ip }) => ip);
}

/**
 * The next hop is the socket's address in its own family, and a global address of the same interface in the other. A
 * router on the node itself passes the routes on, so it gets the addresses of the interface with the default route.
 * @param socketAddress The local address of the TCP connection, with a zone if it is link-local.
 */
export function selectLocalAddresses(
  config: SessionConfig,
  socketAddress: string,
  { node, addresses, defaultInterfaces }: NodeAddresses,
): LocalAddresses {
  const [text = "", zone] = socketAddress.split("%");
  const parsed = parseIp(text);
  const own = parsed.ok ? [parsed.value] : [];
  const name =
    config.sourceInterface ?? zone ?? addresses.find(({ ip }) => own.some((one) => sameIp(one, ip)))?.interfaceName;
  const names = isLoopback(text) ? [...defaultInterfaces, name] : [name];
  const globals = [
    // Unlike other link-local addresses, that of an IPv4 session is a valid next hop. Tunnels often use them.
    ...own.filter((ip) => checkUsable(ip).ok || text.startsWith("169.254.")),
    ...names.flatMap((one) => globalAddressesOf(one, addresses)),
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
