import { test } from "@jest/globals";
import { RUNS_LONG_TESTS } from "./scale.ts";

/** Declares a test that takes half a second or more. `make check` skips it. */
export const longTest = RUNS_LONG_TESTS ? test : test.skip;
