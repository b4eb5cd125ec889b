/** Compiles the spec of an IPPool into the addresses that it can allocate, and lists every problem in the spec. */
import { type Family, formatIp, type Ip } from "../../../lib/address/ip.ts";
import { checkUsableRange, formatRange, type IpRange, rangesOverlap } from "../../../lib/address/range.ts";
import { parseRanges } from "../../../lib/address/user-input.ts";
import { type DhcpSpec, type IPPoolSpec, type PoolSettings, poolSettings } from "../../../lib/model/ip-pool.ts";
import { NO_PREFIX_MESSAGE } from "../../../lib/model/messages.ts";
import { checkRoutes } from "./bgp-routes.ts";
import { type DynamicIPv6, expandRanges, lacksPrefix, parseDynamicIPv6 } from "./dynamic-ipv6.ts";
import { addAll, type IntervalSet, type Run, removeAll, runs, size } from "./interval-set.ts";

/** A set of addresses for each IP family. */
export interface AddressSets {
  readonly 4: IntervalSet;
  readonly 6: IntervalSet;
}

interface DhcpConfig extends DhcpSpec {
  /** Leases for these IPv4 addresses are declined. */
  readonly excluded: IntervalSet;
  readonly avoidBuggyIPs: boolean;
}

export interface PoolConfig extends PoolSettings {
  readonly name: string;
  /** `spec.addresses` and the expanded suffixes, without the addresses that are never allocated. */
  readonly allocatable: AddressSets;
  /** Absent unless the pool has `spec.dhcp`. `allocatable` then has no IPv4 addresses. */
  readonly dhcp?: DhcpConfig | undefined;
  /** Absent unless the pool has `spec.dynamicIPv6`. */
  readonly dynamic?: DynamicIPv6 | undefined;
  /**
   * Describes the subnet-router anycast addresses that `allocatable` omits: one text for each, or a single text with
   * their count if there are more than MAX_ANYCAST_PER_MESSAGE.
   */
  readonly omittedDescriptions: readonly string[];
  /** The ranges in canonical text, for the status. */
  readonly text: string;
}

type PoolProblemReason =
  | "InvalidRange"
  /** A range includes addresses that no Service can use, such as loopback, link-local or multicast ones. */
  | "UnusableAddresses"
  /** The pool is too large for `spec.avoidBuggyIPs`. */
  | "TooLarge"
  /** An entry of `spec.bgp.routes` is invalid. */
  | "InvalidRoute"
  | "Empty"
  /** `spec.dynamicIPv6` has no prefix yet. */
  | "NoIPv6Prefix"
  /** Two ranges of this pool overlap. */
  | "Duplicate"
  /** The pool overlaps another pool, which takes precedence. */
  | "Overlap"
  /** The pool overlaps another pool, but takes precedence and allocates the shared addresses. */
  | "OverlapWon"
  /** The pool contains addresses that are never allocated, such as node addresses or a subnet's broadcast address. */
  | "Skipped"
  | "ServiceCIDROverlap"
  | "PodCIDROverlap"
  /** A pool that only BGP announces lies in a node's subnet. */
  | "NodeSubnetOverlap"
  /** A Service already has an address that is reserved for another use, such as a node's address. */
  | "ReservedAddressInUse"
  | "Deleting";

export interface PoolProblem {
  readonly reason: PoolProblemReason;
  /** Names the field, the value and the remedy. */
  readonly message: string;
}

export interface CompiledPool {
  /** Undefined if the spec is invalid. */
  readonly config: PoolConfig | undefined;
  readonly problems: readonly PoolProblem[];
  /**
   * `spec.addresses` and the suffixes as one string. Valid ranges are normalised, and invalid ones appear as written.
   * The suffixes are expanded once there is a prefix.
   */
  readonly addresses: string;
}

/**
 * If a pool has more subnet-router anycast addresses than this, its status message counts them instead of listing them.
 */
const MAX_ANYCAST_PER_MESSAGE = 3n;
/**
 * `spec.avoidBuggyIPs` omits addresses that end in .0 or .255, which cuts a pool into one range per /24. This limit, a
 * /8, keeps that to 65,536 ranges.
 */
const MAX_AVOID_BUGGY_SIZE = 1n << 24n;

/** Whether the problem makes the whole spec invalid. With any other problem, the rest of the pool still works. */
export function isFatal(reason: PoolProblemReason): boolean {
  return ["InvalidRange", "UnusableAddresses", "TooLarge", "InvalidRoute"].includes(reason);
}

/** Whether the problem is only worth knowing and leaves the pool Ready. */
export function isInformational(reason: PoolProblemReason): boolean {
  return reason === "Duplicate" || reason === "OverlapWon" || reason === "Skipped" || isSuspicious(reason);
}

/** Whether the problem leaves the pool Ready, but deserves a warning event. */
export function isSuspicious(reason: PoolProblemReason): boolean {
  return reason === "PodCIDROverlap" || reason === "NodeSubnetOverlap";
}

