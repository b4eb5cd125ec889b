/** Helm as a user runs it, without anything of the machine's own: neither its repositories and plugins nor its clusters. */
import { join } from "node:path";
import { root } from "../../scripts/image/names.ts";
import { cacheDir } from "./paths.ts";
import { type Output, run } from "./run.ts";
import { helmProgram } from "./toolchain.ts";

export const chartPath = join(root, "charts/berth");

/** Runs Helm once, to its end; gives its output whatever its exit code. */
export type Helm = (...args: readonly string[]) => Promise<Output>;

/** Downloads or compiles Helm once. @param kubeconfig of the cluster to speak to; without it Helm finds none */
export async function prepareHelm(kubeconfig = "/dev/null"): Promise<Helm> {
  const program = await helmProgram((line) => process.stderr.write(`helm: ${line}\n`));
  const home = join(cacheDir(), "helm-home");
  const homes = { HELM_CACHE_HOME: home, HELM_CONFIG_HOME: home, HELM_DATA_HOME: home };
  const env = { ...process.env, ...homes, KUBECONFIG: kubeconfig, NO_PROXY: "*" };
  return (...args) => run([program, ...args], { env, timeoutMs: 300_000 });
}
