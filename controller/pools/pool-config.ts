/** From the text of an IPPool to the addresses it gives out, with every problem of the text named. */
import { type Family, formatIp, type Ip } from "../../lib/address/ip.ts";
import { formatRange, type IpRange, isUsableRange, rangesOverlap } from "../../lib/address/range.ts";
import { parseRanges } from "../../lib/address/typed.ts";
import type { IPPoolSpec, PoolAccess, Sharing } from "../../lib/model/ip-pool.ts";
import type { L2Rules } from "../../lib/model/selector.ts";
import { addAll, type IntervalSet, type Run, removeAll, runs, size } from "./interval-set.ts";

/** What a pool may give out, by family. */
export interface AddressSets {
  readonly 4: IntervalSet;
  readonly 6: IntervalSet;
}

export interface PoolConfig {
  readonly name: string;
  readonly autoAssign: boolean;
  /** The lowest first; undefined comes last. */
  readonly priority: number | undefined;
  readonly access: PoolAccess;
  /** How many addresses one namespace may hold; undefined: any number. */
  readonly quota: number | undefined;
  readonly sharing: Sharing;
  readonly l2: L2Rules;
  /** spec.addresses less what is never given out. */
  readonly allocatable: AddressSets;
  /** What `spaces` leaves out although the spec has it, for a message: the routers' addresses. A few are named, many are counted. */
  readonly omittedDescriptions: readonly string[];
  /** spec.addresses in canonical text, for the status. */
  readonly text: string;
}

export type PoolProblemReason =
  | "InvalidRange"
  | "UnusableAddresses"
  | "TooLarge"
  | "Empty"
  | "Duplicate"
  | "Overlap"
  /** The same seen from the pool that gives the addresses out. */
  | "OverlapWon"
  /** Addresses of Nodes and the ends of subnets. */
  | "Skipped"
  | "ServiceCIDROverlap"
  | "PodCIDROverlap"
  | "ReservedAddressInUse"
  | "Deleting";

export interface PoolProblem {
  readonly reason: PoolProblemReason;
  /** Names the field, the value and the way out. */
  readonly message: string;
}

export interface CompiledPool {
  /** undefined when the spec cannot be followed at all. */
  readonly config: PoolConfig | undefined;
  readonly problems: readonly PoolProblem[];
  /** spec.addresses in one text: each range in normal form, what cannot be read as it stands. */
  readonly addresses: string;
}

/** Routers' addresses that a message names; more are counted. */
const MAX_ANYCAST_PER_MESSAGE = 3n;
/** Larger IPv4 pools with avoidBuggyIPs would be cut into more than 65,536 pieces. */
const MAX_AVOID_BUGGY_SIZE = 1n << 24n;

/** Problems that the rest of the pool does not suffer from; any other one makes the spec unusable. */
export function isFatal(reason: PoolProblemReason): boolean {
  return reason === "InvalidRange" || reason === "UnusableAddresses" || reason === "TooLarge";
}

/** What is worth knowing and no fault. */
export function isInformational(reason: PoolProblemReason): boolean {
  return reason === "Duplicate" || reason === "OverlapWon" || reason === "Skipped" || reason === "PodCIDROverlap";
}

export function compilePool(name: string, pool: IPPoolSpec): CompiledPool {
  const addresses = pool.addresses.map((text, index) => parseItem(`spec.addresses[${index}]`, text, true));
  const excluded = pool.excluded.map((text, index) => parseItem(`spec.excluded[${index}]`, text, false));
  const problems = [...addresses, ...excluded].flatMap((parsed) =>
    parsed.problem === undefined ? [] : [parsed.problem],
  );
  const ranges = addresses.flatMap((parsed) => parsed.ranges);
  const addressesText = addresses.map((parsed) => parsed.text).join(",");
  problems.push(...duplicateProblems(ranges));
  if (pool.avoidBuggyIPs && size(addAll(undefined, ofFamily(ranges, 4))) > MAX_AVOID_BUGGY_SIZE) {
    problems.push({
      reason: "TooLarge",
      message:
        "spec.avoidBuggyIPs: not supported for pools with more IPv4 addresses than a /8. Split the pool, or set it to false",
    });
  }
  if (problems.some((problem) => isFatal(problem.reason)))
    return { config: undefined, problems, addresses: addressesText };
  const excludedRanges = excluded.flatMap((parsed) => parsed.ranges);
  const afterExclusions = {
    4: subtractRanges(ofFamily(ranges, 4), ofFamily(excludedRanges, 4)),
    6: subtractRanges(ofFamily(ranges, 6), ofFamily(excludedRanges, 6)),
  };
  const buggy = pool.avoidBuggyIPs ? buggyRuns(ofFamily(ranges, 4)) : [];
  const allocatable = { 4: removeAll(afterExclusions[4], buggy), 6: withoutAnycastAddresses(afterExclusions[6]) };
  const isEmpty = size(allocatable[4]) + size(allocatable[6]) === 0n;
  if (isEmpty) problems.push(...emptyPoolProblems(afterExclusions));
  const { autoAssign, priority, access, quota, sharing, l2 } = pool;
  const text = ranges.map(formatRange).join(",");
  return {
    config: {
      ...{ name, autoAssign, priority, access, quota, sharing, l2, allocatable, text },
      // Of an empty pool the problem says it.
      omittedDescriptions: isEmpty ? [] : describeAnycastAddresses(afterExclusions[6]),
    },
    problems,
    addresses: addressesText,
  };
}

/** What one item of a list of ranges says. */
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
  const unusable = mustBeUsable ? ranges.map(isUsableRange).find((result) => !result.ok) : undefined;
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

/** Every pair x.255, (x+1).0 that touches the ranges. BOUNDED by AVOID_BUGGY_MAX / 256 per range. */
function buggyRuns(ranges: readonly Run[]): readonly Run[] {
  return ranges.flatMap(({ first, last }) => {
    const found: Run[] = [];
    for (let net = first >> 8n; net <= last >> 8n; net++) found.push({ first: (net << 8n) - 1n, last: net << 8n });
    found.push({ first: last | 0xffn, last: (last | 0xffn) + 1n });
    return found;
  });
}

/** Why a pool gives nothing; `left` is what `spec.excluded` leaves of it. */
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
 * The address of a /64 whose interface identifier is zero is every router's own there (subnet-router anycast, RFC 4291
 * section 2.6.1): each node would take it for local.
 */
export function isSubnetRouterAnycast({ family, value }: Ip): boolean {
  return family === 6 && BigInt.asUintN(64, value) === 0n;
}

/** The lowest one that is not below this address. */
export function nextAnycastAddress(value: bigint): bigint {
  return ((value + (1n << 64n) - 1n) >> 64n) << 64n;
}

/** What the routers' address is, to end the sentence "… is …". */
export function describeAnycastAddress(ip: Ip): string {
  return `the subnet-router anycast address of ${formatIp(ip)}/64`;
}

function describeAnycastAddresses(set: IntervalSet): readonly string[] {
  // A run of prefixes for each run of addresses that has the first address of a /64.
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

/** One for each run of addresses is enough: the next is 2^64 addresses further on, and who asks for it by name is refused. */
export function withoutAnycastAddresses(set: IntervalSet): IntervalSet {
  const found = runs(set).map(({ first }) => {
    const anycast = nextAnycastAddress(first);
    return { first: anycast, last: anycast };
  });
  return removeAll(set, found);
}
