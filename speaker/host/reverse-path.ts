/**
 * Finds the clients whose packets this node's kernel drops on an interface, even though Service addresses are announced
 * there by ARP. With strict reverse path filtering (rp_filter 1, the default in the RHEL family; RFC 3704), a packet is
 * dropped if the route back to its sender uses another interface.
 *
 * On an unnumbered interface (one without any IPv4 address), loose mode (rp_filter 2) drops the same packets as strict
 * mode: see `no_addr` in Linux's __fib_validate_source.
 *
 * Only the main routing table is read, so the result can be wrong with policy routing.
 */
import type { Link } from "../sockets/link.ts";
import { bestRoutes, DEFAULT_IPV4_KEY, isDefaultRoute, networkKey, type RouteTable } from "./route-table.ts";

/**
 * Which clients are affected: "everybody" includes those in the interface's own subnet, and "routed" means only those
 * behind a router.
 */
type DroppedClients = "everybody" | "routed";
/** The suffix marks an unnumbered interface, for which the message names a different remedy. */
export type ReversePathDrop = DroppedClients | `${DroppedClients}-unnumbered`;

const RP_FILTER_OFF = 0;
const RP_FILTER_STRICT = 1;

/**
 * Returns the affected clients by interface.
 * @param filters the effective rp_filter value by interface
 */
export function findReversePathDrops(
  { ipv4 }: RouteTable,
  filters: ReadonlyMap<string, number>,
  links: readonly Pick<Link, "name" | "addresses">[],
): Readonly<Record<string, ReversePathDrop>> {
  const routes = ipv4.filter(({ isUp }) => isUp);
  const returnRoutes = bestRoutes(routes);
  const defaultInterface = returnRoutes.get(DEFAULT_IPV4_KEY)?.interface;
  const drops: Record<string, ReversePathDrop> = {};
  for (const [name, filter] of filters) {
    const addresses = links.find((link) => link.name === name)?.addresses ?? [];
    const isUnnumbered = addresses.every(({ address }) => address.includes(":"));
    const isStrict = isUnnumbered ? filter !== RP_FILTER_OFF : filter === RP_FILTER_STRICT;
    if (!isStrict) continue;
    const ownRoutes = routes.filter((route) => route.interface === name && !isDefaultRoute(route));
    const suffix = isUnnumbered ? "-unnumbered" : "";
    const hasNoRoute = isUnnumbered && ownRoutes.length === 0 && defaultInterface !== name;
    if (hasNoRoute || ownRoutes.some((route) => returnRoutes.get(networkKey(route.destination))?.interface !== name))
      drops[name] = `everybody${suffix}`;
    else if (defaultInterface !== undefined && defaultInterface !== name) drops[name] = `routed${suffix}`;
  }
  return drops;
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
