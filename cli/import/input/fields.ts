/**
 * Lenient readers for another load balancer's configuration, as people and Helm charts write it: "true" in quotes, a
 * numeric name, or a single item in place of a list.
 *
 * The `Report` collects messages for the user: problems, which prevent part of the import, and notes, which only
 * inform. `at` is where `raw` is in the input. `fields(value)` returns a JSON value as an object, or `{}` if it is not
 * one.
 */
import { fields, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { addNote, addProblem, childLocation, type InputLocation, type Report } from "./report.ts";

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

/** Also accepts yes, no, on and off, as does YAML 1.1, which Kubernetes uses. */
export function readBoolean(report: Report, at: InputLocation, raw: JsonObject, field: string): boolean | undefined {
  const text = readString(raw[field]);
  if (text === undefined || text === "") return undefined;
  if (/^(true|yes|on|1)$/i.test(text)) return true;
  if (/^(false|no|off|0)$/i.test(text)) return false;
  addProblem(report, childLocation(at, field), text, "must be true or false");
  return undefined;
}

export function readInteger(report: Report, at: InputLocation, raw: JsonObject, field: string): number | undefined {
  const text = readString(raw[field]);
  if (text === undefined || text === "") return undefined;
  if (/^-?\d{1,9}$/.test(text)) return Number(text);
  addProblem(report, childLocation(at, field), text, "must be an integer, such as 10");
  return undefined;
}

/** Reads the name of a pool or a peer, given as an object or a list item. A missing name is reported as a problem. */
export function readName(report: Report, at: InputLocation, raw: Json | undefined, noun = "pool"): string {
  const name = readString(fields(raw)["name"]) ?? "";
  if (name === "") addProblem(report, childLocation(at, "name"), "", `required value. Give the ${noun} a name`);
  return name;
}

/**
 * Adds a note about the fields that the import does not know. A misspelt field would otherwise be dropped silently.
 * `noteSubject` names the object that the note is about.
 */
export function noteUnknownFields(
  report: Report,
  noteSubject: string,
  at: InputLocation,
  raw: JsonObject,
  known: readonly string[],
): void {
  const unknown = Object.keys(raw).filter((field) => !known.includes(field));
  if (unknown.length === 0) return;
  const paths = unknown.map((field) => childLocation(at, field).path).join(", ");
  const text = `Unknown field ${paths} was not imported. Check the spelling, and whether you need it`;
  addNote(report, noteSubject, text);
}
