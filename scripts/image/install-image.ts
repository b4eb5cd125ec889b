/** Builds the image for `make install`. Unlike that of `make image`, it never lacks nft, and its digest is its tag. */
import { BerthError } from "../../lib/runtime/errors.ts";
import { nativeAddonPaths } from "./app.ts";
import { writeArchive } from "./archive.ts";
import { buildInContainer, engines, probeEngine } from "./container.ts";
import { prepareCrossBuild } from "./cross.ts";
import { installArchivePath, localRepository, packageVersion } from "./names.ts";
import { fetchNft } from "./nft.ts";
import { type Platform, parsePlatforms } from "./platform.ts";
import { buildRootFs } from "./root-fs.ts";
import { preparePlatforms, run } from "./tools.ts";

const tagOf = (digest: string): string => `build-${digest.replace("sha256:", "").slice(0, 12)}`;

/**
 * Writes `installArchivePath`, in a container if necessary, and returns the image's tag. Throws "os" with the remedies
 * if neither this machine nor a container engine can build it.
 */
export async function buildInstallImage(platformList: string): Promise<string> {
  const platforms = prepareCompleteBuild(platformList);
  if (typeof platforms === "string") buildWithAnyEngine(platformList, platforms);
  else await writeInstallArchive(platforms);
  // BSD tar has these options too.
  return tagOf(JSON.parse(run(["tar", "-xOf", installArchivePath, "index.json"])).manifests[0].digest);
}

/** Fetches all parts of the image. Returns the platforms, or the reason why this machine cannot build it. */
export function prepareCompleteBuild(platformList: string): readonly Platform[] | string {
  if (process.platform !== "linux") return "this machine does not run Linux";
  try {
    // This comes first, so that no cross compiler is installed for an architecture that apt has no packages for.
    for (const platform of parsePlatforms(platformList) ?? []) fetchNft(platform);
    const platforms = preparePlatforms(platformList);
    if (typeof platforms === "string") return platforms;
    for (const platform of platforms) {
      prepareCrossBuild(platform);
      // Throws if npm had no compiler.
      nativeAddonPaths(platform);
    }
    return platforms;
  } catch (thrown) {
    return BerthError.from(thrown).message;
  }
}

export async function writeInstallArchive(platforms: readonly Platform[]): Promise<void> {
  for (const platform of platforms) await buildRootFs(platform);
  const name = (digest: string): string => `${localRepository}:${tagOf(digest)}`;
  writeArchive(platforms, { name, version: packageVersion, createdAt: new Date(0), path: installArchivePath });
}

function buildWithAnyEngine(platformList: string, reason: string): void {
  const lines = [
    `cannot build the image for ${platformList}, so nothing was changed.`,
    `  without a container: ${reason}`,
  ];
  for (const engine of engines) {
    try {
      const flags = probeEngine(engine);
      console.log(`Building with ${engine}, because the image cannot be built without a container: ${reason}`);
      buildInContainer(engine, flags, platformList);
      return;
    } catch (thrown) {
      lines.push(`  ${engine}: ${BerthError.from(thrown).message}`);
    }
  }
  lines.push(
    "Install or start Docker, Podman or Buildah, or name an existing image with INSTALL_IMAGE=registry/name:tag",
  );
  throw new BerthError("os", lines.join("\n"));
}
