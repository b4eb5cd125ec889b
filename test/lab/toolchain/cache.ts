import { existsSync } from "node:fs";
import { mkdir, mkdtemp, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";

/**
 * Creates a directory of the cache unless it exists, and returns it. It appears only once `fill` has succeeded, so
 * neither an interrupted nor a concurrent run sees it incomplete. `fill` also gets a directory for temporary files.
 */
export async function cachedDirectory(
  directory: string,
  fill: (content: string, scratch: string) => Promise<void>,
): Promise<string> {
  if (existsSync(directory)) return directory;
  await mkdir(dirname(directory), { recursive: true });
  const scratch = await mkdtemp(`${directory}.partial-`);
  try {
    const content = join(scratch, "content");
    await mkdir(content);
    await fill(content, scratch);
    await rename(content, directory).catch((thrown: unknown) => {
      // Another process may have finished first.
      if (!existsSync(directory)) throw thrown;
    });
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
  return directory;
}
