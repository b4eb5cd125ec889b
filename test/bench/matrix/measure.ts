/**
 * `failover/…`: the rows of the fault matrix. A sample is the longest time for which any Service accepted no new
 * connection, or 0 if no connection failed. A connection counts as lost only if it gets no SYN-ACK, even if a reset
 * follows.
 *
 * The longest outages of the rows that the table in docs/measurements.md leaves out, in three runs unless stated:
 * - `node` 321 ms, `api-slow` 340 ms, `iface` 396 ms, and `etcd-full`, which is two failovers, 5.0 s (one run).
 * - `kill` 23 ms and `freeze-5` 28 ms, or 2.4 s and 2.5 s for clients without a cached ARP entry.
 * - `sigterm` 36 ms, `rollout` 0, `exclude` 16 ms, `local-endpoint` 53 ms, and `drain` 86 ms, with pods that serve
 *   briefly after SIGTERM.
 * - `notready` 22 ms and `api-cut` 25 ms (one run each), and `cpu` 0 (two runs).
 */
import type { Berth } from "../../e2e/berth.ts";
import { type Figure, runs } from "../figures.ts";
import { MatrixFixture, SERVICES } from "./fixture.ts";
import { missedGoals, type Observations, worstOf } from "./guarantees.ts";
import { printServices, samplesOf } from "./lines.ts";
import { massFigure } from "./mass.ts";
import { type Row, rows } from "./rows.ts";
import { type RunResult, runRow } from "./run.ts";

/**
 * Measures one row of the fault matrix and prints a line for each of its four Services; the caller prints the row's own
 * line. Each run counts its worst Service, so the row's `lost` and `cut` are sums over runs, not over Services.
 */
async function measure(berth: Berth, row: Row) {
  const fixture = new MatrixFixture(berth);
  await fixture.build();
  const results: RunResult[] = [];
  let broken = 0;
  const times = runs(row.runs);
  for (let run = 1; run <= times; run += 1) {
    const result = await runRow(fixture, row);
    const worst = worstOf(result);
    const missed = missedGoals(row.guarantees, result);
    broken += Number(missed.length > 0);
    const details = SERVICES.map((name) => `${name} ${Math.round(result.byService[name].outageMs)}`).join(", ");
    console.error(
      `bench: ${row.name} ${run} of ${times}: ${details} ms; ${worst.lost} lost, ${worst.cut} cut, ${result.moved.length} moved`,
      ...Object.entries(result.observations).map(([name, value]) => `${name} ${Math.round(value)}`),
      ...missed.map((what) => `TARGET MISSED: ${what}`),
    );
    results.push(result);
  }
  printServices(
    row.name,
    results.map(({ byService }) => byService),
  );
  const moved = results.reduce((sum, result) => sum + result.moved.length, 0);
  const verdicts = results.reduce((sum, result) => sum + result.verdicts, 0);
  const { samples, also } = samplesOf(results.map(worstOf));
  return { samples, also: { ...also, moved, verdicts, broken, ...worstObservations(results) } };
}

/** Returns the worst value over all runs of each row-specific measurement. */
function worstObservations(results: readonly RunResult[]): Observations {
  const names = [
    ...new Set(results.flatMap(({ observations }) => Object.keys(observations))),
  ] as readonly (keyof Observations)[];
  const worst = (name: keyof Observations): number =>
    Math.max(...results.map(({ observations }) => observations[name] ?? 0));
  return Object.fromEntries(names.map((name) => [name, Math.round(worst(name))]));
}

export const failoverFigures: readonly Figure[] = [
  ...rows.map((row): Figure => ({ name: `failover/${row.name}`, unit: "ms", measure: (berth) => measure(berth, row) })),
  massFigure,
];
