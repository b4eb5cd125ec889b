/**
 * Collects the messages of an import: notes on how Berth behaves differently, and problems that prevent part of the
 * conversion.
 */
import { joinWithLimit } from "../../../lib/model/text.ts";

/** A location in the input. */
export interface InputLocation {
  readonly file: string;
  /** The position of the YAML document in the file, starting at 1. Empty documents are counted. */
  readonly document: number;
  /** The kind and name, such as "IPAddressPool main". Empty outside an object. */
  readonly object: string;
  /** The field path, such as "spec.addresses[0]". Empty for the whole object. */
  readonly path: string;
}

export interface Note {
  /** The subject, such as "IPPool main", "Service shop/web" or a file name. Empty for the migration as a whole. */
  readonly about: string;
  readonly text: string;
}

export interface Problem {
  readonly file: string;
  readonly document: number;
  /** The field path, as in `InputLocation.path`. */
  readonly field: string;
  /** The value as written in the input. Empty if it could be a secret or is not a single value. */
  readonly value: string;
  /** The complete message: location, value, error and remedy. */
  readonly text: string;
}

export interface Report {
  readonly notes: Note[];
  readonly problems: Problem[];
}

const MAX_VALUE_LENGTH = 60;

/** `text` is printed after `subject`. If `subject` is empty, `text` must be a complete sentence. */
export function addNote(report: Report, subject: string, text: string): void {
  report.notes.push({ about: subject, text });
}

/**
 * `reason` is printed after the location and the value, and should end with the remedy. A `value` of "" is left out.
 */
export function addProblem(report: Report, at: InputLocation, value: string, reason: string): void {
  const truncated = value.length > MAX_VALUE_LENGTH ? `${value.slice(0, MAX_VALUE_LENGTH)}…` : value;
  const location = [at.file, `document ${at.document}`, at.object, at.path].filter((part) => part !== "").join(", ");
  const text = `${location}${truncated === "" ? "" : ` ${JSON.stringify(truncated)}`}: ${reason}`;
  report.problems.push({ file: at.file, document: at.document, field: at.path, value: truncated, text });
}

/** Joins the first five items, and counts the rest. */
export function formatShortList(items: readonly string[]): string {
  return joinWithLimit(items, 5);
}

export function formatNote({ about, text }: Note): string {
  return about === "" ? text : `${about}: ${text}`;
}

/** Removes duplicates, keeping the first occurrence. */
export function deduplicate<T extends Note | Problem>(entries: readonly T[]): readonly T[] {
  return [...new Map(entries.map((entry) => [JSON.stringify(entry), entry])).values()];
}

/** Returns the location of a field or list item within `at`. */
export function childLocation(at: InputLocation, segment: string | number): InputLocation {
  const path =
    typeof segment === "number" ? `${at.path}[${segment}]` : at.path === "" ? segment : `${at.path}.${segment}`;
  return { ...at, path };
}
