/**
 * The Dockerfile's build step: writes the image's root file system for one platform to build/image/root. Unlike `make
 * image`, it uses that directory for a cross build too, and writes no archive.
 */
import { prepareCompleteBuild } from "./image/install-image.ts";
import { nativeRootFs } from "./image/names.ts";
import { buildRootFs } from "./image/root-fs.ts";

const platforms = prepareCompleteBuild(process.argv[2] ?? "");
if (typeof platforms === "string") {
  console.error(platforms);
  process.exitCode = 1;
} else {
  for (const platform of platforms) await buildRootFs({ ...platform, rootFs: nativeRootFs });
}
