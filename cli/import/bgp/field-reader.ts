/** Reads the fields of one BGP object, and reports on them under the names that the input uses. */
import { fields, type Json, type JsonObject } from "../../../lib/model/decode.ts";
import { noteUnknownFields, readBoolean, readList, readString } from "../input/fields.ts";
import { addNote, addProblem, childLocation, type InputLocation, type Report } from "../input/report.ts";

export class FieldReader {
  readonly report: Report;
  readonly at: InputLocation;
  /** The subject of the notes, such as "BGPPeer router". */
  readonly subject: string;
  readonly #raw: JsonObject;
  readonly #spell: (field: string) => string;

  /** @param spell returns a field's name in the input, for formats that spell the same fields differently */
  constructor(report: Report, subject: string, at: InputLocation, raw: Json | undefined, spell = (f: string) => f) {
    this.report = report;
    this.subject = subject;
    this.at = at;
    this.#raw = fields(raw);
    this.#spell = spell;
  }

  value(field: string): Json | undefined {
    return this.#raw[this.#spell(field)];
  }

  location(field: string): InputLocation {
    return childLocation(this.at, this.#spell(field));
  }

  child(field: string): FieldReader {
    return new FieldReader(this.report, this.subject, this.location(field), this.value(field), this.#spell);
  }

  /** Returns a reader for each item of a list. `subjectOf` gives the subject of its notes. */
  items(field: string, subjectOf = (_item: Json, _index: number) => this.subject): readonly FieldReader[] {
    return readList(this.value(field)).map((item, index) => {
      const at = childLocation(this.location(field), index);
      return new FieldReader(this.report, subjectOf(item, index), at, item, this.#spell);
    });
  }

  /** Returns "" if the field is not set. */
  text(field: string): string {
    return readString(this.value(field)) ?? "";
  }

  isTrue(field: string): boolean {
    return readBoolean(this.report, this.at, this.#raw, this.#spell(field)) === true;
  }

  /** Returns undefined for an invalid value, and for 0, which Go programs write for a field that is not set. */
  integer(field: string, min: number, max: number): number | undefined {
    const text = this.text(field);
    if (text === "" || text === "0") return undefined;
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
    return this.reject(field, `must be an integer between ${min} and ${max}`);
  }

  reject(field: string, reason: string): undefined {
    addProblem(this.report, this.location(field), this.text(field), reason);
    return undefined;
  }

  /** Adds a note that consists of the field's path, its value and `text`, unless the field is empty, false or 0. */
  noteIfSet(field: string, text: string): boolean {
    const isSet = !/^(|0|0s|false|no|off)$/i.test(this.text(field));
    if (isSet) addNote(this.report, this.subject, `${this.location(field).path} "${this.text(field)}" ${text}`);
    return isSet;
  }

  /** Ignores keys without a value, because YAML reads part of a badly quoted password as one. */
  noteUnknown(known: readonly string[]): void {
    const withValues = Object.fromEntries(Object.entries(this.#raw).filter(([, value]) => value !== null));
    noteUnknownFields(this.report, this.subject, this.at, withValues, known.map(this.#spell));
  }
}
