/**
 * `dead-node/…`: how many requests fail while a node is dead, for the Service with policy Cluster. Each row also prints
 * that for its other Services, and the time from the node's return until its pod serves again. With avoidDeadNodes, it
 * prints when a UDP flow and a TCP connection to the dead pod got a reply from another, and the rules must be gone after
 * the return. The last run of a row lasts 150 s, except under `return/`.
 *
 * Some runs fail for a second longer although the pod is marked on time. The likely cause is kube-proxy, which updates its
 * rules at most once a second.
 *
 * There are two pods, or one on each node if the nodes are servers or there are six. kube-proxy is in nftables mode
 * unless BERTH_LAB_PROXY is set. The manual's `steered/holder` was measured in iptables mode.
 *
 * With three nodes and avoidDeadNodes, the slowest request took 1.1 s and UDP flows resumed within 0.8 s. If the holder
 * died, a busy connection was reset after 0.5 s. No request failed when the node returned after 5 s, 5 minutes or a
 * reboot (`return/…`, 1 to 3 runs each). After an outage of 150 s, its pod served again within 52 s, because the
 * kubelet backs off for up to a minute. With 500 Services, the setting adds 1 to 3 MiB to an idle speaker, whose memory
 * also varies that much between starts.
 *
 * With markPodsNotReady alone, the Service with policy Local lost no request while the node was dead.
 */
import type { Berth } from "../../e2e/berth.ts";
import { formatFigure, type Measurement, medianOf, runs } from "../figures.ts";
import { inNewLab, inSharedLab } from "../fixture.ts";
import { cleanUpDeadNodeRows, runDeadNodeRow } from "./fixture.ts";
import { MANY_SERVICES, measureManyServices } from "./many-services.ts";
import { LONG_OUTAGE_MS } from "./outage.ts";
import type { Failures } from "./requests.ts";
import { type DeadNodeResult, type DeadNodeRow, deadNodeRows, formatResult, missedLimits } from "./rows.ts";

export const deadNodeNames: readonly string[] = [...deadNodeRows.map(({ name }) => name), MANY_SERVICES];

/** The samples are the failed requests of each run. `failedAfterReturn` is the sum over all runs. */
export function failureSamples(all: readonly Failures[]): Required<Measurement> {
  const max = (figure: keyof Failures): number => Math.round(Math.max(...all.map((one) => one[figure])));
  const also = {
    sentMax: max("sent"),
    outageP50Ms: Math.round(medianOf(all, ({ outageMs }) => outageMs)),
    outageMaxMs: max("outageMs"),
    lastFailedMs: max("lastFailedMs"),
    slowP50: medianOf(all, ({ slow }) => slow),
    slowestMs: max("slowestMs"),
    failedAfterReturn: all.reduce((sum, { failedAfterReturn }) => sum + failedAfterReturn, 0),
  };
  return { samples: all.map(({ failed }) => failed), also };
}

async function measureRow(berth: Berth, row: DeadNodeRow): Promise<void> {
  const { name, goal, within, downMs } = row;
  const outagesMs = [
    ...Array<number>(runs(row.runs) - 1).fill(downMs),
    Math.max(downMs, row.hasLongRun ? LONG_OUTAGE_MS : 0),
  ];
  const results: DeadNodeResult[] = [];
  let broken = 0;
  for await (const result of runDeadNodeRow(berth, row, outagesMs)) {
    const missed = missedLimits(row, { ...within, ...goal }, result).map((what) => `TARGET MISSED: ${what}`);
    broken += Number(missed.length > 0);
    console.error(`bench: ${name} ${results.push(result)} of ${outagesMs.length}: ${formatResult(result)}`, ...missed);
  }
  const { samples, also } = failureSamples(results.map(({ failures }) => failures.cluster));
  const medianMs = medianOf(results, ({ failures }) => failures.cluster.outageMs);
  if (goal.median !== undefined && medianMs > goal.median)
    console.error(`bench: ${name}: TARGET MISSED: the median is ${medianMs} ms, expected at most ${goal.median}`);
  console.log(formatFigure({ name, unit: "failed", samples, also: { ...also, broken } }));
  for (const other of ["ipv6", "local"] as const) {
    const all = results.flatMap(({ failures }) => failures[other] ?? []);
    if (all.length > 0) console.log(formatFigure({ name: `${name}/${other}`, unit: "failed", ...failureSamples(all) }));
  }
  for (const time of ["return", "udp", "reset"] as const) {
    const samples = results.map((result) => result[`${time}Ms`]);
    if (samples.some((ms) => ms > 0)) console.log(formatFigure({ name: `${name}/${time}`, unit: "ms", samples }));
  }
}

export async function measureDeadNodeRows(chosen: ReadonlySet<string>): Promise<void> {
  const chosenRows = deadNodeRows.filter(({ name }) => chosen.has(name));
  for (const rows of Map.groupBy(chosenRows, ({ nodes, servers }) => `${nodes} ${servers}`).values()) {
    const measure = async (berth: Berth): Promise<void> => {
      await berth.install();
      for (const row of rows) await measureRow(berth, row);
      await cleanUpDeadNodeRows(berth);
    };
    await inSharedLab(measure, rows[0]);
  }
  if (chosen.has(MANY_SERVICES)) await inNewLab(measureManyServices);
}
