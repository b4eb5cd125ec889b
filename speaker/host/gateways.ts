/**
 * Reads this node's routes and default gateways. The speaker (Berth's node agent) sends ARP or NDP probes to the other
 * nodes, and also to the gateways, because a gateway's reply proves that this node's link works. The data comes from
 * /proc/net, which has no change notifications, so the caller polls it.
 */
import { readFileSync } from "node:fs";
import { checkUsable, formatIp, type Ip, ipFromBytes } from "../../lib/address/ip.ts";
import { GATEWAYS_MAX } from "../../lib/model/speaker-interface.ts";
import type { Gateway } from "../eligibility/uplink.ts";
import type { Link } from "../sockets/link.ts";

/** RTF_UP and RTF_GATEWAY (route(8)). */
const UP_AND_GATEWAY = 0x3;
const LINK_LOCAL = /^fe[89ab][0-9a-f]:/;

/**
 * The default gateway of each interface, in both IP families. If there are several, the first that the kernel lists is
 * used. `routes4` and `routes6` are the contents of /proc/net/route and /proc/net/ipv6_route.
 */
export function parseGateways(routes4: string, routes6: string): ReadonlyMap<string, Gateway> {
  const gateways = new Map<string, Gateway>();
  for (const { name, gateway } of defaultRoutes4(routes4)) {
    if (!gateways.has(name)) gateways.set(name, { address4: formatIp(gateway), linkLocal: "" });
  }
  for (const { name, gateway } of defaultRoutes6(routes6)) {
    const before = gateways.get(name);
    const linkLocal = formatIp(gateway);
    // The speaker sends its NDP probes from a link-local address, so the gateway's address must be link-local too.
    if (!LINK_LOCAL.test(linkLocal) || (before?.linkLocal ?? "") !== "") continue;
    gateways.set(name, { address4: before?.address4 ?? "", linkLocal });
  }
  return gateways;
}

/**
 * The node's IPv4 default gateways or, if it has none, its IPv6 ones, sorted. A link-local address gets its interface as
 * the zone.
 */
export function listDefaultGateways(routes4: string, routes6: string): readonly string[] {
  const ipv4 = defaultRoutes4(routes4);
  const addresses = (ipv4.length > 0 ? ipv4 : defaultRoutes6(routes6)).map(({ name, gateway }) =>
    LINK_LOCAL.test(formatIp(gateway)) ? `${formatIp(gateway)}%${name}` : formatIp(gateway),
  );
  return [...new Set(addresses)].sort().slice(0, GATEWAYS_MAX);
}

interface DefaultRoute {
  /** The interface's name. */
  readonly name: string;
  readonly gateway: Ip;
}

function defaultRoutes4(routes: string): readonly DefaultRoute[] {
  return routes.split("\n").flatMap((line) => {
    const [name = "", destination, gateway = "", flags = "0", , , , mask] = line.split(/\s+/);
    const isDefault = destination === "00000000" && mask === "00000000";
    if (!isDefault || !usesGateway(flags) || !/^[0-9A-F]{8}$/i.test(gateway)) return [];
    // The address is in host byte order, which is little-endian on every platform that Berth is built for.
    return [{ name, gateway: ipFromBytes(Uint8Array.fromHex(gateway).reverse()) }];
  });
}

function defaultRoutes6(routes: string): readonly DefaultRoute[] {
  return routes.split("\n").flatMap((line) => {
    const [destination, length, , , gateway = "", , , , flags = "0", name = ""] = line.trim().split(/\s+/);
    const isDefault = length === "00" && /^0{32}$/.test(destination ?? "");
    if (!isDefault || !usesGateway(flags) || !/^[0-9a-f]{32}$/i.test(gateway)) return [];
    return [{ name, gateway: ipFromBytes(Uint8Array.fromHex(gateway)) }];
  });
}

function usesGateway(flags: string): boolean {
  return (Number.parseInt(flags, 16) & UP_AND_GATEWAY) === UP_AND_GATEWAY;
}

/**
 * Adds to each link the addresses of its default gateways, including those of backup routes with a higher metric.
 * Addresses that no IPPool could contain, such as link-local ones, are left out.
 */
export function withGateways(links: readonly Link[], routes4: string, routes6: string): readonly Link[] {
  const routes = [...defaultRoutes4(routes4), ...defaultRoutes6(routes6)].filter(
    ({ gateway }) => checkUsable(gateway).ok,
  );
  return links.map((link) => {
    const gateways = new Set(routes.filter(({ name }) => name === link.name).map(({ gateway }) => formatIp(gateway)));
    return gateways.size === 0 ? link : { ...link, gateways: [...gateways].sort().slice(0, GATEWAYS_MAX) };
  });
}

/**
 * Reads the IPv4 routes of this process's network namespace. Returns "" if the file is missing, as it is when the
 * kernel lacks the IP family.
 */
export function readRoutes4(): string {
  return readFileOrEmpty("/proc/net/route");
}

/** Reads the dump of all IPv4 routing tables. Unlike /proc/net/route, it includes local routes. */
export function readFibTrie(): string {
  return readFileOrEmpty("/proc/net/fib_trie");
}

export function readRoutes6(): string {
  return readFileOrEmpty("/proc/net/ipv6_route");
}

function readFileOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
