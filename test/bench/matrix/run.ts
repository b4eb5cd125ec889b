/**
 * Runs one row: moves every address to the victim, starts the clients, injects the fault, waits for recovery and undoes
 * the fault.
 */

import { type MatrixFixture, type Outcome, SERVICES, type ServiceName, VICTIM } from "./fixture.ts";
import type { Observations } from "./guarantees.ts";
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
}

export async function runRow(stage: MatrixFixture, row: Row): Promise<RunResult> {
  await stage.moveAllToVictim();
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
