/** The official release binaries of Kubernetes and etcd, verified against the published checksums. */
import { createHash } from "node:crypto";
import { createReadStream, existsSync, statSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { findProgram, run, runOrThrow, shellQuote, writeScript } from "../host/run.ts";
import { cacheDir } from "../paths.ts";
import { cachedDirectory } from "./cache.ts";
import { unpackedPackages } from "./packages.ts";
import type { LogProgress } from "./toolchain.ts";

/** SHA-512 of each archive, by its path on the server: "Server Binaries" in Kubernetes' CHANGELOG-1.36.md. */
export const sums: Readonly<Record<string, string>> = {
  "v1.36.3/kubernetes-server-linux-amd64.tar.gz":
    "b0fc15554233d9dcf7284bca259bc238aa89003dc2d821f7074f385f3825dead854ae175482ccb5632a0930ffc1d3c0eff1cda2ada972fba9a5d46033a8b1e52",
  "v1.36.3/kubernetes-server-linux-arm64.tar.gz":
    "65c78d6893d683fc5e7f232f8638243886c8b1b7dbe055746ae7d38fdf8016456b1710ce4fc1133127880a65aed9492f737995694462baad13495a7f3d9ef0c5",
};

const architecture = process.arch === "arm64" ? "arm64" : "amd64";

const etcdArchive: Archive = {
  url: `https://github.com/etcd-io/etcd/releases/download/v3.5.21/etcd-v3.5.21-linux-${architecture}.tar.gz`,
  digest: {
    amd64: "sha256:adddda4b06718e68671ffabff2f8cee48488ba61ad82900e639d108f2148501c",
    arm64: "sha256:95bf6918623a097c0385b96f139d90248614485e781ec9bee4768dbb6c79c53f",
  }[architecture],
};

export const kubernetesPrograms = [
  "kube-apiserver",
  "kube-controller-manager",
  "kube-scheduler",
  "kube-proxy",
  "kubelet",
  "kubectl",
];

/** Runs the program in its directory that the first argument names, like the compiled multi-call binary. */
export const launcher = '#!/bin/sh\nexec "$(dirname "$0")/$@"\n';

/** From a server that stays slower than this, downloading takes as long as fetching the sources and compiling. */
const slowBytesPerSecond = 500_000;
const slowSecondsMax = 20;
const fetchMsMax = 900_000;

interface Archive {
  readonly url: string;
  /** The algorithm, a colon and the checksum in hexadecimal. */
  readonly digest: string;
  /** Default 20. */
  readonly slowSecondsMax?: number;
}

async function fetchArchive(archive: Archive, path: string, log: LogProgress): Promise<void> {
  const startedAt = performance.now();
  const timer = setInterval(() => {
    const megabytes = existsSync(path) ? Math.round(statSync(path).size / 1e6) : 0;
    log(`fetching ${basename(archive.url)}: ${megabytes} MB, ${Math.round((performance.now() - startedAt) / 1000)} s`);
  }, 5000);
  const limits = ["--connect-timeout", "10", "--speed-limit", `${slowBytesPerSecond}`];
  const slow = ["--speed-time", `${archive.slowSecondsMax ?? slowSecondsMax}`];
  const command = ["curl", "--fail", "--location", "--silent", "--show-error", ...limits, ...slow, "--output", path];
  const fetched = await run([...command, archive.url], { timeoutMs: fetchMsMax }).finally(() => clearInterval(timer));
  if (fetched.code !== 0) throw new BerthError("os", `${archive.url}: ${fetched.stderr.trim()}`);
  const [algorithm = "", sum] = archive.digest.split(":");
  const hash = createHash(algorithm);
  for await (const chunk of createReadStream(path)) hash.update(chunk as Buffer);
  if (hash.digest("hex") !== sum) throw new BerthError("os", `${archive.url} does not have the published checksum`);
}

/**
 * Downloads an archive of Kubernetes' server programs into a directory, which appears only once it is complete and
 * verified. On failure it leaves no files and throws BerthError "os" with the cause.
 */
export async function fetchPrograms(archive: Archive, directory: string, log: LogProgress): Promise<void> {
  await cachedDirectory(directory, async (partial, scratch) => {
    const packed = join(scratch, "server.tar.gz");
    await fetchArchive(archive, packed, log);
    const members = kubernetesPrograms.map((name) => `kubernetes/server/bin/${name}`);
    await runOrThrow(["tar", "-xzf", packed, "-C", partial, "--strip-components=3", "--no-same-owner", ...members], {
      timeoutMs: 300_000,
    });
    await writeFile(join(partial, "cluster"), launcher, { mode: 0o755 });
    // Only the kubelet is linked against the C library, which may be too old on this machine.
    await runOrThrow([join(partial, "cluster"), "kubelet", "--version"]);
  });
}

export function officialDirectory(release: string): string {
  return join(cacheDir(), `kubernetes-${release}`);
}

/** Downloads a release of etcd into a directory, as `fetchPrograms` does, and returns the program's path. */
export async function fetchEtcd(archive: Archive, directory: string, log: LogProgress): Promise<string> {
  await cachedDirectory(directory, async (partial, scratch) => {
    const packed = join(scratch, "etcd.tar.gz");
    await fetchArchive(archive, packed, log);
    await runOrThrow(["tar", "-xzf", packed, "-C", partial, "--strip-components=1", "--no-same-owner"]);
  });
  return join(directory, "etcd");
}

/** The lab needs this flag, which etcd lacks before 3.4. Ubuntu 22.04 has 3.3. */
async function isUsableEtcd(...command: readonly string[]): Promise<boolean> {
  return (await run([...command, "--unsafe-no-fsync", "--version"])).code === 0;
}

/** Kubernetes' release has no etcd. Returns the machine's, or else the one from apt, or else etcd's own release. */
async function obtainEtcd(log: LogProgress): Promise<string> {
  const installed = findProgram("etcd");
  if (installed !== undefined && (await isUsableEtcd(installed))) return installed;
  log("downloading etcd");
  try {
    const packaged = join(await unpackedPackages("etcd-server"), "usr/bin/etcd");
    if (await isUsableEtcd(packaged)) return packaged;
  } catch (thrown) {
    log(BerthError.from(thrown).message);
  }
  log(`downloading ${etcdArchive.url}`);
  return fetchEtcd(etcdArchive, join(cacheDir(), basename(etcdArchive.url, ".tar.gz")), log);
}

/** Downloads a release and returns its launcher. BerthError says why the programs are unavailable. */
export async function officialCluster(server: string, release: string, log: LogProgress): Promise<string> {
  const path = `${release}/kubernetes-server-linux-${architecture}.tar.gz`;
  const sha512 = sums[path];
  if (sha512 === undefined) throw new BerthError("not-found", `no checksum of ${path} is known`);
  const directory = officialDirectory(release);
  await fetchPrograms({ url: `${server.replace(/\/+$/, "")}/${path}`, digest: `sha512:${sha512}` }, directory, log);
  const cluster = join(directory, "cluster");
  if (!(await isUsableEtcd(cluster, "etcd")))
    writeScript(join(directory, "etcd"), `#!/bin/sh\nexec ${shellQuote(await obtainEtcd(log))} "$@"\n`);
  return cluster;
}
