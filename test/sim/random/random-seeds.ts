/** Defines jest tests that run random faults over many seeds. */
import { afterAll, expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { describeRun, type RunOptions, randomRun } from "./random-run.ts";

const singleSeed = process.env["BERTH_SIM_SEED"];

interface RandomFaultCase {
  readonly name: string;
  /** Each case has its own range of seeds, so that the cases draw different faults. */
  readonly first: number;
  /** Its share of the runs. */
  readonly count: number;
  readonly options: Omit<RunOptions, "seed">;
}

const CASES: readonly RandomFaultCase[] = [
  { name: "three nodes, five faults", first: 1, count: 20, options: { nodes: 3, addresses: 3, faults: 5 } },
  { name: "three nodes, ten faults", first: 10_001, count: 15, options: { nodes: 3, addresses: 2, faults: 10 } },
  { name: "five nodes, ten faults", first: 20_001, count: 6, options: { nodes: 5, addresses: 4, faults: 10 } },
  { name: "two nodes, six faults", first: 30_001, count: 10, options: { nodes: 2, addresses: 2, faults: 6 } },
  {
    name: "slow API and lagging watches",
    first: 40_001,
    count: 6,
    options: { nodes: 3, addresses: 3, faults: 5, latencyMsMax: 150, watchLagMsMax: 500 },
  },
  {
    name: "four nodes, one off",
    first: 60_001,
    count: 3,
    options: { nodes: 4, retiredNodes: 1, addresses: 3, faults: 5 },
  },
  {
    name: "five nodes, three off, no gateway",
    first: 70_001,
    count: 2,
    options: { nodes: 5, retiredNodes: 3, addresses: 3, faults: 5, gateway: false },
  },
];

/**
 * Checks safety throughout, and liveness once the faults have ended, with `seedFactor` times the `count` of each case.
 * A failing run prints its seed; BERTH_SIM_SEED runs one alone.
 *
 * If a seed breaks an invariant, fix the cause or add the combination to scenarios/three-faults.test.ts.
 */
export function testRandomFaults(seedFactor: number): void {
  let runs = 0;
  let spentMs = 0;
  const longest = new Map<string, { readonly ms: number; readonly seed: number }>();
  test.each(CASES)("$name", ({ first, count, options }) => {
    const seeds =
      singleSeed === undefined
        ? Array.from({ length: Math.ceil(count * seedFactor) }, (_, index) => first + index)
        : [Number(singleSeed)];
    const startedMs = performance.now();
    const reports = seeds.map((seed) => randomRun({ seed, avoidsDeadNodes: seed % 4 >= 2, ...options }));
    for (const { seed, longest: ofRun } of reports) {
      for (const [bound, ms] of ofRun) if (ms > (longest.get(bound)?.ms ?? -1)) longest.set(bound, { ms, seed });
    }
    const failed = reports.filter(({ violations }) => violations.length > 0);
    spentMs += performance.now() - startedMs;
    runs += seeds.length;
    expect(failed.slice(0, 3).map(describeRun).join("\n\n")).toBe("");
  });
  afterAll(() => {
    if (!IS_FULL) return;
    const lines = [...longest].map(
      ([bound, { ms, seed }]) => `  ${bound}: ${Math.round(ms)} ms at most (seed ${seed})\n`,
    );
    process.stderr.write(`random faults: ${runs} seeds, ${((1_000 * runs) / spentMs).toFixed(1)} a second\n`);
    process.stderr.write(lines.sort().join(""));
  });
}
