import { expect, test } from "@jest/globals";
import { type DeadNodeResult, type DeadNodeRow, deadNodeRows, missedLimits } from "./rows.ts";

const until = (lastFailedMs: number, failed = 9) => ({ failed, lastFailedMs, failedAfterReturn: 0 });
const good = {
  failures: { cluster: until(2_000), local: until(300) },
  returnMs: 20_000,
  nodeReadyMs: 0,
  marks: 1,
  wrongMarks: [],
};

test.each<[string, Partial<DeadNodeResult>, readonly string[]]>([
  ["marked/holder", {}, []],
  [
    "marked/holder",
    { failures: { ...good.failures, cluster: until(2_001) } },
    ["cluster is 2001 ms, expected at most 2000"],
  ],
  ["marked/other", { returnMs: 20_001 }, ["return is 20001 ms, expected at most 20000"]],
  ["5m/marked", { returnMs: 70_000, nodeReadyMs: 50_000 }, []],
  ["5m/marked", { returnMs: 70_001, nodeReadyMs: 50_000 }, ["return is 20001 ms, expected at most 20000"]],
  ["marked/other", { failures: { ...good.failures, cluster: until(0, 0) } }, ["no request reached the dead pod"]],
  ["marked/bgp", { marks: 0 }, ["0 pods were marked"]],
  ["marked/bgp", { wrongMarks: ["wrong"] }, ["wrong"]],
  ["default/holder", {}, ["1 pods were marked"]],
])("%s: checks %j against the goals", (name, result, missed) => {
  const row = deadNodeRows.find((one) => one.name === `dead-node/${name}`) as DeadNodeRow;
  expect(missedLimits(row, row.goal, { ...good, ...result })).toEqual(missed);
});
