/**
 * What happens to a verdict when the probe plan changes. An address newly recorded for the target has not been probed
 * under that record.
 */
import { describe, expect, test } from "@jest/globals";
import { createSegment, GATEWAY, planOf, TARGETS, targetPlan } from "./simulated-segment.ts";

test("silent: an address omitted from the plan in its record's first second is not reported until it misses probes again", () => {
  const [again = "", ...others] = TARGETS;
  const { segment, silent } = createSegment();
  const follow = (targets: readonly string[]): void =>
    segment.input({
      type: "plan",
      plan: planOf(targetPlan("a", { vips: targets, monitored: true }), targetPlan("b"), GATEWAY),
    });
  segment.run(2_000);
  for (const address of TARGETS) silent.add(address);
  segment.run(1_000);
  expect(segment.verdicts.at(-1)).toMatchObject({ kind: "silent", addresses: [...TARGETS].sort() });
  // The target is recorded as that address's holder under a new epoch, and replies for it.
  silent.delete(again);
  follow(others);
  segment.reports.length = 0;
  segment.run(1_000);
  expect(segment.verdicts).not.toEqual([]);
  follow(TARGETS);
  segment.run(1_000);
  expect(segment.verdicts.filter(({ addresses }) => addresses.includes(again))).toEqual([]);
  expect(segment.verdicts.at(-1)?.addresses).toEqual([...others].sort());
});

describe("the first reply ends a reported verdict even if the detector dropped it, since the main thread still relies on it", () => {
  const [first = "", second = "", ...more] = TARGETS;
  const holding = (targets: readonly string[]) => ({
    type: "plan" as const,
    plan: planOf(targetPlan("a", { vips: targets, monitored: true }), targetPlan("b"), GATEWAY),
  });

  function segmentWithVerdict(kind: "silent" | "gone") {
    const targets = [targetPlan("a", { vips: [first, second], monitored: true }), targetPlan("b"), GATEWAY];
    const { segment, silent } = createSegment({ targets });
    segment.run(2_000);
    for (const address of TARGETS) silent.add(address);
    if (kind === "gone") silent.add("a");
    segment.run(500);
    expect(segment.verdicts.map(({ kind }) => kind)).toEqual([kind]);
    segment.reports.length = 0;
    return { segment, silent };
  }

  test("when the target is given another address just before it recovers", () => {
    const { segment, silent } = segmentWithVerdict("silent");
    segment.input(holding(TARGETS));
    silent.clear();
    segment.run(250);
    expect(segment.reports.map(({ effect }) => effect.type)).toEqual(["peer-returned"]);
  });

  test("a target that stays unresponsive is still reported while its addresses keep changing", () => {
    const { segment } = segmentWithVerdict("silent");
    for (const targets of [[second], [first, second], [second, ...more], TARGETS]) {
      segment.input(holding(targets));
      segment.run(1_000);
    }
    expect(segment.reports.every(({ effect }) => effect.type === "verdict")).toBe(true);
    expect(segment.verdicts.at(-1)).toMatchObject({ kind: "silent", addresses: [...TARGETS].sort() });
  });

  test.each(["silent", "gone"] as const)("%s, and briefly without an address", (kind) => {
    const { segment, silent } = segmentWithVerdict(kind);
    segment.input(holding([]));
    segment.run(500);
    segment.input(holding([first, second]));
    silent.clear();
    segment.run(250);
    expect(segment.reports.map(({ effect }) => effect.type)).toEqual(["peer-returned"]);
  });

  test("for an address that the target briefly did not hold; replies for other addresses do not end it", () => {
    const { segment, silent } = createSegment();
    segment.run(2_000);
    silent.add(first);
    segment.run(1_000);
    segment.input(holding(TARGETS.filter((address) => address !== first)));
    segment.reports.length = 0;
    segment.run(1_000);
    expect(segment.reports).toEqual([]);
    segment.input(holding(TARGETS));
    silent.clear();
    segment.run(600);
    expect(segment.reports.map(({ effect }) => effect.type)).toEqual(["peer-returned"]);
  });

  test("a dropped verdict expires after three seconds, and a later reply is not reported", () => {
    const { segment, silent } = segmentWithVerdict("silent");
    segment.input(holding([]));
    segment.run(3_000);
    segment.input(holding([first, second]));
    silent.clear();
    segment.run(1_000);
    expect(segment.reports).toEqual([]);
  });
});

describe("a verdict from before a stall is not repeated until the target has been probed again", () => {
  test.each(["a gap", "a step that comes late"])(
    "%s: the target has recovered, or is reported after one more loss",
    (kind) => {
      for (const isBack of [true, false]) {
        const { segment, silent } = createSegment();
        segment.run(2_000);
        silent.add("a");
        segment.run(1_000);
        segment.reports.length = 0;
        if (isBack) silent.clear();
        segment.stall(1_500);
        if (kind === "a gap") segment.input({ type: "gap" });
        const from = segment.now;
        segment.run(200);
        expect(segment.reports.map(({ effect }) => effect.type)).toEqual([isBack ? "peer-returned" : "verdict"]);
        expect((segment.reports[0]?.at ?? 0) - from).toBeLessThanOrEqual(60);
      }
    },
  );
});

test("a node that fails just after one of its addresses did is detected without extra delay", () => {
  const [first = ""] = TARGETS;
  for (let phase = 0; phase < 100; phase += 10) {
    const { segment, silent } = createSegment();
    segment.run(2_000);
    silent.add(first);
    segment.run(1_000 + phase);
    expect(segment.verdicts.at(-1)?.kind).toBe("addresses");
    for (const one of [...TARGETS, "a"]) silent.add(one);
    const from = segment.now;
    segment.run(1_000);
    const gone = segment.reports.find(({ effect }) => effect.type === "verdict" && effect.verdict.kind === "gone");
    // The next probe may be for the address that already has a verdict.
    expect((gone?.at ?? Number.POSITIVE_INFINITY) - from).toBeLessThan(450);
  }
});
