import { expect, test } from "@jest/globals";
import { SERVICES } from "./fixture.ts";
import { type Guarantees, missedGoals, violatedGuarantees, worstOf } from "./guarantees.ts";
import { rows } from "./rows.ts";
import type { RunResult } from "./run.ts";

const unaffected = { outageMs: 0, lost: 0, cut: 0, udpMs: 0, details: "" };
const run: RunResult = {
  byService: {
    "v4-cluster": unaffected,
    "v4-local": { outageMs: 340, lost: 30, cut: 1, udpMs: 400, details: "" },
    "v6-cluster": { outageMs: 300, lost: 35, cut: 2, udpMs: 350, details: "" },
    "v6-local": unaffected,
  },
  verdicts: 1,
  moved: ["v4-local", "v6-local"],
  observations: { stale: 0 },
};

const withOutage = (outageMs: number): RunResult["byService"] => ({
  ...{ "v4-cluster": unaffected, "v4-local": unaffected, "v6-cluster": unaffected },
  "v6-local": { ...unaffected, outageMs },
});

test("takes the worst of the four Services, not their sum", () => {
  expect(worstOf(run)).toEqual({ outageMs: 340, lost: 35, cut: 2, udpMs: 400, details: "" });
});

test.each<[string, Guarantees, readonly string[]]>([
  ["kept", { moved: "local", within: { outageMs: [0, 340], stale: [0, 0] } }, []],
  ["something moved", { moved: "none", within: {} }, ["moved: v4-local, v6-local, expected: none"]],
  ["not all moved", { moved: "all", within: {} }, ["moved: v4-local, v6-local, expected: all"]],
  [
    "lost connections and failure verdicts",
    { within: { lost: [0, 0], verdicts: [0, 0] } },
    ["lost is 35, expected 0 to 0", "verdicts is 1, expected 0 to 0"],
  ],
  [
    "a value that was not measured",
    { within: { duplicateMs: [0, 1_000] } },
    ["duplicateMs is NaN, expected 0 to 1000"],
  ],
])("%s", (_, guarantees, broken) => expect(violatedGuarantees(guarantees, run)).toEqual(broken));

test("reports addresses that moved other than those with policy Local", () => {
  const moved: RunResult = { ...run, moved: ["v4-cluster", "v4-local"] };
  expect(violatedGuarantees({ moved: "local", within: {} }, moved)).toHaveLength(1);
  expect(
    violatedGuarantees(
      { moved: "all", within: {} },
      { ...run, moved: ["v4-cluster", "v4-local", "v6-cluster", "v6-local"] },
    ),
  ).toEqual([]);
});

test.each<[string, Partial<RunResult>, readonly string[]]>([
  ["kill", { observations: { replyGapMs: 3_001, needlessTakeovers: 0 } }, ["replyGapMs is 3001, expected 0 to 3000"]],
  ["kill", { observations: { replyGapMs: 0, needlessTakeovers: 4 } }, ["needlessTakeovers is 4, expected 0 to 0"]],
  ["api-cut", { observations: { early: 0 }, moved: ["v4-local"] }, ["moved: v4-local, expected: all"]],
  [
    "api-cut",
    { observations: { early: 0 }, moved: [...SERVICES], byService: withOutage(101) },
    ["outageMs is 101, expected 0 to 100"],
  ],
  ["foreign", { observations: { defences: 1, undefended: 2 }, moved: [] }, ["undefended is 2, expected 0 to 0"]],
])("%s: checks each run against the guarantees in docs/announcing.md", (name, result, broken) => {
  const guarantees = rows.find((row) => row.name === name)?.guarantees ?? { within: {} };
  expect(missedGoals(guarantees, { ...run, byService: withOutage(0), ...result })).toEqual(broken);
});

test("a wrongly marked pod violates the guarantees of any row", () => {
  expect(violatedGuarantees({ within: {} }, { ...run, wrongMarks: ["wrong"] })).toEqual(["wrong"]);
});

test("every row has a guarantee and a unique name", () => {
  expect(new Set(rows.map(({ name }) => name)).size).toBe(rows.length);
  const withoutGuarantee = rows.filter(
    ({ guarantees }) => guarantees.moved === undefined && Object.keys(guarantees.within).length === 0,
  );
  expect(withoutGuarantee).toEqual([]);
});

test("a violation says when and how connections failed", () => {
  const byService = {
    ...run.byService,
    "v4-local": { ...unaffected, lost: 2, details: 'from 90 ms on, {"timeout":2}' },
  };
  const guarantees: Guarantees = { within: { lost: [0, 0] } };
  expect(violatedGuarantees(guarantees, { ...run, byService: { ...byService, "v6-cluster": unaffected } })).toEqual([
    "lost is 2, expected 0 to 0",
    'v4-local from 90 ms on, {"timeout":2}',
  ]);
});

test("a wrong status violates the guarantees of every row", () => {
  expect(violatedGuarantees({ within: {} }, { ...run, wrongStatuses: ["wrong"] })).toEqual(["wrong"]);
});
