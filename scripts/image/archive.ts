/**
 * Writes the image as an archive: an OCI image layout (image-spec v1.1, image-layout.md) that also contains the
 * manifest.json of `docker save`, so that containerd, podman, skopeo and docker can all read it. The same input gives
 * the same bytes.
 *
 * The top-level index refers to one image. That is either a manifest or, for several platforms, a nested index with one
 * manifest per platform. buildx and skopeo write the same structure.
 */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { appDirectory, imageDirectory, imageEnvironment, userId } from "./names.ts";
import type { Platform } from "./platform.ts";

interface Blob {
  readonly digest: string;
  readonly size: number;
}

/** How image-spec refers to a blob (descriptor.md). */
interface Descriptor extends Blob {
  readonly mediaType: string;
  readonly platform?: { readonly architecture: string; readonly os: "linux" };
  readonly annotations?: Readonly<Record<string, string>>;
}

interface Layer extends Blob {
  /** The digest of the uncompressed tar, as listed in the image configuration. */
  readonly diffId: string;
  readonly sizeUnpacked: number;
}

/** The image for one platform within the layout. */
interface Image {
  readonly platform: Platform;
  readonly config: Blob;
  readonly layers: readonly Layer[];
  readonly manifest: Descriptor;
}

/** The image's metadata and the path of the archive. */
export interface ArchiveOptions {
  /** The image name, including its tag, or a function that derives it from the image's digest. */
  readonly name: string | ((digest: string) => string);
  readonly version: string;
  readonly createdAt: Date;
  readonly path: string;
}

export interface ArchiveSummary {
  /** The digest of the manifest or, for several platforms, of their index. */
  readonly digest: string;
  /** The size of the archive file, in bytes. */
  readonly sizePacked: number;
  /** For each platform (`name`, such as "linux/arm64"), the size of its layers with and without compression. */
  readonly images: readonly { readonly name: string; readonly sizePacked: number; readonly sizeUnpacked: number }[];
}

const layoutDirectory = join(imageDirectory, "oci");
const blobDirectory = join(layoutDirectory, "blobs/sha256");
/**
 * Compressed layers from earlier runs, by digest. Compressing the base layer takes five seconds, and it rarely changes.
 */
const cacheDirectory = join(imageDirectory, "cache");

const sha256 = (bytes: Uint8Array): string => createHash("sha256").update(bytes).digest("hex");

/** Writes the archive from the root file systems of the platforms. */
export function writeArchive(platforms: readonly Platform[], options: ArchiveOptions): ArchiveSummary {
  rmSync(layoutDirectory, { recursive: true, force: true });
  mkdirSync(blobDirectory, { recursive: true });
  mkdirSync(cacheDirectory, { recursive: true });
  const images = platforms.map((platform) => writeImage(platform, options));
  const manifests = images.map(({ manifest }) => manifest);
  const [only] = manifests;
  const image = manifests.length === 1 && only !== undefined ? only : writeIndex(manifests);
  const name = typeof options.name === "string" ? options.name : options.name(image.digest);
  const annotations = { "io.containerd.image.name": name, "org.opencontainers.image.ref.name": name };
  const writeJson = (file: string, value: object): void =>
    writeFileSync(join(layoutDirectory, file), toJsonBuffer(value));
  writeJson("oci-layout", { imageLayoutVersion: "1.0.0" });
  writeJson("index.json", imageIndex([{ ...image, annotations }]));
  writeJson("manifest.json", dockerManifest(images, name));
  writeFileSync(options.path, createTar(layoutDirectory, readdirSync(layoutDirectory).sort()));
  const sum = (sizes: readonly number[]): number => sizes.reduce((total, size) => total + size, 0);
  return {
    digest: image.digest,
    sizePacked: statSync(options.path).size,
    images: images.map(({ platform, layers }) => ({
      name: platform.name,
      sizePacked: sum(layers.map(({ size }) => size)),
      sizeUnpacked: sum(layers.map(({ sizeUnpacked }) => sizeUnpacked)),
    })),
  };
}

/**
 * Writes two layers with the rarely changing base first, so that a new build of Berth transfers only a few megabytes.
 */
