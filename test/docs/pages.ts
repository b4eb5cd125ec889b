/** Reads the pages of docs/, and checks links to them. */
import { existsSync, readFileSync } from "node:fs";

const ROOT = new URL("../../", import.meta.url);

export function readPage(name: string): string {
  return readFileSync(new URL(`docs/${name}`, ROOT), "utf8");
}

/** A page's code blocks in a language. Throws if it has none. */
export function codeBlocks(name: string, language: string): readonly [string, ...string[]] {
  const [first, ...others] = readPage(name).match(new RegExp(`(?<=^\`\`\`${language}\n)[^\`]+`, "gm")) ?? [];
  if (first === undefined) throw new Error(`docs/${name} has no ${language} block`);
  return [first, ...others];
}

/** The anchors that GitHub generates for the headings. */
function anchorsOf(text: string): readonly string[] {
  return [...text.matchAll(/^#+ (.+)$/gm)].map(([, heading = ""]) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );
}

/** `page` is the path of the linking page in the repository. */
export function isDeadLink(page: string, target: string): boolean {
  const [path = "", anchor] = target.split("#");
  const url = path === "" ? new URL(page, ROOT) : new URL(path, new URL(page, ROOT));
  if (!existsSync(url)) return true;
  return anchor !== undefined && !anchorsOf(readFileSync(url, "utf8")).includes(anchor);
}
