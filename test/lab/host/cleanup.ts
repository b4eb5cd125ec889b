import { existsSync, readdirSync, readFileSync, rmdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { BerthError } from "../../../lib/runtime/errors.ts";
import { removeNetwork } from "../network/network.ts";
import { controllersBackupPath, dataDir, runDir, statePath } from "../paths.ts";
import { readState, writeState } from "../state.ts";
import { restoreControllers } from "./cgroup-controllers.ts";
import { chooseCgroups, labGroup, mountsBelow } from "./cgroups.ts";
import { identify, signal } from "./processes.ts";
import { run, waitFor } from "./run.ts";

function mountinfo(): string {
  return readFileSync("/proc/self/mountinfo", "utf8");
}

/** All groups below a directory, children before their parents. */
export function groupsBelow(directory: string): string[] {
  if (!existsSync(directory)) return [];
  const children = readdirSync(directory, { withFileTypes: true }).filter((entry) => entry.isDirectory());
  return [...children.flatMap((child) => groupsBelow(join(directory, child.name))), directory];
}

export function membersOf(group: string): number[] {
  try {
    return readFileSync(join(group, "cgroup.procs"), "utf8").split("\n").filter(Boolean).map(Number);
  } catch {
    return [];
  }
}

/** Returns the processes in the lab's cgroups: exactly those that the lab started, and their descendants. */
function labProcesses(recordRoot: string, below = labGroup): number[] {
  return groupsBelow(join(recordRoot, below)).flatMap(membersOf);
}

async function endProcesses(recordRoot: string): Promise<void> {
  await waitFor(
    "the lab's processes to exit",
    () => {
      const pids = labProcesses(recordRoot).filter((pid) => pid !== process.pid);
      for (const pid of pids) {
        const target = identify(pid);
        if (target !== undefined) signal(target, "SIGKILL");
      }
      return pids.length === 0 ? true : undefined;
    },
    { timeoutMs: 20_000, everyMs: 30 },
  );
}

async function unmountAll(): Promise<void> {
  for (let round = 0; round < 3; round++) {
    const mounts = mountsBelow(mountinfo(), [runDir, dataDir]);
    if (mounts.length === 0) return;
    await run(["umount", "--lazy", ...mounts]);
  }
  const left = mountsBelow(mountinfo(), [runDir, dataDir]);
  // Continuing would delete through the mounts, into directories that are not ours.
  if (left.length > 0)
    throw new BerthError("os", `cannot unmount ${left.join(" ")}; nothing under these paths was deleted`);
}

async function removeGroups(roots: readonly string[]): Promise<void> {
  await waitFor("the lab's cgroups to empty", () => {
    for (const group of roots.flatMap((root) => groupsBelow(join(root, labGroup)))) {
      try {
        rmdirSync(group);
      } catch {
        // Still busy, because a dead process leaves its cgroup with a short delay.
      }
    }
    return roots.some((root) => existsSync(join(root, labGroup))) ? undefined : true;
  });
}

function filesIn(directory: string): string[] {
  return existsSync(directory) ? readdirSync(directory).map((name) => join(directory, name)) : [];
}

/**
 * Removes everything that a lab left on the machine except its logs: processes in the lab's cgroup, namespaces, mounts,
 * cgroups and files. It works however the lab was interrupted, and also if there is none. Throws BerthError if
 * something cannot be removed.
 */
export async function cleanUp(): Promise<void> {
  const layout = chooseCgroups(mountinfo());
  if (!layout.ok) throw new BerthError("os", layout.reason);
  const state = readState();
  // Mark the lab as unusable first, in case this clean-up is interrupted too.
  if (state !== undefined) writeState({ ...state, phase: "ending" });
  await endProcesses(layout.value.recordRoot);
  await unmountAll();
  await removeNetwork();
  await removeGroups(layout.value.roots);
  restoreControllers(layout.value.recordRoot, controllersBackupPath);
  // Remove the state last, so that the next run knows about the lab as long as anything is left.
  rmSync(dataDir, { recursive: true, force: true });
  for (const path of filesIn(runDir)) if (path !== statePath) rmSync(path, { recursive: true, force: true });
  rmSync(runDir, { recursive: true, force: true });
}
