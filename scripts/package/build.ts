/**
 * Builds the generated part of the npm package: the bundled programs for each platform, and the launchers that start
 * them.
 */
import { chmodSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { transformSync } from "esbuild";
import { installApp } from "../image/app.ts";
import { buildCli } from "../image/cli.ts";
import { installText } from "../image/files.ts";
import type { Platform } from "../image/platform.ts";

const launcherPath = fileURLToPath(new URL("./launcher.ts", import.meta.url));

/** The programs that have a `berth-NAME` command under "bin" in package.json. */
const programs = ["controller", "speaker"] as const;

/** Replaces any existing contents of the directory. */
export async function buildPackage(directory: string, platforms: readonly Platform[], version?: string): Promise<void> {
  rmSync(directory, { recursive: true, force: true });
  for (const platform of platforms) {
    await installApp({ ...platform, rootFs: join(directory, `linux-${platform.nodeArch}`) }, version);
  }
  for (const program of programs) writeLauncher(directory, program);
  await buildCli(join(directory, "kubectl-berth.cjs"), version);
}

/** Writes the file that npm links as `berth-controller` or `berth-speaker`. */
export function writeLauncher(directory: string, program: (typeof programs)[number]): void {
  const define = { PROGRAM: JSON.stringify(program), NODE_BUILT_WITH: JSON.stringify(process.versions.node) };
  const source = readFileSync(launcherPath, "utf8");
  // The old target lets the launcher run on an outdated Node, where it reports that Node is older than NODE_BUILT_WITH.
  const { code } = transformSync(source, { loader: "ts", format: "cjs", target: "node12", define });
  const path = join(directory, `berth-${program}.cjs`);
  installText(`#!/usr/bin/env node\n${code}`, path);
  chmodSync(path, 0o755);
}
