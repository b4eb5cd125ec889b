/**
 * The election's outcome for every combination of state and event, including those where nothing happens. Each cell is
 * a line made by `summarise`.
 */
import { describe, expect, test } from "@jest/globals";
import {
  FOREIGN,
  holder,
  MACS,
  next,
  peer,
  place,
  runSteps,
  type StepOutcome,
  summarise,
  type TestStep,
  vip,
} from "./fixtures.ts";

const MAC_B = MACS["b"] ?? "";
const HOLDING = runSteps(vip(holder("a", 3)), {});

const events = {
  tick: {},
  "record names a@4": { input: { type: "watch-event", vip: vip(holder("a", 4)) } },
  "record names b@5": { input: { type: "watch-event", vip: vip(holder("b", 5)) } },
  "record names b@5 from a": { input: { type: "watch-event", vip: vip(holder("b", 5, { from: "a" })) } },
  "record goes back to b@2": { input: { type: "watch-event", vip: vip(holder("b", 2)) } },
  "another uid": { input: { type: "watch-event", vip: vip(undefined, { uid: "new" }) } },
  deleting: { input: { type: "watch-event", vip: vip(holder("a", 3), { deletionTimestamp: "now" }) } },
  "b announces": { input: { type: "heard", mac: MAC_B, kind: "announcement" }, afterMs: 10 },
  "b probes": { input: { type: "heard", mac: MAC_B, kind: "probe" }, afterMs: 10 },
  "a foreign host announces": { input: { type: "heard", mac: FOREIGN, kind: "announcement" }, afterMs: 10 },
  "worker fenced": { input: { type: "fenced" } },
  "lost during a stall": { input: { type: "lost", mac: MAC_B } },
  "API lost": { view: { hasApi: false } },
  "Lease lost": { view: { acting: false } },
  stopping: { view: { handingOverAll: true } },
  "excluded by label": { place: place("bc", { exclusion: "exclude-label" }) },
  "no endpoint anywhere": { place: place("", { exclusion: "no-endpoint" }) },
  "carrier lost": { place: place("bc", { exclusion: undefined, usable: [], unusable: "no-carrier" }) },
  "b's Lease expired": { view: peer("b", { lease: "expired" }), place: place("ac") },
  "1 s later": { afterMs: 1_000 },
} satisfies Record<string, TestStep>;

type Cells = Record<keyof typeof events, string>;

interface Row {
  readonly start: StepOutcome;
  readonly is: string;
  readonly cells: Cells;
}

