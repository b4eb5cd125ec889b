/** How an address leaves a node (hand-over, exclusion, a previous process, deletion), and the resulting conditions. */
import { describe, expect, test } from "@jest/globals";
import {
  ADDRESS,
  holder,
  MACS,
  NOW,
  next,
  peer,
  place,
  probeResult,
  readResponse,
  runSteps,
  summarise,
  type TestStep,
  vip,
} from "./fixtures.ts";
import { verdict } from "./verdict-fixtures.ts";

const MAC_B = MACS["b"] ?? "";
const HOLDING = runSteps(vip(holder("a", 3)), {});

describe("hand-over", () => {
  const leaving: TestStep = { view: { handingOverAll: true } };
  const passing = next(HOLDING, leaving);

  test("records the best other candidate with itself as `from`, and keeps announcing", () => {
    expect(summarise(passing)).toBe("replying, hand-over 4 | write b@4 from a hand-over-shutdown");
    expect(passing.effects[0]).toMatchObject({ holder: { node: "b", instance: "ib", interface: "eth0", mac: MAC_B } });
  });

  const handed = next(passing, { ...leaving, input: { type: "watch-event", vip: vip(holder("b", 4, { from: "a" })) } });

  test("copes with the watch event arriving before the write's response", () => {
    expect(summarise(handed)).toBe("replying, handing to b | ");
  });

  test("ends with the write's response if the successor announced before it", () => {
    const early = next(passing, { ...leaving, input: { type: "heard", mac: MAC_B, kind: "announcement" } });
    expect(summarise(early)).toMatch(/^replying, /);
    const named = vip(holder("b", 4, { from: "a" }));
    const written = { type: "written", epoch: 4, result: { kind: "ok", vip: named } } as const;
    expect(summarise(next(early, { ...leaving, input: written }))).toBe(
      "silent, reads (peer-announced) | stopped-announcing successor-heard, read",
    );
    const other = next(passing, { ...leaving, input: { type: "heard", mac: MACS["c"] ?? "", kind: "announcement" } });
    expect(summarise(next(other, { ...leaving, input: written }))).toMatch(/^replying.* handing to b/);
  });

  test("if the successor never announces, skips it for 30 s and reclaims the address, or tries the next when shutting down", () => {
    expect(summarise(next(handed, { ...leaving, afterMs: 1_000 }))).toBe(
      "silent, hand-over 5 | stopped-announcing hand-over-timeout, write c@5 hand-over-shutdown",
    );
    const back = next(handed, { afterMs: 1_000 });
    expect(summarise(back)).toBe("silent, claim 5 | stopped-announcing hand-over-timeout, write a@5 taken-back");
    expect(back.state.skippedNodes).toEqual([{ node: "b", untilMs: back.now + 30_000 }]);
  });

  const only: TestStep = { ...leaving, place: place("ab") };

  test("if no successor announces, a node that is shutting down reclaims the address until it exits", () => {
    const written = {
      type: "written",
      epoch: 4,
      result: { kind: "ok", vip: vip(holder("b", 4, { from: "a" })) },
    } as const;
    const named = next(passing, { ...only, input: written });
    expect(summarise(named)).toBe("replying, handing to b | ");
    const back = next(named, { ...only, afterMs: 1_000 });
    expect(summarise(back)).toBe("silent, claim 5 | stopped-announcing hand-over-timeout, write a@5 taken-back");
    const own = vip(holder("a", 5, { reason: "taken-back" }));
    const won = next(back, { ...only, input: { type: "written", epoch: 5, result: { kind: "ok", vip: own } } });
    expect(summarise(won)).toBe("replying | announce, started-announcing taken-back");
    expect(summarise(next(won, { ...only, afterMs: 9_000 }))).toMatch(/^replying \|/);
  });

  test("does not reclaim from a successor that recorded itself, since that node is running", () => {
    const took = next(HOLDING, { ...only, input: { type: "watch-event", vip: vip(holder("b", 4, { from: "a" })) } });
    expect(summarise(next(took, { ...only, afterMs: 1_000 }))).toBe("silent | stopped-announcing hand-over-timeout");
  });

  test("keeps announcing until exit when there is no successor", () => {
    expect(summarise(next(HOLDING, { ...leaving, place: place("a") }))).toBe("replying | ");
  });

  test("the successor starts at once or, if it cannot, gives the previous holder time to reclaim the address", () => {
    const named: TestStep = { input: { type: "watch-event", vip: vip(holder("a", 4, { from: "b" })) } };
    expect(summarise(runSteps(vip(holder("b", 3)), {}, named))).toBe(
      "replying | announce, started-announcing first-holder",
    );
    const ineligible = runSteps(vip(holder("b", 3)), { place: place("c") }, { ...named, place: place("c") });
    expect(summarise(ineligible)).toBe("silent | ");
    expect(ineligible.wakeAt).toBe(NOW + 1_500);
    expect(summarise(next(ineligible, { place: place("c"), afterMs: 1_500 }))).toBe(
      "silent, hand-over 5 | write c@5 hand-over-not-candidate",
    );
  });
});

