/**
 * How a node acts on the failure detector's verdicts. Node `a` is this node, and `b` holds the address with epoch 3.
 */
import { describe, expect, test } from "@jest/globals";
import type { Holder } from "../../../../lib/model/virtual-ip.ts";
import type { Input } from "../../../../speaker/layer2/election/types.ts";
import {
  ADDRESS,
  holder,
  MACS,
  NOW,
  next,
  place,
  probeResult,
  readResponse,
  summarise,
  type TestStep,
  vip,
} from "./fixtures.ts";
import { holderFails, RECORD_AGE_MS, start, verdict } from "./verdict-fixtures.ts";

const [MAC_B = "", MAC_C = ""] = [MACS["b"], MACS["c"]];
const written = (record: Holder): Input => ({
  type: "written",
  epoch: record.epoch,
  result: { kind: "ok", vip: vip(record) },
});
const heard = (mac: string, kind: "announcement" | "reply" = "announcement"): Input => ({ type: "heard", mac, kind });
const TAKEN = "replying, claim 4 | announce, started-announcing holder-unreachable, write a@4 holder-unreachable";

describe("the detector declares the holder gone", () => {
  test("the first candidate announces at once and writes the record afterwards", () => {
    expect(summarise(start(...holderFails("abc")))).toBe(TAKEN);
  });

  test.each([
    ["bac", 0],
    ["cab", 100],
  ])("in the order %s, takes over after %i ms", (order, delayMs) => {
    const before = start(...holderFails(order));
    if (delayMs > 0) expect(summarise(before)).toBe("silent | ");
    const after = delayMs === 0 ? before : next(before, { afterMs: delayMs, place: place(order), view: verdict() });
    expect(summarise(after)).toBe(TAKEN);
  });

  test("does not wait for candidates that are gone too", () => {
    const both = { verdicts: new Map([...verdict().verdicts, ...verdict({}, "c").verdicts]) };
    expect(summarise(start(...holderFails("cab", both)))).toBe(TAKEN);
  });

  test.each([
    ["that is unproven, since this node may be isolated", "abc", {}, { actionable: false }],
    ["while this node is shutting down", "abc", { shutdownRequested: true }, {}],
    ["for an address that this node is not a candidate for", "cb", {}, {}],
  ])("ignores a verdict %s", (_, order, view, overrides) => {
    expect(summarise(start(...holderFails(order, view, overrides)))).toBe("silent | ");
  });

  test("ignores a verdict in a record's first second, unless its holder has been seen announcing", () => {
    const early = start({ afterMs: 400, view: verdict({ sinceMs: NOW }) });
    expect(summarise(early)).toBe("silent | ");
    expect(early.wakeAt).toBe(NOW + 1_000);
    const known = start({ input: heard(MAC_B), afterMs: 100 }, { afterMs: 300, view: verdict({ sinceMs: NOW }) });
    expect(known.state.announcing).toBeDefined();
  });

  test("ignores a verdict last reported before the record or before the holder's announcement", () => {
    const old = verdict({ kind: "silent", sinceMs: NOW - 1_000, reportedMs: NOW });
    expect(summarise(start({}, { afterMs: 2_000, view: old }))).toBe("silent | ");
    const again = verdict({ kind: "silent", sinceMs: NOW - 1_000, reportedMs: NOW + 1_500 });
    expect(start({}, { afterMs: 2_000, view: again }).state.announcing).toBeDefined();
    const heardLater = start({ afterMs: 1_600, input: heard(MAC_B) }, { afterMs: 400, view: again });
    expect(summarise(heardLater)).toBe("silent | ");
  });

  test("defers for five seconds to another node that announced, then probes first", () => {
    const other = start({}, { input: heard(MAC_C), afterMs: 2_000 }, { afterMs: 3_000, view: verdict() });
    expect(summarise(other)).toBe("silent | ");
    const later = next(other, { afterMs: 2_000, view: verdict() });
    expect(summarise(later)).toBe("silent, probe (holder-unreachable) | probe");
    expect(summarise(next(later, { input: probeResult(later, []), view: verdict() }))).toContain("claim 4");
    expect(next(later, { input: probeResult(later, [MAC_C]), view: verdict() }).state.announcing).toBeUndefined();
  });

  const instead = (mac: string): Input => ({ type: "heard", mac, kind: "takeover-reply" });

  test("treats another candidate's reply as its announcement", () => {
    const other = start({}, { input: instead(MAC_C), afterMs: 2_000 }, { afterMs: 3_000, view: verdict() });
    expect(summarise(other)).toBe("silent | ");
    expect(summarise(next(other, { afterMs: 2_000, view: verdict() }))).toBe(
      "silent, probe (holder-unreachable) | probe",
    );
  });

  test("ignores a reply from a non-candidate, which comes from that node's kernel", () => {
    const steps = [{}, { input: instead(MAC_C), afterMs: 2_000 }].map((step) => ({ ...step, place: place("ab") }));
    expect(summarise(start(...steps, { afterMs: 3_000, view: verdict(), place: place("ab") }))).toBe(TAKEN);
  });

  test("does not withdraw for a reply that another node sent before this one took over", () => {
    expect(summarise(next(start(...holderFails("abc")), { input: instead(MAC_C), view: verdict() }))).toBe(
      "replying, claim 4 | ",
    );
  });

  test("earlier rejected writes do not delay the takeover", () => {
    const refused = start({}, { afterMs: RECORD_AGE_MS });
    const state = { ...refused.state, failures: 5, retryAtMs: NOW + 60_000 };
    expect(next({ ...refused, state }, { view: verdict() }).state.announcing).toBeDefined();
  });

  test("a pending probe after Lease expiry does not delay the takeover", () => {
    const slow = start(...holderFails("abc", { ...verdict({ actionable: false }) }));
    const state = {
      ...slow.state,
      task: { kind: "probe", reason: "holder-lease-expired", id: 9, sinceMs: slow.now } as const,
    };
    expect(next({ ...slow, state }, { view: verdict() }).state.announcing).toBeDefined();
  });
});