function writeImage(platform: Platform, options: ArchiveOptions): Image {
  const base = readdirSync(platform.rootFs).filter((entry) => entry !== appDirectory);
  const layers = [writeLayer(platform.rootFs, base.sort()), writeLayer(platform.rootFs, [appDirectory])];
  const config = writeBlob(toJsonBuffer(imageConfiguration(platform, layers, options)));
  const manifest = writeBlob(toJsonBuffer(imageManifest(config, layers)));
  const { architecture } = platform;
  return {
    platform,
    config,
    layers,
    manifest: { ...descriptor("manifest.v1+json", manifest), platform: { architecture, os: "linux" } },
  };
}

/** The `docker save` format has no platforms, so it refers to the image for this machine, or else the first one. */
function dockerManifest(images: readonly Image[], name: string): object {
  const image = images.find(({ platform }) => platform.native) ?? images[0];
  const path = ({ digest }: Blob): string => `blobs/sha256/${digest}`;
  return image === undefined ? [] : [{ Config: path(image.config), RepoTags: [name], Layers: image.layers.map(path) }];
}

/** Runs GNU tar with a fixed order, owner, time and modes, so that the output is reproducible. */
export function createTar(directory: string, entries: readonly string[]): Buffer {
  const fixed = ["--format=ustar", "--sort=name", "--mtime=@0", "--owner=0", "--group=0", "--numeric-owner"];
  const args = ["--create", ...fixed, "--mode=u=rwX,go=rX", "--directory", directory, ...entries];
  return execFileSync("tar", args, { maxBuffer: 1024 ** 3 });
}

function writeLayer(tree: string, entries: readonly string[]): Layer {
  const unpacked = createTar(tree, entries);
  const diffId = sha256(unpacked);
  const cachedPath = join(cacheDirectory, `${diffId}.tar.gz`);
  if (!existsSync(cachedPath)) {
    writeFileSync(cachedPath, gzipSync(unpacked, { level: 6 }));
  }
  return { ...writeBlob(readFileSync(cachedPath)), diffId, sizeUnpacked: unpacked.length };
}

function writeBlob(bytes: Buffer): Blob {
  const digest = sha256(bytes);
  writeFileSync(join(blobDirectory, digest), bytes);
  return { digest, size: bytes.length };
}

/** The settings for running the image (image-spec, config.md). The Dockerfile's final stage repeats them. */
export function containerConfiguration(version: string) {
  return {
    User: `${userId}:${userId}`,
    Env: Object.entries(imageEnvironment).map(([name, value]) => `${name}=${value}`),
    Entrypoint: ["/usr/local/bin/node"],
    WorkingDir: "/",
    Labels: {
      "org.opencontainers.image.title": "berth",
      "org.opencontainers.image.version": version,
      "org.opencontainers.image.licenses": "Apache-2.0",
    },
  };
}

function imageConfiguration({ architecture }: Platform, layers: readonly Layer[], options: ArchiveOptions): object {
  const created = options.createdAt.toISOString();
  return {
    architecture,
    os: "linux",
    created,
    config: containerConfiguration(options.version),
    rootfs: { type: "layers", diff_ids: layers.map(({ diffId }) => `sha256:${diffId}`) },
    history: ["Node and its libraries", "Berth"].map((comment) => ({ created, comment })),
  };
}

function imageManifest(config: Blob, layers: readonly Layer[]): object {
  return {
    schemaVersion: 2,
    mediaType: "application/vnd.oci.image.manifest.v1+json",
    config: descriptor("config.v1+json", config),
    layers: layers.map((layer) => descriptor("layer.v1.tar+gzip", layer)),
  };
}

function writeIndex(manifests: readonly Descriptor[]): Descriptor {
  return descriptor("index.v1+json", writeBlob(toJsonBuffer(imageIndex(manifests))));
}

function imageIndex(manifests: readonly Descriptor[]): object {
  return { schemaVersion: 2, mediaType: "application/vnd.oci.image.index.v1+json", manifests };
}

function descriptor(type: string, { digest, size }: Blob): Descriptor {
  return { mediaType: `application/vnd.oci.image.${type}`, digest: `sha256:${digest}`, size };
}

function toJsonBuffer(value: object): Buffer {
  return Buffer.from(`${JSON.stringify(value, null, 2)}\n`);
}
