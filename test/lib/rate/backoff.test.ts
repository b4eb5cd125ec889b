import { expect, test } from "@jest/globals";
import { addJitter, backoffMs, jitteredBackoffMs } from "../../../lib/rate/backoff.ts";

const BACKOFF = { minMs: 100, maxMs: 1_000 };

test("the back-off doubles up to its maximum, and stays there after any number of attempts", () => {
  const delays = [0, 1, 2, 3, 4, 5_000].map((attempts) => backoffMs(BACKOFF, attempts));
  expect(delays).toEqual([100, 200, 400, 800, 1_000, 1_000]);
});

test("jitter shortens the back-off by at most half", () => {
  expect([0, 0.5, 1].map((random) => jitteredBackoffMs(BACKOFF, 2, random))).toEqual([200, 300, 400]);
});

test("jitter spreads an interval evenly around its length", () => {
  expect([0, 0.5, 1].map((random) => addJitter(1_000, 0.25, random))).toEqual([750, 1_000, 1_250]);
});