describe("other verdicts", () => {
  test("gives an unresponsive speaker two seconds to recover", () => {
    const silent = start(...holderFails("abc", {}, { kind: "silent" }));
    expect(summarise(silent)).toBe("silent | ");
    expect(silent.wakeAt).toBe(NOW + RECORD_AGE_MS + 2_000);
    const over = next(silent, { afterMs: 2_000, view: verdict({ kind: "silent" }) });
    expect(summarise(over)).toContain("started-announcing holder-speaker-silent");
    expect(summarise(next(silent, { afterMs: 2_000 }))).toBe("silent | ");
    // The verdict covers addresses that b has since lost. It got this one later.
    const others = { kind: "silent", addresses: new Set(["10.0.0.7"]) } as const;
    expect(summarise(next(start(...holderFails("abc", {}, others)), { afterMs: 2_000, view: verdict(others) }))).toBe(
      "silent | ",
    );
  });

  test("for a single unresponsive address, takes over only that one and writes the record first", () => {
    const overrides = { kind: "addresses", addresses: new Set([ADDRESS]) } as const;
    const one = next(start(...holderFails("abc", {}, overrides)), { afterMs: 2_000, view: verdict(overrides) });
    expect(summarise(one)).toBe("silent, claim 4 | write a@4 holder-address-silent");
    const other = { kind: "addresses", addresses: new Set(["10.0.0.7"]) } as const;
    expect(summarise(next(start(...holderFails("abc", {}, other)), { afterMs: 2_000, view: verdict(other) }))).toBe(
      "silent | ",
    );
  });
});

