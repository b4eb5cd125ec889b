/** Names, paths and settings shared by the image build, the generator of deploy/berth.yaml and the tests. */
import { readFileSync } from "node:fs";
import { join } from "node:path";

export const root = join(import.meta.dirname, "../..");

/** The version of every build that is not a release. */
export const { version: packageVersion } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
  readonly version: string;
};

/**
 * The name of a locally built image. podman and buildah use "localhost" for local images, and a kubelet that lacks the
 * image can never pull this name from a third party.
 */
export const imageName = "localhost/berth:dev";
export const localRepository = "localhost/berth";

/** The image of the pods through which `make install` imports Berth's. They run only `sleep` and `chroot`. */
export const importPodImage = "docker.io/library/busybox:1.37";

/** The conventional uid for a non-root process that owns nothing. It matches no account on the nodes. */
export const userId = 65532;

export const imageDirectory = join(root, "build/image");
/** The image's root file system for this machine's architecture, or for the Dockerfile's target platform. */
export const nativeRootFs = join(imageDirectory, "root");
export const archivePath = join(imageDirectory, "berth.tar");
export const installArchivePath = join(imageDirectory, "berth-install.tar");
/** The directory of the programs inside the image. */
export const appDirectory = "app";

/**
 * The environment of every process in the image. By default glibc keeps freed memory in a separate arena for each
 * thread, and raises its mmap threshold after large allocations, so that it keeps even more. The two MALLOC settings
 * allow one arena and fix the threshold, so memory is returned after a spike in activity or a large API list response.
 * That saves 4 MiB in a speaker and 3 to 8 MiB in a controller.
 *
 * --use-openssl-ca saves 0.75 MiB in each (see root-certificates.ts). It is not in the manifest, because older images
 * lack the certificate directory.
 */
export const imageEnvironment: Readonly<Record<string, string>> = {
  PATH: "/usr/local/bin",
  NODE_ENV: "production",
  NODE_OPTIONS: "--use-openssl-ca",
  MALLOC_ARENA_MAX: "1",
  MALLOC_MMAP_THRESHOLD_: "16384",
};
