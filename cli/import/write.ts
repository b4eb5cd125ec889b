/**
 * Formats the result of an import as a file for `kubectl apply`. Notes appear as comments next to their subject, and
 * Secrets and Service patches as commented-out commands.
 */
import { dump } from "js-yaml";
import { escapeControlCharacters, shellQuote } from "../output/text.ts";
import type { ImportedPeers } from "./bgp/peers.ts";
import { formatNote, type Note, type Problem } from "./input/report.ts";
import type { PoolObject } from "./pools/pools.ts";
import type { ServicePatch } from "./services/services.ts";

const COMMENT_WIDTH = 110;
const INCOMPLETE_WARNING =
  "IMPORT FAILED. The IPPools are commented out, because applying only some of them would change the address of every Service that they do not cover. Fix these errors, or remove the input that you do not need, and import again:";

export function formatImportYaml(
  sourceLoadBalancer: string,
  pools: readonly PoolObject[],
  peers: ImportedPeers,
  patches: readonly ServicePatch[],
  notes: readonly Note[],
  problems: readonly Problem[],
): string {
  const objects = [...pools, ...peers.objects];
  const subjectOf = ({ kind, metadata }: (typeof objects)[number]) => `${kind} ${metadata.name}`;
  const objectSubjects = new Set(objects.map(subjectOf));
  const generalNotes = notes.filter(({ about: subject }) => !objectSubjects.has(subject));
  const header = [
    formatComment(
      `Berth IPPools${peers.objects.length > 0 ? " and BGPPeers" : ""} imported from ${sourceLoadBalancer}.`,
    ),
    ...(problems.length === 0 ? [] : [formatComment(INCOMPLETE_WARNING)]),
    ...problems.map(({ text }) => formatBullet(text)),
    ...generalNotes.map((note) => formatBullet(formatNote(note))),
  ];
  const notesBySubject = Map.groupBy(notes, ({ about }) => about);
  const documents = objects.map((object) => {
    const objectNotes = notesBySubject.get(subjectOf(object)) ?? [];
    const text = dump(object, { lineWidth: -1, noRefs: true });
    return [
      ...objectNotes.map((note) => formatBullet(note.text)),
      problems.length === 0 ? text : text.replace(/^/gm, "# ").replace(/# $/, ""),
    ].join("");
  });
  const footer = [
    ...formatCommands("Run these commands to create the Secrets for the BGP passwords.", peers.secretCommands),
    ...formatCommands(
      "Run these commands to patch Services before the Berth controller starts.",
      patches.map(patchCommand),
    ),
  ];
  return [header.join(""), ...documents, ...footer].join("---\n");
}

/** Returns one document of comments, or none. Commands are not wrapped, so that they can be copied. */
function formatCommands(heading: string, commands: readonly string[]): readonly string[] {
  return commands.length === 0 ? [] : [formatComment(heading) + commands.map((command) => `# ${command}\n`).join("")];
}

/** Returns the `kubectl patch` command for one Service, quoted for a POSIX shell. */
export function patchCommand({ metadata, spec }: ServicePatch): string {
  const { namespace, name, annotations } = metadata;
  const body = {
    ...(annotations === undefined ? {} : { metadata: { annotations } }),
    ...(spec === undefined ? {} : { spec }),
  };
  const parts = [
    "kubectl",
    ...(namespace === "" ? [] : ["-n", namespace]),
    "patch",
    "service",
    name,
    "--type=merge",
    "-p",
    asciiJson(body),
  ];
  return parts.map(shellQuote).join(" ");
}

/**
 * Returns JSON with non-ASCII characters escaped. The JSON is printed inside a YAML comment, and some YAML parsers
 * treat characters such as U+2028 as line breaks, which would end that comment.
 */
function asciiJson(body: object): string {
  return JSON.stringify(body).replace(
    /[\u007F-\uFFFF]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

function formatBullet(text: string): string {
  return formatComment(`- ${text}`, "  ");
}

/**
 * Wraps text as a YAML comment. Line breaks in user-supplied text are replaced, because they would end the comment.
 * Control characters are escaped, because terminals act on them and kubectl rejects them, like U+FFFE and U+FFFF.
 */
function formatComment(text: string, indent = ""): string {
  const lines: string[] = [];
  let line = "#";
  const words = text.replace(/[\uFFFE\uFFFF]/g, "\uFFFD").split(/[\s\u0085\u2028\u2029]+/);
  for (const word of words.map(escapeControlCharacters)) {
    if (line.length + word.length >= COMMENT_WIDTH) {
      lines.push(line);
      line = `# ${indent}${word}`;
    } else line += ` ${word}`;
  }
  return `${[...lines, line].join("\n")}\n`;
}
