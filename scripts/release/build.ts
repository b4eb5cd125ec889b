/**
 * Builds all release artefacts into one directory. The same commit gives the same bytes, given the same C library and
 * compiler versions.
 */
import { createHash } from "node:crypto";
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { buildManifest, buildRecommendedManifest, buildReleaseManifest } from "../deploy/manifest.ts";
import { writeArchive } from "../image/archive.ts";
import { buildCli } from "../image/cli.ts";
import { listLibraryPackages } from "../image/cross.ts";
import { root } from "../image/names.ts";
import { listNftPackages } from "../image/nft.ts";
import type { Platform } from "../image/platform.ts";
import { buildRootFs } from "../image/root-fs.ts";
import { run } from "../image/tools.ts";
import { buildPackage } from "../package/build.ts";
import { packChart } from "./chart.ts";
import { packKrewPlugin } from "./krew.ts";
import type { ReleaseOptions } from "./options.ts";
import { buildSbom, type ImageContents } from "./sbom.ts";

const workDirectory = join(root, "build/release");

/** @param directory The output directory. Any existing contents are removed. */
export async function buildRelease(
  release: ReleaseOptions,
  platforms: readonly Platform[],
  createdAt: Date,
  directory: string,
): Promise<void> {
  const { version, image } = release;
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  const contents: ImageContents[] = [];
  for (const platform of platforms) {
    const packages = await buildRootFs(platform, version);
    const libraries = listLibraryPackages(platform) + listNftPackages(platform);
    contents.push({ architecture: platform.architecture, packages, libraries });
  }
  const name = `${image}:${version}`;
  const path = join(directory, `berth-image-${version}.tar`);
  const { digest } = writeArchive(platforms, { name, version, createdAt, path });
  const write = (file: string, text: string): void => writeFileSync(join(directory, file), text);
  const manifests = { berth: buildManifest(), "berth-recommended": buildRecommendedManifest() };
  for (const [stem, manifest] of Object.entries(manifests)) {
    write(`${stem}.yaml`, buildReleaseManifest(version, name, manifest));
    // The same manifest with the image pinned by digest, for users who push the image to a registry.
    write(`${stem}-registry.yaml`, buildReleaseManifest(version, `${image}@${digest}`, manifest));
  }
  const billOfMaterials = buildSbom(release, { digest, createdAt }, contents, readFileSync("/etc/os-release", "utf8"));
  write(`berth-${version}.cdx.json`, `${JSON.stringify(billOfMaterials, null, 2)}\n`);
  await packNpmPackage(release, platforms, directory);
  const plugin = join(directory, "kubectl-berth");
  await buildCli(plugin, version);
  packKrewPlugin(plugin, join(workDirectory, "krew"), directory, release);
  const chart = join(root, "charts/berth");
  if (existsSync(chart))
    packChart(chart, join(workDirectory, "chart"), join(directory, `berth-${version}.tgz`), release);
  write("SHA256SUMS", checksums(directory));
}

/**
 * Packs Berth's programs as one npm package for all platforms, with the release's version. A plain `npm pack` covers
 * only this machine's platform.
 */
async function packNpmPackage(
  { version }: ReleaseOptions,
  platforms: readonly Platform[],
  directory: string,
): Promise<void> {
  const packageDirectory = join(workDirectory, "package");
  await buildPackage(join(packageDirectory, "build/package"), platforms, version);
  const { scripts, devDependencies, ...fields } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  writeFileSync(join(packageDirectory, "package.json"), `${JSON.stringify({ ...fields, version }, null, 2)}\n`);
  for (const file of ["LICENSE", "README.md"]) copyFileSync(join(root, file), join(packageDirectory, file));
  run(["npm", "pack", "--ignore-scripts", "--pack-destination", directory], { cwd: packageDirectory });
  // Rename it, because the Helm chart's archive has the same name.
  renameSync(join(directory, `berth-${version}.tgz`), join(directory, `berth-npm-${version}.tgz`));
}

/** Returns the checksums in the format of sha256sum(1). */
function checksums(directory: string): string {
  return readdirSync(directory)
    .sort()
    .map(
      (file) =>
        `${createHash("sha256")
          .update(readFileSync(join(directory, file)))
          .digest("hex")}  ${file}\n`,
    )
    .join("");
}
