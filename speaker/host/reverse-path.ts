/**
 * Finds the clients whose packets this node's kernel drops on an interface, even though Service addresses are announced
 * there by ARP. With strict reverse path filtering (rp_filter 1, the default in the RHEL family; RFC 3704), a packet is
 * dropped if the route back to its sender uses another interface.
 *
 * On an unnumbered interface (one without any IPv4 address), loose mode (rp_filter 2) drops the same packets as strict
 * mode: see `no_addr` in Linux's __fib_validate_source.
 */
import type { Link } from "../sockets/link.ts";

/**
 * Which clients are affected: "everybody" includes those in the interface's own subnet, and "routed" means only those
 * behind a router.
 */
type DroppedClients = "everybody" | "routed";
/** The suffix marks an unnumbered interface, for which the user is told a different remedy. */
export type ReversePathDrop = DroppedClients | `${DroppedClients}-unnumbered`;

interface Route {
  readonly interface: string;
  /** The network and mask, as /proc/net/route prints them. */
  readonly network: string;
  readonly metric: number;
}

const RP_FILTER_OFF = 0;
const RP_FILTER_STRICT = 1;
/** The destination and mask of the default route (0.0.0.0/0), as /proc/net/route prints them. */
export const DEFAULT_NETWORK = "00000000 00000000";

/**
 * Returns the affected clients by interface.
 * @param routes4 the contents of /proc/net/route
 * @param filters the effective rp_filter value by interface
 */
export function findReversePathDrops(
  routes4: string,
  filters: ReadonlyMap<string, number>,
  links: readonly Pick<Link, "name" | "addresses">[],
): Readonly<Record<string, ReversePathDrop>> {
  const routes = parseRoutes(routes4);
  const returnRoutes = bestRoutes(routes);
  const defaultInterface = returnRoutes.get(DEFAULT_NETWORK)?.interface;
  const drops: Record<string, ReversePathDrop> = {};
  for (const [name, filter] of filters) {
    const addresses = links.find((link) => link.name === name)?.addresses ?? [];
    const isUnnumbered = addresses.every(({ address }) => address.includes(":"));
    const isStrict = isUnnumbered ? filter !== RP_FILTER_OFF : filter === RP_FILTER_STRICT;
    if (!isStrict) continue;
    const ownRoutes = routes.filter((route) => route.interface === name && route.network !== DEFAULT_NETWORK);
    const suffix = isUnnumbered ? "-unnumbered" : "";
    const hasNoRoute = isUnnumbered && ownRoutes.length === 0 && defaultInterface !== name;
    if (hasNoRoute || ownRoutes.some((route) => returnRoutes.get(route.network)?.interface !== name))
      drops[name] = `everybody${suffix}`;
    else if (defaultInterface !== undefined && defaultInterface !== name) drops[name] = `routed${suffix}`;
  }
  return drops;
}

export function parseRoutes(routes4: string): readonly Route[] {
  return routes4.split("\n").slice(1).flatMap(parseRoute);
}

/**
 * The best route for each network: the one with the lowest metric, or on a tie the first that the kernel lists. It is a
 * map for fast lookup, because with some network plugins a node has a route for every other node.
 */
export function bestRoutes(routes: readonly Route[]): ReadonlyMap<string, Route> {
  const byNetwork = new Map<string, Route>();
  for (const route of routes) {
    const best = byNetwork.get(route.network);
    if (best === undefined || route.metric < best.metric) byNetwork.set(route.network, route);
  }
  return byNetwork;
}

function parseRoute(line: string): readonly Route[] {
  const [name = "", destination = "", , flags = "0", , , metric = "0", mask = ""] = line.split(/\s+/);
  const isUp = (Number.parseInt(flags, 16) & 1) === 1;
  return isUp && mask !== "" ? [{ interface: name, network: `${destination} ${mask}`, metric: Number(metric) }] : [];
}

/** The message for the user, including the remedy. */
export function reversePathDropMessage(
  drop: ReversePathDrop,
  location: { readonly node: string; readonly interface: string },
): string {
  const clients = drop.startsWith("everybody") ? "all clients" : "clients behind a router";
  // sysctl writes a dot in an interface name, as in eth0.7, as a slash.
  const setting = `net.ipv4.conf.${location.interface.replaceAll(".", "/")}.rp_filter`;
  if (drop.endsWith("-unnumbered")) {
    // The kernel uses the larger of the `all` value and the interface's own, so both have to be 0.
    return (
      `the kernel on node ${location.node} drops packets from ${clients} on ${location.interface} because the interface has no IPv4 address ` +
      "and no route back to them (reverse path filtering, even in loose mode). On that node, run " +
      `sysctl -w net.ipv4.conf.all.rp_filter=0 ${setting}=0, and persist it in /etc/sysctl.d; ` +
      `or assign ${location.interface} an IPv4 address and set its rp_filter to 2. ` +
      `Replies also need a route to these clients through ${location.interface}`
    );
  }
  const command = `sysctl -w ${setting}=2`;
  return (
    `the kernel on node ${location.node} drops packets from ${clients} on ${location.interface} because the route back uses another interface ` +
    `(strict reverse path filtering). On that node, run ${command}, and persist it in /etc/sysctl.d`
  );
}
