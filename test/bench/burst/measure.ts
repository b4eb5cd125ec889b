/**
 * `burst/…` and `restart/…`: runs inside.ts in a network namespace that lives no longer than the bench.
 *
 * In docs/measurements.md, the burst of 1,000 and the restart are medians of three rounds, and the burst of 10,000 is
 * one run.
 */
import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { searchPath } from "../../lab/host/run.ts";
import { prepareToolchain, progressLogger } from "../../lab/toolchain/toolchain.ts";
import { killedWithParent, withNiceness } from "../processes.ts";

/** Measures the requested figures and prints a line for each. */
export function measureBurst(wanted: ReadonlySet<string>): Promise<void> {
  return runInNamespace(new URL("inside.ts", import.meta.url), [...wanted]);
}

/** Runs a program in a new network namespace. Its first argument is the lab's Kubernetes binary. */
export async function runInNamespace(program: URL, programArgs: readonly string[]): Promise<void> {
  const { cluster } = await prepareToolchain(progressLogger("bench"));
  const inside = fileURLToPath(program);
  // The namespace is unnamed, so it disappears with its last process, and each process dies with its parent. The
  // benchmark gets a higher priority than most other work on the machine, without starving it.
  const argv = killedWithParent(
    withNiceness(-10, ["unshare", "--net", process.execPath, inside, cluster, ...programArgs]),
  );
  const [command = "", ...args] = argv;
  const child = spawn(command, args, { stdio: "inherit", env: { ...process.env, PATH: searchPath } });
  const code = await new Promise((resolve, reject) => child.on("error", reject).on("exit", resolve));
  if (code !== 0) throw new Error(`the benchmark exited with ${code}`);
}
