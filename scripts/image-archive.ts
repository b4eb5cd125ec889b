/** The Dockerfile's build step for `make install`: writes one archive for all the given platforms. */
import { prepareCompleteBuild, writeInstallArchive } from "./image/install-image.ts";

const platforms = prepareCompleteBuild(process.argv[2] ?? "");
if (typeof platforms === "string") {
  console.error(platforms);
  process.exitCode = 1;
} else {
  await writeInstallArchive(platforms);
}
