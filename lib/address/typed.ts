/**
 * Addresses and ranges as people type them: a JSON list, quotes, a line end of a YAML block, several in one line, a dash
 * that a word processor made longer. What is clear is taken; for the rest the reason has the right form.
 */
import { fail, ok, type Result } from "../runtime/result.ts";
import { formatIp, type Ip, parseIp } from "./ip.ts";
import { formatRange, type IpRange, parseCidr, parseRange, RANGE_FORMAT_HINT, rangeSize } from "./range.ts";

const SEPARATORS = /[\s,;"'`[\]]+/u;
const DASH = /\s*[-\u2010-\u2015\u2212]\s*/gu;
const ADDRESS_FORMAT_HINT = "use an address such as 10.0.0.200";

export interface ParsedRange {
  readonly range: IpRange;
  /** In normal form: `first-last` or a CIDR, whichever was meant. */
  readonly text: string;
}

/** The names in a text, however they are set apart. */
export function splitList(text: string): readonly string[] {
  return text.split(SEPARATORS).filter((name) => name !== "");
}

/** One range or several; never none. */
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

/** Single addresses; `10.0.0.5/32` is one, a network or a range of several is none. */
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

/** With the address that was probably meant, if there is one in the text. */
function invalidAddressMessage(part: string): string {
  const suggestion = [...part.split(/[-/%]/), ...(part.match(/\d+(?:\.\d+){3}/) ?? [])].find(
    (candidate) => parseIp(candidate).ok,
  );
  const hint = suggestion === undefined ? ADDRESS_FORMAT_HINT : `use a single address, such as ${suggestion}`;
  return `${JSON.stringify(part)} is not an IP address: ${hint}`;
}
