/**
 * With cgroup v2 a group has only the controllers that its parent enables for it, and the kubelet exits unless its root
 * group has all that it uses. systemd enables only some of them. The lab enables the missing ones, and restores the
 * setting afterwards.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { labGroup } from "./cgroups.ts";

const KUBELET_CONTROLLERS = ["cpu", "cpuset", "hugetlb", "memory", "pids"];
const SUBTREE_CONTROL = "cgroup.subtree_control";

const readWords = (path: string): string[] => readFileSync(path, "utf8").split(/\s+/).filter(Boolean);

/** Enables the kubelet's controllers for the nodes' groups, and saves the root's previous ones in the file `backup`. */
export function enableControllers(root: string, backup: string): void {
  writeFileSync(backup, readFileSync(join(root, SUBTREE_CONTROL)));
  const wanted = readWords(join(root, "cgroup.controllers")).filter((name) => KUBELET_CONTROLLERS.includes(name));
  for (const group of [root, join(root, labGroup)])
    writeFileSync(join(group, SUBTREE_CONTROL), wanted.map((name) => `+${name}`).join(" "));
}

/** Disables the root's controllers that the lab or runc has enabled. Call it once the lab's groups are gone. */
export function restoreControllers(root: string, backup: string): void {
  if (!existsSync(backup)) return;
  const previous = readWords(backup);
  for (const name of readWords(join(root, SUBTREE_CONTROL)).filter((name) => !previous.includes(name))) {
    try {
      writeFileSync(join(root, SUBTREE_CONTROL), `-${name}`);
    } catch (thrown) {
      // Another part of the machine has started to use the controller, so it stays.
      if ((thrown as NodeJS.ErrnoException).code !== "EBUSY") throw thrown;
    }
  }
}
