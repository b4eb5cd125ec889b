/**
 * The numbers of a test run. Pure: a stage's outcome in, a tally out; tallies add up to the summary line.
 */

/** What one stage, or several together, came to. */
export interface Tally {
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  /** What failed, each with its message, printed again at the end of the run. */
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

/** A stage that is one yes or no, such as the type check. */
export function tallyExitCode(stage: string, exitCode: number | null): Tally {
  return exitCode === 0 ? { ...emptyTally, passed: 1 } : failureTally(`${stage}: ${describeExit(exitCode)}`);
}

/** The line that closes a run; CI reads it, so it stands alone and last. */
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
 * Counts a jest run. A file that did not load, a run that ended badly without naming a failure, a missing report and a
 * run without a single test are failures: none of them may look like success.
 * @param reportText the JSON report, undefined when jest wrote none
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