const table: Record<string, Row> = {
  "no record, first candidate": {
    start: runSteps(vip()),
    is: "silent | ",
    cells: {
      tick: "silent, probe (first-holder) | probe",
      "record names a@4": "replying | announce, started-announcing first-holder",
      "record names b@5": "silent | ",
      "record names b@5 from a": "silent | ",
      "record goes back to b@2": "silent | ",
      "another uid": "silent, probe (first-holder) | probe",
      deleting: "silent, release 4 | write nobody@4 holder-released",
      "b announces": "silent, probe (first-holder) | probe",
      "b probes": "silent, probe (first-holder) | probe",
      "a foreign host announces": "silent, probe (first-holder) | probe",
      "worker fenced": "silent, probe (first-holder) | probe",
      "lost during a stall": "silent, probe (first-holder) | probe",
      "API lost": "silent | ",
      "Lease lost": "silent | ",
      stopping: "silent | ",
      "excluded by label": "silent | ",
      "no endpoint anywhere": "silent | ",
      "carrier lost": "silent | ",
      "b's Lease expired": "silent, probe (first-holder) | probe",
      "1 s later": "silent, probe (first-holder) | probe",
    },
  },
  "no record, probing": {
    start: runSteps(vip(), {}),
    is: "silent, probe (first-holder) | probe",
    cells: {
      tick: "silent, probe (first-holder) | ",
      "record names a@4": "replying | announce, started-announcing first-holder",
      "record names b@5": "silent | ",
      "record names b@5 from a": "silent | ",
      "record goes back to b@2": "silent | ",
      "another uid": "silent, probe (first-holder) | probe",
      deleting: "silent, release 4 | write nobody@4 holder-released",
      "b announces": "silent, probe (first-holder) | ",
      "b probes": "silent, probe (first-holder) | ",
      "a foreign host announces": "silent, probe (first-holder) | ",
      "worker fenced": "silent, probe (first-holder) | probe",
      "lost during a stall": "silent, probe (first-holder) | ",
      "API lost": "silent | ",
      "Lease lost": "silent | ",
      stopping: "silent | ",
      "excluded by label": "silent | ",
      "no endpoint anywhere": "silent | ",
      "carrier lost": "silent | ",
      "b's Lease expired": "silent, probe (first-holder) | ",
      "1 s later": "silent, probe (first-holder) | ",
    },
  },
  claiming: {
    start: runSteps(vip(), {}, { input: { type: "probed", id: 1, replies: [], sent: true } }),
    is: "silent, claim 1 | write a@1 first-holder",
    cells: {
      tick: "silent, claim 1 | ",
      "record names a@4": "replying | announce, started-announcing first-holder",
      "record names b@5": "silent | ",
      "record names b@5 from a": "silent | ",
      "record goes back to b@2": "silent | ",
      "another uid": "silent, probe (first-holder) | probe",
      deleting: "silent, release 4 | write nobody@4 holder-released",
      "b announces": "silent, claim 1 | ",
      "b probes": "silent, claim 1 | ",
      "a foreign host announces": "silent, claim 1 | ",
      "worker fenced": "silent, claim 1 | ",
      "lost during a stall": "silent, claim 1 | ",
      "API lost": "silent, claim 1 | ",
      "Lease lost": "silent, claim 1 | ",
      stopping: "silent, claim 1 | ",
      "excluded by label": "silent, claim 1 | ",
      "no endpoint anywhere": "silent, claim 1 | ",
      "carrier lost": "silent, claim 1 | ",
      "b's Lease expired": "silent, claim 1 | ",
      "1 s later": "silent, claim 1 | ",
    },
  },
  holding: {
    start: HOLDING,
    is: "replying | announce, started-announcing first-holder",
    cells: {
      tick: "replying | ",
      "record names a@4": "replying | ",
      "record names b@5": "silent | stopped-announcing record-names-other",
      "record names b@5 from a": "replying, handing to b | ",
      "record goes back to b@2": "replying, reads (lower-epoch) | read",
      "another uid": "silent, probe (first-holder) | stopped-announcing uid-changed, probe",
      deleting: "silent | stopped-announcing deleted",
      "b announces": "replying, reads (peer-announced) | read",
      "b probes": "replying, reads (peer-probed) | read",
      "a foreign host announces": "replying | Conflict=True ForeignHost",
      "worker fenced": "silent, reads (after-withdrawal) | stopped-announcing fenced, read",
      "lost during a stall": "silent, reads (after-withdrawal) | stopped-announcing peer-announced-in-gap, read",
      "API lost": "replying | ",
      "Lease lost": "silent, reads (after-withdrawal) | stopped-announcing lease-lost",
      stopping: "replying, hand-over 4 | write b@4 from a hand-over-shutdown",
      "excluded by label": "replying, hand-over 4 | write b@4 from a hand-over-not-candidate",
      "no endpoint anywhere": "silent | stopped-announcing no-endpoint",
      "carrier lost": "silent, reads (after-withdrawal) | stopped-announcing interface-unusable, read",
      "b's Lease expired": "replying | ",
      "1 s later": "replying | ",
    },
  },
  "handing over to b": {
    start: next(HOLDING, { input: { type: "watch-event", vip: vip(holder("b", 4, { from: "a" })) }, afterMs: 10 }),
    is: "replying, handing to b | ",
    cells: {
      tick: "replying, handing to b | ",
      "record names a@4": "replying, handing to b | ",
      "record names b@5": "silent | stopped-announcing record-names-other",
      "record names b@5 from a": "replying, handing to b | ",
      "record goes back to b@2": "replying, handing to b, reads (lower-epoch) | ",
      "another uid": "silent, probe (first-holder) | stopped-announcing uid-changed, probe",
      deleting: "replying, handing to b, reads (lower-epoch) | ",
      "b announces": "silent | stopped-announcing successor-heard",
      "b probes": "replying, handing to b | ",
      "a foreign host announces": "replying, handing to b | Conflict=True ForeignHost",
      "worker fenced": "silent, reads (after-withdrawal) | stopped-announcing fenced, read",
      "lost during a stall": "silent, reads (after-withdrawal) | stopped-announcing peer-announced-in-gap, read",
      "API lost": "replying, handing to b | ",
      "Lease lost": "silent | stopped-announcing lease-lost",
      stopping: "replying, handing to b | ",
      "excluded by label": "replying, handing to b | ",
      "no endpoint anywhere": "silent | stopped-announcing no-endpoint",
      "carrier lost": "silent, reads (after-withdrawal) | stopped-announcing interface-unusable, read",
      "b's Lease expired": "replying, handing to b | ",
      "1 s later": "silent, claim 5 | stopped-announcing hand-over-timeout, write a@5 taken-back",
    },
  },
  "reading after b announced": {
    start: next(HOLDING, { input: { type: "heard", mac: MAC_B, kind: "announcement" }, afterMs: 5_000 }),
    is: "replying, reads (peer-announced) | read",
    cells: {
      tick: "replying, reads (peer-announced) | ",
      "record names a@4": "replying, reads (peer-announced) | ",
      "record names b@5": "silent, reads (peer-announced) | stopped-announcing record-names-other",
      "record names b@5 from a": "replying, handing to b, reads (peer-announced) | ",
      "record goes back to b@2": "replying, reads (peer-announced) | read",
      "another uid": "silent, probe (first-holder) | stopped-announcing uid-changed, probe",
      deleting: "silent, reads (peer-announced) | stopped-announcing deleted",
      "b announces": "replying, reads (peer-announced) | ",
      "b probes": "replying, reads (peer-announced) | ",
      "a foreign host announces": "replying, reads (peer-announced) | Conflict=True ForeignHost",
      "worker fenced": "silent, reads (after-withdrawal) | stopped-announcing fenced, read",
      "lost during a stall": "silent, reads (after-withdrawal) | stopped-announcing peer-announced-in-gap, read",
      "API lost": "silent, reads (after-withdrawal) | stopped-announcing peer-heard-without-api",
      "Lease lost": "silent, reads (after-withdrawal) | stopped-announcing lease-lost",
      stopping: "replying, reads (peer-announced) | ",
      "excluded by label": "replying, reads (peer-announced) | ",
      "no endpoint anywhere": "silent, reads (peer-announced) | stopped-announcing no-endpoint",
      "carrier lost": "silent, reads (after-withdrawal) | stopped-announcing interface-unusable, read",
      "b's Lease expired": "replying, reads (peer-announced) | ",
      "1 s later": "silent, reads (after-withdrawal) | stopped-announcing peer-heard-without-api",
    },
  },
  "withdrawn by a fence": {
    start: next(HOLDING, { input: { type: "fenced" } }),
    is: "silent, reads (after-withdrawal) | stopped-announcing fenced, read",
    cells: {
      tick: "silent, reads (after-withdrawal) | ",
      "record names a@4": "silent, reads (after-withdrawal) | ",
      "record names b@5": "silent, reads (after-withdrawal) | ",
      "record names b@5 from a": "silent, reads (after-withdrawal) | ",
      "record goes back to b@2": "silent, reads (after-withdrawal) | ",
      "another uid": "silent, probe (first-holder) | probe",
      deleting: "silent, reads (after-withdrawal) | ",
      "b announces": "silent, reads (after-withdrawal) | ",
      "b probes": "silent, reads (after-withdrawal) | ",
      "a foreign host announces": "silent, reads (after-withdrawal) | ",
      "worker fenced": "silent, reads (after-withdrawal) | read",
      "lost during a stall": "silent, reads (after-withdrawal) | ",
      "API lost": "silent, reads (after-withdrawal) | ",
      "Lease lost": "silent, reads (after-withdrawal) | ",
      stopping: "silent, reads (after-withdrawal) | ",
      "excluded by label": "silent, reads (after-withdrawal) | ",
      "no endpoint anywhere": "silent, reads (after-withdrawal) | ",
      "carrier lost": "silent, reads (after-withdrawal) | ",
      "b's Lease expired": "silent, reads (after-withdrawal) | ",
      "1 s later": "silent, reads (after-withdrawal) | ",
    },
  },
  "b holds": {
    start: runSteps(vip(holder("b", 3)), {}),
    is: "silent | ",
    cells: {
      tick: "silent | ",
      "record names a@4": "replying | announce, started-announcing first-holder",
      "record names b@5": "silent | ",
      "record names b@5 from a": "silent | ",
      "record goes back to b@2": "silent, reads (lower-epoch) | read",
      "another uid": "silent, probe (first-holder) | probe",
      deleting: "silent, release 4 | write nobody@4 holder-released",
      "b announces": "silent | ",
      "b probes": "silent | ",
      "a foreign host announces": "silent | ",
      "worker fenced": "silent | ",
      "lost during a stall": "silent | ",
      "API lost": "silent | ",
      "Lease lost": "silent | ",
      stopping: "silent | ",
      "excluded by label": "silent | ",
      "no endpoint anywhere": "silent | ",
      "carrier lost": "silent | ",
      "b's Lease expired": "silent, probe (holder-lease-expired) | probe",
      "1 s later": "silent | ",
    },
  },
  "released, second candidate": {
    start: runSteps(vip(holder("", 3)), { place: place("bac") }),
    is: "silent, wait (holder-released) | ",
    cells: {
      tick: "silent, probe (holder-released) | probe",
      "record names a@4": "replying | announce, started-announcing first-holder",
      "record names b@5": "silent | ",
      "record names b@5 from a": "silent | ",
      "record goes back to b@2": "silent, reads (lower-epoch) | read",
      "another uid": "silent, probe (first-holder) | probe",
      deleting: "silent, release 4 | write nobody@4 holder-released",
      "b announces": "silent, probe (holder-released) | probe",
      "b probes": "silent, probe (holder-released) | probe",
      "a foreign host announces": "silent, probe (holder-released) | probe",
      "worker fenced": "silent, probe (holder-released) | probe",
      "lost during a stall": "silent, probe (holder-released) | probe",
      "API lost": "silent | ",
      "Lease lost": "silent | ",
      stopping: "silent | ",
      "excluded by label": "silent | ",
      "no endpoint anywhere": "silent | ",
      "carrier lost": "silent | ",
      "b's Lease expired": "silent, probe (holder-released) | probe",
      "1 s later": "silent, probe (holder-released) | probe",
    },
  },
};

describe.each(Object.entries(table))("%s", (_name, { start, is, cells }) => {
  test("starts in the described state", () => {
    expect(summarise(start)).toBe(is);
  });

  test.each(Object.keys(events) as (keyof typeof events)[])("%s", (event) => {
    expect(summarise(next(start, events[event]))).toBe(cells[event]);
  });

  test("is pure: it leaves its input state unchanged and is deterministic", () => {
    const before = structuredClone(start.state);
    for (const event of Object.values(events)) expect(next(start, event)).toEqual(next(start, event));
    expect(start.state).toEqual(before);
  });
});

describe("missing endpoints", () => {
  const noEndpoint = { place: place("", { exclusion: "no-endpoint" }) };

  test.each([
    ["a new address", runSteps(vip())],
    ["an announced address", HOLDING],
  ])("of %s are reported after a second", (_name, start) => {
    const waiting = next(start, noEndpoint);
    expect(waiting.wakeAt).toBe(waiting.now + 1_000);
    expect(summarise(next(waiting, { ...noEndpoint, afterMs: 999 }))).not.toContain("Announced");
    expect(summarise(next(waiting, { ...noEndpoint, afterMs: 1_000 }))).toContain("Announced=False NoEndpoint");
  });
});
