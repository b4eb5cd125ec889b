/** Checks that the files and headings that the documentation refers to exist. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { expect, test } from "@jest/globals";
import { isDeadLink } from "./pages.ts";

const ROOT = new URL("../../", import.meta.url);
const names = readdirSync(new URL("docs/", ROOT)).filter((name) => name.endsWith(".md"));
const pages = [
  "README.md",
  "CHANGELOG.md",
  "CONTRIBUTING.md",
  "SECURITY.md",
  "charts/berth/README.md",
  ...names.map((name) => `docs/${name}`),
];

test.each(pages)("%s", (page) => {
  const text = readFileSync(new URL(page, ROOT), "utf8");
  const targets = [...text.matchAll(/\]\(([^)\s]+)\)/g)].map(([, target = ""]) => target);
  expect(targets.filter((target) => !target.startsWith("https:") && isDeadLink(page, target))).toEqual([]);
  const files = [...text.matchAll(/`((?:examples|deploy|lib|controller|speaker|cli|scripts|test)\/[^`\s]+)`/g)].map(
    ([, path = ""]) => path,
  );
  expect(files.filter((path) => !existsSync(new URL(path, ROOT)))).toEqual([]);
});
