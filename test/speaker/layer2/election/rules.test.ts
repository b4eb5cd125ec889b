/** The election's rules one by one: how it reacts to the outcome of a probe, a write or a read, and to time passing. */
import { describe, expect, test } from "@jest/globals";
import type { Input } from "../../../../speaker/layer2/election/types.ts";
import { nodeObject } from "../../../sim/world/objects.ts";
import {
  FOREIGN,
  holder,
  MACS,
  NOW,
  next,
  peer,
  place,
  probeResult,
  probeUnanswered,
  readResponse,
  runSteps,
  summarise,
  type TestStep,
  vip,
} from "./fixtures.ts";

const [MAC_B = "", MAC_C = ""] = [MACS["b"], MACS["c"]];
const HOLDING = runSteps(vip(holder("a", 3)), {});

describe("delays before claiming", () => {
  test.each([
    ["abc", 0],
    ["bac", 1_000],
    ["bca", 2_000],
  ])("for a new address in the order %s, probes after %i ms", (order, delayMs) => {
    const start = runSteps(vip(), { place: place(order) });
    expect(next(start, { place: place(order), afterMs: Math.max(0, delayMs - 1) }).state.task.kind).toBe(
      delayMs === 0 ? "probe" : "wait",
    );
    expect(next(start, { place: place(order), afterMs: delayMs }).state.task).toMatchObject({ kind: "probe" });
    if (delayMs > 0) expect(start.wakeAt).toBe(NOW + delayMs);
  });

  test("makes no first claim in its first two seconds, so that speakers starting together share the addresses", () => {
    const early = runSteps(vip(), { view: { actingSinceMs: NOW - 500 } });
    expect(summarise(early)).toBe("silent, wait (first-holder) | ");
    expect(early.wakeAt).toBe(NOW + 1_500);
  });

  test("does not count a dead holder when computing the rank", () => {
    const gone = { view: peer("b", { lease: "expired" }), place: place("bac") };
    expect(summarise(runSteps(vip(holder("b", 3)), gone))).toBe("silent, probe (holder-lease-expired) | probe");
  });

  test.each([
    ["expired", {}, "holder-lease-expired"],
    ["released", {}, "holder-released"],
    ["none", {}, "holder-node-gone"],
    ["fresh", { node: undefined }, "holder-node-gone"],
  ] as const)("takes over from a holder whose Lease is %s, with the matching reason", (lease, changes, why) => {
    const start = runSteps(vip(holder("b", 3)), { view: peer("b", { lease, ...changes }), place: place("ac") });
    expect(start.state.task).toMatchObject({ kind: "probe", reason: why });
  });

  test("claims nothing if it is not a candidate, has no API access or is shutting down", () => {
    const dead = peer("b", { lease: "expired" });
    expect(summarise(runSteps(vip(holder("b", 3)), { view: dead, place: place("c") }))).toBe("silent | ");
    expect(summarise(runSteps(vip(holder("b", 3)), { view: { ...dead, hasApi: false }, place: place("ac") }))).toBe(
      "silent | ",
    );
    expect(
      summarise(runSteps(vip(holder("b", 3)), { view: { ...dead, handingOverAll: true }, place: place("ac") })),
    ).toBe("silent | ");
  });
});

