import { test } from "@jest/globals";
import { IS_FULL } from "./scale.ts";

/** Declares a test that takes half a second or more. `make check` skips it. */
export const longTest = IS_FULL ? test : test.skip;
