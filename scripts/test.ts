/**
 * Runs a suite of tests. A suite consists of stages, such as types or lint, and each stage runs as a child process.
 * The suites are:
 * - `test.ts check`: types, lint and unit tests.
 * - `test.ts unit`: also the long unit tests and all simulations.
 * - `test.ts test`: `check`, the long unit tests and the main end-to-end tests.
 * - `test.ts test NUMBER`: what CI runs for every commit, and one slice (a numbered subset) of the extended tests.
 * - `test.ts all`: every test. It resumes an earlier run on the same commit.
 * - `test.ts all NUMBER`: the same, but starts no stage after that many minutes.
 *
 * Each stage streams to the terminal. At the end the counts are added up, failures are printed again, and the summary
 * is the last line of standard output. What the machine cannot run is skipped, or fails with BERTH_NO_SKIPS=1.
 */
import { spawn } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { type HostState, hostChanges, readHostState } from "./testing/host-state.ts";
import { EXTENDED_TESTS } from "./testing/lab-tests.ts";
import { openProgress, type Progress } from "./testing/progress.ts";
import { missingFor } from "./testing/requirements.ts";
import { type Slice, selectSlice } from "./testing/slices.ts";
import { allStages, checkStages, commandLine, root, type Stage, testStages } from "./testing/stages.ts";
import {
  addTallies,
  emptyTally,
  failSkips,
  failureTally,
  skipLines,
  summaryLine,
  type Tally,
  tallyExitCode,
  tallyJestRun,
} from "./testing/tally.ts";

const killAfterMs = 30_000;

/** Runs the stage's command without standard input, so that it cannot wait for a user. Resolves with its exit code. */
function runCommand(stage: Stage): Promise<number | null> {
  const [program = "", ...args] = commandLine(stage);
  const child = spawn(program, args, {
    cwd: root,
    // Jest writes its progress to stderr. The stdout of a Jest stage, such as the test cluster's progress, is sent
    // there too (descriptor 2), so that the lines stay in order. Only Jest stages have `report`, the path of Jest's
    // result file.
    stdio: ["ignore", stage.report === undefined ? "inherit" : 2, "inherit"],
    env: { ...process.env, FORCE_COLOR: process.stderr.isTTY ? "1" : "0" },
  });
  const stop = setTimeout(() => child.kill("SIGTERM"), stage.limitMinutes * 60_000);
  const kill = setTimeout(() => child.kill("SIGKILL"), stage.limitMinutes * 60_000 + killAfterMs);
  return new Promise((resolve) => {
    const done = (exitCode: number | null): void => {
      clearTimeout(stop);
      clearTimeout(kill);
      resolve(exitCode);
    };
    child.on("error", (error) => {
      console.error(`${program}: ${error.message}`);
      done(127);
    });
    child.on("close", done);
  });
}

/** What the machine lacks, for each test file that was skipped. */
const skipReasons: string[] = [];

/** Runs those files of a stage that the machine can run. Each of the others counts as one skipped test. */
async function runSupported(stage: Stage, failedStages: ReadonlySet<string>): Promise<Tally> {
  if (stage.files === undefined) return runStage(stage, failedStages);
  if (stage.files.length === 0) return failureTally(`${stage.name}: no test files found`);
  const files: string[] = [];
  for (const file of stage.files) {
    const missing = await missingFor(file);
    if (missing === undefined) files.push(file);
    else skipReasons.push(missing);
  }
  const skipped = { ...emptyTally, skipped: stage.files.length - files.length };
  return files.length === 0 ? skipped : addTallies(skipped, await runStage({ ...stage, files }, failedStages));
}

/** @param failedStages The names of earlier stages that had a failure. */
async function runStage(stage: Stage, failedStages: ReadonlySet<string>): Promise<Tally> {
  if (stage.needs !== undefined && failedStages.has(stage.needs)) {
    return failureTally(`${stage.name}: not run, because ${stage.needs} failed`);
  }
  if (stage.report === undefined) {
    return tallyExitCode(stage.name, await runCommand(stage));
  }
  mkdirSync(dirname(stage.report), { recursive: true });
  rmSync(stage.report, { force: true });
  const exitCode = await runCommand(stage);
  return tallyJestRun(stage.name, existsSync(stage.report) ? readFileSync(stage.report, "utf8") : undefined, exitCode);
}

