/**
 * Builds the archive for `make install` in a container, with the Dockerfile's stage "archive".
 *
 * The engine's own images would not do: Docker's classic image store holds only one platform per name, and each engine
 * saves a different format. Packing the container's files here would need GNU tar, which macOS lacks.
 */
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync } from "node:fs";
import { basename } from "node:path";
import { BerthError } from "../../lib/runtime/errors.ts";
import { imageDirectory, installArchivePath, localRepository, root } from "./names.ts";
import { findOnPath, run } from "./tools.ts";

export const engines = ["docker", "podman", "buildah"] as const;
type Engine = (typeof engines)[number];

/**
 * Returns the build flags that this engine needs, or throws if it cannot be used. A client is often installed while its
 * daemon or virtual machine is off.
 */
export function probeEngine(engine: Engine): readonly string[] {
  if (findOnPath(engine) === undefined) throw new BerthError("os", "not installed");
  const { status, stdout, stderr, error } = spawnSync(engine, ["info"], { encoding: "utf8", timeout: 60_000 });
  if (status !== 0) throw new BerthError("os", error?.message ?? stderr.trim().replaceAll(/\n+/g, " "));
  // Buildah 1.28 and Podman 4.3 do not set BUILDPLATFORM for FROM, and reject the Dockerfile's default. Only Buildah and
  // Podman print this field, also where `docker` is a wrapper for Podman.
  const [, architecture] = /^\s*"?arch"?: "?(\w+)/m.exec(stdout) ?? [];
  return architecture === undefined ? [] : [`--build-arg=BUILDPLATFORM=linux/${architecture}`];
}

/** Writes `installArchivePath`, and shows the engine's progress. Throws if the engine fails. */
export function buildInContainer(engine: Engine, engineFlags: readonly string[], platformList: string): void {
  const build = (...flags: readonly string[]): void => {
    const args = ["build", "--force-rm", "--target=archive", `--build-arg=PLATFORMS=${platformList}`];
    if (spawnSync(engine, [...args, ...engineFlags, ...flags, root], { stdio: "inherit" }).status !== 0)
      throw new BerthError("os", "the build failed (see its output above)");
  };
  mkdirSync(imageDirectory, { recursive: true });
  rmSync(installArchivePath, { force: true });
  if (engine === "buildah") {
    build("--layers", `--output=type=local,dest=${imageDirectory}`);
    return;
  }
  // Remote Podman, as on macOS, and Docker's legacy builder have no --output.
  const image = `${localRepository}-archive:${process.pid}`;
  using cleanup = new DisposableStack();
  build(`--tag=${image}`);
  cleanup.defer(() => spawnSync(engine, ["rmi", image]));
  // The engine requires a command, although the container never starts.
  const container = run([engine, "create", image, "none"]).trim();
  cleanup.defer(() => spawnSync(engine, ["rm", container]));
  run([engine, "cp", `${container}:/${basename(installArchivePath)}`, installArchivePath]);
}
