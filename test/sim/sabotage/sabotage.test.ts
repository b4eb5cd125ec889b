/**
 * Mutation tests of the simulation itself: each protocol rule is broken on purpose, and its scenario must report a
 * violation.
 */
import { describe, expect, test } from "@jest/globals";
import { TIMES } from "../../../speaker/times.ts";
import { longTest } from "../../long-test.ts";
import { IS_FULL } from "../../scale.ts";
import { randomRun } from "../random/random-run.ts";
import { HONEST, type Sabotage } from "./sabotage.ts";
import { BROKEN_BOUNDS } from "./stories/bounds.ts";
import { BROKEN_MOVES } from "./table/moves.ts";
import { BROKEN_RECORDS } from "./table/records.ts";
import { BROKEN_RETRIES } from "./table/retries.ts";
import { BROKEN } from "./table/table.ts";
import { BROKEN_WIRE } from "./table/wire.ts";

const EVERY = [...BROKEN, ...BROKEN_RECORDS, ...BROKEN_WIRE, ...BROKEN_MOVES, ...BROKEN_BOUNDS, ...BROKEN_RETRIES];
const ALL = IS_FULL ? EVERY : EVERY.filter((_, index) => index % 12 === 10);

/** Temporarily overrides the speaker's timing constants. */
function withTimes<T>(times: Sabotage["times"], run: () => T): T {
  const before = { ...TIMES };
  Object.assign(TIMES, times);
  try {
    return run();
  } finally {
    Object.assign(TIMES, before);
  }
}

/** Withdraws every address while the API server is down, by emptying the worker's table after each step. */
const silentWithoutApi: Sabotage = {
  effects: (effects, { apiUp, generation }) => {
    const entries = { type: "table", generation, entries: [] } as const;
    return apiUp ? effects : [...effects, { type: "worker", message: entries }];
  },
};

describe("each scenario passes without a mutation", () => {
  test.each([...new Set(ALL.map(({ story }) => story))].map((story) => [story.name, story] as const))(
    "%s",
    (_, story) => {
      expect(story(HONEST)).toEqual([]);
    },
  );
});

describe("breaking a rule is detected", () => {
  test.each(ALL)("$rule", ({ sabotage, story }) => {
    expect(withTimes(sabotage.times, () => story(sabotage))).not.toEqual([]);
  });

  /** These need no dedicated scenario, because random faults expose them. */
  longTest.each([
    ["never withdraws", 10, { neverYields: true }],
    ["ignores announcements", 60, { deaf: true }],
    ["withdraws without the API server", 10, silentWithoutApi],
  ] as const)("%s: detected by random faults within %i seeds", (_, seeds, sabotage) => {
    const found = Array.from({ length: seeds }, (_unused, index) => 50_001 + index).some(
      (seed) => randomRun({ seed, nodes: 3, addresses: 2, faults: 8, sabotage }).wrong.length > 0,
    );
    expect(found).toBe(true);
  });
});