describe("no longer a candidate", () => {
  test.each([
    ["exclude-label", "bc", "replying, hand-over 4 | write b@4 from a hand-over-not-candidate"],
    ["out-of-service", "bc", "replying, hand-over 4 | write b@4 from a hand-over-not-candidate"],
    ["node-selector", "", "silent | stopped-announcing not-candidate"],
    ["local-endpoint-terminating", "b", "replying, hand-over 4 | write b@4 from a hand-over-no-endpoint"],
    ["local-endpoint-terminating", "", "replying | "],
    ["no-local-endpoint", "b", "silent | stopped-announcing no-endpoint"],
    ["no-endpoint", "", "silent | stopped-announcing no-endpoint"],
  ] as const)("%s with candidates %j", (rule, order, outcome) => {
    const withdrawn = next(HOLDING, { view: { appliedGeneration: 7 }, place: place(order, { exclusion: rule }) });
    expect(summarise(withdrawn).replace(/, Announced=False \w+/, "")).toBe(outcome);
  });

  test.each(["no-speaker", "speaker-lease-expired"] as const)(
    "a deselected holder waits 10 s for a selected node with %s",
    (reason) => {
      const alone = { ...place(""), excluded: () => [{ node: "b", reason }] };
      const waiting = next(HOLDING, { place: alone });
      expect([summarise(waiting), waiting.wakeAt]).toEqual(["replying | ", waiting.now + 10_000]);
      expect(summarise(next(waiting, { place: place("b"), afterMs: 9_999 }))).toContain("write b@4 from a");
      expect(summarise(next(waiting, { place: alone, afterMs: 10_000 }))).toMatch(/^silent/);
      const selectedAgain = next(waiting, { afterMs: 9_000 });
      expect(summarise(next(selectedAgain, { place: alone, afterMs: 2_000 }))).toMatch(/^replying/);
    },
  );

  test.each([
    ["gone", true, "c"],
    ["silent", true, "c"],
    ["gone", false, "b"],
    ["addresses", true, "b"],
  ] as const)("the first candidate is found %s, proven: %s: hands over to %s", (kind, proven, to) => {
    const { verdicts } = verdict({ kind, sinceMs: NOW, reportedMs: NOW, actionable: proven });
    const excluded = { place: place("bc", { exclusion: "exclude-label" }), view: { verdicts } } as const;
    expect(summarise(next(HOLDING, excluded))).toBe(
      `replying, hand-over 4 | write ${to}@4 from a hand-over-not-candidate`,
    );
    // It has already withdrawn, so it can only identify the segment from its interfaces.
    const ended = place("bc", { exclusion: "no-local-endpoint" });
    const silent = next(HOLDING, { place: ended, view: { verdicts } });
    const confirmed: TestStep = { place: ended, view: { verdicts, appliedGeneration: 8 } };
    expect(summarise(next(silent, confirmed))).toBe(`silent, hand-over 4 | write ${to}@4 hand-over-no-endpoint`);
  });

  test("releases a withdrawn address only after the worker confirms the withdrawal", () => {
    const gone: TestStep = { place: place("b", { exclusion: "no-local-endpoint" }) };
    const silent = next(HOLDING, gone);
    expect(summarise(next(silent, { ...gone, afterMs: 50 }))).toBe("silent | ");
    const confirmed: TestStep = { ...gone, view: { appliedGeneration: 8 } };
    expect(summarise(next(silent, confirmed))).toBe("silent, hand-over 4 | write b@4 hand-over-no-endpoint");
    const noCandidates = place("", { exclusion: "no-service" });
    expect(summarise(next(next(HOLDING, { place: noCandidates }), { ...confirmed, place: noCandidates }))).toBe(
      "silent, release 4 | write nobody@4 holder-not-candidate",
    );
  });

  test.each(["no-endpoint", "no-local-endpoint"] as const)(
    "%s on any node: keeps the record and resumes announcing when an endpoint appears",
    (rule) => {
      const noCandidates: TestStep = { place: place("", { exclusion: rule }), view: { appliedGeneration: 8 } };
      const silent = next(next(HOLDING, noCandidates), noCandidates);
      expect(summarise(silent)).toBe("silent | ");
      const back: TestStep = { view: { appliedGeneration: 8 }, place: place("bac") };
      expect(summarise(next(silent, back))).toBe("replying | announce, Announced=True Announced");
      const stopping: TestStep = { ...noCandidates, view: { appliedGeneration: 8, handingOverAll: true } };
      expect(summarise(next(silent, stopping))).toBe("silent, release 4 | write nobody@4 holder-not-candidate");
    },
  );

  test("hands over without `from` when carrier is lost, and reads the record first if carrier returns earlier", () => {
    const out: TestStep = { place: place("bc", { exclusion: undefined, usable: [], unusable: "no-carrier" }) };
    const silent = next(HOLDING, out);
    const withdrawn = { ...out, view: { appliedGeneration: 8 } };
    expect(summarise(next(silent, withdrawn))).toBe("silent, reads (after-withdrawal) | ");
    expect(summarise(next(silent, { ...withdrawn, input: readResponse(silent, vip(holder("a", 3))) }))).toBe(
      "silent, hand-over 4 | write b@4 hand-over-not-candidate",
    );
    expect(summarise(next(silent, { afterMs: 20 }))).toBe("silent, reads (after-withdrawal) | ");
    expect(summarise(next(silent, { input: readResponse(silent, vip(holder("a", 3))) }))).toBe("replying | announce");
  });

  test("writes a new epoch and announces when the interface's MAC changes", () => {
    const mac = "02:00:00:00:00:99";
    const changed: TestStep = { place: place("abc", { usable: [{ interface: "eth0", mac }] }) };
    const silent = next(HOLDING, changed);
    expect(summarise(silent)).toBe("silent, reads (after-withdrawal) | stopped-announcing interface-unusable, read");
    const claiming = next(silent, { ...changed, input: readResponse(silent, vip(holder("a", 3))) });
    expect(summarise(claiming)).toBe("silent, claim 4 | write a@4 interface-changed");
    const won = vip(holder("a", 4, { mac, reason: "interface-changed" }));
    const afterWrite = next(claiming, {
      ...changed,
      input: { type: "written", epoch: 4, result: { kind: "ok", vip: won } },
    });
    expect(summarise(afterWrite)).toBe("replying | announce, started-announcing interface-changed");
    expect(afterWrite.state.announcing?.mac).toBe(mac);
  });

  test("writes a new epoch when the address moves to another interface", () => {
    const moved = place("abc", { usable: [{ interface: "eth1", mac: "02:00:00:00:01:0a" }] });
    const silent = next(HOLDING, { place: moved });
    const read = next(silent, { place: moved, input: readResponse(silent, vip(holder("a", 3))) });
    expect(summarise(read)).toBe("silent, claim 4 | write a@4 interface-changed");
  });
});

