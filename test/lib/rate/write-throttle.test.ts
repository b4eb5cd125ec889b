import { expect, test } from "@jest/globals";
import { WriteThrottle } from "../../../lib/rate/write-throttle.ts";

test("a write delays only the next write of the same key", () => {
  const throttle = new WriteThrottle(1_000);
  throttle.recordWrite("a", 500);
  expect([700, 1_500, 9_000].map((now) => throttle.waitMs("a", now))).toEqual([800, 0, 0]);
  expect(throttle.waitMs("b", 700)).toBe(0);
});

test("a caller can lengthen the interval, but not shorten it", () => {
  const throttle = new WriteThrottle(1_000);
  throttle.recordWrite("a", 0);
  expect([throttle.waitMs("a", 0, 3_000), throttle.waitMs("a", 0, 10)]).toEqual([3_000, 1_000]);
});

test("a forgotten key may be written at once", () => {
  const throttle = new WriteThrottle(1_000);
  for (const key of ["a", "b"]) throttle.recordWrite(key, 0);
  throttle.forget("a");
  expect([throttle.waitMs("a", 0), throttle.hasWritten("a"), throttle.hasWritten("b")]).toEqual([0, false, true]);
  throttle.clear();
  expect(throttle.waitMs("b", 0)).toBe(0);
});
