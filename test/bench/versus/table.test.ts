import { expect, test } from "@jest/globals";
import { formatTable } from "./table.ts";

const rowsOf = (table: string) => table.split("\n").slice(2);

test("shows the median and the 99th percentile of the figures that both products have", () => {
  const berth = { cable: { samples: [330.4, 290, 310] }, create: { samples: [9] } };
  expect(rowsOf(formatTable(berth, { cable: { samples: [5_000, 7_000, 6_000] } }))).toEqual([
    "| Outage after a pulled cable | 310 / 330 ms | 6000 / 7000 ms | 3 | At most the documented target (500): met |",
  ]);
});

test.each([
  ["delete", 12, 10, "(12): met"],
  ["delete", 12.1, 10, "(12): missed"],
  ["idle/speaker/cpu", 9.1, 9, "(9): missed"],
  ["idle/speaker/anonymous", 20, 16, "(20): met"],
  ["idle/speaker/anonymous", 20.1, 16, "(20): missed"],
  ["idle/controller/cpu", 6.1, 2, "(6): missed"],
  ["cable", Number.NaN, 6_000, "(500): missed"],
])("%s: %d against MetalLB's %d ends with %s", (name, berth, metallb, verdict) => {
  const table = formatTable({ [name]: { samples: [berth] } }, { [name]: { samples: [metallb] } });
  expect(rowsOf(table)).toEqual([expect.stringContaining(verdict)]);
});
