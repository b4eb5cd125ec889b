/** What an import tells besides the objects: notes on what is different in Berth, and problems that keep something from being written. */

/** Where something stands in the input. */
export interface InputLocation {
  readonly file: string;
  /** 1 for the first document of the file, empty ones counted. */
  readonly document: number;
  /** Kind and name, such as "IPAddressPool main"; "" where there is none. */
  readonly object: string;
  /** The field, such as "spec.addresses[0]"; "" for the whole object. */
  readonly path: string;
}

export interface Note {
  /** What it is about: "IPPool main", "Service shop/web", a file; "" for the whole move. */
  readonly about: string;
  readonly text: string;
}

export interface Problem {
  readonly file: string;
  readonly document: number;
  readonly field: string;
  /** As it stands there; "" where it could be a secret or is no single value. */
  readonly value: string;
  /** The whole sentence: place, value, what is wrong, and the way out. */
  readonly text: string;
}

export interface Report {
  readonly notes: Note[];
  readonly problems: Problem[];
}

const MAX_VALUE_LENGTH = 60;

/** Without `about` it is a whole sentence, else it goes on after that. */
export function addNote(report: Report, about: string, text: string): void {
  report.notes.push({ about, text });
}

/** The reason goes on after the place and the value, and ends in the way out. */
export function addProblem(report: Report, at: InputLocation, value: string, reason: string): void {
  const truncated = value.length > MAX_VALUE_LENGTH ? `${value.slice(0, MAX_VALUE_LENGTH)}…` : value;
  const location = [at.file, `document ${at.document}`, at.object, at.path].filter((part) => part !== "").join(", ");
  const text = `${location}${truncated === "" ? "" : ` ${JSON.stringify(truncated)}`}: ${reason}`;
  report.problems.push({ file: at.file, document: at.document, field: at.path, value: truncated, text });
}

/** Each once, where it was said first. */
export function deduplicate<T extends Note | Problem>(entries: readonly T[]): readonly T[] {
  return [...new Map(entries.map((entry) => [JSON.stringify(entry), entry])).values()];
}

/** The place of a field or item inside another. */
export function childLocation(at: InputLocation, segment: string | number): InputLocation {
  const path =
    typeof segment === "number" ? `${at.path}[${segment}]` : at.path === "" ? segment : `${at.path}.${segment}`;
  return { ...at, path };
}
