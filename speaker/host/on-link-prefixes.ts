/**
 * Finds the subnet of an IPv6 address that is a /128. DHCPv6 assigns no prefix length, and the router advertises the
 * on-link prefix separately (RFC 5942), so the kernel has it only as a route.
 */
import { parseIp } from "../../lib/address/ip.ts";
import { subnetContains } from "../../lib/address/range.ts";
import { memoizeByIdentity } from "../../lib/runtime/memoize.ts";
import type { Link } from "../sockets/link.ts";
import type { RouteTable } from "./route-table.ts";

/** A wider route probably stands in for a default route, or covers the pods of all nodes. */
const MIN_PREFIX_LENGTH = 64;

const onLinkRoutesByInterface = memoizeByIdentity(({ ipv6 }: RouteTable) => {
  const routes = ipv6
    .filter(({ isUp, usesGateway }) => isUp && !usesGateway)
    .filter(({ destination: { prefixLength } }) => prefixLength >= MIN_PREFIX_LENGTH && prefixLength < 128)
    .sort((left, right) => left.destination.prefixLength - right.destination.prefixLength);
  return Map.groupBy(routes, (route) => route.interface);
});

/** The length of the interface's widest on-link prefix that contains the address. Undefined unless that is a /128. */
export function findOnLinkLength(
  routes: RouteTable,
  name: string,
  address: string,
  length: number,
): number | undefined {
  const ip = length === 128 ? parseIp(address) : undefined;
  if (!ip?.ok) return undefined;
  const prefixes = (onLinkRoutesByInterface(routes).get(name) ?? []).map(({ destination }) => destination);
  return prefixes.find((prefix) => subnetContains(prefix.address, prefix.prefixLength, ip.value))?.prefixLength;
}

/** Sets each address's `onLinkLength`. Skips links without broadcast, such as kube-ipvs0 with its thousands of /128s. */
export function withOnLinkPrefixes(links: readonly Link[], routes: RouteTable): readonly Link[] {
  return links.map((link) => {
    if (!link.broadcast) return link;
    const addresses = link.addresses.map((own) => ({
      ...own,
      onLinkLength: findOnLinkLength(routes, link.name, own.address, own.prefixLength),
    }));
    return { ...link, addresses };
  });
}