/** `ipv6Prefix` is the pool's `status.ipv6Prefix`. */
export function compilePool(name: string, pool: IPPoolSpec, ipv6Prefix?: string): CompiledPool {
  const { dynamic, problems: dynamicProblems } = compileDynamicIPv6(pool, ipv6Prefix);
  const addresses = pool.addresses.map((text, index) => parseItem(`spec.addresses[${index}]`, text, true));
  const excluded = pool.excluded.map((text, index) => parseItem(`spec.excluded[${index}]`, text, false));
  const problems = [...addresses, ...excluded].flatMap((parsed) =>
    parsed.problem === undefined ? [] : [parsed.problem],
  );
  const staticRanges = addresses.flatMap((parsed) => parsed.ranges);
  const expanded = expandRanges(dynamic, dynamic?.suffixes ?? []);
  const ranges = [...staticRanges, ...expanded];
  const dynamicTexts = (expanded.length > 0 ? expanded : (dynamic?.suffixes ?? [])).map(formatRange);
  const addressesText = [...addresses.map((parsed) => parsed.text), ...dynamicTexts].join(",");
  problems.push(...dynamicProblems, ...dhcpProblems(pool, staticRanges), ...duplicateProblems(staticRanges));
  if (pool.avoidBuggyIPs && size(addAll(undefined, ofFamily(ranges, 4))) > MAX_AVOID_BUGGY_SIZE) {
    problems.push({
      reason: "TooLarge",
      message:
        "spec.avoidBuggyIPs: not supported for pools with more IPv4 addresses than a /8. Split the pool, or set it to false",
    });
  }
  const excludedRanges = excluded.flatMap(({ ranges }) => [...ranges, ...expandRanges(dynamic, ranges)]);
  const afterExclusions = {
    4: subtractRanges(ofFamily(ranges, 4), ofFamily(excludedRanges, 4)),
    6: subtractRanges(ofFamily(ranges, 6), ofFamily(excludedRanges, 6)),
  };
  for (const message of checkRoutes(pool.bgp, afterExclusions)) problems.push({ reason: "InvalidRoute", message });
  if (problems.some((problem) => isFatal(problem.reason)))
    return { config: undefined, problems, addresses: addressesText };
  const buggy = pool.avoidBuggyIPs ? buggyRuns(ofFamily(ranges, 4)) : [];
  const allocatable = { 4: removeAll(afterExclusions[4], buggy), 6: withoutAnycastAddresses(afterExclusions[6]) };
  const isEmpty = size(allocatable[4]) + size(allocatable[6]) === 0n;
  if (isEmpty && !lacksPrefix(dynamic) && pool.dhcp === undefined) problems.push(...emptyPoolProblems(afterExclusions));
  if (lacksPrefix(dynamic)) problems.push({ reason: "NoIPv6Prefix", message: NO_PREFIX_MESSAGE });
  return {
    config: {
      name,
      ...poolSettings(pool),
      allocatable,
      dhcp: pool.dhcp && {
        ...pool.dhcp,
        excluded: addAll(undefined, ofFamily(excludedRanges, 4)),
        avoidBuggyIPs: pool.avoidBuggyIPs,
      },
      dynamic,
      text: ranges.map(formatRange).join(","),
      // For an empty pool, the Empty problem already says this.
      omittedDescriptions: isEmpty ? [] : describeAnycastAddresses(afterExclusions[6]),
    },
    problems,
    addresses: addressesText,
  };
}

function dhcpProblems({ dhcp, bgp }: IPPoolSpec, ranges: readonly IpRange[]): readonly PoolProblem[] {
  if (dhcp === undefined) return [];
  if (bgp !== undefined) {
    const message = "spec.dhcp: must not be combined with spec.bgp. Use a separate pool for BGP";
    return [{ reason: "InvalidRoute", message }];
  }
  const [ipv4] = ofFamily(ranges, 4);
  if (ipv4 === undefined) return [];
  const message = `spec.dhcp: must not be combined with the IPv4 addresses ${formatRange(ipv4)}. Remove them from spec.addresses, or use a separate pool for them`;
  return [{ reason: "InvalidRange", message }];
}

function compileDynamicIPv6(
  pool: IPPoolSpec,
  ipv6Prefix: string | undefined,
): { readonly dynamic?: DynamicIPv6; readonly problems: readonly PoolProblem[] } {
  if (pool.dynamicIPv6 === undefined) return { problems: [] };
  if (pool.bgp !== undefined) {
    const message = "spec.dynamicIPv6: must not be combined with spec.bgp. Use a separate pool for BGP";
    return { problems: [{ reason: "InvalidRoute", message }] };
  }
  const parsed = parseDynamicIPv6(pool.dynamicIPv6, ipv6Prefix);
  return parsed.ok
    ? { dynamic: parsed.value, problems: [] }
    : { problems: [{ reason: "InvalidRange", message: parsed.reason }] };
}

/** One parsed item of `spec.addresses` or `spec.excluded`. */
interface ParsedItem {
  readonly ranges: readonly IpRange[];
  readonly text: string;
  readonly problem?: PoolProblem;
}