describe("announcing before the record is written", () => {
  const taken = start(...holderFails("abc"));

  test("once recorded, announces again only when a failed node returns", () => {
    const done = next(taken, { input: written(holder("a", 4)), view: verdict() });
    expect(summarise(done)).toBe("replying | ");
    expect(summarise(next(done, { input: { type: "peer-returned" }, afterMs: 60_000 }))).toBe("replying | announce");
  });

  test("announces again if the record is written after a long API outage", () => {
    const done = next(taken, { input: written(holder("a", 4)), afterMs: 30_000, view: verdict() });
    expect(summarise(done)).toBe("replying | announce");
  });

  test("withdraws when a record names another node", () => {
    const other = next(taken, { input: { type: "watch-event", vip: vip(holder("c", 4)) }, view: verdict() });
    expect(summarise(other)).toContain("silent");
  });

  test("reads and follows the record when its write is rejected", () => {
    const refused = next(taken, {
      input: { type: "written", epoch: 4, result: { kind: "refused" } },
      view: verdict(),
    });
    expect(summarise(refused)).toContain("replying, reads (refresh)");
    const same = next(refused, { input: readResponse(refused, vip(holder("b", 3))), view: verdict() });
    expect(summarise(same)).toContain("replying, claim 4");
    const other = next(refused, { input: readResponse(refused, vip(holder("c", 9))), view: verdict() });
    expect(summarise(other)).toContain("silent");
  });

  test("keeps announcing during an API outage and writes the record afterwards", () => {
    const down = start(...holderFails("abc", { hasApi: false }));
    expect(summarise(down)).toBe("replying | announce, started-announcing holder-unreachable");
    expect(summarise(next(down, { afterMs: 60_000 }))).toContain("claim 4");
  });

  test("during an API outage, withdraws when a peer announces, then probes and resumes in rank order", () => {
    const down = { hasApi: false };
    const peerAnnounces: TestStep = { input: heard(MAC_C), afterMs: 1_000, view: { ...verdict(), ...down } };
    const withdrawn = next(start(...holderFails("abc", down)), peerAnnounces);
    expect(summarise(withdrawn)).toContain("silent");
    const later = next(withdrawn, { afterMs: 6_000, view: { ...verdict(), ...down } });
    expect(summarise(later)).toContain("probe (holder-unreachable)");
    const again = next(later, { input: probeResult(later, []), afterMs: 300, view: { ...verdict(), ...down } });
    expect(again.state.announcing).toBeDefined();
  });

  test("when two nodes take over at once, the first candidate continues and the second withdraws", () => {
    const peerAnnounces: TestStep = { input: heard(MAC_C), view: verdict() };
    expect(summarise(next(taken, peerAnnounces))).toBe("replying, claim 4 | ");
    const second = start(...holderFails("cab"), { afterMs: 100, view: verdict(), place: place("cab") });
    expect(summarise(second)).toMatch(/^replying/);
    expect(summarise(next(second, { ...peerAnnounces, place: place("cab") }))).toMatch(
      /^silent.*stopped-announcing first-in-line-heard/,
    );
    // Both think they are first. They see each other's next round of announcements, and then the record decides.
    const refused = next(taken, {
      input: { type: "written", epoch: 4, result: { kind: "refused" } },
      view: verdict(),
    });
    const again = next(refused, { input: readResponse(refused, vip(holder("b", 3))), view: verdict() });
    expect(summarise(next(again, { ...peerAnnounces, afterMs: 1_000 }))).toContain("reads (peer-announced)");
  });

  test("announces again after ignoring a lower-ranked node, which must have the record if it still continues", () => {
    const down = { ...verdict(), hasApi: false, unrecordedCount: 1 };
    const early = next(start(...holderFails("abc", down)), { input: heard(MAC_C), afterMs: 300, view: down });
    expect(summarise(early)).toBe("replying | ");
    expect(early.wakeAt).toBe(early.now + 102);
    const reannounced = next(early, { afterMs: 102, view: down });
    expect(summarise(reannounced)).toBe("replying | announce");
    expect(summarise(next(reannounced, { afterMs: 500, view: down }))).toBe("replying | ");
    expect(summarise(next(reannounced, { input: heard(MAC_C), afterMs: 10, view: down }))).toContain("silent");
  });

  test.each([
    [1, 401, "replying"],
    [1, 402, "silent"],
    [250, 899, "replying"],
    [250, 900, "silent"],
    [5_000, 999, "replying"],
    [5_000, 1_000, "silent"],
  ])("with %i addresses taken over at once, the other node announces after %i ms: %s", (taking, afterMs, what) => {
    const down = { ...verdict(), hasApi: false, unrecordedCount: taking };
    const begun = start(...holderFails("abc", down));
    expect(summarise(next(begun, { input: heard(MAC_C), afterMs, view: down }))).toContain(what);
  });

  test("withdraws when the recorded holder announces, since it is alive", () => {
    const refused = next(taken, {
      input: { type: "written", epoch: 4, result: { kind: "refused" } },
      view: verdict(),
    });
    const alive = next(refused, { input: heard(MAC_B), afterMs: 1, view: verdict() });
    const read = next(alive, { input: readResponse(alive, vip(holder("b", 3))), view: {} });
    expect(summarise(read)).toContain("silent");
  });
});
