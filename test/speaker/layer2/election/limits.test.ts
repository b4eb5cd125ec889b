/**
 * Bounds on the election: waiting for cut-off peers, competing writes, back-off from old failures, and stale responses.
 */
import { describe, expect, test } from "@jest/globals";
import type { VirtualIP } from "../../../../lib/model/virtual-ip.ts";
import type { Effect, Input } from "../../../../speaker/layer2/election/types.ts";
import { createProber, stepProber } from "../../../../speaker/layer2/outgoing/prober.ts";
import { nodeObject } from "../../../sim/world/objects.ts";
import {
  FOREIGN,
  holder,
  MACS,
  next,
  peer,
  place,
  probeResult,
  probeUnanswered,
  readResponse,
  runSteps,
  type StepOutcome,
  summarise,
  type TestStep,
  vip,
} from "./fixtures.ts";

const MAC_B = MACS["b"] ?? "";

describe("a peer without API access still replies for an address that it lost", () => {
  test.each([
    [
      "its Node is Ready, so it may recover",
      { lease: "expired", node: nodeObject() },
      "silent, reads (refresh) | read-kubelet-lease",
    ],
    ["its Lease is fresh", { lease: "fresh", node: nodeObject({ ready: false }) }, "silent, reads (refresh) | "],
    [
      "cut off, Node not ready",
      { lease: "expired", node: nodeObject({ ready: false }) },
      "silent, claim 1 | write a@1 first-holder",
    ],
    ["its Node is gone", { lease: "expired", node: undefined }, "silent, claim 1 | write a@1 first-holder"],
  ] as const)("first claim, %s", (_name, changes, outcome) => {
    const step: TestStep = { view: peer("b", changes), place: place("ac") };
    const start = runSteps(vip(), step);
    expect(summarise(next(start, { ...step, input: probeResult(start, [MAC_B]) }))).toBe(outcome);
  });
});

describe("an adopted record", () => {
  const adopted = { view: { adopted: true } };
  const record = vip(holder("a", 3, { instance: "old" }));
  test("is announced when it resumes after a withdrawal, since clients may have learned another MAC", () => {
    const silent = next(runSteps(record, adopted), { ...adopted, input: { type: "lost", mac: MAC_B } });
    expect(summarise(silent)).toBe("silent, reads (after-withdrawal) | stopped-announcing peer-announced-in-gap, read");
    expect(summarise(next(silent, { ...adopted, input: readResponse(silent, record) }))).toBe("replying | announce");
  });

  test("is announced if a peer announced the address while this process waited", () => {
    const waiting = runSteps(record, {
      view: { acting: false },
      input: { type: "heard", mac: MAC_B, kind: "announcement" },
    });
    expect(summarise(next(waiting, adopted))).toContain("replying | announce");
  });

  test("is announced if it was written after this process started, since its writer may have died before announcing", () => {
    const start = runSteps(vip(holder("b", 3)), adopted);
    const late: Input = { type: "watch-event", vip: vip(holder("a", 4, { instance: "old" })) };
    expect(summarise(next(start, { ...adopted, input: late }))).toBe(
      "replying | announce, started-announcing first-holder",
    );
  });
});

describe("conditions cost a bounded number of writes", () => {
  const conditionsOf = (effects: readonly Effect[]) => effects.filter((effect) => effect.type === "condition");
  const withCondition = (condition: Extract<Effect, { type: "condition" }>["condition"]): VirtualIP => ({
    ...vip(),
    conditions: [{ ...condition, lastTransitionTime: "", observedGeneration: undefined }],
  });

  test("two reporters with different views of the nodes write once each", () => {
    const views = [place(""), { ...place(""), excluded: () => [{ node: "b", reason: "no-carrier" as const }] }];
    let now: readonly StepOutcome[] = views.map((view) => runSteps(vip(), { place: view }));
    let latest = now.flatMap(({ effects }) => conditionsOf(effects));
    let writes = 0;
    for (let round = 0; round < 50 && latest.length > 0; round++) {
      const effect = latest.shift();
      if (effect?.type !== "condition") break;
      writes += 1;
      const seen = { type: "watch-event", vip: withCondition(effect.condition) } as const;
      now = now.map((one, index) => next(one, { place: views[index] ?? place(""), input: seen, afterMs: 20 }));
      latest = [...latest, ...now.flatMap(({ effects }) => conditionsOf(effects))];
    }
    expect(writes).toBe(2);
  });

  test("alternating foreign hosts cause one condition write, and each triggers a defence", () => {
    const macs = [FOREIGN, "de:ad:00:00:00:02"];
    let now = runSteps(vip(holder("a", 3)), {});
    const written: string[] = [];
    for (let round = 0; round < 100; round++) {
      now = next(now, { afterMs: 200, input: { type: "heard", mac: macs[round % 2] ?? "", kind: "announcement" } });
      for (const effect of now.effects) written.push(effect.type);
    }
    expect(written).toEqual(["condition", "announce", "announce"]);
  });
});

describe("probes of many addresses at once", () => {
  test("each of 1,000 probes completes before it times out and is queued again", () => {
    const waiting = runSteps(vip(), {});
    const limitMs = waiting.wakeAt - waiting.now;
    const requests = Array.from({ length: 1_000 }, (_, id) => ({ id, address: `${id}`, interface: "eth0" }));
    let { state, wakeAt } = stepProber(createProber(), { type: "probe", requests }, 0);
    let now = 0;
    for (let iterations = 0; state.probes.size > 0 && iterations < 10_000; iterations++) {
      now = wakeAt ?? now;
      ({ state, wakeAt } = stepProber(state, { type: "tick" }, now));
    }
    expect(state.probes.size).toBe(0);
    expect(now).toBeLessThan(limitMs);
  });
});

describe("stale state", () => {
  test("old rejected writes do not delay the next claim", () => {
    let now = probeUnanswered(runSteps(vip(holder("", 3)), {}, {}));
    for (let epoch = 4; epoch < 24; epoch += 2) {
      now = next(now, { input: { type: "written", epoch, result: { kind: "refused" } }, afterMs: 10_000 });
      now = next(now, { input: readResponse(now, vip(holder("b", epoch))) });
      now = probeUnanswered(next(now, { input: { type: "watch-event", vip: vip(holder("", epoch + 1)) } }));
      expect(now.state.task.kind).toBe("write");
    }
    const refused = next(now, { input: { type: "written", epoch: 24, result: { kind: "refused" } } });
    expect(refused.state.retryAtMs).toBeLessThanOrEqual(refused.now);
  });

  test("a late write response for a deleted object does not revive it", () => {
    const writing = probeUnanswered(runSteps(vip(holder("", 3)), {}, {}));
    expect(writing.state.task.kind).toBe("write");
    const recreated = next(writing, {
      input: { type: "watch-event", vip: vip(holder("b", 1), { uid: "another" }) },
    });
    const late = { type: "written", epoch: 4, result: { kind: "ok", vip: vip(holder("a", 4)) } } as const;
    const after = next(recreated, { input: late });
    expect([after.state.uid, summarise(after)]).toEqual(["another", "silent | "]);
  });
});
