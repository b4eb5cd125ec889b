/**
 * An isolated node (no host replies to it) leaves addresses to connected candidates, because its own port may be dead.
 */
import { describe, expect, test } from "@jest/globals";
import type { Candidate } from "../../../../speaker/layer2/candidates/order.ts";
import type { Placement } from "../../../../speaker/layer2/candidates/placement.ts";
import type { SpeakerView } from "../../../../speaker/layer2/election/types.ts";
import {
  holder,
  NOW,
  next,
  peer,
  place,
  readResponse,
  runSteps,
  summarise,
  type TestStep,
  vip,
  withCandidates,
} from "./fixtures.ts";

/**
 * A placement with the given connectivity for this node (`a`) and the others. An isolated node comes last in the
 * candidate order.
 */
function withConnectivity(
  order: string,
  own: Partial<Candidate>,
  others: Partial<Candidate> = { hasConnectivity: true },
): Placement {
  return withCandidates(place(order), (node) => (node === "a" ? own : others));
}

const ISOLATED = { hasConnectivity: false, isolated: true, demoted: true } as const;
const LAST = withConnectivity("ca", ISOLATED);
const lastReplyAt = (replyMs: number): Partial<SpeakerView> => ({
  connectivity: new Map([["eth0", { connected: false, sinceMs: 0, lastReplyMs: replyMs }]]),
});

describe("an address without a holder, while other nodes are connected", () => {
  const lost = { view: peer("b", { lease: "expired" }) };

  test.each<[string, ReturnType<typeof vip>, TestStep]>([
    ["the holder's Lease has expired", vip(holder("b", 3)), lost],
    ["it was released", vip(holder("", 3)), {}],
    ["it is new", vip(), {}],
    ["its holder is shutting down", vip(holder("b", 3)), { view: peer("b", { leaving: true }) }],
  ])("%s: an isolated node does not take over", (_, address, step) => {
    const left = runSteps(address, { ...step, place: LAST });
    expect(summarise(next(left, { ...step, place: LAST, afterMs: 60_000 }))).toBe("silent | ");
    // For comparison, the same case with this node connected.
    const connected = withConnectivity("ac", { hasConnectivity: true });
    const takes = next(runSteps(address, { ...step, place: connected }), {
      ...step,
      place: connected,
      afterMs: 10_000,
    });
    expect(summarise(takes)).not.toBe("silent | ");
  });

  test("disregards an unanswered probe if the node became isolated meanwhile", () => {
    const probing = runSteps(vip(holder("b", 3)), {
      ...lost,
      place: withConnectivity("ac", { hasConnectivity: true }),
    });
    expect(summarise(probing)).toMatch(/probe/);
    const step: TestStep = { ...lost, place: LAST, input: { type: "probed", id: 1, replies: [], sent: true } };
    expect(summarise(next(probing, step))).toBe("silent | ");
  });

  test("resumes an address of this node's previous process, since its kernel still forwards", () => {
    const former = runSteps(vip(holder("a", 3, { instance: "before" })), { place: LAST });
    expect(summarise(former)).toMatch(/probe \(same-node-restart\)/);
  });
});

describe("at startup, before any host has replied to this process", () => {
  const unknown = { hasConnectivity: undefined };
  const listening = { connectivity: new Map([["eth0", { connected: undefined, sinceMs: NOW, lastReplyMs: 0 }]]) };

  test("waits two seconds for a first reply if no node reports connectivity, then claims as usual", () => {
    const all = withConnectivity("ac", unknown, unknown);
    const waits = runSteps(vip(), { place: all, view: listening });
    expect(summarise(waits)).toMatch(/^silent, wait/);
    expect(waits.wakeAt).toBe(NOW + 2_000);
    expect(summarise(next(waits, { place: all, view: listening, afterMs: 2_000 }))).toMatch(/probe/);
  });

  test("claims at once when a reply arrives meanwhile", () => {
    const waits = runSteps(vip(), { place: withConnectivity("ac", unknown, unknown), view: listening });
    expect(summarise(next(waits, { place: withConnectivity("ac", { hasConnectivity: true }, unknown) }))).toMatch(
      /probe/,
    );
  });

  test("does not wait when it is the only candidate", () => {
    expect(summarise(runSteps(vip(), { place: withConnectivity("a", unknown), view: listening }))).toMatch(/probe/);
  });
});

describe("an isolated node that is handed an address", () => {
  const named = vip(holder("a", 4, { from: "b", reason: "hand-over-not-candidate" }));

  test("gives the previous holder time to reclaim it, then passes it on", () => {
    const left = runSteps(named, { place: LAST });
    expect(summarise(left)).toBe("silent | ");
    expect(left.wakeAt).toBe(NOW + 1_500);
    expect(summarise(next(left, { place: LAST, afterMs: 1_500 }))).toMatch(/hand-over 5 \| write c@5/);
  });

  test.each<[string, TestStep]>([
    ["there is no other candidate", { place: withConnectivity("a", ISOLATED) }],
    ["the next candidate is isolated too", { place: withConnectivity("ca", ISOLATED, ISOLATED) }],
    ["the API server is unreachable", { place: LAST, view: { hasApi: false } }],
  ])("announces it anyway when %s", (_, step) => {
    expect(summarise(runSteps(named, step))).toMatch(/^replying/);
  });

  test("resumes an address that it already announced under this record, even after withdrawing", () => {
    const record = vip(holder("a", 4));
    const held = next(runSteps(record, {}), { place: LAST, afterMs: 60_000 });
    expect(summarise(held)).toBe("replying | ");
    const stopped = next(held, { place: LAST, input: { type: "fenced" } });
    expect(summarise(stopped)).toMatch(/^silent, reads/);
    expect(summarise(next(stopped, { place: LAST, input: readResponse(stopped, record) }))).toMatch(/^replying/);
  });
});

describe("an isolated holder", () => {
  const begun = runSteps(vip(holder("a", 4)), {});

  test("hands over after three seconds if no host ever replied, without waiting for the successor's announcement", () => {
    const step: TestStep = { place: LAST, view: lastReplyAt(NOW - 1) };
    const found = next(begun, step);
    expect(summarise(next(found, { ...step, afterMs: 2_999 }))).toBe("replying | ");
    const passing = next(found, { ...step, afterMs: 3_000 });
    expect(summarise(passing)).toBe("replying, hand-over 5 | write c@5 from a hand-over-isolated");
    const record = vip(holder("c", 5, { from: "a", reason: "hand-over-isolated" }));
    const handing = next(passing, { ...step, input: { type: "watch-event", vip: record } });
    expect(summarise(next(handing, { ...step, afterMs: 1_000 }))).toBe("silent | stopped-announcing hand-over-timeout");
  });

  test("keeps the address if a host has replied before, since its peers can then detect a failure", () => {
    const step: TestStep = { place: LAST, view: lastReplyAt(NOW + 1) };
    expect(summarise(next(next(begun, step), { ...step, afterMs: 600_000 }))).toBe("replying | ");
  });

  test("keeps the address if all other nodes are isolated too", () => {
    const step: TestStep = {
      place: withConnectivity("ac", { hasConnectivity: false }, { hasConnectivity: false }),
      view: lastReplyAt(NOW - 1),
    };
    expect(summarise(next(next(begun, step), { ...step, afterMs: 600_000 }))).toBe("replying | ");
  });
});
