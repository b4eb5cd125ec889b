/**
 * Helpers for terminal output. Text from the cluster, such as an annotation, must not be able to inject escape
 * sequences.
 */
import { joinWithLimit } from "../../lib/model/text.ts";

/** Replaces C0 and C1 control characters with visible `\xNN` escapes. */
export function escapeControlCharacters(text: string): string {
  return text.replaceAll(/\p{Cc}/gu, (character) => `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

/** Quotes a word for a command that the user will paste into a POSIX shell, unless it needs no quotes. */
export function shellQuote(word: string): string {
  return /^[\w.=/-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/** Pads each column to its widest cell, with two spaces between columns. Returns no lines if there are no rows. */
export function formatTable(headers: readonly string[], rows: readonly (readonly string[])[]): readonly string[] {
  if (rows.length === 0) return [];
  const all = [headers, ...rows.map((row) => row.map(escapeControlCharacters))];
  const widths = headers.map((_, column) => Math.max(...all.map((row) => (row[column] ?? "").length)));
  return all.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join("  ")
      .trimEnd(),
  );
}

/** Draws a bar of ten blocks. Any usage fills at least one block, and only 100% fills all ten. */
export function formatUsageBar(usedFraction: number): string {
  const filled =
    usedFraction === 0 ? 0 : usedFraction === 1 ? 10 : Math.min(9, Math.max(1, Math.round(usedFraction * 10)));
  return "█".repeat(filled) + "░".repeat(10 - filled);
}

/** In a cluster with more nodes, the nodes that have the same state share a line. */
export const MAX_NODES_LISTED = 50;

/** Joins the first eight items, and counts the rest. */
export function formatList(items: readonly string[]): string {
  return joinWithLimit(items, 8);
}

/** Returns, for example, "1 pool" or "2 pools". */
export function formatCount(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}
