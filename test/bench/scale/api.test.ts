import { expect, test } from "@jest/globals";
import { parseSizes } from "./api.ts";
import { longestGapSeconds, secondsUntilFirst } from "./api-history.ts";

test("BERTH_BENCH_NODES lists clusters", () => {
  expect(parseSizes("1000:32:2,3:3")).toEqual([
    { nodes: 1_000, layer2Nodes: 32, slowdown: 2 },
    { nodes: 3, layer2Nodes: 3, slowdown: 1 },
  ]);
});

test.each(["", "100", "10:32", "100:2", "5001:32", "100:32:0", "100:32,"])(
  "BERTH_BENCH_NODES=%s is rejected",
  (text) => {
    expect(() => parseSizes(text)).toThrow(`invalid BERTH_BENCH_NODES "${text}"`);
  },
);

test("the first renewal after a restart ignores earlier ones", () => {
  expect(secondsUntilFirst([1_000, 9_000, 12_000], 2_000)).toBe(7);
  expect(secondsUntilFirst([1_000], 2_000)).toBeUndefined();
});

test.each([
  { gap: "that began before the period", renewedMs: [0, 20_000, 28_000, 31_000], seconds: 8 },
  { gap: "that has not ended", renewedMs: [24_000, 26_000, 40_000], seconds: 6 },
  { gap: "of a speaker that never renewed", renewedMs: [], seconds: 7 },
])("the longest gap includes one $gap", ({ renewedMs, seconds }) => {
  expect(longestGapSeconds(renewedMs, 25_000, 32_000)).toBe(seconds);
});
