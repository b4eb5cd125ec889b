/** Builds the root file system of the image for one platform. */
import { mkdirSync, rmSync } from "node:fs";
import { installApp, nativeAddonPaths, smokeTestPrograms } from "./app.ts";
import { installBase } from "./base.ts";
import { installCliInImage } from "./cli.ts";
import { prepareCrossBuild } from "./cross.ts";
import { normaliseDirectoryModes } from "./files.ts";
import { installNft } from "./nft.ts";
import type { Platform } from "./platform.ts";

/**
 * Rebuilds the root file system and smoke-tests its programs. Resolves with the directories of the npm packages that it
 * includes.
 * @param version The version that the programs print for --version. Defaults to the one in package.json.
 */
export async function buildRootFs(platform: Platform, version?: string): Promise<readonly string[]> {
  prepareCrossBuild(platform);
  rmSync(platform.rootFs, { recursive: true, force: true });
  mkdirSync(platform.rootFs, { recursive: true });
  // The base is the Node runtime, the shared libraries, the root certificates and the user accounts.
  installBase(platform, nativeAddonPaths(platform));
  installNft(platform);
  // The app is the bundled controller and speaker programs, with their licences.
  const packages = await installApp(platform, version);
  const pluginPackages = await installCliInImage(platform.rootFs, version);
  normaliseDirectoryModes(platform.rootFs);
  smokeTestPrograms(platform);
  return [...new Set([...packages, ...pluginPackages])];
}
