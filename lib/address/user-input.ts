/**
 * Lenient parsing of addresses and ranges typed by users. Accepts JSON lists, quotes, the trailing newline of a YAML
 * block, several values on one line, and typographic dashes. Unambiguous input is accepted. Otherwise the error shows
 * the expected format.
 */
import { fail, ok, type Result } from "../runtime/result.ts";
import { formatIp, type Ip, parseIp } from "./ip.ts";
import { formatRange, type IpRange, parseCidr, parseRange, RANGE_FORMAT_HINT, rangeSize } from "./range.ts";

const SEPARATORS = /[\s,;"'`[\]]+/u;
const DASH = /\s*[-\u2010-\u2015\u2212]\s*/gu;
const ADDRESS_FORMAT_HINT = "use an address such as 10.0.0.200";

export interface ParsedRange {
  readonly range: IpRange;
  /** The normalised text: `first-last` if it was written as a range, otherwise a CIDR. */
  readonly text: string;
}

/** Splits a list on whitespace, commas, semicolons, quotes and brackets. */
export function splitList(text: string): readonly string[] {
  return text.split(SEPARATORS).filter((name) => name !== "");
}

/** Parses one or more ranges. Empty input is an error. */
export function parseRanges(text: string): Result<readonly ParsedRange[]> {
  const parts = splitList(text.replace(DASH, "-"));
  if (parts.length === 0) return fail(`${JSON.stringify(text)} contains no address: ${RANGE_FORMAT_HINT}`);
  const found: ParsedRange[] = [];
  for (const part of parts) {
    const range = parseRange(part);
    if (!range.ok) return range;
    found.push({ range: range.value, text: normaliseRangeText(part, range.value) });
  }
  return ok(found);
}

/** Parses one or more single addresses. `10.0.0.5/32` is accepted, but a larger network or range is not. */
export function parseAddresses(text: string): Result<readonly Ip[]> {
  const parts = splitList(text.replace(DASH, "-"));
  if (parts.length === 0) return fail(`${JSON.stringify(text)} contains no address: ${ADDRESS_FORMAT_HINT}`);
  const found: Ip[] = [];
  for (const part of parts) {
    const range = parseRange(part);
    if (!range.ok || rangeSize(range.value) > 1n) return fail(invalidAddressMessage(part));
    found.push({ family: range.value.family, value: range.value.first });
  }
  return ok(found);
}

function normaliseRangeText(part: string, range: IpRange): string {
  if (part.includes("-")) return formatRange(range);
  const cidr = parseCidr(part);
  const length = cidr.ok ? cidr.value.prefixLength : range.family === 4 ? 32 : 128;
  return `${formatIp({ family: range.family, value: range.first })}/${length}`;
}

/** Suggests the address that was probably intended, if the text contains one. */
function invalidAddressMessage(part: string): string {
  const suggestion = [...part.split(/[-/%]/), ...(part.match(/\d+(?:\.\d+){3}/) ?? [])].find(
    (candidate) => parseIp(candidate).ok,
  );
  const hint = suggestion === undefined ? ADDRESS_FORMAT_HINT : `use a single address, such as ${suggestion}`;
  return `${JSON.stringify(part)} is not an IP address: ${hint}`;
}
