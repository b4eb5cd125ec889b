/**
 * Whether any host replies to this node, independently of verdicts. A node with a dead port must recognise that it is
 * isolated.
 */
import { describe, expect, test } from "@jest/globals";
import type { TargetPlan } from "../../../../speaker/layer2/detector/types.ts";
import { longTest } from "../../../long-test.ts";
import { createSegment, GATEWAY, TARGETS, targetPlan } from "./simulated-segment.ts";

/** No node holds an address, so each target is only probed for its node address every three seconds. */
const IDLE: readonly TargetPlan[] = [targetPlan("a"), targetPlan("b"), GATEWAY];

/** A segment in steady state whose targets all stop replying, with the time at which they did. */
function allUnresponsive(options: { readonly targets?: readonly TargetPlan[]; readonly afterMs?: number } = {}) {
  const { segment, silent } = createSegment({ targets: options.targets ?? IDLE });
  segment.run(options.afterMs ?? 10_000);
  for (const one of ["a", "b", "g"]) silent.add(one);
  return { segment, silent, sinceMs: segment.now };
}

describe("becoming connected", () => {
  test("is reported once, at the first reply", () => {
    const { segment } = createSegment();
    segment.run(20_000);
    expect(segment.connectivityReports).toEqual([{ at: expect.any(Number), connected: true }]);
    expect(segment.connectivityReports[0]?.at).toBeLessThan(1_100);
  });

  test("reports nothing if no host ever replied", () => {
    const { segment, silent } = createSegment({ targets: IDLE });
    for (const one of ["a", "b", "g"]) silent.add(one);
    segment.run(60_000);
    expect(segment.connectivityReports).toEqual([]);
  });
});

describe("becoming isolated", () => {
  test.each(Array.from({ length: 12 }, (_, index) => 10_000 + index * 250))(
    "is reported within 6.2 s when targets are probed every three seconds (after %i ms)",
    (afterMs) => {
      const { segment, sinceMs } = allUnresponsive({ afterMs });
      segment.run(20_000);
      const [, report, ...more] = segment.connectivityReports;
      expect(report?.connected).toBe(false);
      expect((report?.at ?? 0) - sinceMs).toBeGreaterThanOrEqual(3_000);
      expect((report?.at ?? 0) - sinceMs).toBeLessThan(6_200);
      expect(more).toEqual([]);
    },
  );

  test("ends when any host, even a non-voting one, replies to two consecutive probes", () => {
    const { segment, silent } = allUnresponsive({
      targets: [targetPlan("a"), GATEWAY, targetPlan("b", { isVoter: false })],
    });
    segment.run(10_000);
    silent.delete("b");
    segment.run(2_200);
    expect(segment.connectivityReports.map(({ connected }) => connected)).toEqual([true, false, true]);
  });

  test("does not end on a single reply, since an intermittent port must not hold addresses", () => {
    const { segment, silent } = allUnresponsive();
    segment.run(10_000);
    const { answer } = segment;
    let left = 1;
    segment.answer = (probe) => (left-- > 0 ? answer(probe) : undefined);
    silent.clear();
    segment.run(10_000);
    expect(segment.connectivityReports.map(({ connected }) => connected)).toEqual([true, false]);
  });

  test("is not reported after three seconds without replies, as when a switch relearns its table", () => {
    const { segment, silent } = allUnresponsive({
      targets: [targetPlan("a", { vips: TARGETS, monitored: true }), targetPlan("b")],
    });
    segment.run(2_900);
    silent.clear();
    segment.run(10_000);
    expect(segment.connectivityReports.map(({ connected }) => connected)).toEqual([true]);
  });
});

describe("does not report isolation", () => {
  test.each<[string, readonly TargetPlan[]]>([
    ["when the only target is unresponsive", [targetPlan("a")]],
    [
      "when the other targets are down according to their Leases",
      [targetPlan("a"), targetPlan("b", { isVoter: false })],
    ],
    ["when the second target never replied", [targetPlan("a"), targetPlan("c")]],
  ])("%s", (_, targets) => {
    const { segment } = allUnresponsive({ targets });
    segment.run(60_000);
    expect(segment.connectivityReports.map(({ connected }) => connected)).toEqual([true]);
  });

  test("when the peer fails and the gateway has already been down for a minute", () => {
    const { segment, silent } = createSegment({ targets: [targetPlan("a"), GATEWAY] });
    segment.run(10_000);
    silent.add("g");
    segment.run(70_000);
    silent.add("a");
    segment.run(30_000);
    expect(segment.connectivityReports.map(({ connected }) => connected)).toEqual([true]);
  });

  test("for time in which this node was stalled", () => {
    const { segment, sinceMs } = allUnresponsive({
      targets: [targetPlan("a", { vips: TARGETS, monitored: true }), targetPlan("b")],
    });
    segment.run(2_500);
    segment.stall(60_000);
    segment.input({ type: "gap" });
    const resumedMs = segment.now;
    segment.run(2_900);
    expect(segment.connectivityReports).toHaveLength(1);
    segment.run(3_500);
    expect(segment.connectivityReports.at(-1)).toEqual({ at: expect.any(Number), connected: false });
    expect(segment.connectivityReports.at(-1)?.at).toBeGreaterThanOrEqual(resumedMs + 3_000);
    expect(sinceMs).toBeLessThan(resumedMs);
  });

  test("for the time by which a step was late", () => {
    const { segment } = allUnresponsive({
      targets: [targetPlan("a", { vips: TARGETS, monitored: true }), targetPlan("b")],
    });
    segment.run(2_500);
    segment.stall(10_000);
    segment.run(300);
    expect(segment.connectivityReports).toHaveLength(1);
  });

  longTest("in an hour at 20 % loss each way while monitoring a holder", () => {
    const { segment } = createSegment({ loss: 0.2 });
    segment.run(3_600_000);
    expect(segment.connectivityReports.map(({ connected }) => connected)).toEqual([true]);
  });

  longTest("in a day at 1 % loss when no node holds an address", () => {
    const { segment } = createSegment({ loss: 0.01, targets: [targetPlan("a"), targetPlan("b")] });
    segment.run(86_400_000);
    expect(segment.connectivityReports.map(({ connected }) => connected)).toEqual([true]);
  });
});
