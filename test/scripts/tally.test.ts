import { describe, expect, test } from "@jest/globals";
import {
  addTallies,
  emptyTally,
  failSkips,
  skipLines,
  summaryLine,
  tallyExitCode,
  tallyJestRun,
} from "../../scripts/testing/tally.ts";

const file = (status: string, ...tests: string[]) => ({
  name: "a.test.ts",
  status,
  message: "why",
  assertionResults: tests.map((each) => ({
    fullName: each,
    status: each,
    failureMessages: each === "failed" ? ["boom"] : null,
  })),
});
const report = (...testResults: object[]) => JSON.stringify({ testResults });

describe("counting the results of a jest run", () => {
  test.each([
    ["all passed", report(file("passed", "passed", "passed")), 0, "2 passed, 0 failed, 0 skipped"],
    ["one failed", report(file("failed", "passed", "failed")), 1, "1 passed, 1 failed, 0 skipped"],
    [
      "pending and todo are skipped",
      report(file("passed", "passed", "pending", "todo")),
      0,
      "1 passed, 0 failed, 2 skipped",
    ],
    ["a file that did not load", report(file("failed"), file("passed", "passed")), 1, "1 passed, 1 failed, 0 skipped"],
    [
      "a non-zero exit code without a failed test",
      report(file("passed", "passed")),
      1,
      "1 passed, 1 failed, 0 skipped",
    ],
    ["killed by its time limit", report(file("passed", "passed")), null, "1 passed, 1 failed, 0 skipped"],
    ["no test at all", report(), 0, "0 passed, 1 failed, 0 skipped"],
    ["no report", undefined, 0, "0 passed, 1 failed, 0 skipped"],
    ["a truncated report", '{"testResults": [', 1, "0 passed, 1 failed, 0 skipped"],
    ["something else", "null", 0, "0 passed, 1 failed, 0 skipped"],
  ])("%s", (_name, text, exitCode, line) => {
    expect(summaryLine(tallyJestRun("unit", text, exitCode))).toBe(line);
  });

  test("a failure carries the file, the test and the message", () => {
    const [text] = tallyJestRun("unit", report(file("failed", "failed")), 1).failures;
    expect(text).toBe("a.test.ts: failed\nboom");
  });
});

test("a stage that is one command counts as one test, and tallies add up", () => {
  const total = [tallyExitCode("types", 0), tallyExitCode("lint", 2), emptyTally].reduce(addTallies, emptyTally);
  expect(summaryLine(total)).toBe("1 passed, 1 failed, 0 skipped");
  expect(total.failures).toEqual(["lint: the process exited with code 2"]);
});

test("skipped tests can be counted as failures", () => {
  const passed = { ...emptyTally, passed: 3 };
  expect(failSkips(passed)).toEqual(passed);
  expect(summaryLine(failSkips({ ...passed, failed: 1, skipped: 2 }))).toBe("3 passed, 3 failed, 0 skipped");
});

test("each reason for skipping gets one line", () => {
  expect(skipLines(["root", "Go", "root"])).toEqual([
    "Skipped 2 test files that need root.",
    "Skipped 1 test file that needs Go.",
  ]);
});
