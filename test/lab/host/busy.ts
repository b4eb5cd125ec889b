/** Generates CPU load that competes with the pods. */
import { spawn } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";
import { labGroup } from "./cgroups.ts";

const LOOP = "while :; do :; done";
/** The first argument is the duration in seconds. The others are the files that move the process into its cgroups. */
const IN_GROUP = `seconds=$1; shift; for file; do echo $$ > "$file" || exit 1; done; exec timeout "$seconds" sh -c '${LOOP}'`;
/** The CPU weight file of a cgroup, in cgroup v1 and v2. */
const WEIGHT_FILES = ["cpu.shares", "cpu.weight"];
/** The exit code of `timeout` when it has killed its command. */
const TIMED_OUT = 124;

/**
 * Runs `perCore` busy loops per CPU for `seconds`. Each has its own cgroup next to those of the nodes, so it weighs as
 * much as all pods of one node. Outside the lab's cgroup they would starve the API server and barely affect the pods.
 */
export async function keepBusy(roots: readonly string[], perCore: number, seconds: number): Promise<void> {
  const weighed = roots
    .map((root) => join(root, labGroup))
    .filter((group) => WEIGHT_FILES.some((file) => existsSync(join(group, file))));
  const ended = Array.from({ length: perCore * cpus().length }, (_, index) => {
    const groups = weighed.map((group) => join(group, `busy-${index}`));
    for (const group of groups) mkdirSync(group, { recursive: true });
    const files = groups.map((group) => join(group, "cgroup.procs"));
    const child = spawn("sh", ["-c", IN_GROUP, "busy", String(seconds), ...files], { stdio: "ignore" });
    return new Promise<void>((resolve, reject) => {
      child.on("error", reject);
      child.on("close", (code) =>
        code === TIMED_OUT ? resolve() : reject(new Error(`a CPU load process exited with code ${code}`)),
      );
    });
  });
  await Promise.all(ended);
}
