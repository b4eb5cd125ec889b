/** The stages of a test run, in order: the cheap ones first, each a command of its own. */
import { globSync } from "node:fs";
import { join, relative } from "node:path";
import { writeGroups } from "./groups.ts";
import { EXTENDED_TESTS } from "./lab-stories.ts";

export const root = join(import.meta.dirname, "../..");
const bin = join(root, "node_modules/.bin");

export interface Stage {
  readonly name: string;
  readonly command: readonly string[];
  /** Where jest writes its report; absent for a stage that counts as one test. */
  readonly report?: string;
  /** The test files that need root, relative to the repository; named and counted as skipped without it. */
  readonly rootFiles?: readonly string[];
  /** Later stages in which nothing can pass if this one failed. */
  readonly needs?: string;
  /** A stage that runs longer is ended and counts as failed: CI has nobody who would notice that it hangs. */
  readonly limitMinutes: number;
}

/**
 * Simulations that `make check` leaves to `make test`: they go through one fault after the other, take more time than all other tests together,
 * and seldom find what the stories (test/sim/stories, test/controller/scenarios) do not.
 */
const SLOW_SIMULATIONS = [
  "test/sim/{choice,detector,paths,random,sabotage}/**",
  "test/controller/{crash,sabotage,wild}/**",
];

/**
 * What `make check` runs; it needs no root and leaves nothing behind. The simulation is a part of the whole one.
 * @param excludedFolders folders below test/ that are left out of the whole one
 */
export function checkStages(
  simulation: "part" | "full" = "part",
  excludedFolders: readonly string[] = [],
): readonly Stage[] {
  // Enough groups for two workers to end at about the same time; each takes seconds to load the program.
  const { exclude, groups } =
    simulation === "full"
      ? { exclude: folderGlobs(excludedFolders), groups: 8 }
      : { exclude: SLOW_SIMULATIONS, groups: 4 };
  const files = globSync("test/**/*.test.ts", { cwd: root, exclude }).sort();
  const unit = jestStage("unit", writeGroups(root, files, groups), ["--maxWorkers=2"], 30);
  // The second run looks only at what has changed since, by the contents of the files and the version of tsc.
  const incremental = ["--incremental", "--tsBuildInfoFile", join(root, "build/test/types.tsbuildinfo")];
  return [
    { name: "types", command: [join(bin, "tsc"), "-p", root, ...incremental], limitMinutes: 5 },
    { name: "lint", command: [join(bin, "biome"), "check", "--error-on-warnings", root], limitMinutes: 5 },
    { ...unit, command: ["env", `BERTH_SIM=${simulation}`, ...unit.command] },
  ];
}

/** Most tests on the wire wait for it, so two go at a time, each in namespaces of its own. The others take the whole machine. */
const isMostlyIdle = (file: string): boolean =>
  file.startsWith("test/speaker/wire/") && !file.endsWith("-flood.e2e.ts");

const folderGlobs = (folders: readonly string[]): string[] => folders.map((folder) => `test/${folder}/**`);

/** What `make test` runs before the lab: all of the simulations, and every `*.e2e.ts` that makes its own network namespaces. */
function localStages(excludedFolders: readonly string[]): readonly Stage[] {
  const files = globSync("test/!(e2e|guest)/**/*.e2e.ts", { cwd: root, exclude: folderGlobs(excludedFolders) }).sort();
  const [idle = [], busy = []] = [true, false].map((isIdle) => files.filter((file) => isMostlyIdle(file) === isIdle));
  const guest = globSync("test/guest/*.e2e.ts", { cwd: root, exclude: folderGlobs(excludedFolders) }).sort();
  const image = [process.execPath, join(root, "scripts/image.ts")];
  return [
    ...checkStages("full", excludedFolders),
    { ...jestStage("wire", idle, ["--maxWorkers=2", TIMEOUT_OPTION], 30), rootFiles: idle },
    { ...jestStage("busy", busy, serialOptions, 30), rootFiles: busy },
    { name: "image", command: image, limitMinutes: 10 },
    ...(guest.length > 0
      ? [{ ...jestStage("guest", guest, serialOptions, 45), rootFiles: guest, needs: "image" }]
      : []),
  ];
}

