/** Reads the fields of one object in the input, and reports on them under the names that the input uses. */
import { fields, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { readList, readString, readStringMap, readStrings } from "./fields.ts";
import type { FoundObject } from "./find.ts";
import { addNote, addProblem, childLocation, type InputLocation, type Report } from "./report.ts";

export class FieldReader {
  readonly report: Report;
  /** The subject of the notes, such as "BGPPeer router". */
  readonly subject: string;
  readonly at: InputLocation;
  /** Empty if the value at this location is not an object. */
  readonly raw: JsonObject;
  readonly #spell: (field: string) => string;

  /** @param spell returns a field's name in the input, for formats that spell the same fields differently */
  constructor(report: Report, subject: string, at: InputLocation, raw: Json | undefined, spell = (f: string) => f) {
    this.report = report;
    this.subject = subject;
    this.at = at;
    this.raw = fields(raw);
    this.#spell = spell;
  }

  /** Returns a reader of the same object whose notes have another subject. */
  about(subject: string): FieldReader {
    return new FieldReader(this.report, subject, this.at, this.raw, this.#spell);
  }

  child(field: string): FieldReader {
    return new FieldReader(this.report, this.subject, this.location(field), this.value(field), this.#spell);
  }

  /** Returns a reader for each item of a list. */
  items(field: string): readonly FieldReader[] {
    return readList(this.value(field)).map(
      (item, index) => new FieldReader(this.report, this.subject, this.itemLocation(field, index), item, this.#spell),
    );
  }

  location(field: string): InputLocation {
    return childLocation(this.at, this.#spell(field));
  }

  itemLocation(field: string, index: number): InputLocation {
    return childLocation(this.location(field), index);
  }

  value(field: string): Json | undefined {
    return this.raw[this.#spell(field)];
  }

  /** Returns "" if the field is not set. */
  text(field: string): string {
    return readString(this.value(field)) ?? "";
  }

  strings(field: string): readonly string[] {
    return readStrings(this.value(field));
  }

  stringMap(field: string): Readonly<Record<string, string>> {
    return readStringMap(this.value(field));
  }

  /** Also accepts yes, no, on and off, as does YAML 1.1, which Kubernetes uses. */
  boolean(field: string): boolean | undefined {
    const text = this.text(field);
    if (text === "") return undefined;
    if (/^(true|yes|on|1)$/i.test(text)) return true;
    if (/^(false|no|off|0)$/i.test(text)) return false;
    return this.reject(field, "must be true or false");
  }

  isTrue(field: string): boolean {
    return this.boolean(field) === true;
  }

  integer(field: string): number | undefined {
    const text = this.text(field);
    if (text === "") return undefined;
    return /^-?\d{1,9}$/.test(text) ? Number(text) : this.reject(field, "must be an integer, such as 10");
  }

  /** Returns undefined for an invalid value, and for 0, which Go programs write for a field that is not set. */
  integerInRange(field: string, min: number, max: number): number | undefined {
    const text = this.text(field);
    if (text === "" || text === "0") return undefined;
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
    return this.reject(field, `must be an integer between ${min} and ${max}`);
  }

  /** Reads the field `name`, and reports a problem if it is missing. */
  requiredName(noun: "pool" | "peer"): string {
    const name = this.text("name");
    if (name === "") this.reject("name", `required value. Give the ${noun} a name`);
    return name;
  }

  /** Reports a problem with the field. The message quotes `value`, unless that is "". */
  reject(field: string, reason: string, value = this.text(field)): undefined {
    addProblem(this.report, this.location(field), value, reason);
    return undefined;
  }

  note(text: string): void {
    addNote(this.report, this.subject, text);
  }

  /** Adds a note that consists of the field's path, its value and `text`, unless the field is empty, false or 0. */
  noteIfSet(field: string, text: string): boolean {
    const isSet = !/^(|0|0s|false|no|off)$/i.test(this.text(field));
    if (isSet) this.note(`${this.location(field).path} "${this.text(field)}" ${text}`);
    return isSet;
  }

  /** Adds a note about the fields that the import does not know, so that a misspelt one is not dropped silently. */
  noteUnknown(known: readonly string[]): void {
    const spelt = known.map(this.#spell);
    const unknown = Object.keys(this.raw).filter((field) => !spelt.includes(field));
    if (unknown.length === 0) return;
    const paths = unknown.map((field) => childLocation(this.at, field).path).join(", ");
    this.note(`Unknown field ${paths} was not imported. Check the spelling, and whether you need it`);
  }

  /** Leaves out keys without a value, because YAML reads part of a badly quoted password as one. */
  withoutEmptyKeys(): FieldReader {
    const raw = Object.fromEntries(Object.entries(this.raw).filter(([, value]) => value !== null));
    return new FieldReader(this.report, this.subject, this.at, raw, this.#spell);
  }
}

/** Returns a reader for each object of this kind. The subject of its notes is the object's kind and name. */
export function readersOfKind(report: Report, objects: readonly FoundObject[], kind: string): readonly FieldReader[] {
  return objects.filter(({ raw }) => raw["kind"] === kind).map((object) => objectReader(report, object));
}

export function objectReader(report: Report, { raw, at }: FoundObject): FieldReader {
  return new FieldReader(report, at.object, at, raw);
}

/** Settings may be outside any object, as in a file of Helm values. The subject of the notes is then the file. */
export function settingsReader(report: Report, { raw, at }: FoundObject): FieldReader {
  return new FieldReader(report, at.object || at.file, at, raw);
}
