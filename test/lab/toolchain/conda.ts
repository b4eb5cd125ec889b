/** Prebuilt programs from conda-forge, on machines that have micromamba on the PATH. */
import { existsSync } from "node:fs";
import { copyFile } from "node:fs/promises";
import { homedir } from "node:os";
import { join } from "node:path";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { findProgram, runOrThrow } from "../host/run.ts";
import { cacheDir } from "../paths.ts";
import { cachedDirectory } from "./cache.ts";
import type { LogProgress } from "./toolchain.ts";

/** Where the cache keeps the programs of these packages. */
export function condaDirectory(packages: readonly string[]): string {
  return join(cacheDir(), `conda-${packages.join("-").replace(/[^\w.]+/g, "-")}`);
}

/**
 * Copies programs out of conda-forge's packages into the cache, and returns their directory. Suits Go programs, which
 * need nothing else from their packages. BerthError "os" when micromamba or a package is unavailable.
 * @param packages match specifications, such as `traefik=3.7`
 */
export function condaPrograms(
  packages: readonly string[],
  programs: readonly string[],
  log: LogProgress,
): Promise<string> {
  return cachedDirectory(condaDirectory(packages), async (content, scratch) => {
    if (findProgram("micromamba") === undefined) throw new BerthError("os", "micromamba is not on the PATH");
    log(`downloading from conda-forge: ${packages.join(" ")}`);
    const prefix = join(scratch, "environment");
    // micromamba registers every environment in the home directory, so it gets its own. The user's mirrors still apply.
    for (const name of [".condarc", ".mambarc"])
      if (existsSync(join(homedir(), name))) await copyFile(join(homedir(), name), join(scratch, name));
    const home = { HOME: scratch, XDG_CACHE_HOME: scratch, MAMBA_ROOT_PREFIX: join(scratch, "root") };
    const create = ["micromamba", "create", "--yes", "--prefix", prefix];
    await runOrThrow([...create, "--override-channels", "--channel", "conda-forge", ...packages], {
      env: { ...process.env, ...home },
      timeoutMs: 900_000,
    });
    for (const name of programs) await copyFile(join(prefix, "bin", name), join(content, name));
  });
}
