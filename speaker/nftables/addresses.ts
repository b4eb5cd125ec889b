/**
 * Selects the addresses that Berth's nftables table covers, and plans the replies to ping for them. A ping from a node
 * or a pod gets its reply from that same node.
 */
import { checkUsable, type Family, formatIp, parseIp } from "../../lib/address/ip.ts";
import { cidrRange, formatRange, type IpRange, parseCidr } from "../../lib/address/range.ts";
import { hasBgpPeers, usesLayer2 } from "../../lib/model/bgp/rules.ts";
import type { Holder, VirtualIP } from "../../lib/model/virtual-ip.ts";
import type { Link } from "../sockets/link.ts";
import type { PingPlan } from "./rules.ts";

export interface ServedAddress {
  /** The VirtualIP's name. */
  readonly name: string;
  readonly address: string;
  readonly family: Family;
  readonly holder: Holder | undefined;
  /** The ranges that may ping the address; undefined if all sources may. */
  readonly sources: readonly string[] | undefined;
}

/** Undefined unless Berth announces the address for a Service. A quarantined address, for example, is another host's. */
export function toServedAddress(vip: VirtualIP): ServedAddress | undefined {
  const ip = parseIp(vip.address);
  if (!ip.ok || vip.services.length === 0 || !(usesLayer2(vip) || hasBgpPeers(vip))) return undefined;
  const { family } = ip.value;
  const sources = allowedSources(vip, family);
  return { name: vip.meta.name, address: formatIp(ip.value), family, holder: vip.holder, sources };
}

/**
 * The sources that may reach any of the address's Services. As with kube-proxy, a Service that lists no range of the
 * address's family is open to all. A range that cannot be parsed allows no source. A VirtualIP lists only the first 256
 * of a Service's loadBalancerSourceRanges.
 */
function allowedSources({ services }: VirtualIP, family: Family): readonly string[] | undefined {
  const isOfFamily = (range: string): boolean => range.includes(":") === (family === 6);
  const byService = services.map(({ sourceRanges = [] }) => sourceRanges.filter(isOfFamily));
  if (byService.some((ranges) => ranges.length === 0)) return undefined;
  return toDisjointRanges(byService.flat());
}

/** Converts networks of one family to ranges, `first-last`, for an nftables set. Drops those that cannot be parsed. */
export function toDisjointRanges(networks: readonly string[]): readonly string[] {
  return outermost(networks.map(parseCidr).flatMap((cidr) => (cidr.ok ? cidrRange(cidr.value) : []))).map(formatRange);
}

/** Drops each network that another one contains, because nft rejects overlapping ranges. */
function outermost(networks: readonly IpRange[]): readonly IpRange[] {
  const kept: IpRange[] = [];
  for (const network of networks.toSorted((left, right) => Number(left.first - right.first || right.last - left.last)))
    if (network.first > (kept.at(-1)?.last ?? -1n)) kept.push(network);
  return kept;
}

/** Undefined if the node has no address of the family, from which its kernel could reply. */
export function planPing(
  family: Family,
  served: readonly ServedAddress[],
  links: readonly Link[],
): PingPlan | undefined {
  const own = links
    .values()
    .flatMap((link) => link.addresses)
    .filter(({ tentative, temporary }) => tentative !== true && temporary !== true)
    .map(({ address }) => parseIp(address))
    .find((ip) => ip.ok && ip.value.family === family && checkUsable(ip.value).ok);
  if (own === undefined || !own.ok) return undefined;
  const restricted = served.filter(({ sources }) => sources !== undefined);
  const restrictions = [...Map.groupBy(restricted, ({ sources }) => sources?.join()).values()].map((group) => ({
    addresses: group.map(({ address }) => address),
    sources: group[0]?.sources ?? [],
  }));
  return { nodeAddress: formatIp(own.value), restrictions };
}