describe("probe results", () => {
  const dead: TestStep = { view: peer("b", { lease: "expired" }), place: place("ac") };
  const deadNotReady: TestStep = {
    view: peer("b", { lease: "expired", node: nodeObject({ ready: false }) }),
    place: place("ac"),
  };
  test.each([
    ["first use, no reply", undefined, {}, [], "silent, claim 1 | write a@1 first-holder"],
    [
      "first use, a foreign host replies",
      undefined,
      {},
      [FOREIGN],
      "silent, wait (first-holder) | Announced=False AddressInUse, Conflict=True ForeignHost",
    ],
    ["first use, a peer replies", undefined, {}, [MAC_B], "silent, reads (refresh) | "],
    ["dead holder, no reply", holder("b", 3), dead, [], "silent, claim 4 | write a@4 holder-lease-expired"],
    [
      "expired Lease, the holder replies, Node Ready",
      holder("b", 3),
      dead,
      [MAC_B],
      "silent, probe (holder-lease-expired) | read-kubelet-lease, probe",
    ],
    [
      "expired Lease, the holder replies, Node not Ready",
      holder("b", 3),
      deadNotReady,
      [MAC_B],
      "silent, claim 4 | write a@4 holder-lease-expired",
    ],
    ["dead holder, another peer replies", holder("b", 3), dead, [MAC_C], "silent, reads (refresh) | "],
    [
      "dead holder, a foreign host replies",
      holder("b", 3),
      dead,
      [FOREIGN],
      "silent, claim 4 | write a@4 holder-lease-expired",
    ],
  ] as const)("%s", (_name, record, step, replies, outcome) => {
    const start = runSteps(vip(record), step);
    expect(start.state.task.kind).toBe("probe");
    expect(summarise(next(start, { ...step, input: probeResult(start, replies) }))).toBe(outcome);
  });

  test.each([
    [
      "nothing moves if the holder also replies to a unicast probe",
      [MAC_B],
      "silent, wait (holder-lease-expired) | read-kubelet-lease",
    ],
    [
      "takes over if it does not, since another host replied in its name",
      [],
      "silent, claim 4 | write a@4 holder-lease-expired",
    ],
  ] as const)("expired Lease and a reply to the broadcast probe: %s", (_name, replies, outcome) => {
    const start = runSteps(vip(holder("b", 3)), dead);
    const again = next(start, { ...dead, input: probeResult(start, [MAC_B]) });
    expect(again.effects).toMatchObject([
      { type: "read-kubelet-lease", node: "b" },
      { type: "probe", to: MAC_B },
    ]);
    expect(summarise(next(again, { ...dead, input: probeResult(again, replies) }))).toBe(outcome);
  });

  test("the conflict message does not claim that this node announces before it does", () => {
    const conflictMessages = (outcome: ReturnType<typeof runSteps>) =>
      outcome.effects.flatMap((one) =>
        one.type === "condition" && one.condition.type === "Conflict" ? [one.condition.message] : [],
      );
    const start = runSteps(vip(), {});
    const text = `${FOREIGN}, a host outside the cluster, replies for ${start.state.address}`;
    expect(conflictMessages(next(start, { input: probeResult(start, [FOREIGN]) }))).toEqual([
      `${text}. Change that host's address`,
    ]);
    const heard = next(HOLDING, { input: { type: "heard", mac: FOREIGN, kind: "announcement" } });
    expect(conflictMessages(heard)).toEqual([`${text} as well. Change that host's address`]);
  });

  test("does not treat an unsent probe as unanswered", () => {
    const start = runSteps(vip(), {});
    expect(summarise(next(start, { input: probeResult(start, [], false) }))).toBe("silent, wait (first-holder) | ");
  });

  test("ignores the result of an older probe, and abandons a probe without a result after a minute", () => {
    const start = runSteps(vip(), {});
    expect(next(start, { input: { type: "probed", id: 99, replies: [], sent: true } }).state.task.kind).toBe("probe");
    expect(start.wakeAt).toBe(NOW + 60_000);
    const again = next(start, { afterMs: 60_000 });
    expect(again.state.task).toMatchObject({ kind: "probe", id: 2 });
  });

  test("only the first candidate re-probes a foreign host on first use, after 5, 10, 20 s and at most 60 s", () => {
    let now = runSteps(vip(), {});
    const pauses: number[] = [];
    for (let round = 0; round < 6; round++) {
      const refused = next(now, { input: probeResult(now, [FOREIGN]) });
      pauses.push(refused.state.retryAtMs - refused.now);
      now = next(refused, { afterMs: refused.state.retryAtMs - refused.now });
      expect(now.state.task.kind).toBe("probe");
    }
    expect(pauses).toEqual([5_000, 10_000, 20_000, 40_000, 60_000, 60_000]);
    const conflict = { type: "Conflict", status: "True", reason: "ForeignHost", message: "" } as const;
    const taken = { ...vip(), conditions: [{ ...conflict, lastTransitionTime: "", observedGeneration: undefined }] };
    expect(summarise(runSteps(taken, { place: place("bac") }))).toBe("silent | ");
  });
});

