/** Runs Helm as a user would, but isolated from the machine's repositories, plugins and clusters. */
import { join } from "node:path";
import { root } from "../../../scripts/image/names.ts";
import { type Output, run } from "../host/run.ts";
import { cacheDir } from "../paths.ts";
import { helmProgram } from "../toolchain/toolchain.ts";

export const chartPath = join(root, "charts/berth");

/** Runs Helm to completion and returns its output, whatever the exit code. */
export type Helm = (...args: readonly string[]) => Promise<Output>;

/**
 * Downloads or compiles Helm once.
 * @param kubeconfig the cluster to use; without it Helm finds none
 */
export async function prepareHelm(kubeconfig = "/dev/null"): Promise<Helm> {
  const program = await helmProgram((line) => process.stderr.write(`helm: ${line}\n`));
  const home = join(cacheDir(), "helm-home");
  const homes = { HELM_CACHE_HOME: home, HELM_CONFIG_HOME: home, HELM_DATA_HOME: home };
  const env = { ...process.env, ...homes, KUBECONFIG: kubeconfig, NO_PROXY: "*" };
  return (...args) => run([program, ...args], { env, timeoutMs: 300_000 });
}
