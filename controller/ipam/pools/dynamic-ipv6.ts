/**
 * `spec.dynamicIPv6`: suffixes, which become addresses once `status.ipv6Prefix` names a /64. A suffix is represented as
 * an IPv6 address whose first 64 bits are zero.
 */
import type { Ip } from "../../../lib/address/ip.ts";
import { checkUsableRange, cidrRange, type IpRange, parseCidr, rangeContains } from "../../../lib/address/range.ts";
import { parseRanges } from "../../../lib/address/user-input.ts";
import type { DynamicIPv6Spec } from "../../../lib/model/ip-pool.ts";
import { IPV6_PREFIX_LENGTH, parseIpv6Prefix } from "../../../lib/model/ipv6-prefixes.ts";
import { fail, ok, type Result } from "../../../lib/runtime/result.ts";

/** The pool condition that says whether the prefix is still advertised, and otherwise why there is no successor. */
export const PREFIX_CONDITION = "IPv6Prefix";

const SUFFIX_MASK = (1n << 64n) - 1n;

export interface DynamicIPv6 {
  readonly suffixes: readonly IpRange[];
  readonly within: IpRange;
  /** The first address of the pool's /64. Undefined until one is chosen, and if `within` now excludes it. */
  readonly prefix: bigint | undefined;
}

/** `prefixText` is `status.ipv6Prefix`. Fails with a message that names the field. */
export function parseDynamicIPv6(spec: DynamicIPv6Spec, prefixText: string | undefined): Result<DynamicIPv6> {
  const suffixes: IpRange[] = [];
  for (const [index, text] of spec.suffixes.entries()) {
    const parsed = parseRanges(text);
    const ranges = parsed.ok ? parsed.value.map(({ range }) => range) : [];
    if (!parsed.ok || !ranges.every(isSuffixRange)) {
      return fail(
        `spec.dynamicIPv6.suffixes[${index}]: ${JSON.stringify(text)} is not a range of IPv6 suffixes: use an ascending range such as ::1:0-::1:ff or a CIDR such as ::1:0/120, in which the first 64 bits are zero`,
      );
    }
    suffixes.push(...ranges);
  }
  if (suffixes.length === 0) return fail("spec.dynamicIPv6.suffixes is empty: add a range such as ::1:0-::1:ff");
  const cidr = parseCidr(spec.within.trim());
  if (!cidr.ok || cidr.value.address.family !== 6 || cidr.value.prefixLength > IPV6_PREFIX_LENGTH) {
    return fail(
      `spec.dynamicIPv6.within: ${JSON.stringify(spec.within)} is not an IPv6 CIDR of length 64 or less: use one such as 2001:db8::/32`,
    );
  }
  const within = cidrRange(cidr.value);
  return ok({ suffixes, within, prefix: parseAllowedPrefix(prefixText ?? "", within) });
}

/** The first address of the /64, if it lies in `within` and Services can use it. */
export function parseAllowedPrefix(text: string, within: IpRange): bigint | undefined {
  const network = parseIpv6Prefix(text);
  if (network === undefined || !rangeContains(within, network)) return undefined;
  const { value } = network;
  return checkUsableRange({ family: 6, first: value, last: value | SUFFIX_MASK }).ok ? value : undefined;
}

export function lacksPrefix(dynamic: DynamicIPv6 | undefined): boolean {
  return dynamic !== undefined && dynamic.prefix === undefined;
}

/** The addresses that the suffix ranges among `ranges` stand for; none without a prefix. */
export function expandRanges(dynamic: DynamicIPv6 | undefined, ranges: readonly IpRange[]): readonly IpRange[] {
  const prefix = dynamic?.prefix;
  if (prefix === undefined) return [];
  return ranges
    .filter(isSuffixRange)
    .map(({ first, last }) => ({ family: 6, first: prefix | first, last: prefix | last }));
}

export function isSuffix({ family, value }: Ip): boolean {
  return family === 6 && value <= SUFFIX_MASK;
}

function isSuffixRange({ family, last }: IpRange): boolean {
  return isSuffix({ family, value: last });
}

export function suffixOf({ family, value }: Ip): Ip {
  return { family, value: value & SUFFIX_MASK };
}

/** Whether the address, or suffix, ends in one of the pool's suffixes. */
export function hasSuffix(dynamic: DynamicIPv6 | undefined, ip: Ip): boolean {
  return dynamic?.suffixes.some((range) => rangeContains(range, suffixOf(ip))) === true;
}

/** The pool's current address with the same suffix as `ip`. Undefined if the pool lacks that suffix, or a prefix. */
export function withCurrentPrefix(dynamic: DynamicIPv6 | undefined, ip: Ip): Ip | undefined {
  if (dynamic?.prefix === undefined || !hasSuffix(dynamic, ip)) return undefined;
  return { family: 6, value: dynamic.prefix | suffixOf(ip).value };
}

/** Whether the address consists of the pool's current prefix and one of its suffixes. */
export function isInPrefix(dynamic: DynamicIPv6 | undefined, ip: Ip): boolean {
  return withCurrentPrefix(dynamic, ip)?.value === ip.value;
}
