/** The limits on the input of an import, and the checks for nesting and aliases. `import --help` states them. */
import { EVENT_ID, type Event } from "js-yaml";

const MIB = 1024 * 1024;

/** For all files together. kubectl's JSON for 30,000 Services is about 80 MiB. */
export const MAX_INPUT_BYTES = 128 * MIB;
/** The YAML parser needs memory for each value. kubectl's YAML for 30,000 Services has about 1.5 million lines. */
const MAX_YAML_ENTRIES = 5_000_000;
export const MAX_DEPTH = 100;
/** How often YAML may be embedded in a string of other YAML. */
export const MAX_EMBEDDING_DEPTH = 4;
/** How much the aliases of all files may add when expanded. A value counts as one byte plus its text. */
const MAX_ALIAS_BYTES = 4 * MIB;

const REMEDY = "Import only the load balancer's configuration and Services, or import from the cluster";
export const TOO_LARGE = `the input is larger than ${MAX_INPUT_BYTES / MIB} MiB. ${REMEDY}`;
export const TOO_MANY_ENTRIES = `the YAML has more than ${MAX_YAML_ENTRIES / 1_000_000} million lines and commas. ${REMEDY}`;
export const TOO_DEEP = `the input is nested more than ${MAX_DEPTH} levels deep. ${REMEDY}`;
export const TOO_DEEPLY_EMBEDDED = `YAML is embedded in strings more than ${MAX_EMBEDDING_DEPTH} levels deep. ${REMEDY}`;
const TOO_MANY_ALIASES = `YAML aliases expand to more than ${MAX_ALIAS_BYTES / MIB} MiB. ${REMEDY}`;
const CIRCULAR_ALIAS = "a YAML alias refers to a value that contains it. Remove the circular alias";

/** Shared by all files and embedded documents, so that many small ones cannot add up to an unbounded expansion. */
export interface AliasUsage {
  bytes: number;
}

/** The size and nesting of a YAML value with its aliases expanded. */
interface Extent {
  bytes: number;
  depth: number;
  isComplete: boolean;
}

/**
 * Returns the limit that the YAML exceeds, if any. It works on the parser's events, so that no alias is expanded.
 * Adds the expansion of accepted YAML to `usage`.
 */
export function checkYamlLimits(source: string, events: readonly Event[], usage: AliasUsage): string | undefined {
  const anchors = new Map<string, Extent>();
  /** The current document, followed by the collections that contain the current event. */
  const open: Extent[] = [];
  let aliasBytes = usage.bytes;
  for (const event of events) {
    let value: Extent | undefined;
    if (event.type === EVENT_ID.POP) {
      value = open.pop();
      if (value !== undefined) Object.assign(value, { depth: value.depth + 1, isComplete: true });
    } else if (event.type === EVENT_ID.ALIAS) {
      value = anchors.get(source.slice(event.anchorStart, event.anchorEnd));
      if (value?.isComplete === false) return CIRCULAR_ALIAS;
      aliasBytes += value?.bytes ?? 0;
      if (aliasBytes > MAX_ALIAS_BYTES) return TOO_MANY_ALIASES;
    } else {
      const isScalar = event.type === EVENT_ID.SCALAR;
      const extent = { bytes: 1 + (isScalar ? event.valueEnd - event.valueStart : 0), depth: 0, isComplete: isScalar };
      if (event.type !== EVENT_ID.DOCUMENT && event.anchorStart >= 0)
        anchors.set(source.slice(event.anchorStart, event.anchorEnd), extent);
      if (isScalar) value = extent;
      else open.push(extent);
    }
    const parent = open.at(-1);
    if (value === undefined || parent === undefined) continue;
    if (open.length - 1 + value.depth > MAX_DEPTH) return TOO_DEEP;
    parent.bytes += value.bytes;
    parent.depth = Math.max(parent.depth, value.depth);
  }
  usage.bytes = aliasBytes;
  return undefined;
}

/** Estimates the number of values without parsing: nearly every one ends with a line break or a comma. */
export function hasTooManyEntries(text: string): boolean {
  let count = 0;
  for (const separator of [text.includes("\n") ? "\n" : "\r", ","]) {
    for (let at = text.indexOf(separator); at >= 0 && count <= MAX_YAML_ENTRIES; at = text.indexOf(separator, at + 1))
      count++;
  }
  return count > MAX_YAML_ENTRIES;
}

/** Whether JSON text is nested too deeply. Checking the text avoids building millions of nested arrays first. */
export function isJsonTooDeep(text: string): boolean {
  let depth = 0;
  let isInString = false;
  for (let index = 0; index < text.length && depth <= MAX_DEPTH; index++) {
    const character = text[index];
    if (character === '"') isInString = !isInString;
    else if (isInString) index += Number(character === "\\");
    else if (character === "[" || character === "{") depth++;
    else if (character === "]" || character === "}") depth--;
  }
  return depth > MAX_DEPTH;
}
