/** Finds and runs the programs that `make install` needs. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter } from "node:path";
import { BerthError } from "../../lib/runtime/errors.ts";
import { kubeconfigPath, runDir } from "../../test/lab/paths.ts";
import { helmProgram, progressLogger } from "../../test/lab/toolchain/toolchain.ts";
import { findOnPath } from "../image/tools.ts";

/** Runs a program and returns its standard output. Throws "os" with its error output. */
type Command = (args: readonly string[], input?: string | Buffer) => Promise<string>;

/** Both programs keep using the context, even if the user switches to another one meanwhile. */
export interface Tools {
  readonly context: string;
  readonly isLab: boolean;
  readonly kubectl: Command;
  readonly helm: Command;
}

export const warn = (message: string): void => console.error(`warning: ${message}`);

export function command(program: string, ...flags: readonly string[]): Command {
  return (args, input = "") =>
    new Promise((resolve, reject) => {
      const child = execFile(program, [...flags, ...args], { maxBuffer: 64 * 1024 ** 2 }, (error, stdout, stderr) =>
        error === null ? resolve(stdout) : reject(new BerthError("os", stderr.trim() || error.message)),
      );
      // A program that fails closes its input early, and its own message is the useful one.
      child.stdin?.on("error", () => {}).end(input);
    });
}

async function currentContext(): Promise<string | undefined> {
  return (await command("kubectl")(["config", "current-context"]).catch(() => undefined))?.trim();
}

/** If kubectl has no context, a running lab is the only cluster that the user can mean. */
export async function findTools(): Promise<Tools> {
  const { env } = process;
  const mayBeLab = env["KUBECONFIG"] ? env["KUBECONFIG"] === kubeconfigPath : (await currentContext()) === undefined;
  const isLab = mayBeLab && existsSync(kubeconfigPath);
  if (isLab) Object.assign(env, { KUBECONFIG: kubeconfigPath, NO_PROXY: "*", PATH: runDir + delimiter + env["PATH"] });
  const context = await currentContext();
  if (context === undefined) {
    const remedy = "Set KUBECONFIG (on k3s: a readable copy of /etc/rancher/k3s/k3s.yaml), or run make lab-up";
    throw new BerthError("bad-config", `kubectl is not on the PATH or has no current context. ${remedy}`);
  }
  // k3s's kubectl finds this file by itself, but Helm does not.
  if (!env["KUBECONFIG"] && existsSync(K3S_KUBECONFIG) && (await isK3sKubectl())) env["KUBECONFIG"] = K3S_KUBECONFIG;
  if (process.platform !== "linux" && findOnPath("helm") === undefined) adviseInstallingHelm();
  const helm = findOnPath("helm") ?? (await helmProgram(progressLogger("helm")).catch(adviseInstallingHelm));
  return {
    context,
    isLab,
    kubectl: command("kubectl", `--context=${context}`),
    helm: command(helm, `--kube-context=${context}`),
  };
}

const K3S_KUBECONFIG = "/etc/rancher/k3s/k3s.yaml";

async function isK3sKubectl(): Promise<boolean> {
  return (await command("kubectl")(["version", "--client"])).includes("+k3s");
}

function adviseInstallingHelm(cause?: unknown): never {
  const message = "helm is not on the PATH. Install Helm 3.14 or newer: https://helm.sh/docs/intro/install/";
  throw new BerthError("not-found", message, { cause });
}
