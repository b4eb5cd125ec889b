import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test } from "@jest/globals";
import { openProgress } from "../../scripts/testing/progress.ts";
import { emptyTally, failureTally } from "../../scripts/testing/tally.ts";

const passed = { ...emptyTally, passed: 3 };

describe("the progress of make test-all", () => {
  let root = "";
  const git = (...args: readonly string[]) =>
    execFileSync("git", ["-c", "user.name=test", "-c", "user.email=test@example.com", ...args], { cwd: root });
  const commit = () => git("commit", "--quiet", "--no-gpg-sign", "--allow-empty", "--message=Test");
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "berth-progress-"));
    writeFileSync(join(root, ".gitignore"), "build\n");
    git("init", "--quiet", "--initial-branch=main");
    git("add", ".");
    commit();
  });
  afterEach(() => rmSync(root, { recursive: true }));

  test("keeps passed and failed stages for the next run on the same commit", () => {
    openProgress(root)?.set("unit", passed);
    openProgress(root)?.set("lab-1", failureTally("timed out"));
    const resumed = openProgress(root);
    expect(["unit", "lab-1", "lab-2"].map((stage) => resumed?.get(stage))).toEqual([
      passed,
      failureTally("timed out"),
      undefined,
    ]);
  });

  test("starts again on another commit", () => {
    openProgress(root)?.set("unit", passed);
    commit();
    expect(openProgress(root)).toBeDefined();
    expect(openProgress(root)?.get("unit")).toBeUndefined();
  });

  test("does not keep a stage that skipped tests", () => {
    openProgress(root)?.set("network", { ...passed, skipped: 1 });
    expect(openProgress(root)?.get("network")).toBeUndefined();
  });

  test("is neither read nor written while the checkout has changes", () => {
    const progress = openProgress(root);
    writeFileSync(join(root, "new.ts"), "");
    expect(openProgress(root)).toBeUndefined();
    progress?.set("unit", passed);
    rmSync(join(root, "new.ts"));
    expect(openProgress(root)?.get("unit")).toBeUndefined();
  });
});
