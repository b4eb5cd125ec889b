import { homedir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

/** There is one lab per machine. Its directories are fixed, so that the next run finds what an interrupted one left. */
export const runDir = "/run/berth-lab";
export const dataDir = "/var/lib/berth-lab";
/** Kept after the lab is gone, emptied when the next one starts. */
export const logDir = join(cacheDir(), "logs");

export const statePath = join(runDir, "state.json");
export const faultsPath = join(runDir, "faults.json");
/** Names the archive that all nodes have loaded last. */
export const loadedPath = join(runDir, "loaded");
/** The controllers that the root cgroup had enabled before the lab started (cgroup v2). */
export const controllersBackupPath = join(runDir, "cgroup-controllers");
export const programsDir = join(runDir, "programs");
export const pkiDir = join(runDir, "pki");
export const kubeconfigPath = join(runDir, "kubeconfig");
export const kubectlPath = join(runDir, "kubectl");

/** The directories and files of one cluster's control plane. */
export interface ClusterPaths {
  /** Keys, certificates and the kubeconfigs of its programs. */
  readonly pkiDir: string;
  readonly dataDir: string;
  /** The administrator's kubeconfig. */
  readonly kubeconfigPath: string;
}

export const labPaths: ClusterPaths = { pkiDir, dataDir, kubeconfigPath };

export const sourceDir = fileURLToPath(new URL(".", import.meta.url));

interface NodePaths {
  readonly dir: string;
  readonly stateDir: string;
  readonly socket: string;
  readonly cniDir: string;
  readonly kubeletDir: string;
  /**
   * Has a folder for each registry, with the `hosts.toml` that says how to reach it. containerd reads it on every pull.
   */
  readonly registriesDir: string;
}

/** Where one node keeps its containerd and kubelet. */
export function nodePaths(node: string): NodePaths {
  const dir = join(dataDir, node);
  return {
    dir,
    stateDir: join(runDir, node),
    socket: join(runDir, node, "containerd.sock"),
    cniDir: join(dir, "cni"),
    kubeletDir: join(dir, "kubelet"),
    registriesDir: join(dir, "certs.d"),
  };
}

/** Launchers for the programs that are unpacked in the cache because the machine lacks them. */
export function launchersDir(): string {
  return join(cacheDir(), "bin");
}

/** Where built binaries and images are kept between labs and between clones. */
export function cacheDir(environment: NodeJS.ProcessEnv = process.env): string {
  return join(environment["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "berth", "lab");
}
