/** Checks that docs/reference.md matches the programs. */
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
  expect(names.filter((name) => !new RegExp(`\`${name}[\`{=]`).test(page))).toEqual([]);
});

test("every annotation that it lists exists", () => {
  const names = [...page.matchAll(/^\| `(berth\.dev\/[\w-]+)`/gm)].map(([, name = ""]) => name);
  expect(names.length).toBeGreaterThan(5);
  expect(names.filter((name) => !code.includes(`"${name}"`))).toEqual([]);
});

test.each(["bgp.routes[].communities", "bfd.intervalMs", "l2.nodeSelector"])("it has the nested field %s", (field) => {
  expect(page).toContain(`| \`${field}\` |`);
});
