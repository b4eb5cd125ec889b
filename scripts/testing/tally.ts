/**
 * Counts the results of a test run. Each stage of the run, such as the type check or the unit tests, produces a tally,
 * and their sum gives the summary line.
 */

/** The test counts of one or more stages. */
export interface Tally {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  /** The message of each failure, printed again at the end of the run. */
  readonly failures: readonly string[];
}

export const emptyTally: Tally = { passed: 0, failed: 0, skipped: 0, failures: [] };

export function addTallies(a: Tally, b: Tally): Tally {
  return {
    passed: a.passed + b.passed,
    failed: a.failed + b.failed,
    skipped: a.skipped + b.skipped,
    failures: [...a.failures, ...b.failures],
  };
}

export function failureTally(message: string): Tally {
  return { ...emptyTally, failed: 1, failures: [message] };
}

/** Counts a stage that passes or fails as a whole, such as the type check. */
export function tallyExitCode(stage: string, exitCode: number | null): Tally {
  return exitCode === 0 ? { ...emptyTally, passed: 1 } : failureTally(`${stage}: ${describeExit(exitCode)}`);
}

/** Counts every skipped test as a failed one. */
export function failSkips(tally: Tally): Tally {
  if (tally.skipped === 0) return tally;
  const failures = [...tally.failures, `${tally.skipped} skipped, but BERTH_NO_SKIPS=1 requires every test to run`];
  return { ...tally, failed: tally.failed + tally.skipped, skipped: 0, failures };
}

/** One line for each thing that the machine lacks, given the reason of every skipped file. */
export function skipLines(reasons: readonly string[]): readonly string[] {
  return [...Map.groupBy(reasons, (reason) => reason)].map(
    ([reason, { length }]) =>
      `Skipped ${length} test ${length === 1 ? "file that needs" : "files that need"} ${reason}.`,
  );
}

/** The last line of a run. CI parses it, so it must be on a line of its own. */
export function summaryLine(tally: Tally): string {
  return `${tally.passed} passed, ${tally.failed} failed, ${tally.skipped} skipped`;
}

/** The part of jest's `--json` report that is counted. */
interface JestReport {
  readonly testResults: readonly {
    readonly name: string;
    readonly status: string;
    readonly message: string;
    readonly assertionResults: readonly {
      readonly fullName: string;
      readonly status: string;
      readonly failureMessages: readonly string[] | null;
    }[];
  }[];
}

/**
 * Counts the results of a Jest run. A file that did not load, a non-zero exit without a failed test, a missing report
 * and a run without tests all count as failures, so that none of them looks like success.
 * @param reportText The JSON report, or undefined if Jest wrote none.
 */
export function tallyJestRun(stage: string, reportText: string | undefined, exitCode: number | null): Tally {
  const report = reportText === undefined ? undefined : readReport(reportText);
  if (report === undefined) {
    return failureTally(`${stage}: jest wrote no report; ${describeExit(exitCode)}`);
  }
  const tally = report.testResults.map(tallyTestFile).reduce(addTallies, emptyTally);
  if (tally.failed === 0 && exitCode !== 0) {
    return addTallies(tally, failureTally(`${stage}: no test failed, but ${describeExit(exitCode)}`));
  }
  if (tally.passed + tally.failed + tally.skipped === 0) {
    return failureTally(`${stage}: no tests ran`);
  }
  return tally;
}

function readReport(text: string): JestReport | undefined {
  try {
    const value: unknown = JSON.parse(text);
    const isReport = typeof value === "object" && value !== null && "testResults" in value;
    return isReport && Array.isArray(value.testResults) ? (value as JestReport) : undefined;
  } catch {
    return undefined;
  }
}

function tallyTestFile(file: JestReport["testResults"][number]): Tally {
  const tests = file.assertionResults.map((test): Tally => {
    switch (test.status) {
      case "passed":
        return { ...emptyTally, passed: 1 };
      case "failed":
        return failureTally(`${file.name}: ${test.fullName}\n${(test.failureMessages ?? []).join("\n")}`);
      default:
        return { ...emptyTally, skipped: 1 };
    }
  });
  const tally = tests.reduce(addTallies, emptyTally);
  if (file.status === "failed" && tally.failed === 0) {
    return addTallies(tally, failureTally(`${file.name}: failed to run\n${file.message}`));
  }
  return tally;
}

function describeExit(exitCode: number | null): string {
  return exitCode === null
    ? "the process was killed by a signal or timed out"
    : `the process exited with code ${exitCode}`;
}
