import { expect, test } from "@jest/globals";
import type { Failures } from "./requests.ts";
import { type DeadNodeResult, type DeadNodeRow, deadNodeRows, missedLimits } from "./rows.ts";

const NO_FAILURES = {
  sent: 750,
  failed: 0,
  failedInFlight: 0,
  slow: 0,
  slowestMs: 5,
  outageMs: 0,
  lastFailedMs: 0,
  failedAfterReturn: 0,
};
const until = (outageMs: number, failed = 9) => ({ ...NO_FAILURES, failed, outageMs, lastFailedMs: outageMs });
const steered = (ipv6: Partial<Failures>) => ({
  failures: { cluster: NO_FAILURES, local: NO_FAILURES, ipv6: { ...NO_FAILURES, slow: 9, ...ipv6 } },
  marks: 0,
});
const good = {
  failures: { cluster: until(2_000), local: until(300) },
  returnMs: 20_000,
  nodeReadyMs: 0,
  udpMs: 0,
  resetMs: 0,
  errorsAfterReturn: [],
  marks: 1,
  wrongMarks: [],
  wrongStatuses: [],
};

test.each<[string, Partial<DeadNodeResult>, readonly string[]]>([
  ["marked/holder", {}, []],
  ["marked/holder", { wrongStatuses: ["wrong"] }, ["wrong"]],
  [
    "marked/holder",
    { failures: { ...good.failures, cluster: until(2_001) } },
    ["clusterMs is 2001, expected at most 2000"],
  ],
  ["marked/other", { returnMs: 20_001 }, ["returnMs is 20001, expected at most 20000"]],
  ["5m/marked", { returnMs: 70_000, nodeReadyMs: 50_000 }, []],
  ["5m/marked", { returnMs: 70_001, nodeReadyMs: 50_000 }, ["returnMs is 20001, expected at most 20000"]],
  ["marked/other", { failures: { cluster: NO_FAILURES, local: NO_FAILURES } }, ["no request reached the dead node"]],
  ["marked/bgp", { marks: 0 }, ["0 pods were marked"]],
  ["marked/bgp", { wrongMarks: ["wrong"] }, ["wrong"]],
  [
    "marked/holder",
    { failures: { ...good.failures, cluster: until(900, 201) } },
    ["failed is 201, expected at most 200"],
  ],
  ["steered/only-server", steered({ failed: 1, failedInFlight: 1 }), []],
  ["steered/only-server", steered({ failed: 2, failedInFlight: 1 }), ["failedNew is 1, expected at most 0"]],
  ["steered/other", steered({ slowestMs: 3_501 }), ["slowestMs is 3501, expected at most 3500"]],
  ["steered/other", steered({ failedAfterReturn: 1 }), ["failedAfterReturn is 1, expected at most 0"]],
  ["steered/other", { ...steered({}), udpMs: 2_501, resetMs: 10_000 }, ["udpMs is 2501, expected at most 2500"]],
  ["return/reboot", { ...steered({}), resetMs: 10_001 }, ["resetMs is 10001, expected at most 10000"]],
  ["marked/only-server", { marks: 0 }, []],
  ["default/holder", {}, ["1 pods were marked"]],
  [
    "default/holder",
    { marks: 0, failures: { ...good.failures, local: { ...until(300), lastFailedMs: 35_000 } } },
    ["localMs is 35000, expected at most 3000"],
  ],
])("%s: checks %j against the goals", (name, result, missed) => {
  const row = deadNodeRows.find((one) => one.name === `dead-node/${name}`) as DeadNodeRow;
  expect(missedLimits(row, { ...row.within, ...row.goal }, { ...good, ...result })).toEqual(missed);
});
