/** Builds `kubectl berth` as a single executable file that needs only Node. */
import { chmodSync } from "node:fs";
import { join } from "node:path";
import { build, type Metafile } from "esbuild";
import { installLicences } from "./app.ts";
import { cliOptions } from "./bundle.ts";

/** @param interpreter The Node command for the shebang line. Defaults to the first `node` in the PATH. */
export async function buildCli(path: string, version?: string, interpreter?: string): Promise<Metafile> {
  const { metafile } = await build({ ...cliOptions(path, version, interpreter), metafile: true });
  chmodSync(path, 0o755);
  return metafile;
}

/**
 * Installs the CLI into the image's PATH, for users who do not have Node. The image has no env(1), so the shebang uses
 * an absolute path. When run in the controller's pod, the CLI counts towards that pod's memory limit. It therefore uses
 * --optimize-for-size, which cuts its memory for 5,000 Services from 182 MiB to 122 MiB. Resolves with the directories
 * of the npm packages that it includes.
 */
export async function installCliInImage(rootFs: string, version?: string): Promise<readonly string[]> {
  const path = join(rootFs, "usr/local/bin/kubectl-berth");
  return installLicences(await buildCli(path, version, "/usr/local/bin/node --optimize-for-size"), rootFs);
}
