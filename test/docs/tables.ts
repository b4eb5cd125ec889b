/** Reads the pages of docs/ and the rows of their tables. */
import { readFileSync } from "node:fs";

const ROOT = new URL("../../", import.meta.url);

export interface Row {
  /** The heading above the table. */
  readonly section: string;
  readonly cells: readonly string[];
}

export function readPage(name: string): string {
  return readFileSync(new URL(`docs/${name}`, ROOT), "utf8");
}

/** Returns the rows, without the header row, of the tables that have this number of columns. */
export function rowsOf(page: string, columns: number): readonly Row[] {
  let section = "";
  const lines = page.split("\n");
  return lines.flatMap((line, index) => {
    if (line.startsWith("## ")) section = line.slice(3);
    const cells = cellsOf(line);
    if (cells.length !== columns || isRuler(line) || isRuler(lines[index + 1] ?? "")) return [];
    return [{ section, cells }];
  });
}

function cellsOf(line: string): readonly string[] {
  return line
    .split("|")
    .slice(1, -1)
    .map((cell) => cell.trim());
}

function isRuler(line: string): boolean {
  const cells = cellsOf(line);
  return cells.length > 0 && cells.every((cell) => /^:?-+:?$/.test(cell));
}
