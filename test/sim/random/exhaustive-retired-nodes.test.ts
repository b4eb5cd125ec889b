/**
 * Short fault sequences in a cluster where two of five nodes are permanently off. If those two counted towards the
 * quorum, the surviving nodes would have no majority.
 */
import { describe, expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { runSequence, STEPS, sequences } from "./exhaustive.ts";

/** One step shorter than in the other files, because each sequence takes longer. */
const LENGTH_MAX = IS_FULL ? 3 : 1;

describe.each(STEPS)("two of five nodes are off, first step: $fault $node", (first) => {
  test(`the invariants hold for every sequence of up to ${LENGTH_MAX} steps`, () => {
    const violations: string[] = [];
    for (let length = 1; length <= LENGTH_MAX; length++) {
      for (const steps of sequences(first, length)) violations.push(...runSequence(steps, 2));
    }
    expect(violations).toEqual([]);
  });
});
