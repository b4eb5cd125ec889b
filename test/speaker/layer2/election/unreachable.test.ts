/** An address is announced, but reverse path filtering on the holder's node drops its clients' packets. */
import { expect, test } from "@jest/globals";
import type { Placement } from "../../../../speaker/layer2/candidates/placement.ts";
import { holder, next, place, runSteps, type TestStep, vip } from "./fixtures.ts";

const withReversePathDrop = (there: Placement): Placement => {
  const usable = there.eligibility.usable.map((one) => ({ ...one, reversePathDrop: "routed" as const }));
  return { ...there, eligibility: { ...there.eligibility, usable } };
};
const conditionsOf = (played: ReturnType<typeof next>): readonly string[] =>
  played.effects.flatMap((one) =>
    one.type === "condition" && one.condition.type === "Unreachable"
      ? [`${one.condition.status} ${one.condition.message}`]
      : [],
  );

test("the holder sets the condition with a remedy, and clears it once fixed", () => {
  const steps: readonly TestStep[] = [
    { place: withReversePathDrop(place()) },
    { place: withReversePathDrop(place()), afterMs: 10 },
  ];
  const afterBoth = runSteps(vip(holder("a", 3)), ...steps);
  const afterFirst = runSteps(vip(holder("a", 3)), ...steps.slice(0, 1));
  expect([...conditionsOf(afterFirst), ...conditionsOf(afterBoth)]).toEqual([
    expect.stringMatching(/^True .*rp_filter=2/),
  ]);
  const condition = { type: "Unreachable", status: "True", reason: "ReversePathFilter", message: "" } as const;
  const withCondition = {
    ...vip(holder("a", 3)),
    conditions: [{ ...condition, lastTransitionTime: "", observedGeneration: 1 }],
  };
  const fixed = next(afterBoth, { input: { type: "watch-event", vip: withCondition } });
  expect(conditionsOf(fixed)).toEqual([expect.stringMatching(/^False Node a accepts traffic/)]);
});

test("the node that reports an unannounced address clears the last holder's condition", () => {
  const condition = { type: "Unreachable", status: "True", reason: "ReversePathFilter", message: "" } as const;
  const withCondition = { ...vip(), conditions: [{ ...condition, lastTransitionTime: "", observedGeneration: 1 }] };
  expect(conditionsOf(runSteps(withCondition, { place: place("") }))).toEqual([
    expect.stringMatching(/^False No node announces/),
  ]);
});

test("a node that is not the holder sets no condition", () => {
  expect(conditionsOf(runSteps(vip(holder("b", 3)), { place: withReversePathDrop(place()) }))).toEqual([]);
});

test("names a node whose kernel also replies for the address, with a remedy", () => {
  const otherNode = { node: "c", reason: "no-local-endpoint" } as const;
  const there = { ...place(), excluded: () => [otherNode], kernelAnsweringNodes: ["c"] };
  const afterBoth = runSteps(vip(holder("a", 3)), { place: there });
  const conflicts = afterBoth.effects.flatMap((one) => (one.type === "condition" ? [one.condition] : []));
  expect(conflicts).toContainEqual({
    type: "Conflict",
    status: "True",
    reason: "AnsweredByKernel",
    message: expect.stringMatching(
      /^c also replies for .*: its kernel treats the address as local .* remove the address/,
    ),
  });
});

test("names a node that does proxy ARP for the address, with the command to disable it", () => {
  const afterBoth = runSteps(vip(holder("a", 3)), {
    place: { ...place(), arpProxy: { node: "c", interface: "eth0.7" } },
  });
  expect(conditionsOf(afterBoth)).toEqual([
    expect.stringMatching(/^True .*kernel on node c .*conf\/eth0\.7\/proxy_arp=0/),
  ]);
});
