/** Reads the pages of docs/, and checks links to them. */
import { existsSync, readFileSync } from "node:fs";

const ROOT = new URL("../../", import.meta.url);

export function readPage(name: string): string {
  return readFileSync(new URL(`docs/${name}`, ROOT), "utf8");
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
