/** Builds released versions of Berth from this repository's history, to test updates from them. */
import { existsSync } from "node:fs";
import { mkdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { root } from "../../../scripts/image/names.ts";
import { runOrThrow } from "../host/run.ts";
import { cacheDir } from "../paths.ts";

/** The released commits, oldest first. */
export const RELEASED_COMMITS = ["2b0f25c", "462cd09", "9f796b75", "4931c780", "4a6b0c8f"] as const;

export interface Release {
  readonly archivePath: string;
  /** The recommended manifest, if the release has one. */
  readonly manifestPath: string;
}

/** Extracts the Helm chart of a commit into `directory`, and returns the chart's path. */
export async function releasedChart(commit: string, directory: string): Promise<string> {
  const archive = join(directory, "chart.tar");
  await runOrThrow(["git", "-C", root, "archive", "-o", archive, commit, "charts/berth"]);
  await runOrThrow(["tar", "-x", "-f", archive, "-C", directory]);
  return join(directory, "charts/berth");
}

/** Most of this time goes into installing the packages in the commit's lock file. */
const BUILD_MS = 900_000;
const RECOMMENDED_MANIFEST = "deploy/recommended/berth.yaml";

/**
 * Returns the image and manifest of a commit, cached across labs and clones. The image is tagged with the commit, so
 * that a node can have it next to the current one.
 */
export async function releasedBerth(commit: string): Promise<Release> {
  const directory = join(cacheDir(), `released-${commit}`);
  const release = { archivePath: join(directory, "berth.tar"), manifestPath: join(directory, "berth.yaml") };
  if (existsSync(release.manifestPath)) return release;
  const source = join(directory, "source");
  await rm(directory, { recursive: true, force: true });
  await mkdir(source, { recursive: true });
  const archive = join(directory, "source.tar");
  await runOrThrow(["git", "-C", root, "archive", "-o", archive, commit]);
  await runOrThrow(["tar", "-x", "-f", archive, "-C", source]);
  const manifest = existsSync(join(source, RECOMMENDED_MANIFEST)) ? RECOMMENDED_MANIFEST : "deploy/berth.yaml";
  for (const name of [manifest, "scripts/image/names.ts"]) {
    const path = join(source, name);
    await writeFile(
      path,
      (await readFile(path, "utf8")).replaceAll("localhost/berth:dev", `localhost/berth:${commit}`),
    );
  }
  await runOrThrow(["make", "--no-print-directory", "-C", source, "image"], { timeoutMs: BUILD_MS });
  await rename(join(source, "build/image/berth.tar"), release.archivePath);
  await rename(join(source, manifest), release.manifestPath);
  await Promise.all([archive, source].map((path) => rm(path, { recursive: true, force: true })));
  return release;
}
