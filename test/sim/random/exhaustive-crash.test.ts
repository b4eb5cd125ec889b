/**
 * Every sequence of up to four faults that begins with a crash. The sequences are split over three files to run in
 * parallel.
 */
import { describe, expect, test } from "@jest/globals";
import { LENGTH_MAX, runSequence, SEQUENCES_MIN, STEPS, sequences } from "./exhaustive.ts";

describe("the invariants hold for every short fault sequence", () => {
  const firsts = STEPS.filter(({ fault }) => fault === "crash");
  test.each(firsts)("$fault of $node first", (first) => {
    const violations: string[] = [];
    let count = 0;
    for (let length = 1; length <= LENGTH_MAX; length++) {
      for (const steps of sequences(first, length)) {
        count++;
        violations.push(...runSequence(steps));
      }
    }
    expect(violations.slice(0, 5).join("\n")).toBe("");
    expect(count).toBeGreaterThan(SEQUENCES_MIN);
  });
});
