/** Checks the repository against its coding rules (CONTRIBUTING.md). rules.test.ts tests the rules themselves. */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "@jest/globals";
import { importCycles } from "./cycles.ts";
import { directions } from "./policy.ts";
import {
  deadFiles,
  describeViolation,
  importDirections,
  packageOwners,
  protocolBoundaries,
  purity,
  registryNames,
  type Violation,
} from "./rules.ts";
import { readSource } from "./source.ts";

const root = join(import.meta.dirname, "../..");

/** Tracked and untracked files, except those that git ignores. */
const paths = execFileSync("git", ["ls-files", "--cached", "--others", "--exclude-standard", "-z"], { cwd: root })
  .toString()
  .split("\0")
  .filter((path) => path !== "" && existsSync(join(root, path)))
  .sort();
const textOf = (path: string): string => readFileSync(join(root, path), "utf8");

const sources = paths
  .filter((path) => /\.(ts|mjs)$/.test(path) && (path.split("/")[0] ?? "") in directions)
  .map((path) => readSource(path, textOf(path)));

/** Fails with the full list of violations, so that one run is enough to fix them all. */
function expectNone(violations: readonly Violation[]): void {
  expect(violations.map(describeViolation).join("\n\n")).toBe("");
}

describe("house rules", () => {
  test("finds source files to check", () => {
    expect(sources.length).toBeGreaterThan(50);
  });

  test("imports follow the allowed directions", () => {
    expectNone(sources.flatMap(importDirections));
  });

  test("only speaker/main.ts imports a protocol's folder", () => {
    expectNone(sources.flatMap(protocolBoundaries));
  });

  test("there are no import cycles", () => {
    expectNone(importCycles(sources));
  });

  test("packages are imported only by the files allowed to", () => {
    expectNone(sources.flatMap(packageOwners));
  });

  test("every shipped file that is not a shell is pure", () => {
    expectNone(sources.flatMap(purity));
  });

  test("no file is unused", () => {
    expectNone(deadFiles(sources));
  });

  test("no file hard-codes a package registry", () => {
    const isText = (path: string): boolean => !/\.(png|pcap|gz|bin)$/.test(path);
    expectNone(paths.filter(isText).flatMap((path) => registryNames(path, textOf(path))));
  });
});
