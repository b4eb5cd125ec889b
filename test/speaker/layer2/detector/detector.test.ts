import { describe, expect, test } from "@jest/globals";
import { exhaustiveTest } from "../../../long-test.ts";
import { createSegment, GATEWAY, macOf, planOf, TARGETS, targetPlan } from "./simulated-segment.ts";

/** Makes node A completely unresponsive and returns the milliseconds until the first verdict. */
function dieAfter(seed: number): number {
  const { segment, silent } = createSegment({ seed });
  segment.run(2_000 + seed * 7);
  silent.add("a");
  const from = segment.now;
  segment.run(1_000);
  return (segment.reports[0]?.at ?? Number.NaN) - from;
}

describe("in steady state", () => {
  test("sends one unicast probe every 100 ms, rotating through all addresses", () => {
    const { segment } = createSegment();
    segment.run(60_000);
    const targets = segment.probes.filter(({ probe }) => TARGETS.includes(probe.address));
    expect(targets.length).toBeGreaterThanOrEqual(595);
    expect(targets.length).toBeLessThanOrEqual(601);
    for (const address of TARGETS) {
      expect(targets.filter(({ probe }) => probe.address === address).length).toBeGreaterThanOrEqual(148);
    }
    expect(targets.every(({ probe }) => probe.mac === macOf("a"))).toBe(true);
    expect(segment.reports).toEqual([]);
  });

  test("sends the probes for all targets in one tick, whenever each became a holder", () => {
    const a = targetPlan("a", { vips: TARGETS, monitored: true });
    const { segment } = createSegment({ targets: [a, targetPlan("b"), GATEWAY] });
    segment.run(1_037);
    const b = targetPlan("b", { vips: ["10.0.0.200"], monitored: true });
    const defaultReply = segment.answer;
    segment.answer = (probe) => (b.vips.includes(probe.address) ? b.mac : defaultReply(probe));
    segment.input({ type: "plan", plan: planOf(a, b, GATEWAY) });
    segment.run(4_000);
    segment.probes.length = 0;
    segment.run(30_000);
    expect(new Set(segment.probes.map(({ at }) => at)).size).toBe(300);
    const countFor = (address: string) => segment.probes.filter(({ probe }) => probe.address === address).length;
    expect(["10.0.0.200", a.address4, b.address4, GATEWAY.address4].map(countFor)).toEqual([300, 10, 10, 10]);
  });

  test("accepts replies from any bond member MAC listed in the target's Lease (balance-alb)", () => {
    const other = "02:00:00:00:00:bb";
    for (const bondMacs of [[other], []]) {
      const targets = [targetPlan("a", { vips: TARGETS, monitored: true, bondMacs }), targetPlan("b"), GATEWAY];
      const { segment } = createSegment({ targets });
      segment.run(5_000);
      const defaultReply = segment.answer;
      segment.answer = (probe) => (defaultReply(probe) === macOf("a") ? other : defaultReply(probe));
      segment.run(5_000);
      expect(segment.verdicts.length > 0).toBe(bondMacs.length === 0);
    }
  });

  test("sends solicitations from its own link-local address to the target's", () => {
    const { segment } = createSegment();
    segment.run(1_000);
    const probe = segment.probes.find((one) => one.probe.address === "fd00::1")?.probe;
    expect(probe).toMatchObject({ source: "fe80::9", destination: "fe80::97", mac: macOf("a") });
  });

  test("probes unmonitored targets once for a VIP, then for their node address every three seconds", () => {
    const { segment } = createSegment({ targets: [targetPlan("a", { vips: TARGETS }), targetPlan("b")] });
    segment.run(60_000);
    expect(segment.probes.length).toBeLessThanOrEqual(44);
    // One reply proves that the network lets replies for VIPs through.
    expect(segment.probes.filter(({ probe }) => TARGETS.includes(probe.address))).toHaveLength(1);
  });

  test("reports a peer's first reply once, and never reports the gateway or an unresponsive peer", () => {
    const gateway = targetPlan("b", { node: "", mac: "", address4: "10.0.0.254" });
    const { segment, silent } = createSegment({
      targets: [targetPlan("a", { vips: TARGETS }), targetPlan("b"), gateway],
    });
    silent.add("b");
    segment.run(20_000);
    expect(segment.firstReplies).toEqual(["a on eth0"]);
    silent.delete("b");
    segment.run(20_000);
    expect(segment.firstReplies).toEqual(["a on eth0", "b on eth0"]);
  });

  test("sends at most ten background probes a second for 300 targets", () => {
    const many = Array.from({ length: 300 }, (_, index) =>
      targetPlan("b", {
        node: `n${index}`,
        address4: `10.0.${1 + (index >> 8)}.${index & 255}`,
        mac: `02:00:00:00:${(index >> 8).toString(16).padStart(2, "0")}:${(index & 255).toString(16).padStart(2, "0")}`,
      }),
    );
    const { segment } = createSegment({ targets: many });
    segment.run(10_000);
    segment.probes.length = 0;
    segment.run(60_000);
    expect(segment.probes.length).toBeLessThanOrEqual(660);
    expect(segment.probes.length).toBeGreaterThan(300);
  });
});

