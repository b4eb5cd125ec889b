/**
 * Mutation tests for the controller. Each allocation rule is broken on purpose by replacing part of a module, and a
 * scenario or random test must then fail.
 */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { describe, expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import type { Mutation } from "./mutation.ts";
import { MUTATIONS } from "./table.ts";

const ROOT = join(import.meta.dirname, "../../..");
/**
 * Each mutation runs in its own process, which takes a second or two. `make check` runs only the first, to show that
 * the mechanism works.
 */
const RULES = IS_FULL ? MUTATIONS : MUTATIONS.slice(0, 1);
/** Generous, to allow for a loaded machine. */
const LIMIT_MS = 180_000;

interface Report {
  readonly numFailedTests: number;
  readonly numTotalTests: number;
  readonly numRuntimeErrorTestSuites: number;
}

/** Runs the mutation's test file with the mutation applied. */
function run({ rule, finder }: Mutation): Promise<Report> {
  const setup = join(ROOT, "test/controller/mutation/setup.ts");
  const jest = join(ROOT, "node_modules/jest/bin/jest.js");
  const file = `test/controller/${finder}\\.test\\.ts$`;
  const args = ["--experimental-vm-modules", jest, "--setupFilesAfterEnv", setup, "--json", "--silent", file];
  const env = { ...process.env, BERTH_MUTATION: rule };
  return new Promise((resolve, reject) => {
    execFile(
      process.execPath,
      args,
      { env, cwd: ROOT, maxBuffer: 1 << 26, timeout: LIMIT_MS },
      (error, out, stderr) => {
        try {
          resolve(JSON.parse(out) as Report);
        } catch {
          reject(new Error(`${error?.message ?? "no report"}: ${stderr.slice(-2_000)}`));
        }
      },
    );
  });
}

describe("the tests detect a violation of each rule", () => {
  test.each(RULES)(
    "$rule",
    async (mutation) => {
      const report = await run(mutation);
      expect(report).toMatchObject({ numRuntimeErrorTestSuites: 0 });
      expect(report.numFailedTests).toBeGreaterThan(0);
    },
    LIMIT_MS,
  );
});
