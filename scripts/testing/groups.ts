/**
 * Combines the unit tests into a few files. Jest sets up an environment and reloads Berth's modules for every test
 * file, which took longer than most tests, so a full run uses a few generated group files that load the test files. A
 * single test file is still run directly.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/**
 * Distributes the files round-robin. Files that are adjacent in the list often take a similar time, so this spreads the
 * slow ones over the groups.
 */
export function distributeRoundRobin(files: readonly string[], groupCount: number): readonly (readonly string[])[] {
  const groups = Array.from({ length: groupCount }, (_, group) =>
    files.filter((_file, index) => index % groupCount === group),
  );
  return groups.filter((group) => group.length > 0);
}

/**
 * Each file gets its own describe block, or its top-level hooks would run around every test of the group. Such a block
 * cannot wait, so it loads the file with require(), which rejects top-level await.
 */
function groupSource(files: readonly string[]): string {
  return `import { createRequire } from "node:module";
import { describe } from "@jest/globals";

const require = createRequire(import.meta.url);
for (const file of ${JSON.stringify(files)}) describe(file, () => void require("../../../" + file));
`;
}

/** Writes one file per group into build/test/unit, and returns their paths. */
export function writeGroups(root: string, files: readonly string[], groupCount: number): readonly string[] {
  const directory = "build/test/unit";
  rmSync(join(root, directory), { recursive: true, force: true });
  mkdirSync(join(root, directory), { recursive: true });
  return distributeRoundRobin(files, groupCount).map((group, index) => {
    const name = `${directory}/group-${index + 1}.test.ts`;
    writeFileSync(join(root, name), groupSource(group));
    return name;
  });
}
