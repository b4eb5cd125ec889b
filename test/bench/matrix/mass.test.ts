import { expect, test } from "@jest/globals";
import { missedMassGoals } from "./mass.ts";

const unaffected = { outageMs: 480, lost: 30, cut: 1, udpMs: 0, details: "" };
const byService = (outageMs: number) => ({
  "v4-cluster": unaffected,
  "v4-local": unaffected,
  "v6-cluster": { ...unaffected, outageMs },
  "v6-local": unaffected,
});

test.each([
  ["all within two seconds", [700, 2_000], 2_000, []],
  [
    "one address is late",
    [700, 2_001],
    610,
    ["the last address claimed by another node: 2001 ms, expected at most 2000"],
  ],
  ["one client waited longer", [700], 2_040, ["the longest client outage: 2040 ms, expected at most 2000"]],
  [
    "a time was not measured",
    [Number.NaN],
    0,
    ["the last address claimed by another node: NaN ms, expected at most 2000"],
  ],
])("a node with 500 addresses dies: %s", (_, claimedMs, outageMs, missed) =>
  expect(missedMassGoals({ claimedMs, byService: byService(outageMs) })).toEqual(missed),
);
