/** Values as people and charts write them: "true" in quotes, a name that is a number, one item where a list is due. */
import { fields, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { addNote, addProblem, childLocation, type InputLocation, type Report } from "./report.ts";

/** A scalar as text without blanks around it; undefined for lists, objects and null. */
export function readString(raw: Json | undefined): string | undefined {
  return typeof raw === "string" || typeof raw === "number" || typeof raw === "boolean"
    ? String(raw).trim()
    : undefined;
}

/** The items of a list; a lone value is a list of one, and null is none. */
export function readList(raw: Json | undefined): readonly Json[] {
  if (raw === undefined || raw === null) return [];
  return Array.isArray(raw) ? raw : [raw as Json];
}

export function readStrings(raw: Json | undefined): readonly string[] {
  return readList(raw).flatMap((item) => readString(item) ?? []);
}

/** Labels and annotations with each value as text. */
export function readStringMap(raw: Json | undefined): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(fields(raw)).flatMap(([key, value]) => {
      const text = readString(value);
      return text === undefined ? [] : [[key, text]];
    }),
  );
}

/** YAML 1.1, which Kubernetes reads, has more words for true and false. */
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

/** The name of an object or of an item of a list; without one it could be any. */
export function readName(report: Report, at: InputLocation, raw: Json | undefined): string {
  const name = readString(fields(raw)["name"]) ?? "";
  if (name === "") addProblem(report, childLocation(at, "name"), "", "required value. Give the pool a name");
  return name;
}

/** Fields that this import does not know; a misspelt one would otherwise be lost without a word. */
export function noteUnknownFields(
  report: Report,
  about: string,
  at: InputLocation,
  raw: JsonObject,
  known: readonly string[],
): void {
  const unknown = Object.keys(raw).filter((field) => !known.includes(field));
  if (unknown.length === 0) return;
  const paths = unknown.map((field) => childLocation(at, field).path).join(", ");
  const text = `Unknown field ${paths} was not imported. Check the spelling, and whether you need it`;
  addNote(report, about, text);
}
