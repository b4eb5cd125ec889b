/**
 * Runs one row: moves every address to the victim, starts the clients, injects the fault, waits for recovery and undoes
 * the fault.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { MARK_PODS } from "../../e2e/berth.ts";
import { findWrongStatuses } from "./announced.ts";
import { countVerdicts, type MatrixFixture, type Outcome, SERVICES, type ServiceName, VICTIM } from "./fixture.ts";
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
  readonly observations: Observations;
  /** A message for each address whose Announced condition disagrees with the network, before the fault is undone. */
  readonly wrongStatuses?: readonly string[];
  /** With markPodsNotReady, a message for each pod that should not have been marked. */
  readonly wrongMarks?: readonly string[];
}

/** How long to watch for marks that outdated reports cause after the fault. */
const LATE_MARKS_MS = 6_000;

export async function runRow(fixture: MatrixFixture, row: Row): Promise<RunResult> {
  await fixture.moveAllToVictim();
  if (!MARK_PODS) return measureFault(fixture, row);
  await fixture.untilPodsReady();
  const watch = await PodWatch.start(fixture.berth.lab);
  try {
    const result = await measureFault(fixture, row);
    const dead = row.disconnects ? { node: VICTIM, reconnectedAt: Date.now() } : undefined;
    await sleep(LATE_MARKS_MS);
    await fixture.untilPodsReady();
    const { marks, wrongMarks } = reviewMarks(watch.changes, dead);
    return { ...result, observations: { ...result.observations, marks }, wrongMarks };
  } finally {
    await watch.stop();
  }
}

async function measureFault(fixture: MatrixFixture, row: Row): Promise<RunResult> {
  await fixture.connect();
  const before = await countVerdicts(fixture.berth);
  const faultMs = Date.now();
  const { undo, observations = {} } = await row.inject(fixture);
  try {
    await fixture.waitForConnections(100);
    const holders = await fixture.holders();
    await fixture.waitForConnections(20);
    const byService = await fixture.finish(faultMs);
    const verdicts = Math.max(0, (await countVerdicts(fixture.berth)) - before);
    const wrongStatuses = await findWrongStatuses(fixture.berth, [...fixture.addresses, ...fixture.pinnedAddresses]);
    return {
      byService,
      verdicts,
      observations,
      wrongStatuses,
      moved: SERVICES.filter((_, index) => holders[index] !== VICTIM),
    };
  } finally {
    await undo?.();
    await fixture.berth.lab.heal();
  }
}
