/**
 * Lenient readers for another load balancer's configuration, as people and Helm charts write it: "true" in quotes, a
 * numeric name, or a single item in place of a list.
 */
import { fields, type Json } from "../../../lib/model/decode.ts";

/** Returns a scalar as a trimmed string, or undefined for a list, an object or null. */
export function readString(raw: Json | undefined): string | undefined {
  return typeof raw === "string" || typeof raw === "number" || typeof raw === "boolean"
    ? String(raw).trim()
    : undefined;
}

/** Returns the items of a list. A single value counts as a list of one, and null as an empty list. */
export function readList(raw: Json | undefined): readonly Json[] {
  if (raw === undefined || raw === null) return [];
  return Array.isArray(raw) ? raw : [raw as Json];
}

export function readStrings(raw: Json | undefined): readonly string[] {
  return readList(raw).flatMap((item) => readString(item) ?? []);
}

/** Reads labels or annotations, converting each value to a string. */
export function readStringMap(raw: Json | undefined): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(fields(raw)).flatMap(([key, value]) => {
      const text = readString(value);
      return text === undefined ? [] : [[key, text]];
    }),
  );
}