describe("instances of one node", () => {
  test("treats a previous instance's record as unowned: probes, then claims with a new epoch", () => {
    const start = runSteps(vip(holder("a", 3, { instance: "old" })), { place: place("bca") });
    expect(summarise(start)).toBe("silent, probe (same-node-restart) | probe");
    expect(summarise(next(start, { place: place("bca"), input: probeResult(start, []) }))).toBe(
      "silent, claim 4 | write a@4 same-node-restart",
    );
  });

  test("announces at once, and reports no move, when the previous instance handed over", () => {
    expect(summarise(runSteps(vip(holder("a", 3, { instance: "old" })), { view: { adopted: true } }))).toBe(
      "replying | announce",
    );
  });

  test("passes on a previous instance's record if the node is not a candidate", () => {
    const start = runSteps(vip(holder("a", 3, { instance: "old" })), { place: place("bc") });
    expect(summarise(start)).toBe("silent, hand-over 4 | write b@4 hand-over-not-candidate");
  });

  test("an inactive instance announces nothing, whatever the record says", () => {
    expect(summarise(runSteps(vip(holder("a", 3)), { view: { acting: false } }))).toMatch(/^silent/);
  });

  test("after a stall, confirms a record from the watch by reading it", () => {
    const named: TestStep = { input: { type: "watch-event", vip: vip(holder("a", 4)) }, view: { stalledMs: NOW } };
    expect(summarise(runSteps(vip(holder("b", 3)), {}, named))).toBe("silent, reads (after-withdrawal) | read");
  });
});

