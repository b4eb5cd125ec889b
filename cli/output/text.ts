/** Texts for a terminal: what somebody wrote into an annotation must not steer it. */

/** Control characters, in ASCII and after it, shown as what they are. */
export function escapeControlCharacters(text: string): string {
  return text.replaceAll(/\p{Cc}/gu, (character) => `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

/** Columns as wide as their widest cell, two blanks apart; nothing for no rows. */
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

/** Ten blocks: one for anything in use, ten for nothing left. */
export function formatUsageBar(share: number): string {
  const filled = share === 0 ? 0 : share === 1 ? 10 : Math.min(9, Math.max(1, Math.round(share * 10)));
  return "█".repeat(filled) + "░".repeat(10 - filled);
}
