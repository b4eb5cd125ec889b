/**
 * When a peer has declared this node gone, the detector checks at once whether the path between them works both ways.
 */
import { expect, test } from "@jest/globals";
import { GATEWAY, planOf, type Segment, station, TARGETS, world } from "./world.ts";

/** This node does not watch the peer, so it would normally probe it only after three seconds. */
function plan(doubted: boolean) {
  return planOf(station("a", { vips: TARGETS, reportedUsGone: doubted }), station("b"), GATEWAY);
}

function doubt(segment: Segment): void {
  segment.input({ type: "plan", plan: plan(false) });
  segment.run(10_000);
  segment.met.length = 0;
  segment.asked.length = 0;
  segment.input({ type: "plan", plan: plan(true) });
}

test("probes the peer's node address at once and reports the reply", () => {
  const { segment } = world();
  doubt(segment);
  segment.run(1);
  expect(segment.asked.map(({ probe }) => probe.address)).toEqual([station("a").address4]);
  expect(segment.met).toEqual(["a on eth0"]);
});

test("probes only that peer, once a second, until it replies", () => {
  const { segment, silent } = world();
  segment.run(1_000);
  silent.add("a");
  doubt(segment);
  segment.run(10_000);
  const own = segment.asked.filter(({ probe }) => probe.address === station("a").address4);
  expect(own.length).toBeGreaterThanOrEqual(9);
  expect(own.length).toBeLessThanOrEqual(11);
  expect(segment.met).toEqual([]);
  silent.clear();
  segment.run(1_100);
  expect(new Set(segment.met)).toEqual(new Set(["a on eth0"]));
});

test("does not report a reply once the path is no longer suspect", () => {
  const { segment } = world();
  doubt(segment);
  segment.run(100);
  segment.input({ type: "plan", plan: plan(false) });
  segment.met.length = 0;
  segment.run(10_000);
  expect(segment.met).toEqual([]);
});
