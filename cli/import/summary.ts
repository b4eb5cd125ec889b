/** Formats the outcome of an import for standard error, which stays visible when the IPPools go to a file or a pipe. */
import { escapeControlCharacters, formatCount } from "../output/text.ts";
import type { ImportResult } from "./import.ts";
import { formatNote } from "./input/report.ts";

const MAX_LINES_PER_KIND = 50;

/**
 * A failed import lists only its errors, because its warnings describe an incomplete result.
 * @param isOutputVisible the output went to a terminal, where its comments already show the warnings
 */
export function formatImportSummary(
  { objects, notes, problems, unchecked }: ImportResult,
  isOutputVisible = false,
): string {
  const countKind = (kind: string) => objects.filter((object) => object.kind === kind).length;
  const [peerCount, patchCount] = [countKind("BGPPeer"), countKind("Service")];
  const converted =
    formatCount(countKind("IPPool"), "pool") + (peerCount === 0 ? "" : ` and ${formatCount(peerCount, "BGP peer")}`);
  const patches = `Before Berth's controller starts, run the ${formatCount(patchCount, "kubectl patch command")} in the comments at the end of the output.`;
  const warnings = notes.length === 0 ? "" : ` with ${formatCount(notes.length, "warning")}`;
  const lines =
    problems.length > 0
      ? [
          ...list(
            "error",
            problems.map(({ text }) => text),
          ),
          `Import failed with ${formatCount(problems.length, "error")}. The output contains only comments.`,
        ]
      : [
          ...list("warning", isOutputVisible ? [] : notes.map(formatNote)),
          `Converted ${converted}${warnings}. The cluster was not changed.`,
          ...(unchecked.length === 0
            ? []
            : [`To also check ${unchecked.join(" and ")}, run the import without files, which reads the cluster.`]),
          ...(patchCount === 0 ? [] : [patches]),
        ];
  return lines.map(escapeControlCharacters).join("\n");
}

function list(label: string, texts: readonly string[]): readonly string[] {
  const lines = texts.slice(0, MAX_LINES_PER_KIND).map((text) => `${label}: ${text}`);
  const rest = texts.length - lines.length;
  return rest === 0 ? lines : [...lines, `See the comments in the output for ${formatCount(rest, `more ${label}`)}.`];
}
