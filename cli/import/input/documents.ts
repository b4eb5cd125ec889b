/** Parses YAML and JSON files, and repairs common copy-and-paste damage where the result is unambiguous. */
import {
  boolCoreTag,
  constructFromEvents,
  FAILSAFE_SCHEMA,
  intJsonTag,
  mergeTag,
  nullCoreTag,
  parseEvents,
  YAMLException,
} from "js-yaml";
import { type Json, sortedJson } from "../../../lib/model/decode.ts";
import { fail, ok, type Result } from "../../../lib/runtime/result.ts";
import {
  type AliasUsage,
  checkYamlLimits,
  hasTooManyEntries,
  isJsonTooDeep,
  MAX_DEPTH,
  TOO_DEEP,
  TOO_MANY_ENTRIES,
} from "./limits.ts";

/** Scalars stay strings unless they are unambiguously something else, because a pool may be named 007, 1.10 or no. */
const SCHEMA = FAILSAFE_SCHEMA.withTags(nullCoreTag, boolCoreTag, intJsonTag, mergeTag);
/** The tab widths to try when repairing indentation. */
const TAB_WIDTHS = [2, 4, 8];
const SECRET_PATTERN = /passw|secret|token|key/i;

interface Documents {
  readonly values: readonly Json[];
  /** True if the text was not valid YAML, but every repair that parsed gave the same documents. */
  readonly isRepaired: boolean;
}

/** The outcome of one attempt to parse. Only a syntax error is worth repairing. */
type Attempt<T = readonly Json[]> = Result<T> & { readonly isOverLimit?: boolean };

/**
 * Parses every document in the text. Empty documents become null. Fails with the line number for a syntax error, and
 * with the limit for too much nesting or too many aliases.
 */
export function parseDocuments(text: string, usage: AliasUsage): Attempt<Documents> {
  const json = parseJson(text);
  if (json !== undefined) return ok({ values: [json], isRepaired: false });
  if (hasTooManyEntries(text)) return { ...fail(TOO_MANY_ENTRIES), isOverLimit: true };
  const unmodified = parseYaml(text, usage);
  if (unmodified.ok) return ok({ values: unmodified.value, isRepaired: false });
  if (unmodified.isOverLimit) return unmodified;
  const repaired = new Map<string, readonly Json[]>();
  for (const width of text.includes("\t") ? TAB_WIDTHS : TAB_WIDTHS.slice(0, 1)) {
    const parsed = parseYaml(insertDocumentSeparators(normaliseWhitespace(text, width)), usage);
    if (parsed.isOverLimit && !parsed.ok) return parsed;
    if (parsed.ok) repaired.set(sortedJson(parsed.value), parsed.value);
  }
  const [only, ...others] = repaired.values();
  if (only === undefined) return unmodified;
  if (others.length === 0) return ok({ values: only, isRepaired: true });
  return fail("ambiguous indentation: tabs and spaces are mixed. Indent with spaces only");
}

/**
 * Much faster than the YAML parser on kubectl's output for a large cluster. Text that is nested too deeply is left to
 * the YAML parser, which reports it.
 */
function parseJson(text: string): Json | undefined {
  if (!/^\s*[{[]/.test(text) || isJsonTooDeep(text)) return undefined;
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function parseYaml(source: string, usage: AliasUsage): Attempt {
  try {
    // The parser counts levels differently, so its limit only protects its own stack.
    const events = parseEvents(source, { maxDepth: 2 * MAX_DEPTH });
    const exceeded = checkYamlLimits(source, events, usage);
    if (exceeded !== undefined) return { ...fail(exceeded), isOverLimit: true };
    // The limit on aliases also bounds merge keys.
    return ok(constructFromEvents(events, { source, schema: SCHEMA, maxTotalMergeKeys: -1 }) as Json[]);
  } catch (thrown) {
    if (!(thrown instanceof YAMLException)) throw thrown;
    if (thrown.reason.includes("maxDepth")) return { ...fail(TOO_DEEP), isOverLimit: true };
    return fail(describeSyntaxError(source, thrown));
  }
}

function describeSyntaxError(text: string, { reason, mark }: YAMLException): string {
  const lines = text.split(/\r\n|\r|\n/);
  const line = lines[mark?.line ?? 0] ?? "";
  if (/\{\{|\{%|^#@/m.test(text)) {
    return "templates are not supported. Import the rendered output (for example from `helm template`), or import from the cluster";
  }
  // The parser's reason can quote the value too, and a value can start on the line after its key.
  const previous = lines[(mark?.line ?? 0) - 1] ?? "";
  const isSecret = SECRET_PATTERN.test(line) || /passw/i.test(previous);
  const excerpt = line.trim() === "" || isSecret ? "" : ` (${JSON.stringify(line.trim().slice(0, 60))})`;
  const detail = isSecret && /alias|tag/.test(reason) ? "a value that starts with * or ! needs quotes" : reason;
  return `invalid YAML or JSON at line ${(mark?.line ?? 0) + 1}${excerpt}: ${detail}. Fix the line, or import from the cluster`;
}

/**
 * Replaces indentation tabs and Unicode spaces (from editors or web pages) with plain spaces, and removes Markdown code
 * fences.
 */
function normaliseWhitespace(text: string, tabWidth: number): string {
  const plain = text.replace(/^```.*$/gm, "").replace(/[\u00A0\u2000-\u200B\u3000]/g, " ");
  return plain.replace(/^[ \t]+/gm, (indentation) => {
    let column = 0;
    for (const character of indentation) column += character === "\t" ? tabWidth - (column % tabWidth) : 1;
    return " ".repeat(column);
  });
}

/** Inserts `---` between objects that lack it, as when the output of several kubectl runs is appended to one file. */
function insertDocumentSeparators(text: string): string {
  let hasObject = false;
  const lines = text.split(/\r\n|\r|\n/).map((line) => {
    const startsNextObject = hasObject && /^(apiVersion:|\{)/.test(line);
    if (/^(---|apiVersion:|\{)/.test(line)) hasObject = !line.startsWith("---");
    return startsNextObject ? `---\n${line}` : line;
  });
  return lines.join("\n");
}
