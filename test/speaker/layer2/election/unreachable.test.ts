/** An address is announced, but reverse path filtering on the holder's node drops its clients' packets. */
import { expect, test } from "@jest/globals";
import type { Placement } from "../../../../speaker/layer2/candidates/placement.ts";
import { holder, next, place, runSteps, type TestStep, vip } from "./fixtures.ts";

const deaf = (there: Placement): Placement => {
  const usable = there.eligibility.usable.map((one) => ({ ...one, reversePathDrop: "routed" as const }));
  return { ...there, eligibility: { ...there.eligibility, usable } };
};
const claims = (played: ReturnType<typeof next>): readonly string[] =>
  played.effects.flatMap((one) =>
    one.type === "condition" && one.condition.type === "Unreachable"
      ? [`${one.condition.status} ${one.condition.message}`]
      : [],
  );

test("the holder sets the condition with a remedy, and clears it once fixed", () => {
  const served: readonly TestStep[] = [{ place: deaf(place()) }, { place: deaf(place()), afterMs: 10 }];
  const told = runSteps(vip(holder("a", 3)), ...served);
  const said = runSteps(vip(holder("a", 3)), ...served.slice(0, 1));
  expect([...claims(said), ...claims(told)]).toEqual([expect.stringMatching(/^True .*rp_filter=2/)]);
  const condition = { type: "Unreachable", status: "True", reason: "ReversePathFilter", message: "" } as const;
  const shown = {
    ...vip(holder("a", 3)),
    conditions: [{ ...condition, lastTransitionTime: "", observedGeneration: 1 }],
  };
  const mended = next(told, { input: { type: "watch-event", vip: shown } });
  expect(claims(mended)).toEqual([expect.stringMatching(/^False Node a accepts traffic/)]);
});

test("the node that reports an unannounced address clears the last holder's condition", () => {
  const condition = { type: "Unreachable", status: "True", reason: "ReversePathFilter", message: "" } as const;
  const shown = { ...vip(), conditions: [{ ...condition, lastTransitionTime: "", observedGeneration: 1 }] };
  expect(claims(runSteps(shown, { place: place("") }))).toEqual([expect.stringMatching(/^False No node announces/)]);
});

test("a node that is not the holder sets no condition", () => {
  expect(claims(runSteps(vip(holder("b", 3)), { place: deaf(place()) }))).toEqual([]);
});

test("names a node whose kernel also replies for the address, with a remedy", () => {
  const rival = { node: "c", reason: "no-local-endpoint" } as const;
  const there = { ...place(), excluded: () => [rival], kernelAnsweringNodes: ["c"] };
  const told = runSteps(vip(holder("a", 3)), { place: there });
  const conflicts = told.effects.flatMap((one) => (one.type === "condition" ? [one.condition] : []));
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
  const told = runSteps(vip(holder("a", 3)), { place: { ...place(), arpProxy: { node: "c", interface: "eth0.7" } } });
  expect(claims(told)).toEqual([expect.stringMatching(/^True .*kernel on node c .*conf\/eth0\.7\/proxy_arp=0/)]);
});