/** Stories with such a prefix have a lab of their own, which is another one in this; the others share one. */
const LAB_VARIANTS: Readonly<Record<string, string>> = {
  iptables: "BERTH_LAB_PROXY=iptables",
  flannel: "BERTH_LAB_NETWORK=flannel",
  "1.31": "BERTH_LAB_KUBERNETES=1.31",
  "1.37": "BERTH_LAB_KUBERNETES=1.37",
};
const MATRIX_ROW_PREFIX = "matrix/";
const FOLDER_PREFIX = "tests/";
const TIMEOUT_OPTION = "--testTimeout=120000";
const serialOptions = ["--runInBand", TIMEOUT_OPTION];

/** Folders below test/ whose tests wait for their turn, unless they are among the stories. */
export function unselectedFolders(tests: readonly string[]): readonly string[] {
  const folders = Object.keys(EXTENDED_TESTS).filter((test) => test.startsWith(FOLDER_PREFIX) && !tests.includes(test));
  return folders.map((test) => test.slice(FOLDER_PREFIX.length));
}

/** `make test`, and `make test-all`. @param tests of the lab, by the names of lab-stories.ts */
export function allStages(tests: readonly string[]): readonly Stage[] {
  const labOf = (test: string): string => Object.keys(LAB_VARIANTS).find((lab) => test.startsWith(`${lab}/`)) ?? "lab";
  const byLab = Map.groupBy(
    tests.filter((test) => !test.startsWith(FOLDER_PREFIX)),
    labOf,
  );
  const stages = ["lab", ...Object.keys(LAB_VARIANTS)].flatMap((lab) => {
    const names = byLab.get(lab)?.map((test) => test.replace(`${lab}/`, "")) ?? [];
    return names.length > 0 ? [labStage(lab, names)] : [];
  });
  return [...localStages(unselectedFolders(tests)), ...stages];
}

function labStage(name: string, tests: readonly string[]): Stage {
  const rows = tests
    .filter((test) => test.startsWith(MATRIX_ROW_PREFIX))
    .map((test) => test.slice(MATRIX_ROW_PREFIX.length));
  const files = new Set(tests.map((test) => (test.startsWith(MATRIX_ROW_PREFIX) ? "matrix" : test)));
  const rootFiles = [...files].sort().map((file) => `test/e2e/${file}.e2e.ts`);
  const sharedLabOptions = [
    "--globalSetup",
    "./test/lab/jest-setup.ts",
    "--globalTeardown",
    "./test/lab/jest-teardown.ts",
  ];
  const stage = jestStage(name, rootFiles, [...serialOptions, ...sharedLabOptions], 90);
  const variantSetting = LAB_VARIANTS[name] === undefined ? [] : [LAB_VARIANTS[name]];
  const command = ["env", `BERTH_LAB_ROWS=${rows.join(",")}`, ...variantSetting, ...stage.command];
  return { ...stage, command, rootFiles, needs: "image" };
}

function jestStage(name: string, files: readonly string[], options: readonly string[], limitMinutes: number): Stage {
  const report = join(root, `build/test/${name}.json`);
  const program = [process.execPath, "--experimental-vm-modules", "--disable-warning=ExperimentalWarning"];
  const selection = ["--testMatch", ...files.map((file) => `<rootDir>/${file}`), "--json", "--outputFile", report];
  return {
    name,
    command: [
      ...program,
      join(relative(process.cwd(), bin), "jest"),
      "--rootDir",
      root,
      "--ci",
      ...selection,
      ...options,
    ],
    report,
    limitMinutes,
  };
}
