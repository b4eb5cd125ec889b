/** `make release VERSION=… IMAGE=…`: builds the release artefacts in dist/. */
import { spawnSync } from "node:child_process";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { runMain } from "../test/lab/host/main.ts";
import { root } from "./image/names.ts";
import { platformNames } from "./image/platform.ts";
import { preparePlatforms } from "./image/tools.ts";
import { buildRelease } from "./release/build.ts";
import { parseReleaseOptions } from "./release/options.ts";

/**
 * Returns SOURCE_DATE_EPOCH or else the commit time, so that the build is reproducible. Returns an error message if
 * there is no valid time.
 */
function readBuildTime(): Date | string {
  const args = ["log", "-1", "--format=%ct"];
  const seconds = process.env["SOURCE_DATE_EPOCH"] || spawnSync("git", args, { cwd: root, encoding: "utf8" }).stdout;
  if (/^\d{1,11}\s*$/.test(seconds ?? "")) return new Date(Number(seconds) * 1000);
  return `SOURCE_DATE_EPOCH="${process.env["SOURCE_DATE_EPOCH"] ?? ""}" is invalid: must be a time in seconds since 1970. It is required when git cannot provide the commit time.`;
}

function reportError(problem: string): void {
  console.error(problem);
  process.exitCode = 1;
}

async function main(version = "", image = "", platformList = "", downloadUrl = ""): Promise<void> {
  const release = parseReleaseOptions(version, image, downloadUrl);
  if (typeof release === "string") return reportError(release);
  const time = readBuildTime();
  if (typeof time === "string") return reportError(time);
  const platforms = preparePlatforms(platformList || platformNames.join(","));
  if (typeof platforms === "string") return reportError(platforms);
  const directory = join(root, "dist");
  await buildRelease(release, platforms, time, directory);
  for (const file of readdirSync(directory).sort()) {
    console.log(`dist/${file}: ${Math.ceil(statSync(join(directory, file)).size / 1000)} kB`);
  }
}

await runMain(() => main(...process.argv.slice(2)));
