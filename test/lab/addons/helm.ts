/** Runs Helm as a user would, but isolated from the machine's repositories, plugins and clusters. */
import { join } from "node:path";
import { root } from "../../../scripts/image/names.ts";
import { type Output, run } from "../host/run.ts";
import { cacheDir } from "../paths.ts";
import { condaPrograms } from "../toolchain/conda.ts";
import { helmProgram, progressLogger } from "../toolchain/toolchain.ts";

export const chartPath = join(root, "charts/berth");

/** Runs Helm to completion and returns its output, whatever the exit code. */
export type Helm = (...args: readonly string[]) => Promise<Output>;

interface HelmOptions {
  /** The major version. Helm 3 comes only from conda-forge. */
  readonly major?: 3 | 4;
  /** Runs the program, for example on one of the lab's hosts. */
  readonly execute?: typeof run;
}

/**
 * Downloads or compiles Helm once.
 * @param kubeconfig the cluster to use; without it Helm finds none
 */
export async function prepareHelm(
  kubeconfig = "/dev/null",
  { major = 4, execute = run }: HelmOptions = {},
): Promise<Helm> {
  const log = progressLogger("helm");
  const program =
    major === 4 ? await helmProgram(log) : join(await condaPrograms(["kubernetes-helm=3.19"], ["helm"], log), "helm");
  const home = join(cacheDir(), "helm-home");
  const homes = { HELM_CACHE_HOME: home, HELM_CONFIG_HOME: home, HELM_DATA_HOME: home };
  const env = { ...process.env, ...homes, KUBECONFIG: kubeconfig, NO_PROXY: "*" };
  return (...args) => execute([program, ...args], { env, timeoutMs: 300_000 });
}
