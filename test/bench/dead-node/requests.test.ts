import { expect, test } from "@jest/globals";
import { countFailures, successStreakMs } from "./requests.ts";

const ok = (startMs: number) => ({ startMs, ok: true, latencyMs: 1 });
const timedOut = (startMs: number) => ({ startMs, ok: false, latencyMs: 1_000 });
const TIMES = { beforeMs: 5_000, afterMs: 5_010, returnMs: 20_000 };

test("counts the failures between the fault and the return, and tells the first series from later ones", () => {
  const failed = [0, 4_990, 5_005, 5_700, 6_600, 9_000, 20_000].map(timedOut);
  const slow = { startMs: 5_100, ok: true, latencyMs: 1_030 };
  expect(countFailures([...failed.toReversed(), ok(100), slow, ok(5_800), ok(21_000)], TIMES)).toEqual({
    ...{ sent: 7, failed: 5, failedInFlight: 2, slow: 1, slowestMs: 1_030 },
    ...{ outageMs: 1_600, lastFailedMs: 4_000, failedAfterReturn: 1 },
  });
});

test("reports zero without failures", () => {
  const none = { failed: 0, slow: 0, outageMs: 0, lastFailedMs: 0, failedAfterReturn: 0 };
  expect(countFailures([ok(5_100)], TIMES)).toMatchObject(none);
});

test.each([
  ["no requests", [], 0],
  ["no failures", [ok(100), ok(400)], 300],
  ["a failure that is reported late", [ok(100), ok(300), ok(1_100), timedOut(200)], 800],
  ["a failure at the end", [ok(100), ok(300), timedOut(400)], 0],
])("the streak of successes with %s", (_, results, streakMs) => expect(successStreakMs(results)).toBe(streakMs));
