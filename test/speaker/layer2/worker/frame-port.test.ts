import { expect, test } from "@jest/globals";
import { MAX_MISSED_TICKS, WorkerWatchdog } from "../../../../speaker/layer2/worker/frame-port.ts";

const ticks = (watchdog: WorkerWatchdog, count: number): readonly boolean[] =>
  Array.from({ length: count }, () => watchdog.tick());
const NONE = (count: number): readonly boolean[] => Array.from({ length: count }, () => false);

test("reports an unresponsive worker once, after a fixed number of checks without a sign of life", () => {
  const watchdog = new WorkerWatchdog();
  watchdog.onWorkerAlive();
  expect(ticks(watchdog, MAX_MISSED_TICKS + 5)).toEqual([...NONE(MAX_MISSED_TICKS - 1), true, ...NONE(5)]);
});

test("any sign of life resets the count", () => {
  const watchdog = new WorkerWatchdog();
  for (let round = 0; round < 5; round++) {
    watchdog.onWorkerAlive();
    expect(ticks(watchdog, MAX_MISSED_TICKS - 1)).toEqual(NONE(MAX_MISSED_TICKS - 1));
  }
});

test("waits indefinitely for a worker that has not started yet", () => {
  expect(ticks(new WorkerWatchdog(), 100)).toEqual(NONE(100));
});