/** Returns the stages of a suite, or undefined if the suite name is unknown. */
function selectStages(suite: string, slice: Slice | undefined): readonly Stage[] | undefined {
  if (suite === "check") return checkStages("part");
  if (suite === "unit") return checkStages("full");
  if (suite === "test") return testStages(slice?.names);
  return suite === "all" ? allStages() : undefined;
}

/**
 * The last test of a run. It checks that the test clusters left this machine's kernel settings, packages and modules
 * unchanged, and left no directories, network namespaces or interfaces behind.
 */
function checkHostUnchanged(before: HostState): Tally {
  const name = "host unchanged";
  const changes = hostChanges(before, readHostState());
  const tally = changes.length === 0 ? tallyExitCode(name, 0) : failureTally(`${name}:\n  ${changes.join("\n  ")}`);
  console.log(`== ${name}: ${summaryLine(tally)}`);
  return tally;
}

/** Starts no stage after `minutes`. Those left count as one failure, so that a part does not look like a whole run. */
async function runStages(stages: readonly Stage[], progress: Progress | undefined, minutes: number): Promise<Tally> {
  let total = emptyTally;
  const failedStages = new Set<string>();
  const left: string[] = [];
  for (const stage of stages) {
    const startedAtMs = performance.now();
    const earlier = progress?.get(stage.name);
    if (earlier === undefined && startedAtMs > minutes * 60_000) {
      left.push(stage.name);
      continue;
    }
    if (earlier === undefined) console.log(`== ${stage.name}`);
    const tally = earlier ?? (await runSupported(stage, failedStages));
    const time = earlier === undefined ? `${((performance.now() - startedAtMs) / 1000).toFixed(1)} s` : "earlier run";
    console.log(`== ${stage.name}: ${summaryLine(tally)} (${time})`);
    // The stages without a report are quick, and later ones need the image.
    if (stage.report !== undefined && !failedStages.has(stage.needs ?? "")) progress?.set(stage.name, tally);
    if (tally.failed > 0) failedStages.add(stage.name);
    total = addTallies(total, tally);
  }
  return left.length === 0 ? total : addTallies(total, failureTally(`not run yet: ${left.join(", ")}`));
}

async function main(suite = "", numberText = ""): Promise<void> {
  const number = /^\d+$/.test(numberText) ? Number(numberText) : undefined;
  const slice = suite === "test" && number !== undefined ? selectSlice(EXTENDED_TESTS, number) : undefined;
  const stages = numberText === "" || number !== undefined ? selectStages(suite, slice) : undefined;
  if (stages === undefined) {
    console.error(
      "usage: test.ts check, test.ts unit, test.ts test [SLICE] or test.ts all [MINUTES], with whole numbers",
    );
    process.exitCode = 2;
    return;
  }
  const progress = suite === "all" ? openProgress(root) : undefined;
  if (progress !== undefined) console.log(`Results are kept in ${progress.path}. To start again, delete it.`);
  else if (suite === "all") console.log("This run cannot be resumed, because the files are not those of a commit.");
  const hostBefore = suite === "check" || suite === "unit" ? undefined : readHostState();
  let total = await runStages(stages, progress, (suite === "all" ? number : undefined) ?? Number.POSITIVE_INFINITY);
  if (hostBefore !== undefined) total = addTallies(total, checkHostUnchanged(hostBefore));
  if (process.env["BERTH_NO_SKIPS"] === "1") total = failSkips(total);
  for (const text of total.failures) {
    console.log(`\nFAILED ${text}`);
  }
  if (slice !== undefined) console.log(`\nRan in addition to the tests for every commit: ${slice.description}`);
  for (const line of skipLines(skipReasons)) console.log(line);
  console.log(summaryLine(total));
  process.exitCode = total.failed === 0 ? 0 : 1;
}

await main(...process.argv.slice(2));