describe("verdicts", () => {
  test("gone: no reply for VIPs or node address; repeated every second and ended by the first reply", () => {
    const { segment, silent } = createSegment();
    segment.run(2_000);
    silent.add("a");
    segment.run(3_000);
    expect(segment.verdicts[0]).toEqual({
      node: "a",
      interface: "eth0",
      kind: "gone",
      isMonitor: true,
      sinceLastReplyMs: expect.closeTo(340, 0),
      addresses: TARGETS,
      reachableVoters: 3,
      voters: 4,
      reachableNonVoters: 0,
    });
    expect(segment.verdicts).toHaveLength(3);
    silent.delete("a");
    segment.run(150);
    expect(segment.reports.at(-1)?.effect).toEqual({ type: "peer-returned", node: "a", interface: "eth0" });
    segment.reports.length = 0;
    segment.run(5_000);
    expect(segment.reports).toEqual([]);
  });

  test("silent: only the node address replies; ended by a reply from the speaker but not from the node", () => {
    const { segment, silent } = createSegment();
    segment.run(2_000);
    for (const address of TARGETS) silent.add(address);
    segment.run(3_000);
    expect(new Set(segment.verdicts.map(({ kind }) => kind))).toEqual(new Set(["silent"]));
    silent.delete("10.0.0.101");
    segment.run(500);
    expect(segment.reports.some(({ effect }) => effect.type === "peer-returned")).toBe(true);
  });

  test("silent: a newly assigned address is reported only after it has missed probes", () => {
    const [first = "", second = ""] = TARGETS;
    const before = targetPlan("a", { vips: [first, second], monitored: true });
    const { segment, silent } = createSegment({ targets: [before, targetPlan("b"), GATEWAY] });
    segment.run(2_000);
    for (const address of TARGETS) silent.add(address);
    segment.run(1_000);
    const plan = { type: "plan", plan: planOf({ ...before, vips: TARGETS }, targetPlan("b"), GATEWAY) } as const;
    segment.input(plan);
    segment.reports.length = 0;
    segment.run(200);
    expect(segment.reports).toEqual([]);
    segment.run(500);
    expect(segment.verdicts.at(-1)).toMatchObject({ kind: "silent", addresses: [...TARGETS].sort() });
  });

  test("silent becomes gone when the node stops replying too", () => {
    const { segment, silent } = createSegment();
    segment.run(2_000);
    for (const address of TARGETS) silent.add(address);
    segment.run(1_000);
    silent.add("a");
    segment.run(4_000);
    expect(segment.verdicts.at(-1)?.kind).toBe("gone");
  });

  test("one unresponsive address affects only that address, until it replies again", () => {
    const { segment, silent } = createSegment();
    segment.run(2_000);
    silent.add("10.0.0.101");
    segment.run(3_000);
    expect(new Set(segment.verdicts.map(({ kind }) => kind))).toEqual(new Set(["addresses"]));
    expect(segment.verdicts.at(-1)?.addresses).toEqual(["10.0.0.101"]);
    silent.add("fd00::1");
    segment.run(3_000);
    expect(segment.verdicts.at(-1)?.addresses).toEqual(["10.0.0.101", "fd00::1"]);
    silent.clear();
    segment.run(3_000);
    expect(segment.reports.at(-1)?.effect.type).toBe("peer-returned");
  });

  test("gives no verdict on a target that never replied", () => {
    const { segment, silent } = createSegment();
    silent.add("a");
    segment.run(20_000);
    expect(segment.reports).toEqual([]);
  });

  test("gives no verdict if the target's VIPs never replied, since the network may filter those replies", () => {
    const { segment, silent } = createSegment();
    for (const address of TARGETS) silent.add(address);
    segment.run(20_000);
    expect(segment.verdicts).toEqual([]);
    // Its kernel did reply, so losing those replies counts.
    silent.add("a");
    segment.run(1_500);
    expect(segment.verdicts[0]?.kind).toBe("gone");
  });

  test("ignores a reply from a different MAC", () => {
    const { segment } = createSegment();
    segment.run(2_000);
    segment.answer = (probe) => (probe.address === GATEWAY.address4 ? macOf("g") : macOf("b"));
    segment.run(1_000);
    expect(segment.verdicts[0]?.kind).toBe("gone");
  });

  test("an isolated node counts no witnesses: replies from before the first miss prove nothing", () => {
    const { segment } = createSegment();
    segment.run(2_000);
    segment.answer = () => undefined;
    segment.run(3_000);
    expect(segment.verdicts.length).toBeGreaterThan(0);
    expect(segment.verdicts.every(({ reachableVoters, voters }) => reachableVoters === 1 && voters === 4)).toBe(true);
  });

  test("drops the verdict without a report when the plan no longer has the target's addresses", () => {
    const { segment, silent } = createSegment();
    segment.run(2_000);
    silent.add("a");
    segment.run(1_000);
    segment.input({ type: "plan", plan: planOf(targetPlan("a"), targetPlan("b"), GATEWAY) });
    segment.reports.length = 0;
    segment.run(5_000);
    expect(segment.reports).toEqual([]);
  });

  test("stops reporting an address that the target no longer holds, and starts afresh if it returns", () => {
    const { segment, silent } = createSegment();
    segment.run(2_000);
    silent.add("10.0.0.101");
    segment.run(3_000);
    expect(segment.verdicts.at(-1)?.addresses).toEqual(["10.0.0.101"]);
    const others = TARGETS.filter((address) => address !== "10.0.0.101");
    const plan = (targets: readonly string[]) =>
      planOf(targetPlan("a", { vips: [...targets] }), targetPlan("b"), targetPlan("c"), GATEWAY);
    segment.input({ type: "plan", plan: plan(others) });
    segment.reports.length = 0;
    segment.run(5_000);
    silent.clear();
    segment.input({ type: "plan", plan: plan(TARGETS) });
    segment.run(5_000);
    expect(segment.reports).toEqual([]);
  });
});

