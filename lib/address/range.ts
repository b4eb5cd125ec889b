import { fail, ok, type Result } from "../runtime/result.ts";
import { type Family, formatIp, type Ip, parseIp, UNUSABLE_BLOCKS } from "./ip.ts";

/** A contiguous range of addresses of one family, including both ends. */
export interface IpRange {
  readonly family: Family;
  readonly first: bigint;
  readonly last: bigint;
}

export interface Cidr {
  readonly address: Ip;
  readonly prefixLength: number;
}

const BITS = { 4: 32, 6: 128 } as const;
/** The hint appended to errors about an invalid range. */
export const RANGE_FORMAT_HINT = "use a range such as 10.0.0.200-10.0.0.220 or a CIDR such as 10.0.0.16/28";

/**
 * Parses `address/length` (RFC 4632 section 3.1, RFC 4291 section 2.3). Host bits may be set, as in an interface's
 * address.
 */
export function parseCidr(text: string): Result<Cidr> {
  const [addressText = "", lengthText = "", ...more] = text.split("/");
  const address = parseIp(addressText);
  if (!address.ok) return address;
  const bits = BITS[address.value.family];
  if (more.length > 0 || !/^(0|[1-9][0-9]{0,2})$/.test(lengthText) || Number(lengthText) > bits) {
    return fail(`${JSON.stringify(text)} must have a prefix length from 0 to ${bits}`);
  }
  return ok({ address: address.value, prefixLength: Number(lengthText) });
}

/**
 * Parses `first-last`, a CIDR or a single address. `last` may be shortened to its final part (10.0.0.200-220). A CIDR
 * with host bits set is rejected: a user who writes 10.0.0.200/24 rarely means all of 10.0.0.0/24, and allocating a
 * router's address causes an outage.
 */
export function parseRange(text: string): Result<IpRange> {
  if (text.includes("-")) return parseFirstLast(text);
  if (!text.includes("/")) {
    const ip = parseIp(text);
    return ip.ok
      ? ok({ family: ip.value.family, first: ip.value.value, last: ip.value.value })
      : failWithHint(ip.reason);
  }
  const cidr = parseCidr(text);
  if (!cidr.ok) return failWithHint(cidr.reason);
  const range = cidrRange(cidr.value);
  if (range.first === cidr.value.address.value) return ok(range);
  const network = formatIp({ family: range.family, value: range.first });
  const hostAddress = formatIp(cidr.value.address);
  return fail(
    `${JSON.stringify(text)} has host bits set: use ${network}/${cidr.value.prefixLength} for the whole network or ${hostAddress}/${BITS[range.family]} for one address`,
  );
}

function parseFirstLast(text: string): Result<IpRange> {
  const ends = text.split("-");
  if (ends.length !== 2) return failWithHint(`${JSON.stringify(text)} has more than one hyphen`);
  const first = parseIp(ends[0]?.trim() ?? "");
  if (!first.ok) return failWithHint(first.reason);
  const last = parseIp(expandRangeEnd(ends[0]?.trim() ?? "", ends[1]?.trim() ?? ""));
  if (!last.ok) return failWithHint(last.reason);
  if (first.value.family !== last.value.family)
    return fail(`${JSON.stringify(text)} mixes IPv4 and IPv6: use a separate range for each`);
  if (first.value.value > last.value.value) {
    return fail(`${JSON.stringify(text)} ends before it begins: swap the two addresses`);
  }
  return ok({ family: first.value.family, first: first.value.value, last: last.value.value });
}

function failWithHint(reason: string): Result<never> {
  return fail(`${reason}: ${RANGE_FORMAT_HINT}`);
}

/** Expands a shortened range end: the `220` in `10.0.0.200-220` becomes `10.0.0.220`. */
function expandRangeEnd(first: string, last: string): string {
  if (last === "" || /[.:]/.test(last)) return last;
  return first.slice(0, Math.max(first.lastIndexOf("."), first.lastIndexOf(":")) + 1) + last;
}

/** Returns the whole network that contains the CIDR's address. */
export function cidrRange(cidr: Cidr): IpRange {
  const hostBits = BigInt(BITS[cidr.address.family] - cidr.prefixLength);
  const first = (cidr.address.value >> hostBits) << hostBits;
  return { family: cidr.address.family, first, last: first + (1n << hostBits) - 1n };
}

export function rangeContains(range: IpRange, ip: Ip): boolean {
  return range.family === ip.family && range.first <= ip.value && ip.value <= range.last;
}

export function rangesOverlap(left: IpRange, right: IpRange): boolean {
  return left.family === right.family && left.first <= right.last && right.first <= left.last;
}

/** How many addresses the range has: 1 to 2^128. */
export function rangeSize(range: IpRange): bigint {
  return range.last - range.first + 1n;
}

/** Formats the range as `first-last`, with both addresses in canonical form. */
export function formatRange(range: IpRange): string {
  const { family } = range;
  return `${formatIp({ family, value: range.first })}-${formatIp({ family, value: range.last })}`;
}

/** Whether `ip` lies in the network of `prefixLength` bits around `network`. */
export function subnetContains(network: Ip, prefixLength: number, ip: Ip): boolean {
  if (network.family !== ip.family) return false;
  const hostBits = BigInt(BITS[network.family] - prefixLength);
  return network.value >> hostBits === ip.value >> hostBits;
}

/** Rejects a range that overlaps a block that Services cannot use (loopback, link-local, multicast and so on). */
export function checkUsableRange(range: IpRange): Result<IpRange> {
  const found = UNUSABLE_BLOCKS.find((block) => rangesOverlap(range, block));
  if (found === undefined) return ok(range);
  return fail(`${formatRange(range)} contains ${found.name} addresses (${formatRange(found)})`);
}
