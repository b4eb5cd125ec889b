/**
 * Mutation tests of the simulation itself: each protocol rule is broken on purpose, and its scenario must report a
 * violation.
 */
import { describe, expect, test } from "@jest/globals";
import { TIMES } from "../../../speaker/layer2/times.ts";
import { longTest } from "../../long-test.ts";
import { IS_FULL } from "../../scale.ts";
import { randomRun } from "../random/random-run.ts";
import { type Mutation, NO_MUTATION } from "./mutation.ts";
import { BOUND_MUTATIONS } from "./scenarios/bounds.ts";
import { MOVE_MUTATIONS } from "./table/moves.ts";
import { NETWORK_MUTATIONS } from "./table/network.ts";
import { RECORD_MUTATIONS } from "./table/records.ts";
import { RETRY_MUTATIONS } from "./table/retries.ts";
import { CORE_MUTATIONS } from "./table/table.ts";

const ALL_CASES = [
  ...CORE_MUTATIONS,
  ...RECORD_MUTATIONS,
  ...NETWORK_MUTATIONS,
  ...MOVE_MUTATIONS,
  ...BOUND_MUTATIONS,
  ...RETRY_MUTATIONS,
];
const SELECTED_CASES = IS_FULL ? ALL_CASES : ALL_CASES.filter((_, index) => index % 12 === 10);

/** Temporarily overrides the speaker's timing constants. */
function withTimes<T>(times: Mutation["times"], run: () => T): T {
  const before = { ...TIMES };
  Object.assign(TIMES, times);
  try {
    return run();
  } finally {
    Object.assign(TIMES, before);
  }
}

/** Withdraws every address while the API server is down, by emptying the worker's table after each step. */
const withdrawsWithoutApi: Mutation = {
  effects: (effects, { apiUp, generation }) => {
    const entries = { type: "table", generation, entries: [] } as const;
    return apiUp ? effects : [...effects, { type: "worker", message: entries }];
  },
};

describe("each scenario passes without a mutation", () => {
  test.each(
    [...new Set(SELECTED_CASES.map(({ scenario }) => scenario))].map((scenario) => [scenario.name, scenario] as const),
  )("%s", (_, scenario) => {
    expect(scenario(NO_MUTATION)).toEqual([]);
  });
});

describe("breaking a rule is detected", () => {
  test.each(SELECTED_CASES)("$rule", ({ mutation, scenario }) => {
    expect(withTimes(mutation.times, () => scenario(mutation))).not.toEqual([]);
  });

  /** These need no dedicated scenario, because random faults expose them. */
  longTest.each([
    ["never withdraws", 10, { neverWithdraws: true }],
    ["ignores announcements", 60, { ignoresAnnouncements: true }],
    ["withdraws without the API server", 10, withdrawsWithoutApi],
  ] as const)("%s: detected by random faults within %i seeds", (_, seeds, mutation) => {
    const found = Array.from({ length: seeds }, (_unused, index) => 50_001 + index).some(
      (seed) => randomRun({ seed, nodes: 3, addresses: 2, faults: 8, mutation }).violations.length > 0,
    );
    expect(found).toBe(true);
  });
});
