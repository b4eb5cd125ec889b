/** The heartbeat and the tracking of peers with a long `leaseSeconds`, and while the setting changes. */
import { describe, expect, test } from "@jest/globals";
import {
  getLeaseStatus,
  hasMissedRenewal,
  initialPeers,
  isWatchOutage,
  type PeersState,
  stepPeers,
} from "../../../speaker/lease/peer-leases.ts";
import { speakerLease } from "../../sim/world/objects.ts";
import { nodeInfo, role, withActiveProcess } from "./heartbeat-simulation.ts";

const CHANGES = [
  [10, 40],
  [40, 10],
  [40, 40],
];

describe("the heartbeat", () => {
  test("creates the Lease with its duration, and renews it every 12 s at 40", () => {
    const { world, old } = withActiveProcess(40);
    expect(world.lease().leaseSeconds).toBe(40);
    world.run(3_600_000);
    expect(3_600 / old.sent.length).toBeCloseTo(12, 0);
  });

  test.each(CHANGES)("a crashed process's Lease of %i s is taken on expiry, and then lasts %i s", (before, after) => {
    const { world, old } = withActiveProcess(before);
    old.alive = false;
    const next = world.boot("new/1", 2, after);
    world.run(before * 1_000 - 100);
    expect(role(next)).toBe("waiting");
    world.run(200);
    expect([role(next), world.lease().leaseSeconds]).toEqual(["acting", after]);
  });

  test.each(CHANGES)("a hand-over from %i to %i that the watch misses is as fast as by default", (before, after) => {
    const { world, old } = withActiveProcess(before);
    const next = world.boot("new/1", 2, after);
    world.run(20_000);
    expect(role(next)).toBe("waiting");
    world.show(old);
    world.input(old, { type: "shutdown" });
    // The successor's poll, its first renewal, and the predecessor's poll.
    world.run(1_200 + 3_600 + 600 + 100);
    expect([role(old), role(next), world.lease().leaseSeconds]).toEqual(["ended", "acting", after]);
  });

  test("publishes a change of connectivity as soon as by default", () => {
    const { world, old } = withActiveProcess(40);
    for (const eth0 of [true, false, true]) {
      world.input(old, { type: "node-info", nodeInfo: { ...nodeInfo(), connectivity: { eth0 } } });
      world.run(3_100);
      expect(world.lease().nodeInfo.connectivity).toEqual({ eth0 });
    }
  });
});

describe("a peer's Lease", () => {
  const see = (state: PeersState, node: string, leaseSeconds: number, atMs: number): PeersState =>
    stepPeers(state, { type: "lease", lease: { ...speakerLease(node, "pod/1", atMs), leaseSeconds } }, atMs).state;

  /** n2 last renewed at time 0. The observer n1 has renewed regularly until `nowMs`. */
  function observe(ownSeconds: number, peerSeconds: number, nowMs: number): PeersState {
    let state = see(initialPeers("n1", 0), "n2", peerSeconds, 0);
    for (let atMs = 0; atMs <= nowMs; atMs += 300 * ownSeconds) state = see(state, "n1", ownSeconds, atMs);
    return state;
  }

  test.each(CHANGES)("is judged by the longer duration, if this node's is %i and the peer's %i", (own, peer) => {
    const hasMissed = (nowMs: number) => hasMissedRenewal(observe(own, peer, nowMs), "n2", nowMs);
    const status = (nowMs: number) => getLeaseStatus(observe(own, peer, nowMs), "n2", nowMs);
    expect([hasMissed(15_399), hasMissed(15_400)]).toEqual([false, true]);
    expect([status(39_999), status(40_000)]).toEqual(["fresh", "expired"]);
  });

  test("is not judged once two of this node's own renewals are missing", () => {
    const state = observe(40, 40, 0);
    expect([isWatchOutage(state, 24_000), isWatchOutage(state, 24_001)]).toEqual([false, true]);
  });

  test("expires by a timer after this node's own duration has become shorter", () => {
    const state = see(observe(40, 10, 24_000), "n1", 10, 25_000);
    expect(stepPeers(state, { type: "tick" }, 25_000).wakeAt).toBe(35_000);
    expect(getLeaseStatus(state, "n2", 25_000)).not.toBe("expired");
  });
});
