/** Converts the address ranges of other load balancers into the form that an IPPool accepts. */

import { formatIp } from "../../../lib/address/ip.ts";
import { checkUsableRange, cidrRange, formatRange, parseCidr, rangeSize } from "../../../lib/address/range.ts";
import { type ParsedRange, parseRanges } from "../../../lib/address/user-input.ts";
import type { Json } from "../../../lib/model/decode.ts";
import type { FieldReader } from "../input/field-reader.ts";
import { readList, readString } from "../input/fields.ts";
import { addProblem, type InputLocation } from "../input/report.ts";
import { formatHostCidr } from "./pools.ts";

/**
 * How a CIDR with host bits, such as `10.0.0.200/24`, is interpreted: as all of 10.0.0.0/24 ("whole-network"), or as
 * 10.0.0.200 to the end of that network ("from-here").
 */
type HostBits = "whole-network" | "from-here";

const CIDR = /[0-9a-fA-F:.]+\/\d+/g;
/** Typographic quotes and invisible characters that get pasted from web pages and word processors. */
const TYPOGRAPHY = /[\u00A0\u00AD\u200B-\u200F\u2018-\u201F\u2060\uFEFF]/g;

const PLACEHOLDERS: readonly { readonly pattern: RegExp; readonly reason: string }[] = [
  {
    pattern: /^ENC\[/,
    reason: "the value is encrypted with SOPS. Import the output of `sops -d`, or import from the cluster",
  },
  {
    pattern: /\$\{|\$\(|\{\{|\}\}|<[^>]*>|^\$\w|%\w+%/,
    reason:
      "the value is an unresolved placeholder. Import the rendered file (`flux build kustomization`, `helm template`, `envsubst`), or import from the cluster",
  },
];

/**
 * Reads the ranges in a field of a pool, and reports a problem for each invalid range. The caller must leave out a pool
 * with such a problem, because importing it without that range would take the range's addresses away from their
 * Services.
 */
export function readRanges(pool: FieldReader, field: string, hostBits?: HostBits): readonly ParsedRange[] {
  const value = pool.value(field);
  const items = readList(value);
  if (items.length === 0) pool.reject(field, "required value. Add addresses, or remove the pool");
  return items.flatMap((item, index) =>
    readRange(pool, Array.isArray(value) ? pool.itemLocation(field, index) : pool.location(field), item, hostBits),
  );
}

/** Like `readRanges`, for one value at `at`. */
export function readRange(
  pool: FieldReader,
  at: InputLocation,
  item: Json,
  hostBits: HostBits = "whole-network",
): readonly ParsedRange[] {
  const text = readString(item)?.replace(TYPOGRAPHY, " ");
  const reject = (reason: string): readonly ParsedRange[] => {
    addProblem(pool.report, at, text ?? "", reason);
    return [];
  };
  if (text === undefined) return reject("must be an address range, such as 10.0.0.200-10.0.0.220");
  const placeholder = PLACEHOLDERS.find(({ pattern }) => pattern.test(text));
  if (placeholder !== undefined) return reject(placeholder.reason);
  const parsed = parseRanges(text.replace(CIDR, (cidr) => withoutHostBits(pool, cidr, hostBits)));
  if (!parsed.ok) return reject(parsed.reason);
  for (const { range } of parsed.value) {
    const usable = checkUsableRange(range);
    if (!usable.ok) reject(`${usable.reason}, which cannot be assigned to Services. Remove them from the range`);
  }
  return parsed.value;
}

/**
 * Rewrites a CIDR that has host bits set. An IPPool rejects such a CIDR, because load balancers disagree on what it
 * means.
 */
function withoutHostBits(pool: FieldReader, text: string, hostBits: HostBits): string {
  const cidr = parseCidr(text);
  if (!cidr.ok) return text;
  const { address, prefixLength } = cidr.value;
  const network = cidrRange(cidr.value);
  if (network.first === address.value) return text;
  if (hostBits === "from-here") return formatRange({ ...network, first: address.value });
  const normalised = `${formatIp({ family: network.family, value: network.first })}/${prefixLength}`;
  const hint = `${text} was converted to ${normalised}, which is how the previous load balancer interpreted it. If ${formatIp(address)} belongs to a router or host, add excluded: [${formatHostCidr(address)}]`;
  pool.note(hint);
  return normalised;
}

/** Removes the first and last address of a CIDR that has more than two. Other ranges are returned unchanged. */
export function withoutFirstAndLast(parsed: ParsedRange): ParsedRange {
  const { range, text } = parsed;
  if (!text.includes("/") || rangeSize(range) <= 2n) return parsed;
  const inner = { ...range, first: range.first + 1n, last: range.last - 1n };
  return { range: inner, text: formatRange(inner) };
}
