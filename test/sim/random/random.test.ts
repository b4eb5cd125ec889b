import { describe, expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { randomRun } from "./random-run.ts";
import { testRandomFaults } from "./random-seeds.ts";

describe("the invariants hold under random faults", () => {
  // long-runs/random-faults.test.ts runs more of the same seeds.
  testRandomFaults(IS_FULL ? 2 : 1 / 4);

  test("the same seed gives the same run", () => {
    const options = { seed: 1, nodes: 3, addresses: 3, faults: 8, recordsTranscript: true };
    expect(randomRun(options)).toEqual(randomRun(options));
  });
});
