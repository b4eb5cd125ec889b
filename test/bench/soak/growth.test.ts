import { describe, expect, test } from "@jest/globals";
import { growth, isGrowing, type Reading } from "./growth.ts";
import { soakFigure } from "./soak.ts";

describe("detecting steady growth", () => {
  test.each([
    ["one more file descriptor per cycle", [20, 21, 22, 23, 24, 25], true],
    ["always the same", [20, 20, 20, 20, 20, 20], false],
    ["memory that is collected", [30, 38, 33, 30, 38, 33, 30, 38, 33], false],
    ["memory that is only partly collected", [30, 38, 33, 32, 40, 35, 34, 42, 37], true],
    ["one step, in the first half", [20, 20, 37, 37, 37, 37], false],
    ["one step, in the second half", [20, 20, 20, 20, 37, 37], false],
    ["too little growth per third", [40, 40.5, 41, 41.5, 42, 42.5], false],
    ["growth from zero", [0, 1, 2], true],
    ["always zero", [0, 0, 0], false],
  ])("%s", (_name, values, expected) => expect(isGrowing(values)).toBe(expected));
});

test("computes each value's growth from the medians, and names those that grow steadily", () => {
  const reading = (fds: number, rss: number): Reading => ({
    ...{ anon: 30, threads: 11, objects: 40, queued: 0, series: 300 },
    fds,
    rss,
  });
  const readings = [
    reading(20, 70),
    reading(21, 72),
    reading(25, 69),
    reading(26, 70),
    reading(30, 71),
    reading(31, 70),
  ];
  expect(growth(readings)).toEqual({
    by: { anon: 0, rss: 0, fds: 10, threads: 0, objects: 0, queued: 0, series: 0 },
    steady: ["fds"],
  });
});

test.each([
  ["soak/60m", "soak/60m"],
  ["soak/5m", "soak/5m"],
  ["soak/", undefined],
  ["soak/0m", undefined],
  ["soak/1h", undefined],
  ["", undefined],
])("ONLY=%s", (only, name) => expect(soakFigure(only)?.name).toBe(name));
