/** Voluntary moves, to a preferred node or away from a faulty one, and the delays that keep addresses from flapping. */
import { describe, expect, test } from "@jest/globals";
import type { Candidate } from "../../../../speaker/layer2/candidates/order.ts";
import type { Placement } from "../../../../speaker/layer2/candidates/placement.ts";
import {
  holder,
  next,
  peer,
  place,
  runSteps,
  type StepOutcome,
  summarise,
  type TestStep,
  vip,
  withCandidates,
} from "./fixtures.ts";

/** Candidates in the order of the letters; `a` is this node. */
function placed(order: string, changes: Readonly<Record<string, Partial<Candidate>>>): Placement {
  const usable = place(order).eligibility.usable.map((one) => ({ ...one, fault: changes["a"]?.fault }));
  return withCandidates(place(order, { usable }), (node) => changes[node]);
}

const PREFER_B = placed("bac", { b: { preference: 10 } });
const NONE = place("abc");
const HOLDING = runSteps(vip(holder("a", 3)), {});
const MINUTE = 60_000;

function moved(from: StepOutcome, epoch: number, to: string, reason: string, step: TestStep = {}): StepOutcome {
  const record = holder(to, epoch, { from: to === "a" ? "b" : "a", reason });
  return next(from, { ...step, input: { type: "watch-event", vip: vip(record) } });
}

describe("the pool prefers another node", () => {
  const waiting = next(HOLDING, { place: PREFER_B });

  test("hands over once that node has been a candidate for 30 s, and not before", () => {
    expect(summarise(waiting)).toBe("replying | ");
    expect(waiting.wakeAt).toBe(waiting.now + 30_000);
    expect(summarise(next(waiting, { place: PREFER_B, afterMs: 29_999 }))).toBe("replying | ");
    expect(summarise(next(waiting, { place: PREFER_B, afterMs: 30_000 }))).toBe(
      "replying, hand-over 4 | write b@4 from a hand-over-preferred",
    );
  });

  test("restarts the delay after an interruption or a new speaker process", () => {
    const gap = next(next(waiting, { place: NONE, afterMs: 29_000 }), { place: PREFER_B, afterMs: 10 });
    expect(summarise(next(gap, { place: PREFER_B, afterMs: 29_999 }))).toBe("replying | ");
    const other = placed("bac", { b: { preference: 10, instance: "ib-2" } });
    const again = next(waiting, { place: other, afterMs: 29_000 });
    expect(summarise(next(again, { place: other, afterMs: 29_999 }))).toBe("replying | ");
    expect(summarise(next(again, { place: other, afterMs: 30_000 }))).toMatch(/hand-over-preferred$/);
  });

  test("a flapping node does not hide a stable one", () => {
    const both = placed("bca", { b: { preference: 10 }, c: { preference: 5 } });
    const onlyC = placed("ca", { c: { preference: 5 } });
    const seen = next(next(HOLDING, { place: both }), { place: onlyC, afterMs: 20_000 });
    const back = next(seen, { place: both, afterMs: 9_000 });
    expect(summarise(next(back, { place: both, afterMs: 1_000 }))).toBe(
      "replying, hand-over 4 | write c@4 from a hand-over-preferred",
    );
  });

  test("waits for a better node that appeared later, if half of its delay has passed", () => {
    const onlyC = placed("ca", { c: { preference: 5 } });
    const both = placed("bca", { b: { preference: 10 }, c: { preference: 5 } });
    const seen = next(next(HOLDING, { place: onlyC }), { place: both, afterMs: 10_000 });
    const later = next(seen, { place: both, afterMs: 20_000 });
    expect(summarise(later)).toBe("replying | ");
    expect(later.wakeAt).toBe(later.now + 10_000);
    expect(summarise(next(later, { place: both, afterMs: 10_000 }))).toMatch(/^replying, hand-over 4 | write b@4/);
  });

  test.each<[string, Placement, TestStep["view"]]>([
    ["the other node is equally preferred", placed("bac", { a: { preference: 10 }, b: { preference: 10 } }), {}],
    ["the other node is preferred but demoted", placed("bac", { b: { preference: 10, demoted: true } }), {}],
    ["the API server is unreachable", PREFER_B, { hasApi: false }],
    ["the other node is first only by hash", place("bac"), {}],
  ])("nothing moves: %s", (_, there, view) => {
    const start = next(HOLDING, { place: there, view: view ?? {} });
    expect(summarise(next(start, { place: there, view: view ?? {}, afterMs: 10 * MINUTE }))).toBe("replying | ");
  });

  test("a preferred node does not take the address from a live holder", () => {
    const other = runSteps(vip(holder("b", 3)), { place: placed("abc", { a: { preference: 10 } }) });
    expect(summarise(next(other, { place: placed("abc", { a: { preference: 10 } }), afterMs: 10 * MINUTE }))).toBe(
      "silent | ",
    );
  });

  test("each recent move doubles the delay up to an hour, and two quiet hours reset it", () => {
    const waits: number[] = [];
    let at = HOLDING;
    for (let epoch = 4; epoch < 24; epoch += 2) {
      const start = next(at, { place: PREFER_B });
      waits.push((start.wakeAt - start.now) / 1000);
      const gone = moved(start, epoch, "b", "hand-over-preferred", { place: PREFER_B });
      // A move caused by b's failure does not count.
      const record = holder("a", epoch + 1, { reason: "holder-unreachable" });
      at = next(gone, { place: NONE, afterMs: 5_000, input: { type: "watch-event", vip: vip(record) } });
    }
    expect(waits).toEqual([30, 60, 120, 240, 480, 960, 1920, 3600, 3600, 3600]);
    const quiet = next(at, { place: NONE, afterMs: 120 * MINUTE });
    const afterReset = next(quiet, { place: PREFER_B });
    expect(afterReset.wakeAt - afterReset.now).toBe(30_000);
  });

  test("a successor that never announced must wait for the full delay again", () => {
    const due = next(waiting, { place: PREFER_B, afterMs: 30_000 });
    const handing = moved(due, 4, "b", "hand-over-preferred", { place: PREFER_B });
    const back = next(handing, { place: PREFER_B, afterMs: 1_000 });
    expect(summarise(back)).toBe("silent, claim 5 | stopped-announcing hand-over-timeout, write a@5 taken-back");
    const record = holder("a", 5, { reason: "taken-back" });
    const held = next(back, { place: PREFER_B, input: { type: "watch-event", vip: vip(record) } });
    // It is skipped for 30 s and then needs 60 s without interruption. No other input may arrive in that time.
    expect(held.wakeAt).toBe(held.now + 30_000);
    const seen = next(held, { place: PREFER_B, afterMs: 30_000 });
    expect(seen.wakeAt).toBe(seen.now + 60_000);
    expect(summarise(next(seen, { place: PREFER_B, afterMs: 59_999 }))).toBe("replying | ");
    expect(summarise(next(seen, { place: PREFER_B, afterMs: 60_000 }))).toMatch(/hand-over-preferred$/);
  });

  test("earlier voluntary moves never delay the takeover of an unannounced address", () => {
    let other = runSteps(vip(holder("b", 3)), {});
    for (let epoch = 4; epoch < 10; epoch++) {
      other = moved(other, epoch, epoch % 2 === 0 ? "c" : "b", "hand-over-preferred");
    }
    const lost = next(other, { view: peer("b", { lease: "expired" }) });
    expect(summarise(lost)).toBe("silent, probe (holder-lease-expired) | probe");
  });
});

