/**
 * Combines the unit tests into a few files. Jest sets up an environment and reloads Berth's modules for every test
 * file, which took longer than most tests, so a full run uses a few generated group files that import the test files. A
 * single test file is still run directly.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";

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

/** Writes one file per group into build/test/unit, and returns their paths. */
export function writeGroups(root: string, files: readonly string[], groupCount: number): readonly string[] {
  const directory = "build/test/unit";
  rmSync(join(root, directory), { recursive: true, force: true });
  mkdirSync(join(root, directory), { recursive: true });
  return distributeRoundRobin(files, groupCount).map((group, index) => {
    const name = `${directory}/group-${index + 1}.test.ts`;
    const imports = group.map((file) => `import ${JSON.stringify(relative(directory, file))};\n`);
    writeFileSync(join(root, name), imports.join(""));
    return name;
  });
}
