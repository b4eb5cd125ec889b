import { test } from "@jest/globals";
import { IS_FULL, RUNS_LONG_TESTS } from "./scale.ts";

/** Declares a test that takes half a second or more. `make check` skips it. */
export const longTest = RUNS_LONG_TESTS ? test : test.skip;

/** Declares a test that spends seconds on a large cluster or on random faults. It exists only at full depth, as in CI. */
export function exhaustiveTest(...args: Parameters<typeof test>): void {
  if (IS_FULL) test(...args);
}
