/**
 * Unit tests in a few files. Jest starts itself and loads the program anew for each file, which took longer than most tests; so a
 * run of all of them imports them into a few. One test file alone is run as it is.
 */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";

/** The files dealt out one after the other, so that neighbours, which often take equally long, part. Pure. */
export function distributeRoundRobin(files: readonly string[], groupCount: number): readonly (readonly string[])[] {
  const groups = Array.from({ length: groupCount }, (_, group) =>
    files.filter((_file, index) => index % groupCount === group),
  );
  return groups.filter((group) => group.length > 0);
}

/** Writes a file for each group of the test files, into a directory of its own; their names. */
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