describe("stalls, delays and loss", () => {
  test("late steps delay a verdict but do not prevent it", () => {
    const { segment, silent } = createSegment();
    segment.run(2_000);
    silent.add("a");
    segment.run(500, 21);
    expect(segment.reports).toEqual([]);
    segment.run(1_500, 21);
    expect(segment.verdicts[0]?.kind).toBe("gone");
  });

  test("a stall resets the count of lost probes", () => {
    const { segment, silent } = createSegment();
    segment.run(2_000);
    silent.add("a");
    for (let at = 0; at < 100; at++) {
      segment.run(45);
      segment.input({ type: "gap" });
    }
    expect(segment.reports).toEqual([]);
  });

  test("reports a target that returns after an absence, with or without a verdict", () => {
    const { segment, silent } = createSegment();
    segment.run(10_000);
    silent.add("b");
    segment.run(20_000);
    expect(segment.reports).toEqual([]);
    silent.delete("b");
    segment.run(1_500);
    expect(segment.reports.map(({ effect }) => effect)).toEqual([
      { type: "peer-returned", node: "b", interface: "eth0" },
    ]);
  });

  test("a reply delayed by this node's own stall does not slow down detection", () => {
    const { segment, silent } = createSegment();
    segment.run(2_000);
    for (let round = 0; round < 50; round++) {
      // Stall right after a probe.
      for (const probeCount = segment.probes.length; segment.probes.length === probeCount; ) segment.run(0.2);
      segment.stall(120);
    }
    silent.add("a");
    const from = segment.now;
    segment.run(1_000);
    expect((segment.reports[0]?.at ?? Number.NaN) - from).toBeLessThanOrEqual(350);
  });

  test("extends the timeout for a slow target and does not declare it gone", () => {
    const { segment } = createSegment();
    segment.run(2_000);
    segment.delayMs = 200;
    segment.run(60_000);
    expect(segment.verdicts.filter(({ kind }) => kind === "gone")).toEqual([]);
    segment.reports.length = 0;
    segment.run(20_000);
    expect(segment.reports).toEqual([]);
  });

  exhaustiveTest("gives no verdict in an hour at 20 % loss each way, but some at 45 %", () => {
    const bad = createSegment({ loss: 0.2 });
    bad.segment.run(3_600_000);
    expect(bad.segment.verdicts).toEqual([]);
    const worse = createSegment({ loss: 0.45 });
    worse.segment.run(3_600_000);
    expect(worse.segment.verdicts.length).toBeGreaterThan(0);
  });
});

test("detects a dead target within 350 ms, whatever the phase", () => {
  const found = Array.from({ length: 200 }, (_, seed) => dieAfter(seed)).sort((left, right) => left - right);
  expect(found.at(-1)).toBeLessThanOrEqual(350);
  expect(found[0]).toBeGreaterThanOrEqual(230);
});
