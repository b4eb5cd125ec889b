import { describe, expect, test } from "@jest/globals";
import { formatFigure, namesFor, percentile } from "./figures.ts";

describe("percentile", () => {
  const hundred = Array.from({ length: 100 }, (_, index) => 100 - index);
  test.each([
    ["the median of an odd number of samples", [3, 1, 2], 0.5, 2],
    ["the lower middle of an even number of samples", [4, 1, 3, 2], 0.5, 2],
    ["p99 of a hundred", hundred, 0.99, 99],
    ["p99 of few is the largest", [5, 7, 6], 0.99, 7],
    ["one sample", [8], 0.99, 8],
  ])("%s", (_name, samples, share, expected) => {
    expect(percentile(samples, share)).toBe(expected);
  });

  test("is NaN without samples", () => {
    expect(percentile([], 0.5)).toBeNaN();
  });
});

test.each([
  ["burst/1000", ["burst/1000"]],
  ["burst/", ["burst/1000", "burst/10000"]],
  ["burst/100", ["burst/1000", "burst/10000"]],
  ["", ["burst/1000", "burst/10000", "failover/cable"]],
  ["cable", []],
])("ONLY=%s", (only, chosen) => {
  expect(namesFor(only, ["burst/1000", "burst/10000", "failover/cable"])).toEqual(chosen);
});

test("a line is one JSON object with the median as its value", () => {
  const line = formatFigure({ name: "failover/cable", unit: "ms", samples: [10.26, 30, 20.04], also: { lost: 4 } });
  expect(JSON.parse(line)).toEqual({
    name: "failover/cable",
    unit: "ms",
    n: 3,
    value: 20,
    p50: 20,
    p99: 30,
    max: 30,
    lost: 4,
  });
});
