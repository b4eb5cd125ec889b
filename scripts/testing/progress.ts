/**
 * Remembers the finished stages of `make test-all`, so that it can run in parts on one commit. Failures are remembered
 * too. Otherwise running it again would hide a test that fails only now and then.
 */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Tally } from "./tally.ts";

export interface Progress {
  readonly path: string;
  get(stage: string): Tally | undefined;
  set(stage: string, tally: Tally): void;
}

/** Undefined unless `root` is a Git checkout without changes, since no commit then describes what is tested. */
export function openProgress(root: string): Progress | undefined {
  const commit = cleanCommit(root);
  if (commit === undefined) return undefined;
  const path = join(root, `build/test/all-${commit}.json`);
  const tallies: Record<string, Tally> = existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : {};
  return {
    path,
    get: (stage) => tallies[stage],
    set(stage, tally) {
      // A later run may have what the skipped tests need, and files can be edited while a stage runs.
      if (tally.skipped > 0 || cleanCommit(root) !== commit) return;
      tallies[stage] = tally;
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, JSON.stringify(tallies, undefined, 2));
    },
  };
}

function cleanCommit(root: string): string | undefined {
  const git = (...args: readonly string[]) => spawnSync("git", args, { cwd: root, encoding: "utf8" });
  const [changes, head] = [git("status", "--porcelain"), git("rev-parse", "--short=12", "HEAD")];
  return changes.status === 0 && changes.stdout === "" && head.status === 0 ? head.stdout.trim() : undefined;
}
