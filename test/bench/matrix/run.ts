/**
 * Runs one row: moves every address to the victim, starts the clients, injects the fault, waits for recovery and undoes
 * the fault.
 */

import { MARK_PODS } from "../../e2e/berth.ts";
import { sleep } from "./faults.ts";
import { type MatrixFixture, type Outcome, SERVICES, type ServiceName, VICTIM } from "./fixture.ts";
import type { Observations } from "./guarantees.ts";
import { PodWatch, reviewMarks } from "./marks.ts";
import type { Row } from "./rows.ts";

export interface RunResult {
  readonly byService: Readonly<Record<ServiceName, Outcome>>;
  /**
   * The failure detector verdicts during the run. If no node dies, each is a false positive. A restarted speaker counts
   * from zero.
   */
  readonly verdicts: number;
  /** Which of the four addresses moved to another node. */
  readonly moved: readonly ServiceName[];
  /** The row's measurements besides those of its clients. */
  readonly seen: Observations;
  /** With markPodsNotReady, a message for each pod that should not have been marked. */
  readonly wrongMarks?: readonly string[];
}

/** How long to watch for marks that outdated reports cause after the fault. */
const LATE_MARKS_MS = 6_000;

export async function runRow(stage: MatrixFixture, row: Row): Promise<RunResult> {
  await stage.moveAllToVictim();
  if (!MARK_PODS) return measureFault(stage, row);
  await stage.untilPodsReady();
  const watch = await PodWatch.start(stage.berth.lab);
  try {
    const result = await measureFault(stage, row);
    const dead = row.disconnects ? { node: VICTIM, reconnectedAt: Date.now() } : undefined;
    await sleep(LATE_MARKS_MS);
    await stage.untilPodsReady();
    const { marks, wrongMarks } = reviewMarks(watch.changes, dead);
    return { ...result, seen: { ...result.seen, marks }, wrongMarks };
  } finally {
    await watch.stop();
  }
}

async function measureFault(stage: MatrixFixture, row: Row): Promise<RunResult> {
  await stage.connect();
  const before = await stage.verdicts();
  const faultMs = Date.now();
  const { mend, seen = {} } = await row.break(stage);
  try {
    await stage.waitForConnections(100);
    const holders = await stage.holders();
    await stage.waitForConnections(20);
    const byService = await stage.finish(faultMs);
    const verdicts = Math.max(0, (await stage.verdicts()) - before);
    return { byService, verdicts, seen, moved: SERVICES.filter((_, index) => holders[index] !== VICTIM) };
  } finally {
    await mend?.();
    await stage.berth.lab.heal();
  }
}
