import { describe, expect, test } from "@jest/globals";
import { createSegment, GATEWAY, macOf, planOf, TARGETS, targetPlan } from "./simulated-segment.ts";

describe("the alarm (a broadcast probe)", () => {
  const bystander = [targetPlan("a", { vips: TARGETS }), targetPlan("b"), GATEWAY];

  test("the fifth and the last three probes of a burst are broadcast, for different addresses", () => {
    const { segment, silent } = createSegment();
    segment.run(2_000);
    silent.add("a");
    segment.probes.length = 0;
    segment.run(500);
    const burst = segment.probes.filter(({ probe }) => TARGETS.includes(probe.address)).slice(0, 17);
    const toAll = burst.map(({ probe }, place) => (probe.mac === "" ? place : -1)).filter((place) => place >= 0);
    expect(toAll.length).toBe(4);
    expect(new Set(toAll.slice(1).map((place) => burst[place]?.probe.address)).size).toBe(3);
  });

  test("a node that receives it probes the target itself, reports once and stops", () => {
    const { segment, silent } = createSegment({ targets: bystander });
    segment.run(3_000);
    silent.add("a");
    segment.run(5_000);
    expect(segment.reports).toEqual([]);
    segment.alarm({ address: "10.0.0.101", mac: macOf("b") });
    const from = segment.now;
    segment.run(5_000);
    expect(segment.verdicts).toHaveLength(1);
    expect((segment.reports[0]?.at ?? 0) - from).toBeLessThanOrEqual(260);
    segment.alarm({ address: "10.0.0.101", mac: macOf("b") });
    segment.run(1_000);
    expect(segment.verdicts).toHaveLength(2);
  });

  test.each(["silent", "addresses"] as const)(
    "%s: pauses, then probes three times within the speaker's two-second grace period; a reply ends the verdict",
    (kind) => {
      for (const isBack of [true, false]) {
        const { segment, silent } = createSegment({ targets: bystander });
        segment.run(3_000);
        for (const address of kind === "silent" ? TARGETS : ["10.0.0.101"]) silent.add(address);
        segment.alarm({ address: "10.0.0.101", mac: macOf("b") });
        segment.run(500);
        expect(segment.verdicts.map((one) => one.kind)).toEqual([kind]);
        const verdictMs = segment.reports[0]?.at ?? 0;
        segment.reports.length = 0;
        segment.probes.length = 0;
        if (isBack) silent.clear();
        segment.run(5_000);
        const vipProbes = segment.probes.filter(({ probe }) => TARGETS.includes(probe.address));
        const times = vipProbes.map(({ at }) => Math.round(at - verdictMs));
        expect(times).toEqual(isBack ? [1_700] : [1_700, 1_800, 1_900]);
        expect(segment.reports.map(({ effect }) => effect.type)).toEqual(isBack ? ["peer-returned"] : []);
      }
    },
  );

  test("still probes an unresponsive speaker that was given another address meanwhile", () => {
    const { segment, silent } = createSegment({ targets: bystander });
    const given = (targets: readonly string[]) => targetPlan("a", { vips: targets });
    segment.input({ type: "plan", plan: planOf(given(TARGETS.slice(0, 2)), ...bystander.slice(1)) });
    segment.run(3_000);
    for (const address of TARGETS) silent.add(address);
    segment.alarm({ address: "10.0.0.101", mac: macOf("b") });
    segment.run(500);
    segment.reports.length = 0;
    segment.input({ type: "plan", plan: planOf(given(TARGETS), ...bystander.slice(1)) });
    silent.clear();
    segment.run(1_500);
    expect(segment.reports.map(({ effect }) => effect.type)).toEqual(["peer-returned"]);
  });

  test.each([
    ["from a foreign host", "10.0.0.101", "de:ad:00:00:00:01"],
    ["from the suspect target itself", "10.0.0.101", macOf("a")],
    ["for an address without a holder", "10.0.0.111", macOf("b")],
  ])("is ignored when it comes %s", (_, address, mac) => {
    const { segment, silent } = createSegment({ targets: bystander });
    segment.run(3_000);
    silent.add("a");
    segment.probes.length = 0;
    segment.alarm({ address, mac });
    segment.run(500);
    expect(segment.probes.filter(({ probe }) => TARGETS.includes(probe.address))).toEqual([]);
  });

  test("a reply from the holder ends the burst, and bursts are limited to one a second per pair", () => {
    const { segment } = createSegment({ targets: bystander });
    segment.run(3_000);
    segment.probes.length = 0;
    for (let at = 0; at < 20; at++) {
      segment.alarm({ address: "10.0.0.101", mac: macOf("b") });
      segment.run(20);
    }
    expect(segment.probes.filter(({ probe }) => TARGETS.includes(probe.address)).length).toBeLessThanOrEqual(3);
    expect(segment.reports).toEqual([]);
  });

  test.each([
    ["a reply from another node marks it as the new holder and does not prevent the verdict", "b", [macOf("b")]],
    ["nobody", "", []],
    ["a reply from a foreign host marks no new holder", "s", []],
  ])("%s", (_, other, takers) => {
    const { segment, silent } = createSegment();
    segment.run(2_000);
    const { answer } = segment;
    silent.add("a");
    // The unresponsive target's other addresses get no reply.
    segment.answer = (probe) =>
      probe.mac === "" && probe.address === "10.0.0.101" && other !== "" ? macOf(other) : answer(probe);
    segment.run(500);
    const heard = segment.reports.flatMap(({ effect }) => (effect.type === "heard" ? [effect] : []));
    const expected = takers.map((mac) => ({ address: "10.0.0.101", interface: "eth0", mac, kind: "takeover-reply" }));
    expect(heard.map(({ type: _type, ...one }) => one)).toEqual(expected);
    expect(segment.verdicts.map(({ kind }) => kind)).toEqual(["gone"]);
  });

  test("only the three monitors broadcast; nodes that react to an alarm use unicast", () => {
    const { segment, silent } = createSegment({ targets: bystander });
    segment.run(3_000);
    silent.add("a");
    segment.probes.length = 0;
    segment.alarm({ address: "10.0.0.101", mac: macOf("b") });
    segment.run(500);
    expect(segment.verdicts).toHaveLength(1);
    expect(segment.probes.filter(({ probe }) => TARGETS.includes(probe.address))).toHaveLength(16);
    expect(segment.probes.filter(({ probe }) => probe.mac === "")).toEqual([]);
  });
});