describe("the holder's node has a fault", () => {
  const faulty = { a: { demoted: true, fault: "hand-over-uplink-lost" } } as const;
  const unavailable = placed("bca", { a: { demoted: true, fault: "hand-over-network-unavailable" } });
  const THERE = placed("bca", faulty);
  const noticed = next(HOLDING, { place: THERE });

  test("hands over to a healthy node after a short wait, in case others have the same fault", () => {
    expect(summarise(noticed)).toBe("replying | ");
    expect(summarise(next(noticed, { place: THERE, afterMs: 2_999 }))).toBe("replying | ");
    expect(summarise(next(noticed, { place: THERE, afterMs: 3_000 }))).toBe(
      "replying, hand-over 4 | write b@4 from a hand-over-uplink-lost",
    );
  });

  test("NetworkUnavailable waits 30 s: calico-node sets it at each start, and traffic flows", () => {
    const start = next(HOLDING, { place: unavailable });
    expect(summarise(next(start, { place: unavailable, afterMs: 29_999 }))).toBe("replying | ");
    expect(summarise(next(start, { place: unavailable, afterMs: 30_000 }))).toBe(
      "replying, hand-over 4 | write b@4 from a hand-over-network-unavailable",
    );
  });

  test("a second fault gets its own delay", () => {
    const start = next(next(HOLDING, { place: unavailable }), { place: THERE, afterMs: 29_000 });
    expect(summarise(next(start, { place: THERE, afterMs: 2_999 }))).toBe("replying | ");
    expect(summarise(next(start, { place: THERE, afterMs: 3_000 }))).toMatch(/hand-over-uplink-lost$/);
  });

  test("looks at the announcing interface and not at the best one", () => {
    const [eth0 = { interface: "", mac: "" }] = place("a").eligibility.usable;
    const best = { interface: "eth9", mac: "02:00:00:00:09:0a" };
    const fault = "hand-over-uplink-lost";
    const bestLost = { ...THERE, eligibility: { ...THERE.eligibility, usable: [{ ...best, fault }, eth0] } } as const;
    const start = next(HOLDING, { place: bestLost });
    expect(summarise(next(start, { place: bestLost, afterMs: 10 * MINUTE }))).toBe("replying | ");
    const ownLost = { ...NONE, eligibility: { ...NONE.eligibility, usable: [best, { ...eth0, fault }] } } as const;
    const other = next(HOLDING, { place: ownLost });
    expect(summarise(next(other, { place: ownLost, afterMs: 3_000 }))).toMatch(/hand-over-uplink-lost$/);
  });

  test("keeps the address when all nodes are demoted", () => {
    const all = placed("abc", { ...faulty, b: { demoted: true }, c: { demoted: true } });
    const start = next(HOLDING, { place: all });
    expect(summarise(next(start, { place: all, afterMs: 10 * MINUTE }))).toBe("replying | ");
  });

  test("keeps the address when all nodes had the fault and one recovers first", () => {
    const lost = { demoted: true, fault: "hand-over-uplink-lost" } as const;
    const all = placed("abc", { a: lost, b: lost, c: lost });
    const down = next(next(HOLDING, { place: all }), { place: all, afterMs: 10 * MINUTE });
    const first = placed("bac", { a: lost, c: lost });
    const found = next(next(down, { place: first }), { place: first, afterMs: 2_500 });
    expect(summarise(found)).toBe("replying | ");
    const back = next(found, { place: NONE });
    expect(summarise(next(back, { place: NONE, afterMs: 10 * MINUTE }))).toBe("replying | ");
    // Only this node's uplink stays lost, so the router was not the cause.
    expect(summarise(next(found, { place: first, afterMs: 500 }))).toBe(
      "replying, hand-over 4 | write b@4 from a hand-over-uplink-lost",
    );
  });

  test("keeps the address when the node is merely not Ready, since traffic still flows", () => {
    const unready = placed("bca", { a: { demoted: true } });
    const start = next(HOLDING, { place: unready });
    expect(summarise(next(start, { place: unready, afterMs: 10 * MINUTE }))).toBe("replying | ");
  });

  describe("externalTrafficPolicy Local", () => {
    const local = (order: string, changes: Parameters<typeof placed>[1], isReady = false): Placement => {
      const there = placed(order, changes);
      return { ...there, eligibility: { ...there.eligibility, isLocal: true, isReady } };
    };
    const anywhere = (order: string, changes: Parameters<typeof placed>[1]): Placement => {
      const there = local(order, changes);
      return { ...there, eligibility: { ...there.eligibility, isLocal: false } };
    };
    const demoted = { demoted: true } as const;

    test("hands over at once when the Node is not Ready, since its endpoints will be removed", () => {
      expect(summarise(next(HOLDING, { place: local("bca", { a: demoted }) }))).toBe(
        "replying, hand-over 4 | write b@4 from a hand-over-node-not-ready",
      );
    });

    test("does not delay a second hand-over, since it is not voluntary", () => {
      const there = local("bca", { a: demoted });
      const gone = moved(HOLDING, 4, "b", "hand-over-node-not-ready");
      const back = moved(gone, 5, "a", "hand-over-preferred");
      expect(summarise(next(back, { place: there }))).toMatch(/write b@6 from a hand-over-node-not-ready$/);
    });

    test.each<[string, Placement]>([
      ["no Node is Ready", local("abc", { a: demoted, b: demoted, c: demoted })],
      ["no other node has an endpoint", local("a", { a: demoted })],
      ["demoted for another reason", local("bca", { a: demoted }, true)],
      ["any node can forward the traffic", anywhere("bca", { a: demoted })],
    ])("nothing moves: %s", (_, there) => {
      const start = next(HOLDING, { place: there });
      expect(summarise(next(start, { place: there, afterMs: 10 * MINUTE }))).toBe("replying | ");
    });
  });

  test("keeps the address when the fault clears in time", () => {
    const well = next(noticed, { place: NONE, afterMs: 2_000 });
    const again = next(well, { place: THERE, afterMs: 500 });
    expect(summarise(next(again, { place: THERE, afterMs: 2_999 }))).toBe("replying | ");
  });

  test("delays the second move by 30 s and the third by 60 s", () => {
    let at = HOLDING;
    const waits: number[] = [];
    for (let epoch = 4; epoch < 10; epoch += 2) {
      const start = next(at, { place: THERE });
      waits.push(start.wakeAt - start.now);
      const gone = moved(start, epoch, "b", "hand-over-uplink-lost", { place: THERE });
      const record = holder("a", epoch + 1, { from: "b", reason: "hand-over-shutdown" });
      at = next(gone, { place: NONE, input: { type: "watch-event", vip: vip(record) } });
    }
    expect(waits).toEqual([3_000, 30_000, 60_000]);
  });
});
