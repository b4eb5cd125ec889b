/**
 * `make image`: for each platform the root tree of its image, then one archive of them. No Docker daemon and no registry of images, since
 * tests and demo run on machines that have neither; for this machine's own platform, which is built if none is named, also no network.
 *
 * The image stands on every node, with NET_RAW: it has what runs and nothing else, no shell, no npm, no compiler.
 */
import { relative } from "node:path";
import { writeArchive } from "./image/archive.ts";
import { archivePath, imageName, packageVersion, root } from "./image/names.ts";
import { preparePlatforms } from "./image/tools.ts";
import { buildRootFs } from "./image/tree.ts";

const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`;

async function main(platformList: string): Promise<void> {
  const platforms = preparePlatforms(platformList);
  if (typeof platforms === "string") {
    console.error(platforms);
    process.exitCode = 1;
    return;
  }
  for (const platform of platforms) await buildRootFs(platform);
  const archive = writeArchive(platforms, {
    name: imageName,
    version: packageVersion,
    // No clock: equal sources give an equal digest.
    createdAt: new Date(0),
    path: archivePath,
  });
  console.log(`${imageName} ${archive.digest}`);
  for (const { name, sizePacked, sizeUnpacked } of archive.images) {
    console.log(`${name}: ${megabytes(sizePacked)} compressed, ${megabytes(sizeUnpacked)} unpacked`);
  }
  console.log(`${relative(root, archivePath)}: ${megabytes(archive.sizePacked)}`);
}

await main(process.argv.slice(2).join(","));
