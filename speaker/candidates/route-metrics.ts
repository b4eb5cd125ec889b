/**
 * The metric of the route to each of a node's own networks. The kernel tells it with the address where it was asked to make that route with
 * one (IFA_RT_PRIORITY). NetworkManager and systemd-networkd make the route themselves, and then only the table of routes has it.
 */
import { ipToBytes } from "../../lib/address/ip.ts";
import { cidrRange, parseCidr } from "../../lib/address/range.ts";
import type { Link, LinkAddress } from "./link.ts";

/** RTF_UP and RTF_GATEWAY (route(8)): a connected network has the first alone. */
const RTF_UP = 0x1;
const RTF_GATEWAY = 0x2;
const ALL_ONES_4 = 0xffff_ffffn;

/**
 * The links, with the metric of its route for each address that has none. Without such a route it is the highest: who makes routes by hand
 * makes them after the address, and an interface must not be the best one for just that moment.
 * @param routes4 /proc/net/route
 * @param routes6 /proc/net/ipv6_route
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
    // No other one is ever chosen; kube-ipvs0 has thousands of addresses.
    if (!link.broadcast) return link;
    return {
      ...link,
      addresses: link.addresses.map((linkAddress) => ({ ...linkAddress, metric: metricOf(link.name, linkAddress) })),
    };
  });
}

/** The network of an address as the kernel writes it: IPv4 with its mask, both in the byte order of the machine, IPv6 with its length. */
export function procRouteNetwork({ address, prefixLength }: LinkAddress): string {
  const cidr = parseCidr(`${address}/${prefixLength}`);
  if (!cidr.ok) return "";
  const { family, first, last } = cidrRange(cidr.value);
  const hex = (value: bigint): string => ipToBytes({ family, value }).toHex();
  if (family === 6) return `${hex(first)} ${prefixLength.toString(16).padStart(2, "0")}`;
  const swapped = (value: bigint): string => ipToBytes({ family, value }).reverse().toHex().toUpperCase();
  return `${swapped(first)} ${swapped(ALL_ONES_4 - (last - first))}`;
}
