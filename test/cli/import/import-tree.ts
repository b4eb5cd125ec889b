/** Runs an import on files in a temporary directory. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { importFrom, type Product } from "../../../cli/import/import.ts";
import { formatNote } from "../../../cli/import/input/report.ts";
import { readFiles } from "../../../cli/import/read.ts";

/** Writes the files into a new directory, which the messages call ".", and imports `paths` from it. */
export async function importTree(
  files: Readonly<Record<string, string | object>>,
  paths = ["app"],
  isRecursive = false,
  product: Product = "metallb",
) {
  const root = mkdtempSync(join(tmpdir(), "berth-kustomize-"));
  try {
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(root, name)), { recursive: true });
      writeFileSync(join(root, name), typeof content === "string" ? content : JSON.stringify(content));
    }
    const sources = await readFiles(
      paths.map((path) => join(root, path)),
      isRecursive,
    );
    const { objects, notes, problems } = importFrom(product, sources);
    return {
      names: objects.map(({ metadata }) => metadata.name),
      notes: notes.map((note) => formatNote(note).replaceAll(root, ".")),
      problems: problems.map(({ text }) => text.replaceAll(root, ".")),
    };
  } finally {
    rmSync(root, { recursive: true });
  }
}
