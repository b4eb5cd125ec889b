/** Builds `kubectl berth` as a single executable file that needs only Node. */
import { chmodSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { cliOptions } from "./bundle.ts";

/** @param interpreter The Node command for the shebang line. Defaults to the first `node` in the PATH. */
export async function buildCli(path: string, version?: string, interpreter?: string): Promise<void> {
  await build(cliOptions(path, version, interpreter));
  chmodSync(path, 0o755);
}

/**
 * Installs the CLI into the image's PATH, for users who do not have Node. The image has no env(1), so the shebang uses
 * an absolute path. The CLI shares the controller pod's memory, so it runs with --optimize-for-size, which needs 122
 * MiB for 5,000 Services instead of 182 MiB.
 */
export function installCliInImage(tree: string, version?: string): Promise<void> {
  return buildCli(join(tree, "usr/local/bin/kubectl-berth"), version, "/usr/local/bin/node --optimize-for-size");
}
