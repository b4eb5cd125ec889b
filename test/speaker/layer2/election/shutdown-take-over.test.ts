/**
 * A node's Lease says that it is shutting down. Tests which node takes over, and when either of them stops announcing.
 */
import { describe, expect, test } from "@jest/globals";
import {
  holder,
  MACS,
  NOW,
  next,
  peer,
  place,
  readResponse,
  runSteps,
  summarise,
  type TestStep,
  vip,
} from "./fixtures.ts";

const MAC_B = MACS["b"] ?? "";
const HOLDING = runSteps(vip(holder("a", 3)), {});

describe("the holder's Lease says that it is shutting down", () => {
  const marked: TestStep = { view: peer("b", { leaving: true }), place: place("ac") };
  const held = vip(holder("b", 3));

  test("the first candidate announces at once, and its record names the previous holder", () => {
    expect(summarise(runSteps(held, marked))).toBe(
      "replying, claim 4 | announce, started-announcing hand-over-shutdown, write a@4 from b hand-over-shutdown",
    );
  });

  test.each<[string, TestStep]>([
    ["it is the second candidate", { ...marked, place: place("ca") }],
    ["the API server is unreachable", { ...marked, view: { ...marked.view, hasApi: false } }],
    [
      "it is shutting down itself",
      { ...marked, view: { ...marked.view, shutdownRequested: true, handingOverAll: true } },
    ],
    ["it has just stalled", { ...marked, view: { ...marked.view, stalledMs: NOW } }],
    [
      "its announce budget is used up",
      { ...marked, view: { ...marked.view, handOversInFlight: new Map([["a", 200]]) } },
    ],
    ["that Lease has since expired", { place: place("ac"), view: peer("b", { lease: "expired", leaving: true }) }],
  ])("waits when %s", (_, step) => {
    expect(summarise(runSteps(held, step))).not.toMatch(/replying|write/);
  });

  test("defers to another node that announced, unless no record names that node within 5 s", () => {
    const heard: TestStep = { ...marked, input: { type: "heard", mac: MACS["c"] ?? "", kind: "announcement" } };
    const left = runSteps(held, heard);
    expect(summarise(left)).toBe("silent | ");
    expect(left.wakeAt).toBeLessThanOrEqual(NOW + 5_000);
    expect(summarise(next(left, { ...marked, afterMs: 4_999 }))).toBe("silent | ");
    expect(summarise(next(left, { ...marked, afterMs: 5_000 }))).toMatch(/^replying, claim 4/);
  });

  test("the new holder ignores the old holder's in-flight announcements, but withdraws on later ones", () => {
    const taken = runSteps(held, marked);
    const round: TestStep = { ...marked, input: { type: "heard", mac: MAC_B, kind: "announcement" } };
    expect(summarise(next(taken, round))).toBe("replying, claim 4 | ");
    // The last address of a batch is announced 200 ms after the takeover, and the old holder may not have seen that
    // yet.
    expect(summarise(next(taken, { ...round, afterMs: 250 }))).toBe("replying, claim 4 | ");
    const late = next(taken, { ...round, afterMs: 400 });
    expect(summarise(late)).toBe("silent, claim 4 | stopped-announcing record-names-other");
    // The Lease may be out of date, so it does not justify a second takeover.
    const refused: TestStep = { ...marked, input: { type: "written", epoch: 4, result: { kind: "refused" } } };
    const before = next(late, refused);
    expect(summarise(next(before, { ...marked, input: readResponse(before, held) }))).toBe("silent | ");
  });

  test("the new holder ignores the old holder's early probe reply, but reads the record after a later one", () => {
    const answer: TestStep = { ...marked, input: { type: "heard", mac: MAC_B, kind: "reply" } };
    const taken = runSteps(held, marked);
    expect(summarise(next(taken, answer))).toBe("replying, claim 4 | ");
    expect(summarise(next(taken, { ...answer, afterMs: 400 }))).toBe("replying, reads (peer-announced), claim 4 | ");
  });

  const ending: TestStep = { view: { shutdownRequested: true, handingOverAll: true, leavingPublishedMs: NOW } };

  test("the old holder waits a second for the candidates before writing records itself", () => {
    const waiting = next(HOLDING, ending);
    expect(summarise(waiting)).toBe("replying | ");
    expect(summarise(next(waiting, { ...ending, afterMs: 1_000 }))).toMatch(/^replying, hand-over 4/);
  });

  test("the old holder withdraws when a candidate announces, and gives it 5 s to write the record", () => {
    const heard: TestStep = { ...ending, input: { type: "heard", mac: MACS["c"] ?? "", kind: "announcement" } };
    const silent = next(HOLDING, heard);
    expect(summarise(silent)).toBe("silent | stopped-announcing successor-heard");
    const later: TestStep = { view: { ...ending.view, appliedGeneration: 8 } };
    expect(summarise(next(silent, later))).toBe("silent | ");
    expect(summarise(next(silent, { ...later, afterMs: 5_000 }))).toBe(
      "silent, hand-over 4 | write b@4 hand-over-shutdown",
    );
    expect(summarise(next(HOLDING, { ...heard, place: place("ab") }))).toMatch(/^replying, reads \(peer-announced\)/);
  });

  test("the old holder also accepts its own predecessor, once that node's earlier announcements must have ended", () => {
    const heard: TestStep = { ...ending, input: { type: "heard", mac: MACS["c"] ?? "", kind: "announcement" } };
    const got = runSteps(vip(holder("a", 3, { from: "c" })), {});
    expect(summarise(next(got, { ...heard, afterMs: 1_499 }))).toMatch(/^replying/);
    expect(summarise(next(got, { ...heard, afterMs: 1_500 }))).toBe("silent | stopped-announcing successor-heard");
  });
});
