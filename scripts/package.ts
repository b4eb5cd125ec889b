/**
 * Builds the contents of the npm package in build/package. npm runs this as "prepare": after `npm ci`, before `npm
 * pack`, and for an install from git. Installing the packed package therefore compiles and fetches nothing.
 *
 * The controller and the speaker run only on Linux. On other systems, or without a compiler, this builds just the
 * plugin.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { root } from "./image/names.ts";
import { parsePlatforms, platformNames } from "./image/platform.ts";
import { buildPackage } from "./package/build.ts";

const hasAddon = existsSync(join(root, "node_modules/raw-socket/build/Release/raw.node"));
/** An empty platform list selects this machine's platform. */
const platforms = process.platform === "linux" && hasAddon ? parsePlatforms("") : [];
if (platforms === undefined) {
  console.error(`Unsupported platform "${process.platform}/${process.arch}". Supported: ${platformNames.join(", ")}`);
  process.exitCode = 1;
} else {
  await buildPackage(join(root, "build/package"), platforms);
}
