/**
 * Which of the detector's verdicts this node may act on. A node with a dead port sees every peer as gone, and must not
 * act.
 */
import { describe, expect, test } from "@jest/globals";
import type { Verdict } from "../../../../speaker/layer2/detector/types.ts";
import { VERDICT_TTL_MS } from "../../../../speaker/layer2/detector/types.ts";
import { initialSpeakerState } from "../../../../speaker/layer2/node/initial-state.ts";
import type { SpeakerState } from "../../../../speaker/layer2/node/state.ts";
import { evaluateVerdicts, isolatedInterfaces } from "../../../../speaker/layer2/peers/verdicts.ts";
import { initialPeers, type PeersState, stepPeers } from "../../../../speaker/lease/peer-leases.ts";
import { speakerLease } from "../../../sim/world/objects.ts";

const NOW = 100_000;
const KEY = "n2 eth0";

/** n2's last renewal was seen `unchangedMs` ago, and this node's own renewals appear in the watch. */
function peersAfter(unchangedMs: number): PeersState {
  const lease = (node: string, resourceVersion: number, at: number, state: PeersState): PeersState =>
    stepPeers(state, { type: "lease", lease: speakerLease(node, `i-${node}`, resourceVersion) }, at).state;
  const started = lease("n1", 1, NOW - 30_000, initialPeers("n1", NOW - 30_000));
  const renewed = lease("n2", 2, NOW - unchangedMs, started);
  let state = renewed;
  for (let at = NOW - 27_000; at <= NOW; at += 3_000) state = lease("n1", 100_000 + at, at, state);
  return state;
}

interface Case {
  readonly kind?: Verdict["kind"];
  readonly reachableVoters: number;
  readonly voters: number;
  readonly reachableNonVoters?: number;
  readonly lease?: "fresh" | "expired";
  readonly unchangedMs?: number;
  readonly apiUp?: boolean;
  readonly judging?: boolean;
}

function stateOf({ kind = "gone", reachableVoters, voters, lease = "fresh", ...rest }: Case): SpeakerState {
  const { reachableNonVoters = 0 } = rest;
  const verdict = {
    node: "n2",
    interface: "eth0",
    kind,
    addresses: new Set(["10.0.0.100"]),
    reachableVoters,
    voters,
    reachableNonVoters,
  };
  const times = { lastReplyMs: NOW - 800, sinceMs: NOW - 500, reportedMs: NOW - 500 };
  const evaluation = { instance: "i-n2", ...times, actionable: false, brokenPath: undefined };
  const speaker = {
    instance: "i-n2",
    expired: lease === "expired",
    leaving: false,
    interfaces: [],
    proxyReady: true,
    kernelOwnedAddresses: new Set<string>(),
    uplinkLost: new Set<string>(),
    connectivity: {},
    announcesDespiteExcludeLabel: true,
  };
  return {
    ...initialSpeakerState("n1", "i-n1", NOW),
    canEvaluateLeases: rest.judging ?? true,
    apiUp: rest.apiUp ?? true,
    peerLeases: peersAfter(rest.unchangedMs ?? 1_000),
    peers: new Map([
      ["n2", { name: "n2", node: undefined, speaker, lease, isVoter: true, segments: {}, leaseFingerprint: "" }],
    ]),
    verdicts: new Map([[KEY, { ...verdict, ...evaluation }]]),
  };
}

describe("whether a verdict is proven", () => {
  test.each<readonly [string, Case, boolean]>([
    ["yes: a witness replied and a majority is reachable", { reachableVoters: 3, voters: 4 }, true],
    [
      "no: exactly half is reachable, as it may be on the other side of a partition",
      { reachableVoters: 2, voters: 4 },
      false,
    ],
    ["no: a minority is reachable and the Lease is fresh", { reachableVoters: 2, voters: 5 }, false],
    [
      "yes: a minority is reachable but the Lease has expired",
      { reachableVoters: 2, voters: 5, lease: "expired" },
      true,
    ],
    ["yes: a minority is reachable and the API server is not", { reachableVoters: 2, voters: 5, apiUp: false }, true],
    ["yes: a minority is reachable and the watch is stale", { reachableVoters: 2, voters: 5, judging: false }, true],
    ["no: this node is isolated", { reachableVoters: 1, voters: 4 }, false],
    [
      "no: this node is isolated, even though the Lease has expired",
      { reachableVoters: 1, voters: 4, lease: "expired" },
      false,
    ],
    ["no: only two hosts, and the Lease was renewed a second ago", { reachableVoters: 1, voters: 2 }, false],
    ["yes: only two hosts, and a renewal is missing", { reachableVoters: 1, voters: 2, unchangedMs: 4_700 }, true],
    [
      "no: non-voting witnesses prove connectivity but not a majority",
      { reachableVoters: 1, voters: 4, reachableNonVoters: 3 },
      false,
    ],
    [
      "yes: a non-voting witness replied and the suspect's Lease has expired",
      { reachableVoters: 1, voters: 4, reachableNonVoters: 1, lease: "expired" },
      true,
    ],
    [
      "yes: a non-voting witness replied and the API server is unreachable",
      { reachableVoters: 1, voters: 2, reachableNonVoters: 1, apiUp: false, judging: false },
      true,
    ],
    [
      "no: two voting hosts, a non-voting witness and a fresh Lease",
      { reachableVoters: 1, voters: 2, reachableNonVoters: 1 },
      false,
    ],
    [
      "yes: two voting hosts, a non-voting witness and a missing renewal",
      { reachableVoters: 1, voters: 2, reachableNonVoters: 1, unchangedMs: 4_700 },
      true,
    ],
    [
      "yes: the unresponsive speaker's node replies, which proves connectivity",
      { kind: "silent", reachableVoters: 1, voters: 4 },
      true,
    ],
    [
      "yes: one address is unresponsive and the others reply",
      { kind: "addresses", reachableVoters: 1, voters: 2 },
      true,
    ],
  ])("%s", (_, one, proven) => {
    expect(evaluateVerdicts(stateOf(one), NOW).get(KEY)?.actionable).toBe(proven);
  });
});

test("a verdict expires unless it is repeated within three seconds", () => {
  const state = stateOf({ reachableVoters: 3, voters: 4 });
  expect(evaluateVerdicts(state, NOW - 500 + VERDICT_TTL_MS).size).toBe(1);
  expect(evaluateVerdicts(state, NOW - 499 + VERDICT_TTL_MS).size).toBe(0);
});

test("a verdict does not apply to a new process on that node", () => {
  const state = stateOf({ reachableVoters: 3, voters: 4 });
  const before = state.peers.get("n2");
  if (before?.speaker === undefined) throw new Error("the peer is missing");
  const restarted = { ...before, speaker: { ...before.speaker, instance: "i-new" } };
  expect(evaluateVerdicts({ ...state, peers: new Map([["n2", restarted]]) }, NOW).size).toBe(0);
});

test("isolation is per interface, and only where another host could have replied", () => {
  expect(isolatedInterfaces(stateOf({ reachableVoters: 1, voters: 4 }))).toEqual(["eth0"]);
  expect(isolatedInterfaces(stateOf({ reachableVoters: 2, voters: 4 }))).toEqual([]);
  expect(isolatedInterfaces(stateOf({ reachableVoters: 1, voters: 2 }))).toEqual([]);
  expect(isolatedInterfaces(stateOf({ reachableVoters: 1, voters: 4, reachableNonVoters: 1 }))).toEqual([]);
});
