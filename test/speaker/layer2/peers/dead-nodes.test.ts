import { describe, expect, test } from "@jest/globals";
import {
  type DeadNodes,
  nodesToAvoid,
  type PeerView,
  updateDeadNodes,
} from "../../../../speaker/layer2/peers/dead-nodes.ts";
import { stepPeers } from "../../../../speaker/lease/peer-leases.ts";
import { healthyView, peer, withRenewal, withVerdict } from "../../nftables/steering-fixtures.ts";

const NONE: DeadNodes = new Map();
const HEALTHY = healthyView();
const GONE = withVerdict(HEALTHY, "n3");
const DEAD = updateDeadNodes(NONE, GONE, 1_000);
const TWO_NETWORKS = { ...GONE, reachedPaths: new Set(["n3 eth0", "n3 eth1"]) };
const deadIn = (view: PeerView, now = 1_000, before = NONE) => [...updateDeadNodes(before, view, now).keys()];
const withoutLease = (view: PeerView) => ({
  ...view,
  peerLeases: stepPeers(view.peerLeases, { type: "gone", node: "n3" }, 500).state,
});

describe("a node becomes dead", () => {
  test("with an actionable verdict that it is gone", () => {
    expect([...DEAD]).toEqual([["n3", { renewTime: "t0", instance: "old/1", sinceMs: 1_000, state: "dead" }]]);
    expect(updateDeadNodes(DEAD, GONE, 1_500)).toBe(DEAD);
  });

  test.each([
    ["only its speaker is silent", withVerdict(HEALTHY, "n3", { kind: "silent" })],
    ["the verdict is not actionable", withVerdict(HEALTHY, "n3", { actionable: false })],
    ["its Lease was deleted", withoutLease(GONE)],
    ["it renewed its Lease after the verdict", withRenewal(GONE, "n3", 1_001)],
    [
      "it renewed long after its last reply",
      withRenewal(withVerdict(HEALTHY, "n3", { lastReplyMs: -5_000 }), "n3", 900),
    ],
    ["it may reply on another network", TWO_NETWORKS],
    ["its kernel replies on another network", withVerdict(TWO_NETWORKS, "n3", { kind: "silent" }, "eth1")],
  ])("not if %s", (_, view) => {
    expect(deadIn(view, 1_100)).toEqual([]);
  });

  test("not if only its speaker is silent, even after a missed renewal", () => {
    expect(deadIn(withRenewal(withVerdict(HEALTHY, "n3", { kind: "silent" }), "n1", 5_000), 6_000)).toEqual([]);
  });

  test("if it is gone on both networks", () => {
    expect(deadIn(withVerdict(TWO_NETWORKS, "n3", {}, "eth1"))).toEqual(["n3"]);
  });

  test("if it misses a renewal after one that followed the verdict", () => {
    const view = withRenewal(withRenewal(GONE, "n3", 1_001), "n1", 5_000);
    expect([deadIn(view, 5_500), deadIn(view, 5_700)]).toEqual([[], ["n3"]]);
  });
});

describe("a dead node", () => {
  test("stays dead after its verdict has lapsed, or it replies again after a reboot", () => {
    expect([deadIn(HEALTHY, 4_000, DEAD), deadIn(HEALTHY, 86_400_000, DEAD)]).toEqual([["n3"], ["n3"]]);
  });

  test.each([
    ["replies again within three seconds", HEALTHY, 3_800],
    ["renews its Lease", withRenewal(HEALTHY, "n3", 60_000), 60_000],
    ["renews its Lease although it is still gone", withRenewal(GONE, "n3", 2_000), 2_000],
    ["has its Lease deleted", withoutLease(GONE), 60_000],
  ])("is no longer dead once it %s", (_, view, now) => {
    expect(deadIn(view, now, DEAD)).toEqual([]);
  });

  test.each([
    [true, "the second report of a node that is no monitor", { reportedMs: 4_200 }],
    [false, "a monitor's report after three seconds", { reportedMs: 4_010 }],
    [false, "the passing of time", {}],
    [false, "a report that is not actionable", { reportedMs: 6_000, actionable: false }],
    [false, "a report soon after a reply", { reportedMs: 6_000, lastReplyMs: 5_000 }],
    [false, "an early report long after the last reply", { reportedMs: 2_000, lastReplyMs: -3_000 }],
  ])("is confirmed (%s) after %s", (isConfirmed, _, verdict) => {
    expect(updateDeadNodes(DEAD, withVerdict(HEALTHY, "n3", verdict), 6_000).get("n3")).toMatchObject({
      state: isConfirmed ? "confirmed" : "dead",
    });
  });
});

test("a confirmed node that renews with a new speaker is no longer confirmed, so its new connections stay", () => {
  const confirmed = updateDeadNodes(DEAD, withVerdict(HEALTHY, "n3", { reportedMs: 6_000 }), 6_000);
  const restarted = updateDeadNodes(confirmed, withRenewal(HEALTHY, "n3", 60_000, "new/1"), 60_000);
  expect(confirmed.get("n3")).toMatchObject({ state: "confirmed" });
  expect(restarted.get("n3")).toMatchObject({ state: "restarted", restartedMs: 60_000 });
});

test("a node that misses its renewals is confirmed only while it is gone on every network", () => {
  const onOne = withRenewal(withVerdict(TWO_NETWORKS, "n3", { reportedMs: 6_000 }), "n1", 5_000);
  const onBoth = withVerdict(onOne, "n3", { reportedMs: 6_000 }, "eth1");
  let dead = DEAD;
  const confirmations = [onOne, onBoth, onOne].map((view) => {
    dead = updateDeadNodes(dead, view, 6_000);
    return dead.get("n3")?.state;
  });
  expect(confirmations).toEqual(["dead", "confirmed", "dead"]);
});

describe("nodesToAvoid", () => {
  const avoided = (view: PeerView, ...names: readonly string[]) => [
    ...nodesToAvoid(new Map(names.map((name) => [name, { renewTime: "t0", state: "dead" }])), view).keys(),
  ];
  const withPeers = (view: PeerView, names: readonly string[], isVoter: boolean, ready: boolean) => ({
    ...view,
    peers: new Map([...view.peers, ...names.map((name) => [name, peer(name, isVoter, ready)] as const)]),
  });

  test.each([
    [2, ["n2"], true],
    [3, ["n2", "n3"], false],
    [4, ["n2", "n3"], true],
    [5, ["n2", "n3", "n4"], false],
  ])("among %i nodes, %j are avoided: %s", (nodes, dead, isAvoided) => {
    expect(avoided(healthyView(nodes), ...dead)).toEqual(isAvoided ? dead : []);
  });

  test("dead nodes count after their Leases have expired, but not once they are NotReady", () => {
    expect(avoided(withPeers(HEALTHY, ["n2", "n3"], false, true), "n2", "n3")).toEqual([]);
    expect(avoided(withPeers(HEALTHY, ["n2"], false, false), "n2", "n3")).toEqual(["n2", "n3"]);
  });

  test("nodes without a running speaker do not count as alive", () => {
    expect(avoided(withPeers(healthyView(5), ["n4", "n5"], false, true), "n2", "n3")).toEqual([]);
  });

  test("an inherited node whose Lease is unknown is left out", () => {
    expect(avoided(HEALTHY, "n3", "n9")).toEqual(["n3"]);
  });
});
