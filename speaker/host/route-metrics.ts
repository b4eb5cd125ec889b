/**
 * Finds the metric of the route to each of the node's connected subnets. The kernel reports the metric as an attribute
 * of the address (IFA_RT_PRIORITY) only if the address was added with one. NetworkManager and systemd-networkd add the
 * route separately, and then the metric is only in the routing table.
 */
import { ipToBytes } from "../../lib/address/ip.ts";
import { cidrRange, parseCidr } from "../../lib/address/range.ts";
import type { Link, LinkAddress } from "../sockets/link.ts";

/** Route flags (route(8)). A route to a directly connected subnet has RTF_UP but not RTF_GATEWAY. */
const RTF_UP = 0x1;
const RTF_GATEWAY = 0x2;
const ALL_ONES_4 = 0xffff_ffffn;

/**
 * Returns the links with the route metric filled in for each address that has none. Berth prefers to announce Service
 * addresses on the interface with the lowest metric. An address without a route gets the highest metric. Some tools add
 * the address first and its route a moment later, and the interface must not be preferred in between.
 * @param routes4 the contents of /proc/net/route
 * @param routes6 the contents of /proc/net/ipv6_route
 */
export function withRouteMetrics(links: readonly Link[], routes4: string, routes6: string): readonly Link[] {
  const metrics = new Map<string, number>();
  const recordMetric = (network: string, metric: number, flags = "0"): void => {
    if ((Number.parseInt(flags, 16) & (RTF_UP | RTF_GATEWAY)) !== RTF_UP) return;
    metrics.set(network, Math.min(metric, metrics.get(network) ?? Number.MAX_SAFE_INTEGER));
  };
  for (const line of routes4.split("\n").slice(1)) {
    const [name, destination, , flags, , , metric, mask] = line.split(/\s+/);
    recordMetric(`${name} ${destination} ${mask}`, Number(metric), flags);
  }
  for (const line of routes6.split("\n")) {
    const [destination, length, , , , metric = "", , , flags, name] = line.split(/\s+/);
    recordMetric(`${name} ${destination} ${length}`, Number.parseInt(metric, 16), flags);
  }
  const metricOf = (name: string, linkAddress: LinkAddress): number =>
    linkAddress.metric || (metrics.get(`${name} ${procRouteNetwork(linkAddress)}`) ?? Number.MAX_SAFE_INTEGER);
  return links.map((link) => {
    // Skip links without broadcast. Nothing is announced on them, and one of them (kube-ipvs0) has thousands of
    // addresses.
    if (!link.broadcast) return link;
    return {
      ...link,
      addresses: link.addresses.map((linkAddress) => ({ ...linkAddress, metric: metricOf(link.name, linkAddress) })),
    };
  });
}

/**
 * The network of an address as the route files in /proc/net print it: IPv4 with its mask, both in host byte order, and
 * IPv6 with its prefix length.
 */
export function procRouteNetwork({ address, prefixLength }: LinkAddress): string {
  const cidr = parseCidr(`${address}/${prefixLength}`);
  if (!cidr.ok) return "";
  const { family, first, last } = cidrRange(cidr.value);
  const hex = (value: bigint): string => ipToBytes({ family, value }).toHex();
  if (family === 6) return `${hex(first)} ${prefixLength.toString(16).padStart(2, "0")}`;
  const swapped = (value: bigint): string => ipToBytes({ family, value }).reverse().toHex().toUpperCase();
  return `${swapped(first)} ${swapped(ALL_ONES_4 - (last - first))}`;
}
