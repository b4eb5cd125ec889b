/**
 * When a peer has declared this node gone, the detector checks at once whether the path between them works both ways.
 */
import { expect, test } from "@jest/globals";
import { createSegment, GATEWAY, planOf, type SimulatedSegment, TARGETS, targetPlan } from "./simulated-segment.ts";

/** This node does not monitor the peer, so it would normally probe it only after three seconds. */
function plan(doubted: boolean) {
  return planOf(targetPlan("a", { vips: TARGETS, reportedUsGone: doubted }), targetPlan("b"), GATEWAY);
}

function reportUsGone(segment: SimulatedSegment): void {
  segment.input({ type: "plan", plan: plan(false) });
  segment.run(10_000);
  segment.firstReplies.length = 0;
  segment.probes.length = 0;
  segment.input({ type: "plan", plan: plan(true) });
}

test("probes the peer's node address at once and reports the reply", () => {
  const { segment } = createSegment();
  reportUsGone(segment);
  segment.run(1);
  expect(segment.probes.map(({ probe }) => probe.address)).toEqual([targetPlan("a").address4]);
  expect(segment.firstReplies).toEqual(["a on eth0"]);
});

test("probes only that peer, once a second, until it replies", () => {
  const { segment, silent } = createSegment();
  segment.run(1_000);
  silent.add("a");
  reportUsGone(segment);
  segment.run(10_000);
  const own = segment.probes.filter(({ probe }) => probe.address === targetPlan("a").address4);
  expect(own.length).toBeGreaterThanOrEqual(9);
  expect(own.length).toBeLessThanOrEqual(11);
  expect(segment.firstReplies).toEqual([]);
  silent.clear();
  segment.run(1_100);
  expect(new Set(segment.firstReplies)).toEqual(new Set(["a on eth0"]));
});

test("does not report a reply once the path is no longer suspect", () => {
  const { segment } = createSegment();
  reportUsGone(segment);
  segment.run(100);
  segment.input({ type: "plan", plan: plan(false) });
  segment.firstReplies.length = 0;
  segment.run(10_000);
  expect(segment.firstReplies).toEqual([]);
});
