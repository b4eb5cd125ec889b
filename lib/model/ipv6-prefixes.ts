/**
 * How the controller learns the LAN's IPv6 prefixes for pools with `spec.dynamicIPv6`. It asks for them in its own
 * Lease, and each speaker in the layer 2 group reports in its Lease what the routers advertise.
 */
import { formatIp, type Ip, parseIp } from "../address/ip.ts";
import { cidrRange, parseCidr } from "../address/range.ts";
import { asText, fields, items, parseJson } from "./decode.ts";
import { LINK_NAME } from "./speaker-interface.ts";

/** On the controller's Lease: "true" while a pool has `dynamicIPv6`. Anything else turns the reports off. */
export const REPORT_IPV6_PREFIXES_ANNOTATION = "berth.dev/report-ipv6-prefixes";
/** On a speaker's Lease: `{instance, prefixes}` as JSON, or NO_IPV6_PREFIX_REPORT. */
export const IPV6_PREFIXES_ANNOTATION = "berth.dev/ipv6-prefixes";
/** Replaces a report that is no longer wanted, because a speaker never removes an annotation. */
export const NO_IPV6_PREFIX_REPORT = "{}";

export const IPV6_PREFIX_LENGTH = 64;
/** The most entries in a report. They take about 6 KB. */
export const IPV6_PREFIXES_MAX = 64;

/** An on-link /64 that a default router advertises as preferred. Two routers with one prefix make two entries. */
export interface ReportedPrefix {
  readonly interface: string;
  /** In the form that `formatIpv6Prefix` returns, so equal prefixes have equal text. */
  readonly prefix: string;
  /** The router's link-local address. */
  readonly router: string;
}

/** Formats the /64 that contains the address, such as `2001:db8:1::/64`. */
export function formatIpv6Prefix(ip: Ip): string {
  return `${formatIp(networkOf(ip))}/${IPV6_PREFIX_LENGTH}`;
}

/** Returns the first address of an IPv6 /64; undefined for any other text. */
export function parseIpv6Prefix(text: string): Ip | undefined {
  const cidr = parseCidr(text);
  return cidr.ok && cidr.value.prefixLength === IPV6_PREFIX_LENGTH ? networkOf(cidr.value.address) : undefined;
}

function networkOf(address: Ip): Ip {
  return { family: 6, value: cidrRange({ address, prefixLength: IPV6_PREFIX_LENGTH }).first };
}

/** `instance` is the speaker process that reports. Equal sets of prefixes give equal text. */
export function serializeIpv6Prefixes(instance: string, prefixes: readonly ReportedPrefix[]): string {
  const entries = prefixes.map((entry) =>
    JSON.stringify({ interface: entry.interface, prefix: entry.prefix, router: entry.router }),
  );
  return `{"instance":${JSON.stringify(instance)},"prefixes":[${entries.sort().join()}]}`;
}

/**
 * Parses a report, and skips invalid entries. Returns undefined if the text is no report: the node's prefixes are then
 * not known yet, whereas an empty list means that it has none.
 */
export function parseIpv6Prefixes(text: string): readonly ReportedPrefix[] | undefined {
  const list = fields(parseJson(text))["prefixes"];
  if (!Array.isArray(list)) return undefined;
  return items(list)
    .slice(0, IPV6_PREFIXES_MAX)
    .map(fields)
    .flatMap((entry) => {
      const name = asText(entry["interface"]) ?? "";
      const network = parseIpv6Prefix(asText(entry["prefix"]) ?? "");
      const router = parseIp(asText(entry["router"]) ?? "");
      if (!LINK_NAME.test(name) || network === undefined) return [];
      return [{ interface: name, prefix: formatIpv6Prefix(network), router: router.ok ? formatIp(router.value) : "" }];
    });
}
