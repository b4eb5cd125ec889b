/** Checks that the files and headings that the documentation refers to exist. */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { expect, test } from "@jest/globals";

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

/** The anchors that GitHub generates for the headings. */
function anchorsOf(text: string): readonly string[] {
  return [...text.matchAll(/^#+ (.+)$/gm)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

function isDead(page: string, target: string): boolean {
  const [path = "", anchor] = target.split("#");
  const url = path === "" ? new URL(page, ROOT) : new URL(path, new URL(page, ROOT));
  if (!existsSync(url)) return true;
  return anchor !== undefined && !anchorsOf(readFileSync(url, "utf8")).includes(anchor);
}

test.each(pages)("%s", (page) => {
  const text = readFileSync(new URL(page, ROOT), "utf8");
  const targets = [...text.matchAll(/\]\(([^)\s]+)\)/g)].map(([, target = ""]) => target);
  expect(targets.filter((target) => !target.startsWith("https:") && isDead(page, target))).toEqual([]);
  const files = [...text.matchAll(/`((?:examples|deploy|lib|controller|speaker|cli|scripts|test)\/[^`\s]+)`/g)].map(
    ([, path = ""]) => path,
  );
  expect(files.filter((path) => !existsSync(new URL(path, ROOT)))).toEqual([]);
});
