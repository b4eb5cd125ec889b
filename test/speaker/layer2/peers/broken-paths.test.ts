/** How a broken path between two running nodes is detected, and when it ends. */
import { describe, expect, test } from "@jest/globals";
import {
  type InterfaceInfo,
  usableInterfaces,
  withParsedSubnets,
} from "../../../../speaker/layer2/candidates/interfaces.ts";
import { initialSpeakerState } from "../../../../speaker/layer2/node/initial-state.ts";
import type { SpeakerState } from "../../../../speaker/layer2/node/state.ts";
import {
  type BrokenPath,
  type BrokenPaths,
  onDeclaredUnreachable,
  refreshBrokenPaths,
  reportedBrokenPaths,
} from "../../../../speaker/layer2/peers/broken-paths.ts";
import { withoutPath } from "../../../../speaker/layer2/peers/path.ts";
import type { Peer } from "../../../../speaker/layer2/peers/peers.ts";
import { isolatedInterfaces, onVerdict } from "../../../../speaker/layer2/peers/verdicts.ts";
import { TIMES } from "../../../../speaker/layer2/times.ts";
import { initialPeers, type PeersState, stepPeers } from "../../../../speaker/lease/peer-leases.ts";
import { link, speakerLease } from "../../../sim/world/objects.ts";

const NOW = 100_000;
const KEY = "n2 eth0";

/** This node's own renewals have always appeared in the watch. n2's last renewal was seen `renewedMs` after NOW. */
function peersAt(now: number, renewedMs: number): PeersState {
  let state = initialPeers("n1", NOW - 30_000);
  const see = (node: string, at: number): void => {
    state = stepPeers(state, { type: "lease", lease: speakerLease(node, `i-${node}`, 1_000 + at) }, at).state;
  };
  see("n2", NOW + renewedMs);
  for (let at = NOW - 30_000; at <= now; at += 3_000) see("n1", at);
  return state;
}

interface Changes {
  readonly lease?: Peer["lease"];
  readonly instance?: string;
  readonly peerInterface?: Partial<InterfaceInfo>;
  readonly carrier?: boolean;
  readonly listening?: readonly string[];
  readonly renewedMs?: number;
}

function stateOf(brokenPaths: BrokenPaths, changes: Changes = {}, now = NOW): SpeakerState {
  const { lease = "fresh", instance = "i-n2", peerInterface = {}, carrier = true, listening = ["eth0"] } = changes;
  const speaker = {
    instance,
    expired: false,
    leaving: false,
    interfaces: withParsedSubnets(usableInterfaces([link("n2", true)]).map((one) => ({ ...one, ...peerInterface }))),
    proxyReady: true,
    kernelOwnedAddresses: new Set<string>(),
    uplinkLost: new Set<string>(),
    connectivity: {},
    announcesDespiteExcludeLabel: true,
  };
  return {
    ...initialSpeakerState("n1", "i-n1", NOW),
    brokenPaths,
    interfaces: withParsedSubnets(usableInterfaces([link("n1", carrier)])),
    listening: { interfaces: listening, isStale: false, sentMs: NOW },
    peerLeases: peersAt(now, changes.renewedMs ?? now - NOW),
    peers: new Map([
      ["n2", { name: "n2", node: undefined, speaker, lease, isVoter: true, segments: {}, leaseFingerprint: "" }],
    ]),
  };
}

const missed = (paths: BrokenPaths, changes: Changes = {}, now = NOW): BrokenPaths =>
  onDeclaredUnreachable(stateOf(paths, changes, now), new Set([KEY]), now);
const MISSED = missed(new Map());
const later = (ms: number, paths: BrokenPaths = MISSED, changes: Changes = {}): BrokenPaths =>
  refreshBrokenPaths(stateOf(paths, changes, NOW + ms), NOW + ms);
const one = (paths: BrokenPaths): BrokenPath | undefined => paths.get(KEY);

