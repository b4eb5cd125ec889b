/**
 * If etcd is restored to just before the leader's last renewal, the next renewal reuses that resource version. A
 * follower could then mistake a renewed Lease for an unchanged one.
 */

import { expect, test } from "@jest/globals";
import { parseLeaderLease } from "../../../lib/model/leader-lease.ts";
import { IS_FULL } from "../../scale.ts";
import {
  HEALTHY_NETWORK,
  LEADER_LEASE_PATH,
  LeaderSimulation,
  PARTITIONED_NETWORK,
  type Replica,
} from "./simulation.ts";

interface Scenario {
  readonly world: LeaderSimulation;
  readonly first: Replica;
  readonly second: Replica;
  /**
   * The resource version of the last renewal, which both controllers have seen. `world.server.restore` goes back to
   * just before it.
   */
  readonly renewed: string;
}

const versionIn = (world: LeaderSimulation): string =>
  parseLeaderLease(world.server.read(LEADER_LEASE_PATH)).resourceVersion;

function runUntil(world: LeaderSimulation, isSo: () => boolean): void {
  for (let ran = 0; !isSo(); ran += 10) {
    if (ran > 5_000) throw new Error("it does not come");
    world.run(10);
  }
}

function renew(world: LeaderSimulation): void {
  const before = versionIn(world);
  runUntil(world, () => versionIn(world) !== before);
}

/** Runs until `first` leads and `second` has just read its last renewal. */
function settled(seed: number): Scenario {
  const world = new LeaderSimulation(seed);
  const first = world.boot("a/1");
  world.run(1_000);
  const second = world.boot("b/1");
  world.run(10_000);
  const isSeen = () => second.state.lease?.resourceVersion === versionIn(world);
  for (let renewals = 0; renewals < 100; renewals++) {
    world.server.snapshot();
    renew(world);
    const version = versionIn(world);
    world.run(300);
    if (isSeen() && versionIn(world) === version) return { world, first, second, renewed: version };
  }
  throw new Error("it never looks so soon");
}

test("the leader detects the restore at its next renewal and the follower at its next read, once each", () => {
  const { world, first, second, renewed } = settled(4);
  world.server.restore();
  renew(world);
  expect(versionIn(world)).toBe(renewed);
  world.run(60_000);
  expect([first.events, second.events, world.leadersMax]).toEqual([["leading", "rollback"], ["rollback"], 1]);
});

test("the follower detects the restore when a deleted Lease reappears unchanged", () => {
  const { world, first, second } = settled(5);
  world.server.snapshot();
  first.alive = false;
  world.server.delete(LEADER_LEASE_PATH);
  runUntil(world, () => second.state.lease === undefined);
  world.server.restore();
  runUntil(world, () => second.state.lease !== undefined);
  expect(second.events).toEqual(["rollback"]);
  world.run(7_900);
  expect(world.leaders()).toEqual([]);
  world.run(2_500);
  expect(world.leaders()).toEqual([second]);
});

/** The API server is down for three seconds and is restored. `first` then renews once while `second` is frozen. */
function renewedAgain({ world, first, second, renewed }: Scenario): void {
  second.frozen = true;
  first.network = PARTITIONED_NETWORK;
  world.server.restore();
  world.run(3_000);
  first.network = HEALTHY_NETWORK;
  renew(world);
  first.network = PARTITIONED_NETWORK;
  expect(versionIn(world)).toBe(renewed);
  // `first` now leads for up to 5 s, which is beyond the end of the 8 s that `second` waits.
  world.run(20);
}

test.each([
  ["a follower that reads the Lease again sees the renewal and restarts its 8 s", 0],
  ["a follower frozen until its 8 s are over cannot take the Lease, although the resource version is the same", 8_000],
])("%s", (_, thawsMs) => {
  const scenario = settled(6);
  const { world, first, second } = scenario;
  const seenMs = world.now;
  renewedAgain(scenario);
  world.run(Math.max(0, seenMs + thawsMs - world.now));
  second.frozen = false;
  world.run(seenMs + 8_300 - world.now);
  expect([world.leaders(), world.leadersMax]).toEqual([[first], 1]);
  world.run(12_000);
  expect([world.leaders(), world.leadersMax]).toEqual([[second], 1]);
});

test.each(Array.from({ length: IS_FULL ? 100 : 10 }, (_, seed) => seed))(
  "never has two leaders, and eventually has one: seed %i",
  (seed) => {
    const world = new LeaderSimulation(seed);
    const { random } = world;
    world.boot("a/1", { rate: 1.001 });
    world.boot("b/1", { rate: 0.999 });
    world.run(1_000);
    world.server.snapshot();
    for (let round = 0; round < 60; round++) {
      const draw = random();
      world.disturb(draw);
      if (draw > 0.8 && draw < 0.9) world.server.snapshot();
      else if (draw > 0.95) world.restoreEtcd();
      world.run(random() * 8_000);
      expect(world.leadersMax).toBeLessThanOrEqual(1);
    }
    world.heal();
    world.run(20_000);
    expect([world.leaders().length, world.leadersMax]).toEqual([1, 1]);
  },
);
