/** Defines jest tests that run random faults over many seeds. */
import { afterAll, expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { describeRun, randomRun } from "./random-run.ts";

const singleSeed = process.env["BERTH_SIM_SEED"];
/** `make test` runs 36 times the `count` of each case, `make check` a quarter of it. */
const SEED_FACTOR = IS_FULL ? 36 : 1 / 4;

export interface RandomFaultCase {
  readonly name: string;
  readonly first: number;
  readonly count: number;
  readonly options: Omit<Parameters<typeof randomRun>[0], "seed">;
}

/**
 * Checks safety throughout, and liveness once the faults have ended.
 * A failing run prints its seed; BERTH_SIM_SEED runs one alone.
 *
 * Two combinations of at least three overlapping faults still break an invariant. They are accepted limits
 * (docs/limits.md), and a new seed may draw them:
 * - A node is paused for a minute while the API server lags and a peer's speaker shuts down and restarts. It
 *   resumes with that peer's stale `leaving` mark and takes over its addresses. Both nodes reply for about 1.3 s.
 * - Of two nodes, the holder is paused during an API outage and the new holder's main thread then hangs for a
 *   minute. A client with an open connection keeps the hung node's MAC for over 40 s.
 */
export function testRandomFaults(cases: readonly RandomFaultCase[]): void {
  let runs = 0;
  let spentMs = 0;
  const longest = new Map<string, { readonly ms: number; readonly seed: number }>();
  test.each(cases)("$name", ({ first, count, options }) => {
    const seeds =
      singleSeed === undefined
        ? Array.from({ length: Math.ceil(count * SEED_FACTOR) }, (_, index) => first + index)
        : [Number(singleSeed)];
    const startedMs = performance.now();
    const reports = seeds.map((seed) => randomRun({ seed, ...options }));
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
