import { expect, test } from "@jest/globals";
import type { Measurement } from "../figures.ts";
import { missedGoals, withBaselines } from "./goals.ts";

test.each<[string, string, Measurement, readonly string[] | undefined]>([
  ["fast enough", "responder/arp/64", { samples: [150_000, 1, 150_001] }, []],
  ["slower", "responder/nd/64", { samples: [149_999] }, ["149999/s, expected at least 150000"]],
  ["not measured", "responder/arp/64", { samples: [] }, ["NaN/s, expected at least 150000"]],
  ["a slow generator", "responder/generator", { samples: [199_000] }, ["199000/s, expected at least 200000"]],
  ["within 40 us of the kernel's latency", "responder/arp/1", { samples: [1], also: { p50Us: 45 } }, []],
  [
    "more than 40 us slower than the kernel",
    "responder/nd/1",
    { samples: [1], also: { p50Us: 45.1 } },
    ["45.1 us, expected at most 45"],
  ],
  ["no allocation per frame", "responder/heap", { samples: [0.2], also: { nd: 0.1, oneInFlight: 20 } }, []],
  [
    "one allocation per solicitation",
    "responder/heap",
    { samples: [16], also: { nd: 17 } },
    ["17 bytes, expected at most 16"],
  ],
  ["a figure without a goal", "responder/arp/512", { samples: [1] }, undefined],
])("%s: %s", (_, name, measured, missed) => expect(missedGoals(name, measured, 5)).toEqual(missed));

test("a latency goal is missed if the kernel's latency was not measured", () => {
  expect(missedGoals("responder/arp/1", { samples: [1], also: { p50Us: 1 } })).toHaveLength(1);
});

test("always measures the generator, and measures the kernel when a figure is compared with it", () => {
  const names = (...wanted: readonly string[]) => [...withBaselines(new Set(wanted))];
  expect(names("responder/arp/64/10000")).toEqual(["responder/generator", "responder/arp/64/10000"]);
  expect(names("responder/nd/1")).toEqual(["responder/generator", "responder/nd/1", "responder/kernel/1"]);
});
