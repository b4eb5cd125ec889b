/**
 * `dead-node/…`: the time from the fault to the start of the last failed request, for the Service with policy Cluster.
 * Each row also prints that time for policy Local, and the time from the node's return until its pod serves again.
 *
 * Some runs take a second longer although the pod is marked on time. The likely cause is kube-proxy, which updates its
 * rules at most once a second.
 */
import type { Berth } from "../../e2e/berth.ts";
import { formatFigure, type Measurement, medianOf, runs } from "../figures.ts";
import { inSharedLab } from "../fixture.ts";
import { cleanUpDeadNodeRows, runDeadNodeRow } from "./fixture.ts";
import type { Failures } from "./requests.ts";
import { type DeadNodeResult, type DeadNodeRow, deadNodeRows, formatResult, missedLimits } from "./rows.ts";

export const deadNodeNames: readonly string[] = deadNodeRows.map(({ name }) => name);

/** A client sends 50 requests a second. `failedAfterReturn` is the sum over all runs. */
export function failureSamples(all: readonly Failures[]): Required<Measurement> {
  const also = {
    failedP50: medianOf(all, ({ failed }) => failed),
    failedMax: Math.max(...all.map(({ failed }) => failed)),
    failedAfterReturn: all.reduce((sum, { failedAfterReturn }) => sum + failedAfterReturn, 0),
  };
  return { samples: all.map(({ lastFailedMs }) => lastFailedMs), also };
}

async function measureRow(berth: Berth, row: DeadNodeRow): Promise<void> {
  const { name, goal, within } = row;
  const times = runs(row.runs);
  const results: DeadNodeResult[] = [];
  let broken = 0;
  for await (const result of runDeadNodeRow(berth, row, times)) {
    const missed = missedLimits(row, { ...within, ...goal }, result).map((what) => `TARGET MISSED: ${what}`);
    broken += Number(missed.length > 0);
    console.error(`bench: ${name} ${results.push(result)} of ${times}: ${formatResult(result)}`, ...missed);
  }
  const medianMs = medianOf(results, ({ failures }) => failures.cluster.lastFailedMs);
  if (goal.median !== undefined && medianMs > goal.median)
    console.error(`bench: ${name}: TARGET MISSED: the median is ${medianMs} ms, expected at most ${goal.median}`);
  const { samples, also } = failureSamples(results.map(({ failures }) => failures.cluster));
  const local = failureSamples(results.map(({ failures }) => failures.local));
  console.log(formatFigure({ name, unit: "ms", samples, also: { ...also, broken } }));
  console.log(formatFigure({ name: `${name}/local`, unit: "ms", ...local }));
  console.log(formatFigure({ name: `${name}/return`, unit: "ms", samples: results.map(({ returnMs }) => returnMs) }));
}

export async function measureDeadNodeRows(chosen: ReadonlySet<string>): Promise<void> {
  const rows = deadNodeRows.filter(({ name }) => chosen.has(name));
  if (rows.length === 0) return;
  await inSharedLab(async (berth) => {
    await berth.install();
    for (const row of rows) await measureRow(berth, row);
    await cleanUpDeadNodeRows(berth);
  });
}
