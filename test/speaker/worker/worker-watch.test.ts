import { expect, test } from "@jest/globals";
import { MAX_MISSED_TICKS, WorkerWatchdog } from "../../../speaker/worker/worker-watch.ts";

const turns = (watch: WorkerWatchdog, count: number): readonly boolean[] =>
  Array.from({ length: count }, () => watch.tick());
const NONE = (count: number): readonly boolean[] => Array.from({ length: count }, () => false);

test("a worker that falls silent is given up, once, after so many turns without a word", () => {
  const watch = new WorkerWatchdog();
  watch.onWorkerMessage();
  expect(turns(watch, MAX_MISSED_TICKS + 5)).toEqual([...NONE(MAX_MISSED_TICKS - 1), true, ...NONE(5)]);
});

test("any word begins the count anew", () => {
  const watch = new WorkerWatchdog();
  for (let round = 0; round < 5; round++) {
    watch.onWorkerMessage();
    expect(turns(watch, MAX_MISSED_TICKS - 1)).toEqual(NONE(MAX_MISSED_TICKS - 1));
  }
});

test("one that has not begun yet, on a machine however slow, is waited for", () => {
  expect(turns(new WorkerWatchdog(), 100)).toEqual(NONE(100));
});