describe("the witnesses of a burst", () => {
  const known = [targetPlan("a", { vips: TARGETS, monitored: true }), targetPlan("b"), GATEWAY];
  const probesTo = (node: string, { probes }: ReturnType<typeof createSegment>["segment"]) =>
    probes.filter(({ probe }) => probe.address === targetPlan(node).address4).length;

  test.each([
    ["answers: once", false, 1],
    ["is unresponsive is probed three times", true, 3],
  ])("a witness that %s", (_, isSilent, times) => {
    const { segment, silent } = createSegment({ targets: known });
    // Start right after its periodic background probe.
    for (segment.run(2_000), segment.probes.length = 0; probesTo("b", segment) === 0; ) segment.run(10);
    segment.probes.length = 0;
    silent.add("a");
    if (isSilent) silent.add("b");
    while (segment.reports.length === 0) segment.run(10);
    // It is probed once more at the verdict.
    expect(probesTo("b", segment)).toBe(times + 1);
  });

  test("no witness is probed before the fifth probe, since most bursts end earlier", () => {
    const { segment, silent } = createSegment({ targets: known });
    for (segment.run(2_000), segment.probes.length = 0; probesTo("b", segment) === 0; ) segment.run(10);
    segment.probes.length = 0;
    // Each round takes 200 ms, so they end before the next background probe.
    for (let at = 0; at < 14; at++) {
      silent.add("a");
      // The regular probe and two burst probes are lost.
      const count = segment.probes.length;
      while (segment.probes.length < count + 3) segment.run(1);
      silent.delete("a");
      segment.run(50);
    }
    expect(probesTo("b", segment)).toBe(0);
  });
});
