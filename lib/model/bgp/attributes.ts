/** The path attributes that users can set on a route. */
import { fail, ok, type Result } from "../../runtime/result.ts";
import { trimmedTexts } from "../decode.ts";
import * as field from "../field.ts";

/** A list of names in which absent and empty mean different things. */
export const optionalNames = field.plain((raw) => (Array.isArray(raw) ? trimmedTexts(raw) : undefined));

export const ATTRIBUTE_FIELDS = {
  /** As the user wrote them. See `parseCommunity`. */
  communities: optionalNames,
  localPreference: field.integer,
  med: field.integer,
  /** Additional copies of the local AS number in the AS path. */
  prepend: field.integer,
};
export type RouteAttributes = field.Values<typeof ATTRIBUTE_FIELDS>;

/** RFC 1997, RFC 3765, RFC 7999 and RFC 8326. "local-as" is what several routers call no-export-subconfed. */
const WELL_KNOWN: ReadonlyMap<string, string> = new Map([
  ["graceful-shutdown", "65535:0"],
  ["blackhole", "65535:666"],
  ["no-export", "65535:65281"],
  ["no-advertise", "65535:65282"],
  ["no-export-subconfed", "65535:65283"],
  ["local-as", "65535:65283"],
  ["no-peer", "65535:65284"],
]);

/** Returns the two 16-bit parts of a standard community, or the three 32-bit parts of a large one (RFC 8092). */
export function parseCommunity(text: string): Result<readonly number[]> {
  const name = text.trim().toLowerCase().replaceAll("_", "-");
  const numbers = WELL_KNOWN.get(name) ?? name;
  const quoted = JSON.stringify(text);
  if (!/^(\d+:\d+|(large:)?\d+:\d+:\d+)$/.test(numbers))
    return fail(`${quoted} is not a community: use 64512:100, 64512:1:2, or a name such as no-export`);
  const parts = numbers.replace("large:", "").split(":").map(Number);
  const max = parts.length === 2 ? 0xffff : 0xffff_ffff;
  return parts.every((part) => part <= max) ? ok(parts) : fail(`${quoted} is out of range: use numbers up to ${max}`);
}

/** The attributes of a prefix that two rules announce: all communities, and the higher of each other value. */
export function mergeAttributes(left: RouteAttributes, right: RouteAttributes): RouteAttributes {
  if (left === right || JSON.stringify(left) === JSON.stringify(right)) return left;
  const higher = (name: "localPreference" | "med" | "prepend") =>
    (left[name] ?? -1) > (right[name] ?? -1) ? left[name] : right[name];
  return {
    communities: [...new Set([...(left.communities ?? []), ...(right.communities ?? [])])].sort(),
    localPreference: higher("localPreference"),
    med: higher("med"),
    prepend: higher("prepend"),
  };
}
