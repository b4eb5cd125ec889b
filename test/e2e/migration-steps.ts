/** Runs the commands of docs/migrating.md in the lab. */
import { join } from "node:path";
import { root } from "../../scripts/image/names.ts";
import { readPage } from "../docs/tables.ts";
import { runOrThrow } from "../lab/host/run.ts";
import type { Lab } from "../lab/lab.ts";

/** Returns the content of pools.yaml. Without files, the import reads the cluster. */
export function importMetallb(lab: Lab, ...files: readonly string[]): Promise<string> {
  const cli = [process.execPath, join(root, "cli/main.ts"), "--kubeconfig", lab.kubeconfigPath];
  return runOrThrow([...cli, "import", "metallb", ...files]);
}

/** @param afterInstall runs as soon as Berth is installed */
export async function followMigrationSteps(lab: Lab, pools: string, afterInstall?: () => Promise<void>): Promise<void> {
  const section =
    readPage("migrating.md")
      .split("\n## ")
      .find((text) => text.startsWith("From MetalLB")) ?? "";
  for (const command of section.match(/(?<=^ {4}kubectl ).*/gm) ?? []) {
    const args = command.replace("pools.yaml", "-").split(" ");
    await runOrThrow([lab.kubectlPath, ...args], { cwd: root, input: pools, timeoutMs: 180_000 });
    if (command.endsWith("deploy/berth.yaml")) await afterInstall?.();
  }
}
