/** `kubectl berth` as one executable file, which needs nothing beside it but Node. */
import { chmodSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { cliOptions } from "./bundle.ts";

/** @param interpreter the Node that starts it; the first one in the PATH if it is not given */
export async function buildCli(path: string, version?: string, interpreter?: string): Promise<void> {
  await build(cliOptions(path, version, interpreter));
  chmodSync(path, 0o755);
}

/**
 * Lays it into the PATH of an image, for who has no Node. There is no env(1) there; and the memory of the pod is the controller's too: so it takes
 * 122 MiB to look at 5,000 Services instead of 182.
 */
export function installCliInImage(tree: string, version?: string): Promise<void> {
  return buildCli(join(tree, "usr/local/bin/kubectl-berth"), version, "/usr/local/bin/node --optimize-for-size");
}
