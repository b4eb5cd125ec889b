/** docs/reference.md is what the programs have. */
import { globSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "@jest/globals";
import { buildReference, referencePath } from "../../scripts/deploy/reference.ts";

const root = fileURLToPath(new URL("../../", import.meta.url));
const page = readFileSync(referencePath, "utf8");
const code = globSync("{lib,controller,speaker}/**/*.ts", { cwd: root })
  .map((path) => readFileSync(`${root}${path}`, "utf8"))
  .join("\n");

test("it is what make manifest writes", () => {
  expect(page).toBe(buildReference());
});

test.each([
  ["metric", /"(berth_\w+)"/g],
  ["variable", /\.env\("(\w+)"\)/g],
])("no %s is missing", (_kind, pattern) => {
  const names = [...new Set([...code.matchAll(pattern)].map(([, name = ""]) => name))];
  expect(names.length).toBeGreaterThan(10);
  expect(names.filter((name) => !new RegExp(`\`${name}[\`{]`).test(page))).toEqual([]);
});
