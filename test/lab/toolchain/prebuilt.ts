/**
 * Chooses a source of prebuilt Kubernetes programs. Compiling them instead takes about 25 CPU-minutes.
 *
 * The lab uses its cache, or else the first source that works: the official download, conda-forge, or compiling. The
 * official download needs BERTH_KUBERNETES_URL, which make sets and `none` skips, and a checksum in official.ts.
 * conda-forge needs micromamba on the PATH. Helm 4 and Traefik come from conda-forge or are compiled. Helm 3, CoreDNS and
 * actionlint come only from conda-forge.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { runOrThrow, writeScript } from "../host/run.ts";
import type { KubernetesVersion } from "../plan.ts";
import { condaDirectory, condaPrograms } from "./conda.ts";
import { kubernetesPrograms, launcher, officialCluster, officialDirectory } from "./official.ts";
import type { LogProgress } from "./toolchain.ts";

/** conda-forge lags behind Kubernetes. The lab takes this version from it, but only if no version was requested. */
const CONDA_DEFAULT_VERSION = "1.34";

/** One way to obtain a program. */
export interface Source {
  readonly name: string;
  readonly cached: boolean;
  /** Returns the program's path, or rejects with the reason why this source cannot provide it. */
  readonly obtain: () => Promise<string>;
}

/** Tries the sources in order, cached ones first, and reports each failure. BerthError "os" when all of them fail. */
export async function firstAvailable(
  what: string,
  sources: readonly Source[],
  log: LogProgress,
): Promise<{ path: string; source: string }> {
  const failures: string[] = [];
  for (const { name, obtain } of sources.toSorted((a, b) => Number(b.cached) - Number(a.cached))) {
    try {
      return { path: await obtain(), source: name };
    } catch (thrown) {
      const failure = `${what} is not available from ${name}: ${BerthError.from(thrown).message}`;
      failures.push(failure);
      log(failure);
    }
  }
  throw new BerthError("os", failures.join("\n"));
}

/** A single program of a conda-forge package. It must have a `version` command, which shows that it runs here. */
export function condaSource(specification: string, program: string, log: LogProgress): Source {
  return {
    name: "conda-forge",
    cached: existsSync(condaDirectory([specification])),
    obtain: async () => {
      const path = join(await condaPrograms([specification], [program], log), program);
      await runOrThrow([path, "version"]);
      return path;
    },
  };
}

/**
 * The official download of `release`, then conda-forge. Each yields a launcher whose first argument names a program.
 */
export function prebuiltKubernetes(
  requested: KubernetesVersion | undefined,
  release: string,
  log: LogProgress,
): Source[] {
  const server = process.env["BERTH_KUBERNETES_URL"] || "none";
  const official: Source = {
    name: "the official download",
    cached: existsSync(officialDirectory(release)),
    obtain: () => officialCluster(server, release, log),
  };
  const version = requested ?? CONDA_DEFAULT_VERSION;
  const packages = [...["server", "node", "client"].map((part) => `kubernetes-${part}=${version}`), "etcd"];
  const conda: Source = {
    name: "conda-forge",
    cached: existsSync(condaDirectory(packages)),
    obtain: async () => {
      const cluster = join(await condaPrograms(packages, [...kubernetesPrograms, "etcd"], log), "cluster");
      writeScript(cluster, launcher);
      await runOrThrow([cluster, "etcd", "--unsafe-no-fsync", "--version"]);
      return cluster;
    },
  };
  return server === "none" && !official.cached ? [conda] : [official, conda];
}