function parseItem(field: string, text: string, mustBeUsable: boolean): ParsedItem {
  const parsed = parseRanges(text);
  const unparsed = { ranges: [], text: text.trim() };
  if (!parsed.ok) return { ...unparsed, problem: { reason: "InvalidRange", message: `${field}: ${parsed.reason}` } };
  const ranges = parsed.value.map(({ range }) => range);
  const unusable = mustBeUsable ? ranges.map(checkUsableRange).find((result) => !result.ok) : undefined;
  if (unusable?.ok === false) {
    return { ...unparsed, problem: { reason: "UnusableAddresses", message: `${field}: ${unusable.reason}` } };
  }
  return { ranges, text: parsed.value.map((item) => item.text).join(",") };
}

function duplicateProblems(ranges: readonly IpRange[]): readonly PoolProblem[] {
  return ranges.flatMap((range, index) => {
    const earlier = ranges.slice(0, index).find((other) => rangesOverlap(other, range));
    if (earlier === undefined) return [];
    const message = `spec.addresses[${index}]: ${formatRange(range)} overlaps ${formatRange(earlier)}. Each address is allocated only once`;
    return [{ reason: "Duplicate" as const, message }];
  });
}

function ofFamily(ranges: readonly IpRange[], family: Family): readonly IpRange[] {
  return ranges.filter((range) => range.family === family);
}

function subtractRanges(ranges: readonly Run[], excluded: readonly Run[]): IntervalSet {
  return removeAll(addAll(undefined, ranges), excluded);
}

/**
 * The addresses that avoidBuggyIPs omits from these ranges, as pairs of a .255 and the following .0. Bounded by
 * MAX_AVOID_BUGGY_SIZE / 256 per range.
 */
function buggyRuns(ranges: readonly Run[]): readonly Run[] {
  return ranges.flatMap(({ first, last }) => {
    const found: Run[] = [];
    for (let net = first >> 8n; net <= last >> 8n; net++) found.push({ first: (net << 8n) - 1n, last: net << 8n });
    found.push({ first: last | 0xffn, last: (last | 0xffn) + 1n });
    return found;
  });
}

/** Explains why a pool has no allocatable address. */
function emptyPoolProblems(afterExclusions: AddressSets): readonly PoolProblem[] {
  const texts =
    afterExclusions[4] === undefined && afterExclusions[6] === undefined
      ? ["spec.excluded: excludes every address in the pool"]
      : [];
  if (afterExclusions[4] !== undefined) {
    texts.push(
      "spec.avoidBuggyIPs: every IPv4 address in the pool ends in .0 or .255. Add other addresses, or set it to false",
    );
  }
  if (afterExclusions[6] !== undefined) {
    texts.push(
      "spec.addresses: every IPv6 address in the pool is a subnet-router anycast address (the first of its /64) and cannot be assigned to a Service. Add other addresses",
    );
  }
  return texts.map((message) => ({ reason: "Empty" as const, message }));
}

/**
 * The address of a /64 whose interface identifier is zero belongs to every router on the subnet (subnet-router anycast,
 * RFC 4291 section 2.6.1). Every node would treat it as local.
 */
export function isSubnetRouterAnycast({ family, value }: Ip): boolean {
  return family === 6 && BigInt.asUintN(64, value) === 0n;
}

/** The lowest subnet-router anycast address that is not below `value`. */
export function nextAnycastAddress(value: bigint): bigint {
  return ((value + (1n << 64n) - 1n) >> 64n) << 64n;
}

/** The text completes the sentence "ADDRESS is …". */
export function describeAnycastAddress(ip: Ip): string {
  return `the subnet-router anycast address of ${formatIp(ip)}/64`;
}

function describeAnycastAddresses(set: IntervalSet): readonly string[] {
  // For each range, the /64 prefixes whose first address lies in it.
  const prefixes = runs(set)
    .map(({ first, last }) => ({ first: (first + (1n << 64n) - 1n) >> 64n, last: last >> 64n }))
    .filter(({ first, last }) => first <= last);
  const count = prefixes.reduce((sum, { first, last }) => sum + last - first + 1n, 0n);
  if (count > MAX_ANYCAST_PER_MESSAGE)
    return [`the first address of each of ${count} IPv6 subnets (the subnet-router anycast address of a /64)`];
  return prefixes.flatMap(({ first, last }) =>
    Array.from({ length: Number(last - first) + 1 }, (_, offset) => {
      const ip: Ip = { family: 6, value: (first + BigInt(offset)) << 64n };
      return `${formatIp(ip)} (${describeAnycastAddress(ip)})`;
    }),
  );
}

/**
 * Removes the lowest subnet-router anycast address of each range. The higher ones need not be removed. Automatic
 * allocation works from the bottom up and never reaches the next one, which is 2^64 addresses higher. A Service that
 * explicitly requests one is refused.
 */
export function withoutAnycastAddresses(set: IntervalSet): IntervalSet {
  const found = runs(set).map(({ first }) => {
    const anycast = nextAnycastAddress(first);
    return { first: anycast, last: anycast };
  });
  return removeAll(set, found);
}