describe("deletion of the VirtualIP", () => {
  const deleted = vip(holder("a", 3), { deletionTimestamp: "now" });

  test("the holder withdraws, waits for confirmation, then releases the record; other nodes do nothing", () => {
    const silent = next(HOLDING, { input: { type: "watch-event", vip: deleted } });
    expect(summarise(silent)).toBe("silent | stopped-announcing deleted");
    expect(summarise(next(silent, { view: { appliedGeneration: 8 } }))).toBe(
      "silent, release 4 | write nobody@4 holder-released",
    );
    const other = vip(holder("b", 3), { deletionTimestamp: "now" });
    expect(summarise(runSteps(other, { view: peer("b", { lease: "expired" }), place: place("ac") }))).toBe("silent | ");
  });

  test("withdraws when a read finds the object gone", () => {
    const lower = next(HOLDING, { input: { type: "watch-event", vip: vip(holder("b", 2)) } });
    const id = lower.state.pendingRead?.id ?? -1;
    expect(summarise(next(lower, { input: { type: "read", id, result: { kind: "gone" } } }))).toBe(
      "silent | stopped-announcing deleted",
    );
  });
});

describe("conditions", () => {
  test("sets Announced once, naming the holder, after the worker has confirmed", () => {
    expect(HOLDING.effects.some((effect) => effect.type === "condition")).toBe(false);
    const applied: TestStep = { view: { appliedGeneration: 8, nextGeneration: 9 } };
    const reported = next(HOLDING, applied);
    expect(reported.effects).toMatchObject([
      {
        type: "condition",
        condition: { status: "True", message: `Node a announces ${ADDRESS} on eth0 with MAC ${MACS["a"]}` },
      },
    ]);
    expect(next(reported, { ...applied, afterMs: 29_000 }).effects).toEqual([]);
    expect(summarise(next(reported, { ...applied, afterMs: 30_000 }))).toBe("replying | Announced=True Announced");
  });

  test("lists each node's reason when there is no candidate", () => {
    const [effect] = runSteps(vip(), { place: place("") }).effects;
    expect(effect).toMatchObject({
      type: "condition",
      condition: {
        type: "Announced",
        status: "False",
        reason: "NoNodeSelected",
        message: `No node can announce ${ADDRESS}. a, b, c: the node does not match the pool's nodeSelector`,
      },
    });
  });
});