describe("write results", () => {
  const start = runSteps(vip(holder("", 3)), {}, {});
  const written = (result: Extract<Input, { type: "written" }>["result"]): TestStep => ({
    input: { type: "written", epoch: 4, result },
  });

  test("announces at once when the write succeeds", () => {
    const won = vip(holder("a", 4, { reason: "holder-released" }));
    expect(summarise(next(start, written({ kind: "ok", vip: won })))).toBe(
      "replying | announce, started-announcing holder-released",
    );
  });

  test.each(["refused", "unknown"] as const)("%s: the intent is dropped and the record read", (kind) => {
    const after = next(start, written({ kind }));
    expect(summarise(after)).toBe("silent, reads (refresh) | read");
    expect(summarise(next(after, { input: readResponse(after, vip(holder("b", 4))) }))).toBe("silent | ");
    // The write succeeded, but its response was lost.
    expect(summarise(next(after, { input: readResponse(after, vip(holder("a", 4))) }))).toBe(
      "replying | announce, started-announcing first-holder",
    );
  });

  test("backs off up to 5 s on repeated rejections", () => {
    let now = start;
    const pauses: number[] = [];
    for (let round = 0; round < 7; round++) {
      now = next(now, { input: { type: "written", epoch: 4, result: { kind: "refused" } } });
      pauses.push(Math.max(0, now.state.retryAtMs - now.now));
      now = next(now, { afterMs: Math.max(0, now.state.retryAtMs - now.now) });
      now = next(now, { input: readResponse(now, vip(holder("", 3))) });
      now = probeUnanswered(next(now, {}));
      expect(now.state.task.kind).toBe("write");
    }
    expect(pauses).toEqual([0, 500, 1_000, 2_000, 4_000, 5_000, 5_000]);
  });
});

describe("the epoch decreases", () => {
  const lower = next(HOLDING, { input: { type: "watch-event", vip: vip(holder("b", 2)) }, afterMs: 1_000 });

  test("the holder reads the record after a lagging event and keeps announcing", () => {
    expect(summarise(lower)).toBe("replying, reads (lower-epoch) | read");
    expect(summarise(next(lower, { input: readResponse(lower, vip(holder("a", 3))) }))).toBe("replying | ");
  });

  test("withdraws if the record restored from a backup names another node", () => {
    expect(summarise(next(lower, { input: readResponse(lower, vip(holder("b", 2))) }))).toBe(
      "silent | stopped-announcing record-names-other",
    );
  });

  test("if the restored record names this node, continues and writes an epoch above any seen", () => {
    expect(summarise(next(lower, { input: readResponse(lower, vip(holder("a", 2))) }))).toBe(
      "replying, claim 4 | write a@4 taken-back",
    );
  });

  test("repeats a read whose response is older than the known record", () => {
    const newer = next(lower, { input: { type: "watch-event", vip: vip(holder("a", 5)) }, afterMs: 5 });
    expect(summarise(next(newer, { input: readResponse(newer, vip(holder("a", 3))) }))).toBe(
      "replying, reads (lower-epoch) | read",
    );
  });
});

