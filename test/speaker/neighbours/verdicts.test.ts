/**
 * Which of the detector's verdicts this node may act on. A node with a dead port sees every peer as gone, and must not
 * act.
 */
import { describe, expect, test } from "@jest/globals";
import type { Verdict } from "../../../speaker/detector/types.ts";
import { initialPeers, type PeersState, stepPeers } from "../../../speaker/lease/peers.ts";
import { evaluateVerdicts, isolatedInterfaces, VERDICT_TTL_MS } from "../../../speaker/neighbours/verdicts.ts";
import { initialSpeakerState } from "../../../speaker/node/initial.ts";
import type { SpeakerState } from "../../../speaker/node/state.ts";
import { speakerLease } from "../../sim/world/objects.ts";

const NOW = 100_000;
const KEY = "n2 eth0";

/** n2's last renewal was seen `unchangedMs` ago, and this node's own renewals appear in the watch. */
function peersAfter(unchangedMs: number): PeersState {
  const lease = (node: string, revision: number, at: number, state: PeersState): PeersState =>
    stepPeers(state, { type: "lease", lease: speakerLease(node, `i-${node}`, revision) }, at).state;
  const born = lease("n1", 1, NOW - 30_000, initialPeers("n1", NOW - 30_000));
  const judged = lease("n2", 2, NOW - unchangedMs, born);
  let state = judged;
  for (let at = NOW - 27_000; at <= NOW; at += 3_000) state = lease("n1", 100_000 + at, at, state);
  return state;
}

interface Case {
  readonly kind?: Verdict["kind"];
  readonly seen: number;
  readonly stations: number;
  readonly beside?: number;
  readonly lease?: "fresh" | "expired";
  readonly unchangedMs?: number;
  readonly apiUp?: boolean;
  readonly judging?: boolean;
}

function stateOf({ kind = "gone", seen, stations, lease = "fresh", ...rest }: Case): SpeakerState {
  const { beside = 0 } = rest;
  const verdict = { node: "n2", interface: "eth0", kind, addresses: new Set(["10.0.0.100"]), seen, stations, beside };
  const times = { lastReplyMs: NOW - 800, sinceMs: NOW - 500, reportedMs: NOW - 500 };
  const told = { instance: "i-n2", ...times, actionable: false, brokenPath: undefined };
  const speaker = {
    instance: "i-n2",
    expired: lease === "expired",
    leaving: false,
    interfaces: [],
    proxyReady: true,
    kernelAnswers: new Set<string>(),
    uplinkLost: new Set<string>(),
    connectivity: {},
    answersExcluded: true,
  };
  return {
    ...initialSpeakerState("n1", "i-n1", NOW),
    canEvaluateLeases: rest.judging ?? true,
    apiUp: rest.apiUp ?? true,
    peerLeases: peersAfter(rest.unchangedMs ?? 1_000),
    peers: new Map([
      [
        "n2",
        { name: "n2", node: undefined, speaker, lease, countsForQuorum: true, segments: {}, leaseFingerprint: "" },
      ],
    ]),
    verdicts: new Map([[KEY, { ...verdict, ...told }]]),
  };
}

describe("what proves a verdict", () => {
  test.each<readonly [string, Case, boolean]>([
    ["another station answered, and more than half are seen", { seen: 3, stations: 4 }, true],
    ["half of them is not more than half: the other side of a split may see as many", { seen: 2, stations: 4 }, false],
    ["less than half while the Lease is fresh", { seen: 2, stations: 5 }, false],
    ["less than half, but the Lease has run out", { seen: 2, stations: 5, lease: "expired" }, true],
    ["less than half without the API: nobody else can be told", { seen: 2, stations: 5, apiUp: false }, true],
    ["less than half while the watch shows nothing", { seen: 2, stations: 5, judging: false }, true],
    ["nobody else heard: isolated", { seen: 1, stations: 4 }, false],
    ["nobody else heard, whatever the Lease says", { seen: 1, stations: 4, lease: "expired" }, false],
    ["two stations and nothing else, the Lease renewed a second ago", { seen: 1, stations: 2 }, false],
    ["two stations and nothing else, a renewal is missing", { seen: 1, stations: 2, unchangedMs: 4_700 }, true],
    ["whose Lease is not fresh proves the hearing, not the side", { seen: 1, stations: 4, beside: 3 }, false],
    [
      "its hearing is enough when the judged Lease has run out",
      { seen: 1, stations: 4, beside: 1, lease: "expired" },
      true,
    ],
    ["its hearing is enough without the API", { seen: 1, stations: 2, beside: 1, apiUp: false, judging: false }, true],
    ["two that count, another heard: as of two stations", { seen: 1, stations: 2, beside: 1 }, false],
    ["the same, a renewal is missing", { seen: 1, stations: 2, beside: 1, unchangedMs: 4_700 }, true],
    ["a silent speaker's node answers: that is hearing enough", { kind: "silent", seen: 1, stations: 4 }, true],
    ["one silent address, the others answered", { kind: "addresses", seen: 1, stations: 2 }, true],
  ])("%s", (_, one, proven) => {
    expect(evaluateVerdicts(stateOf(one), NOW).get(KEY)?.actionable).toBe(proven);
  });
});

test("one that is not told again for three seconds has ended", () => {
  const state = stateOf({ seen: 3, stations: 4 });
  expect(evaluateVerdicts(state, NOW - 500 + VERDICT_TTL_MS).size).toBe(1);
  expect(evaluateVerdicts(state, NOW - 499 + VERDICT_TTL_MS).size).toBe(0);
});

test("another process of that node was not judged", () => {
  const state = stateOf({ seen: 3, stations: 4 });
  const before = state.peers.get("n2");
  if (before?.speaker === undefined) throw new Error("the peer is missing");
  const restarted = { ...before, speaker: { ...before.speaker, instance: "i-new" } };
  expect(evaluateVerdicts({ ...state, peers: new Map([["n2", restarted]]) }, NOW).size).toBe(0);
});

test("isolated: by interface, only where somebody else could have answered", () => {
  expect(isolatedInterfaces(stateOf({ seen: 1, stations: 4 }))).toEqual(["eth0"]);
  expect(isolatedInterfaces(stateOf({ seen: 2, stations: 4 }))).toEqual([]);
  expect(isolatedInterfaces(stateOf({ seen: 1, stations: 2 }))).toEqual([]);
  expect(isolatedInterfaces(stateOf({ seen: 1, stations: 4, beside: 1 }))).toEqual([]);
});