/** Cases in which no reply can arrive, so a missing reply proves nothing. */
const UNPROBEABLE: readonly (readonly [string, Changes])[] = [
  ["this node has no carrier", { carrier: false }],
  ["the peer has no carrier", { peerInterface: { carrier: false } }],
  ["the peer shares no subnet with this node", { peerInterface: { subnets: ["10.9.0.0/24"] } }],
  ["the peer has no address to probe", { peerInterface: { address4: "", linkLocal: "" } }],
  ["this interface is not in use", { listening: [] }],
  ["the peer's Lease has expired", { lease: "expired" }],
  ["the peer's Lease was released", { lease: "released" }],
];

describe("the path to a peer that took over from this node", () => {
  test("is broken until the peer replies on this interface", () => {
    expect(later(TIMES.brokenPathBackoffMaxMs, later(TIMES.brokenPathReportMs)).size).toBe(1);
    expect(withoutPath(MISSED, KEY).size).toBe(0);
    expect(withoutPath(MISSED, "n2 eth1")).toBe(MISSED);
  });

  test.each(UNPROBEABLE)("is not broken when %s", (_, changes) => {
    expect(missed(new Map(), changes).size).toBe(0);
    expect(later(1_000, MISSED, changes).size).toBe(0);
  });

  test("is not broken once the peer runs a new process", () => {
    expect(later(1_000, MISSED, { instance: "i-n2-next" }).size).toBe(0);
  });
});

describe("reporting to the operator", () => {
  test("reports a peer that has not replied for five seconds while its Lease is renewed", () => {
    const reported = (paths: BrokenPaths): readonly string[] =>
      reportedBrokenPaths(paths, isolatedInterfaces(stateOf(paths)));
    expect(reported(later(TIMES.brokenPathReportMs - 1))).toEqual([]);
    expect(reported(later(TIMES.brokenPathReportMs, MISSED, { renewedMs: 0 }))).toEqual([]);
    expect(reported(later(TIMES.brokenPathReportMs))).toEqual([KEY]);
    expect(
      reported(later(TIMES.brokenPathReportMs + 1_000, later(TIMES.brokenPathReportMs), { renewedMs: 0 })),
    ).toEqual([KEY]);
  });

  test("with a long Lease, waits until a dead peer would have missed a renewal", () => {
    const reportedAfter = (ms: number): readonly string[] => {
      const state = stateOf(MISSED, {}, NOW + ms);
      const lease = { ...speakerLease("n2", "i-n2", 1), leaseSeconds: 40 };
      const peerLeases = stepPeers(state.peerLeases, { type: "lease", lease }, NOW + ms).state;
      return reportedBrokenPaths(refreshBrokenPaths({ ...state, peerLeases }, NOW + ms), []);
    };
    expect([reportedAfter(19_999), reportedAfter(20_000)]).toEqual([[], [KEY]]);
  });

  test("reports nothing while this node is isolated, since its own port may be dead", () => {
    const verdict = {
      node: "n2",
      interface: "eth0",
      kind: "gone",
      addresses: [],
      reachableVoters: 1,
      voters: 4,
      reachableNonVoters: 0,
      sinceLastReplyMs: 300,
    } as const;
    const state = stateOf(later(TIMES.brokenPathReportMs));
    const verdicts = onVerdict(state, verdict, NOW);
    expect(reportedBrokenPaths(state.brokenPaths, isolatedInterfaces({ ...state, verdicts }))).toEqual([]);
  });
});

describe("the hold-off when no other node can take over", () => {
  test("counts many addresses as one loss and does not restart", () => {
    expect(missed(MISSED, {}, NOW + 20_000)).toEqual(MISSED);
  });

  test("doubles each time the peer takes over again, up to an hour", () => {
    const pauses: number[] = [];
    let [paths, at] = [MISSED, 0];
    for (let times = 0; times < 9; times++) {
      const pauseMs = (one(paths)?.untilMs ?? 0) - NOW - at;
      pauses.push(pauseMs / 1_000);
      at += pauseMs;
      paths = missed(paths, {}, NOW + at);
    }
    expect(pauses).toEqual([30, 60, 120, 240, 480, 960, 1_920, 3_600, 3_600]);
    expect(one(paths)?.sinceMs).toBe(NOW);
  });
});
