/**
 * `make image`: builds the root file system for each platform, then one archive that contains them all. It needs no
 * Docker daemon or image registry, because the tests and the demo run on machines that have neither.
 *
 * The image runs on every node with NET_RAW, so it contains only what it needs: no shell, npm or compiler.
 */
import { relative } from "node:path";
import { runMain } from "../test/lab/host/main.ts";
import { writeArchive } from "./image/archive.ts";
import { archivePath, imageName, packageVersion, root } from "./image/names.ts";
import { buildRootFs } from "./image/root-fs.ts";
import { preparePlatforms } from "./image/tools.ts";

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
    // A fixed timestamp, so that the same sources give the same digest.
    createdAt: new Date(0),
    path: archivePath,
  });
  console.log(`${imageName} ${archive.digest}`);
  for (const { name, sizePacked, sizeUnpacked } of archive.images) {
    console.log(`${name}: ${megabytes(sizePacked)} compressed, ${megabytes(sizeUnpacked)} unpacked`);
  }
  console.log(`${relative(root, archivePath)}: ${megabytes(archive.sizePacked)}`);
}

await runMain(() => main(process.argv.slice(2).join(",")));
