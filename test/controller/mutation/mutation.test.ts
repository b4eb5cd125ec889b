/**
 * Mutation tests for the controller. Each allocation invariant is broken on purpose by replacing part of a module, and
 * a test must then fail.
 */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { describe, expect, test } from "@jest/globals";
import { MUTATIONS, type Mutation } from "./mutations.ts";

const ROOT = join(import.meta.dirname, "../../..");
/** Generous, to allow for a loaded machine. */
const LIMIT_MS = 180_000;

interface Report {
  readonly numFailedTests: number;
  readonly numTotalTests: number;
  readonly numRuntimeErrorTestSuites: number;
}

/** Runs the mutation's test file with the mutation applied, in its own process. */
function run({ invariant, detectedBy }: Mutation): Promise<Report> {
  const setup = join(ROOT, "test/controller/mutation/setup.ts");
  const jest = join(ROOT, "node_modules/jest/bin/jest.js");
  const args = [
    "--experimental-vm-modules",
    jest,
    "--setupFilesAfterEnv",
    setup,
    "--json",
    "--silent",
    "--runTestsByPath",
    detectedBy,
  ];
  const env = { ...process.env, BERTH_MUTATION: invariant };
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

describe("the tests detect a violation of each invariant", () => {
  test.each(MUTATIONS)(
    "$invariant",
    async (mutation) => {
      const report = await run(mutation);
      expect(report).toMatchObject({ numRuntimeErrorTestSuites: 0 });
      expect(report.numFailedTests).toBeGreaterThan(0);
    },
    LIMIT_MS,
  );
});
