/** Values as people and charts write them: "true" in quotes, a name that is a number, one item where a list is due. */
import { fields, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { inside, type Place, type Report, refuse, tell } from "./report.ts";

/** A scalar as text without blanks around it; undefined for lists, objects and null. */
export function textOf(raw: Json | undefined): string | undefined {
  return typeof raw === "string" || typeof raw === "number" || typeof raw === "boolean"
    ? String(raw).trim()
    : undefined;
}

/** The items of a list; a lone value is a list of one, and null is none. */
export function listOf(raw: Json | undefined): readonly Json[] {
  if (raw === undefined || raw === null) return [];
  return Array.isArray(raw) ? raw : [raw as Json];
}

export function textsOf(raw: Json | undefined): readonly string[] {
  return listOf(raw).flatMap((item) => textOf(item) ?? []);
}

/** Labels and annotations with each value as text. */
export function labelsOf(raw: Json | undefined): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(fields(raw)).flatMap(([key, value]) => {
      const text = textOf(value);
      return text === undefined ? [] : [[key, text]];
    }),
  );
}

/** YAML 1.1, which Kubernetes reads, has more words for true and false. */
export function flagOf(report: Report, at: Place, raw: JsonObject, field: string): boolean | undefined {
  const text = textOf(raw[field]);
  if (text === undefined || text === "") return undefined;
  if (/^(true|yes|on|1)$/i.test(text)) return true;
  if (/^(false|no|off|0)$/i.test(text)) return false;
  refuse(report, inside(at, field), text, "must be true or false");
  return undefined;
}

export function numberOf(report: Report, at: Place, raw: JsonObject, field: string): number | undefined {
  const text = textOf(raw[field]);
  if (text === undefined || text === "") return undefined;
  if (/^-?\d{1,9}$/.test(text)) return Number(text);
  refuse(report, inside(at, field), text, "must be an integer, such as 10");
  return undefined;
}

/** The name of an object or of an item of a list; without one it could be any. */
export function nameOf(report: Report, at: Place, raw: Json | undefined): string {
  const name = textOf(fields(raw)["name"]) ?? "";
  if (name === "") refuse(report, inside(at, "name"), "", "required value. Give the pool a name");
  return name;
}

/** Fields that this import does not know; a misspelt one would otherwise be lost without a word. */
export function tellUnknown(report: Report, about: string, at: Place, raw: JsonObject, known: readonly string[]): void {
  const unknown = Object.keys(raw).filter((field) => !known.includes(field));
  if (unknown.length === 0) return;
  const paths = unknown.map((field) => inside(at, field).path).join(", ");
  const text = `Unknown field ${paths} was not imported. Check the spelling, and whether you need it`;
  tell(report, about, text);
}