describe("a peer announces an address that this node announces", () => {
  const heard = next(HOLDING, { input: { type: "heard", mac: MAC_B, kind: "announcement" }, afterMs: 5_000 });

  test("announces again if the record confirms this node", () => {
    expect(summarise(next(heard, { input: readResponse(heard, vip(holder("a", 3))) }))).toBe("replying | announce");
  });

  test("announces again even if an event with a lower epoch restarted the read", () => {
    const lower = next(heard, { input: { type: "watch-event", vip: vip(holder("b", 2)) }, afterMs: 5 });
    expect(summarise(lower)).toBe("replying, reads (peer-announced) | read");
    // A read sent before the event proves nothing about it.
    expect(summarise(next(lower, { input: readResponse(heard, vip(holder("a", 3))) }))).toBe(
      "replying, reads (peer-announced) | ",
    );
    expect(summarise(next(lower, { input: readResponse(lower, vip(holder("a", 3))) }))).toBe("replying | announce");
    expect(summarise(next(lower, { afterMs: 200 }))).toMatch(/stopped-announcing peer-heard-without-api$/);
  });

  test("withdraws if the record names the peer", () => {
    expect(summarise(next(heard, { input: readResponse(heard, vip(holder("b", 4))) }))).toBe(
      "silent | stopped-announcing record-names-other",
    );
  });

  test("withdraws if the read takes over 200 ms, and resumes when the response confirms it", () => {
    expect(heard.wakeAt).toBe(heard.now + 200);
    const silent = next(heard, { afterMs: 200 });
    expect(summarise(silent)).toBe("silent, reads (after-withdrawal) | stopped-announcing peer-heard-without-api");
    expect(summarise(next(silent, { input: readResponse(silent, vip(holder("a", 3))) }))).toBe("replying | announce");
  });

  test("without the API, withdraws at once and resumes after its rank delay, a jitter and an unanswered probe", () => {
    const cut = { view: { hasApi: false } };
    const silent = next(HOLDING, {
      ...cut,
      input: { type: "heard", mac: MAC_B, kind: "announcement" },
      afterMs: 5_000,
    });
    expect(summarise(silent)).toBe("silent, reads (after-withdrawal) | stopped-announcing peer-heard-without-api");
    expect(silent.wakeAt - silent.now).toBeGreaterThanOrEqual(100);
    expect(silent.wakeAt - silent.now).toBeLessThan(150);
    const probing = next(silent, { ...cut, afterMs: 150 });
    expect(summarise(probing)).toBe("silent, reads (after-withdrawal), probe (resume-without-api) | probe");
    expect(summarise(next(probing, { ...cut, input: probeResult(probing, [MAC_B]), afterMs: 300 }))).toBe(
      "silent, reads (after-withdrawal) | ",
    );
    expect(summarise(next(probing, { ...cut, input: probeResult(probing, []), afterMs: 300 }))).toBe(
      "replying, reads (refresh) | announce",
    );
  });

  test("tolerates announcements from the other party of a recent hand-over", () => {
    const named = runSteps(
      vip(holder("b", 3)),
      {},
      { input: { type: "watch-event", vip: vip(holder("a", 4, { from: "b" })) } },
    );
    expect(named.state.announcing).toBeDefined();
    const early = next(named, { input: { type: "heard", mac: MAC_B, kind: "announcement" }, afterMs: 1_000 });
    expect(summarise(early)).toBe("replying | ");
    const late = next(named, { input: { type: "heard", mac: MAC_B, kind: "announcement" }, afterMs: 2_000 });
    expect(summarise(late)).toBe("replying, reads (peer-announced) | read");
  });

  test("stops tolerating the previous holder once this node resumes under the same record", () => {
    const cut = { view: { hasApi: false } };
    const heard: TestStep = { ...cut, input: { type: "heard", mac: MAC_B, kind: "announcement" } };
    const held = runSteps(
      vip(holder("b", 3)),
      {},
      { input: { type: "watch-event", vip: vip(holder("a", 4, { from: "b" })) } },
    );
    const silent = next(held, { ...heard, afterMs: 5_000 });
    const probing = next(silent, { ...cut, afterMs: 150 });
    const back = next(probing, { ...cut, input: probeResult(probing, []), afterMs: 300 });
    expect(summarise(back)).toBe("replying, reads (refresh) | announce");
    expect(summarise(next(back, heard))).toBe(
      "silent, reads (after-withdrawal) | stopped-announcing peer-heard-without-api",
    );
  });

  test("never withdraws for a foreign host, defends once in ten seconds, and forgets it after a minute", () => {
    const foreignAnnouncement: TestStep = { input: { type: "heard", mac: FOREIGN, kind: "announcement" } };
    const first = next(HOLDING, foreignAnnouncement);
    expect(summarise(first)).toBe("replying | Conflict=True ForeignHost");
    expect(first.wakeAt).toBe(first.now + 2_500);
    const defended = next(first, { afterMs: 2_500 });
    expect(summarise(defended)).toBe("replying | announce");
    const again = next(defended, { ...foreignAnnouncement, afterMs: 1_000 });
    expect(again.wakeAt).toBe(again.now + 9_000);
    expect(summarise(next(again, { ...foreignAnnouncement, afterMs: 8_999 }))).toBe("replying | ");
    expect(summarise(next(again, { ...foreignAnnouncement, afterMs: 9_000 }))).toBe("replying | announce");
    expect(summarise(next(defended, { afterMs: 60_000 }))).not.toContain("announce");
    expect(next(defended, { afterMs: 60_000 }).state.foreignHost).toBeUndefined();
  });

  test("sends its one defence after the announcements that a booting host sends", () => {
    const foreignAnnouncement: TestStep = { input: { type: "heard", mac: FOREIGN, kind: "announcement" } };
    const last = [1_000, 1_000].reduce(
      (state, afterMs) => next(state, { ...foreignAnnouncement, afterMs }),
      next(HOLDING, foreignAnnouncement),
    );
    const defended = next(last, { afterMs: 500 });
    expect(summarise(defended)).toBe("replying | announce");
    expect(summarise(next(defended, { afterMs: 10_000 }))).toBe("replying | ");
  });

  test("does not defend an address that has moved, since the foreign host was a node not yet known", () => {
    const foreignAnnouncement: TestStep = { input: { type: "heard", mac: FOREIGN, kind: "announcement" } };
    const gone = next(next(HOLDING, foreignAnnouncement), { input: { type: "lost", mac: MAC_B } });
    expect(summarise(next(gone, { afterMs: 2_500 }))).not.toContain("announce");
  });
});
