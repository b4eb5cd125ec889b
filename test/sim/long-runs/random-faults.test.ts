import { describe, expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { firstSeeds } from "../fixtures.ts";
import { testRandomFaults } from "../random/random-seeds.ts";
import { STALLED_FAILOVER_MAX_MS, stalledFailoverMs } from "../random/stalls.ts";

describe("the invariants hold in thousands of runs with random faults", () => {
  testRandomFaults(IS_FULL ? 36 : 1 / 4);
});

test("stalling speakers replace a dead holder without the API server", () => {
  expect(firstSeeds(IS_FULL ? 100 : 10).filter((seed) => stalledFailoverMs(seed) > STALLED_FAILOVER_MAX_MS)).toEqual(
    [],
  );
});
