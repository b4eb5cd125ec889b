import { execFileSync } from "node:child_process";
import { globSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, test } from "@jest/globals";
import { EXTENDED_TESTS } from "../../scripts/testing/lab-tests.ts";
import { MAX_SLICE_SECONDS, splitIntoSlices } from "../../scripts/testing/slices.ts";
import { checkStages, root, type Stage, testStages } from "../../scripts/testing/stages.ts";
import { writeScript } from "../lab/host/run.ts";
import { longTest } from "../long-test.ts";

const filesOf = (stages: readonly Stage[]): readonly string[] => stages.flatMap(({ files }) => files ?? []);
const notRunBy = (stages: readonly Stage[], files: readonly string[]) => [
  ...new Set(files).difference(new Set(filesOf(stages))),
];
const labFiles = (...names: readonly string[]) => names.map((name) => `test/e2e/${name}.e2e.ts`);

describe("CI", () => {
  /** Listed again here, so that no folder stops running on every commit by accident. */
  const ONLY_IN_SLICES = [
    "test/{demo,e2e,guest}/**",
    "test/controller/{crash,mutation,random}/**",
    "test/deploy/chart/**",
    "test/docs/frr/**",
    "test/scripts/{container,release}/**",
    "test/sim/{exhaustive,long-runs}/**",
    "test/speaker/nftables/versions/**",
  ];

  longTest("runs all other files, all seeds and the main lab scenarios with every slice", () => {
    const expected = [
      ...globSync("test/**/*.{test,e2e}.ts", { cwd: root, exclude: ONLY_IN_SLICES }),
      ...labFiles("allocation", "bgp", "crds", "matrix", "only-server", "smoke"),
    ];
    for (const slice of splitIntoSlices(EXTENDED_TESTS, MAX_SLICE_SECONDS)) {
      const stages = testStages(slice);
      expect(notRunBy(stages, expected)).toEqual([]);
      expect(Object.fromEntries(stages.map(({ name, command }) => [name, command.join(" ")]))).toMatchObject({
        types: expect.stringContaining("tsc"),
        lint: expect.stringContaining("biome"),
        unit: expect.stringContaining("BERTH_SIM=full"),
        lab: expect.stringMatching(/BERTH_LAB_ROWS=cable[ ,]/),
      });
    }
  });

  test("selects a slice, and forbids skips", () => {
    const directory = mkdtempSync(join(tmpdir(), "berth-ci-"));
    try {
      writeScript(join(directory, "make"), '#!/bin/sh\necho "BERTH_NO_SKIPS=$BERTH_NO_SKIPS $*"\n');
      const env = { PATH: `${directory}:${process.env["PATH"]}` };
      expect(execFileSync(join(root, ".ci/run"), { env, encoding: "utf8" })).toMatch(
        /^BERTH_NO_SKIPS=1 .* test SLICE=\d+\n$/,
      );
    } finally {
      rmSync(directory, { recursive: true });
    }
  });
});

test("make test runs the files of make check and both labs, and no file that CI leaves out", () => {
  const stages = testStages();
  expect(notRunBy(stages, [...filesOf(checkStages("part")), ...labFiles("smoke", "only-server")])).toEqual([]);
  expect(notRunBy(testStages([]), filesOf(stages))).toEqual([]);
});
