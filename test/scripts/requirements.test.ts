import { execFileSync } from "node:child_process";
import { globSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "@jest/globals";
import { REQUIREMENTS } from "../../scripts/testing/requirements.ts";
import { root } from "../../scripts/testing/stages.ts";
import { writeScript } from "../lab/host/run.ts";
import { longTest } from "../long-test.ts";

test("every pattern matches a file", () => {
  expect(Object.keys(REQUIREMENTS).filter((pattern) => globSync(pattern, { cwd: root }).length === 0)).toEqual([]);
});

longTest("names the program that a file needs, if it does not work", () => {
  const directory = mkdtempSync(join(tmpdir(), "berth-requirements-"));
  writeScript(join(directory, "go"), "#!/bin/sh\nexit 1\n");
  writeScript(join(directory, "git"), "#!/bin/sh\n");
  const files = ["test/lab/toolchain/go-tools.e2e.ts", "test/scripts/progress.test.ts", "test/scripts/tally.test.ts"];
  const script = `import { missingFor } from "./scripts/testing/requirements.ts";
    console.log(JSON.stringify(await Promise.all(${JSON.stringify(files)}.map(missingFor))));`;
  try {
    const output = execFileSync(process.execPath, ["--eval", script], {
      cwd: root,
      env: { PATH: directory, HOME: directory },
    });
    expect(JSON.parse(String(output))).toEqual([expect.stringMatching(/^Go /), null, null]);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
