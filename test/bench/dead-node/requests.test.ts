import { expect, test } from "@jest/globals";
import { countFailures, successStreakMs } from "./requests.ts";

const ok = (startMs: number) => ({ startMs, ok: true, latencyMs: 1 });
const timedOut = (startMs: number) => ({ startMs, ok: false, latencyMs: 1_000 });

test("counts the failures between the fault and the return, although successes lie between them", () => {
  const results = [timedOut(0), timedOut(4_990), ok(5_100), ok(5_800), timedOut(5_700), timedOut(10_000)];
  expect(countFailures(results, 5_000, 10_000)).toEqual({ failed: 2, lastFailedMs: 700, failedAfterReturn: 1 });
});

test("reports zero without failures", () => {
  expect(countFailures([ok(5_100)], 5_000, 10_000)).toEqual({ failed: 0, lastFailedMs: 0, failedAfterReturn: 0 });
});

test.each([
  ["no requests", [], 0],
  ["no failures", [ok(100), ok(400)], 300],
  ["a failure that is reported late", [ok(100), ok(300), ok(1_100), timedOut(200)], 800],
  ["a failure at the end", [ok(100), ok(300), timedOut(400)], 0],
])("the streak of successes with %s", (_, results, streakMs) => expect(successStreakMs(results)).toBe(streakMs));
