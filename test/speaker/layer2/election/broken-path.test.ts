/**
 * The path between this node and the holder is broken, while other nodes reach both. Node `a` is this node, and `b`
 * holds the address with epoch 3.
 */
import { describe, expect, test } from "@jest/globals";
import type { Holder } from "../../../../lib/model/virtual-ip.ts";
import type { SpeakerView } from "../../../../speaker/layer2/election/types.ts";
import { holder, NOW, next, peer, runSteps, summarise, vip } from "./fixtures.ts";
import { holderFails, RECORD_AGE_MS, start, verdict } from "./verdict-fixtures.ts";

/** The holder declared this running node gone and has not replied to it since. */
describe("a broken path to the holder", () => {
  const untilMs = NOW + RECORD_AGE_MS + 20_000;
  const apart = { brokenPath: { untilMs, isRenewingLease: true } };
  const late = { brokenPath: { untilMs, isRenewingLease: false } };
  const silent = (on: string): Pick<SpeakerView, "verdicts"> => ({
    verdicts: new Map([...verdict(apart).verdicts, ...verdict({}, on).verdicts]),
  });
  const sites: Partial<SpeakerView> = {
    segments: { eth0: "a" },
    ...peer("c", { segments: { eth0: "c" } }),
  };

  test.each([
    ["leaves the takeover to a node that can reach the holder", "abc", {}, apart],
    ["does not take over when there are no other candidates", "ab", {}, apart],
    ["does not take over when the other candidates are gone", "abc", silent("c"), apart],
    ["does not take over when the other candidates are on another segment", "abc", sites, apart],
    ["leaves the takeover to others even if the holder misses a Lease renewal", "abc", {}, late],
  ] as const)("%s", (_, order, view, overrides) => {
    expect(summarise(start(...holderFails(order, view, overrides)))).toBe("silent | ");
  });

  test.each([
    ["only the holder's speaker is unresponsive", "abc", {}, { ...apart, kind: "silent", sinceMs: NOW }],
    ["the holder's Lease has expired", "abc", peer("b", { lease: "expired" }), apart],
    ["the holder misses a renewal and there are no other candidates", "ab", {}, late],
    [
      "the hold-off has ended and there are no other candidates",
      "ab",
      {},
      { brokenPath: { ...apart.brokenPath, untilMs: NOW } },
    ],
  ] as const)("takes over when %s", (_, order, view, overrides) => {
    expect(summarise(start(...holderFails(order, view, overrides)))).toContain("replying, claim 4");
  });

  test("wakes up when the hold-off ends", () => {
    expect(start(...holderFails("ab", {}, apart)).wakeAt).toBe(untilMs);
  });

  const takenFromHere = (reason: string, changes: Partial<Holder> = {}, view: Partial<SpeakerView> = {}): string => {
    const record = holder("b", 4, { reason, ...changes });
    return summarise(
      next(runSteps(vip(holder("a", 3)), {}), { input: { type: "watch-event", vip: vip(record) }, view }),
    );
  };

  test("is detected from a record that took the address from this node as unreachable", () => {
    expect(takenFromHere("holder-unreachable")).toContain("missed by b");
  });

  test.each([
    ["when this node's Lease had expired", "holder-lease-expired", {}, {}],
    ["when this node's speaker was unresponsive", "holder-speaker-silent", {}, {}],
    ["from a hand-over", "hand-over-preferred", { from: "a" }, {}],
    ["when this process had stalled", "holder-unreachable", {}, { stalledMs: NOW }],
    ["when the address was taken from a previous process", "holder-unreachable", {}, { instance: "ia2" }],
  ])("is not detected %s", (_, reason, changes, view) => {
    expect(takenFromHere(reason, changes, view)).not.toContain("missed by");
  });
});
