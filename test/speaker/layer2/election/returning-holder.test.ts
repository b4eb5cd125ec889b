/** The holder finds that its Announced condition was overwritten, 15 s after it wrote it. */
import { expect, test } from "@jest/globals";
import { holder, next, runSteps, type StepOutcome, vip } from "./fixtures.ts";

const written = ({ effects }: StepOutcome): readonly string[] =>
  effects.flatMap((one) => (one.type === "condition" ? `${one.condition.type}=${one.condition.status}` : []));

/** The worker has applied the table with the address. */
const view = { appliedGeneration: 8 };

function overwrite(status: "False" | "Unknown", reason: string): StepOutcome {
  const held = vip(holder("a", 3));
  const condition = { type: "Announced", status, reason, message: "", lastTransitionTime: "", observedGeneration: 1 };
  const input = { type: "watch-event", vip: { ...held, conditions: [condition] } } as const;
  return runSteps(held, {}, { view, afterMs: 10 }, { view, input, afterMs: 15_000 });
}

test("it restores True at once if the controller had taken it for dead, and paces its retries", () => {
  const restored = overwrite("Unknown", "HolderLeaseExpired");
  expect(written(restored)).toEqual(["Announced=True"]);
  expect(written(next(restored, { view, afterMs: 4_000 }))).toEqual([]);
  expect(written(next(restored, { view, afterMs: 5_000 }))).toEqual(["Announced=True"]);
});

test("it waits if another speaker disagrees", () => {
  expect(written(overwrite("False", "NoCandidate"))).toEqual([]);
});
