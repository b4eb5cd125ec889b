/** The kernel's routes, parsed from /proc/net/route and /proc/net/ipv6_route. */
import type { Ip } from "../../lib/address/ip.ts";
import { type Cidr, cidrRange, parseCidr } from "../../lib/address/range.ts";
import type { LinkAddress } from "../sockets/link.ts";

export interface Route {
  readonly interface: string;
  readonly destination: Cidr;
  /** The unspecified address if the route has no next hop of its own family. */
  readonly gateway: Ip;
  readonly metric: number;
  readonly isUp: boolean;
  /** False for a route to a directly connected subnet. */
  readonly usesGateway: boolean;
}

/** Both lists are in the kernel's order. */
export interface RouteTable {
  /** Only the main routing table. */
  readonly ipv4: readonly Route[];
  /** All routing tables, mixed. */
  readonly ipv6: readonly Route[];
}

/** Route flags (route(8)). */
const RTF_UP = 0x1;
const RTF_GATEWAY = 0x2;
const HEX_IPV4 = /^[0-9a-f]{8}$/i;
const HEX_IPV6 = /^[0-9a-f]{32}$/i;

/** Takes the contents of the two files. Skips the heading and any other line that is not a route. */
export function parseRouteTable(ipv4: string, ipv6: string): RouteTable {
  return {
    ipv4: ipv4.split("\n").flatMap((line) => parseIpv4Route(line) ?? []),
    ipv6: ipv6.split("\n").flatMap((line) => parseIpv6Route(line) ?? []),
  };
}

function parseIpv4Route(line: string): Route | undefined {
  const [name = "", network = "", gateway = "", flags = "", , , metric, mask = ""] = line.split(/\s+/);
  if (![network, gateway, mask].every((hex) => HEX_IPV4.test(hex))) return undefined;
  const toIp = (hex: string): Ip => ({ family: 4, value: BigInt(parseHostOrder(hex)) });
  return {
    interface: name,
    destination: { address: toIp(network), prefixLength: Math.clz32(~parseHostOrder(mask)) },
    gateway: toIp(gateway),
    metric: Number(metric),
    isUp: hasFlag(flags, RTF_UP),
    usesGateway: hasFlag(flags, RTF_GATEWAY),
  };
}

function parseIpv6Route(line: string): Route | undefined {
  const [network = "", length = "", , , gateway = "", metric = "", , , flags = "", name = ""] = line.split(/\s+/);
  const prefixLength = Number.parseInt(length, 16);
  if (!(HEX_IPV6.test(network) && HEX_IPV6.test(gateway) && prefixLength <= 128)) return undefined;
  const toIp = (hex: string): Ip => ({ family: 6, value: BigInt(`0x${hex}`) });
  return {
    interface: name,
    destination: { address: toIp(network), prefixLength },
    gateway: toIp(gateway),
    metric: Number.parseInt(metric, 16),
    isUp: hasFlag(flags, RTF_UP),
    usesGateway: hasFlag(flags, RTF_GATEWAY),
  };
}

/** IPv4 addresses are printed in host byte order, which is little-endian on every platform that Berth is built for. */
function parseHostOrder(hex: string): number {
  return Number.parseInt(hex.slice(6) + hex.slice(4, 6) + hex.slice(2, 4) + hex.slice(0, 2), 16);
}

function hasFlag(hex: string, flag: number): boolean {
  return (Number.parseInt(hex, 16) & flag) !== 0;
}

export function isDefaultRoute({ destination }: Route): boolean {
  return destination.prefixLength === 0;
}

/** Identifies a route's destination in a map. */
export function networkKey({ address, prefixLength }: Cidr): string {
  return `${address.family} ${address.value}/${prefixLength}`;
}

/** The `networkKey` of the subnet that contains the address. */
export function subnetKey(own: LinkAddress): string {
  const prefixLength = own.onLinkLength ?? own.prefixLength;
  const cidr = parseCidr(`${own.address}/${prefixLength}`);
  if (!cidr.ok) return "";
  const { family, first } = cidrRange(cidr.value);
  return networkKey({ address: { family, value: first }, prefixLength });
}

/** The `networkKey` of 0.0.0.0/0. */
export const DEFAULT_IPV4_KEY = networkKey({ address: { family: 4, value: 0n }, prefixLength: 0 });

/**
 * The route in use for each destination, by `networkKey`: the one with the lowest metric, or on a tie the first. It is
 * a map for fast lookup, because with some network plugins a node has a route for every other node.
 */
export function bestRoutes(routes: readonly Route[]): ReadonlyMap<string, Route> {
  const byNetwork = new Map<string, Route>();
  for (const route of routes) {
    const key = networkKey(route.destination);
    const best = byNetwork.get(key);
    if (best === undefined || route.metric < best.metric) byNetwork.set(key, route);
  }
  return byNetwork;
}
