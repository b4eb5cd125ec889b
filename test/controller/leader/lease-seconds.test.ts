/** The leader election with a long `leaseSeconds`, and between replicas whose settings differ. */
import { expect, test } from "@jest/globals";
import { initialLeaderState, isFollowing, stepLeader } from "../../../controller/leader/leader.ts";
import { leaderTiming } from "../../../controller/leader/timing.ts";
import { fields } from "../../../lib/model/decode.ts";
import { exhaustiveTest } from "../../long-test.ts";
import { LEADER_LEASE_PATH, LeaderSimulation, PARTITIONED_NETWORK } from "./simulation.ts";

function settled(leaderSeconds: number, standbySeconds: number) {
  const world = new LeaderSimulation(1);
  const leader = world.boot("a/1", { leaseSeconds: leaderSeconds, offsetMs: 0 });
  world.run(100);
  const standby = world.boot("b/1", { leaseSeconds: standbySeconds, offsetMs: 0 });
  world.run(120_000);
  return { world, leader, standby };
}

const durationIn = (world: LeaderSimulation) =>
  fields(fields(world.server.read(LEADER_LEASE_PATH))["spec"])["leaseDurationSeconds"];

test("the duration, the interval and the deadline scale", () => {
  expect(leaderTiming(40)).toEqual({ durationMs: 32_000, renewMs: 8_000, deadlineMs: 20_000 });
});

test.each([
  { from: 40, to: 10, before: 32, after: 8 },
  { from: 10, to: 40, before: 8, after: 32 },
  { from: 11, to: 60, before: 9, after: 48 },
])("a standby with $to waits for the $before s of a cut-off leader with $from", ({ from, to, before, after }) => {
  const { world, leader, standby } = settled(from, to);
  expect([durationIn(world), standby.events]).toEqual([before, []]);
  leader.network = PARTITIONED_NETWORK;
  // Long enough for the standby to read the last renewal.
  world.run(2_500);
  world.run(standby.state.changedMs + before * 1_000 - 100 - world.now);
  expect(world.leaders()).toEqual([]);
  world.run(200);
  expect([world.leaders(), world.leadersMax, durationIn(world)]).toEqual([[standby], 1, after]);
});

test.each([10, 40])("with a leader at 40, a standby at %i makes no preparations to take over", (standbySeconds) => {
  const { world, standby } = settled(40, standbySeconds);
  for (let reads = 0; reads < 100; reads++) {
    const { request } = standby.state;
    while (standby.state.request === request || standby.state.inFlight !== undefined) world.run(100);
    expect(isFollowing(standby.state, world.now)).toBe(true);
  }
});

test("at 40, the leader and the standby each send a request every 8 s", () => {
  const { world, leader, standby } = settled(40, 40);
  world.run(3_600_000 - world.now);
  for (const { state } of [leader, standby]) expect(3_600 / state.request).toBeCloseTo(8, 0);
});

test("a standby at 10 outwaits a leader at 40 whose Lease was deleted", () => {
  const { world, leader, standby } = settled(40, 10);
  leader.network = PARTITIONED_NETWORK;
  world.server.delete(LEADER_LEASE_PATH);
  world.run(40_000);
  expect([world.leaders(), world.leadersMax]).toEqual([[standby], 1]);
});

test("a standby at 10 outwaits a leader at 40 whose takeover an etcd restore has undone", () => {
  const { world, leader: first, standby: second } = settled(10, 40);
  world.server.snapshot();
  first.alive = false;
  world.run(11_000);
  const third = world.boot("c/1");
  const { request } = second.state;
  while (second.state.request === request) world.run(100);
  world.run(2_500);
  second.network = PARTITIONED_NETWORK;
  world.server.restore();
  world.run(40_000);
  expect([world.leaders(), world.leadersMax]).toEqual([[third], 1]);
});

test("a release replaces a read in flight, whose response may be older", () => {
  const reading = stepLeader(initialLeaderState("b/1", 1, 40), { type: "start" }, 0).state;
  const { effects } = stepLeader(reading, { type: "released" }, 5);
  expect(effects).toMatchObject([{ type: "request", request: reading.request + 1, call: { type: "read" } }]);
});

exhaustiveTest("replicas with different settings never lead together under random faults", () => {
  for (let seed = 0; seed < 100; seed++) {
    const world = new LeaderSimulation(seed);
    for (const leaseSeconds of [10, 11, 40, 60]) world.boot(`pod${leaseSeconds}/1`, { leaseSeconds });
    for (let round = 0; round < 60; round++) {
      world.disturb(world.random());
      // A watch may deliver a release late.
      const replica = world.replicas[round % world.replicas.length];
      if (replica?.frozen === false) world.input(replica, { type: "released" });
      world.run(world.random() * 20_000);
    }
    world.heal();
    world.run(70_000);
    expect({ seed, now: world.leaders().length, max: world.leadersMax }).toEqual({ seed, now: 1, max: 1 });
  }
});
