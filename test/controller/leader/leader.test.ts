import { describe, expect, test } from "@jest/globals";
import {
  initialLeaderState,
  isLeading,
  type LeaderEffect,
  type LeaderInput,
  type LeaderState,
  stepLeader,
} from "../../../controller/leader/leader.ts";
import { leaderTiming } from "../../../controller/leader/timing.ts";
import type { LeaderLease } from "../../../lib/model/leader-lease.ts";
import { HEALTHY_NETWORK, LEADER_LEASE_PATH, LeaderSimulation, PARTITIONED_NETWORK } from "./simulation.ts";

type At = readonly [now: number, input: LeaderInput];

const lease = (resourceVersion: string, holder: string): LeaderLease => ({
  resourceVersion,
  holder,
  transitions: 0,
  leaseSeconds: 10,
  renewTime: `of ${resourceVersion}`,
});
const answered = (request: number, found?: LeaderLease): LeaderInput => ({ type: "answered", request, lease: found });
const refused = (request: number): LeaderInput => ({ type: "refused", request, retryAfterMs: undefined });
const failed = (request: number): LeaderInput => ({ type: "failed", request });
const start: At = [0, { type: "start" }];
const tick: LeaderInput = { type: "tick" };
const renewSoon: LeaderInput = { type: "renew-soon" };

function line(effect: LeaderEffect): string {
  if (effect.type === "request") return effect.call.type;
  return "reason" in effect ? `${effect.type} ${effect.reason}` : effect.type;
}

function run(inputs: readonly At[]) {
  let state: LeaderState = initialLeaderState("me/1", 7);
  let effects: readonly LeaderEffect[] = [];
  let wakeAt: number | undefined;
  for (const [now, input] of inputs) ({ state, effects, wakeAt } = stepLeader(state, input, now));
  return { state, lines: effects.map(line), wakeAt };
}

/** Inputs that make the controller leader, with a write sent at 10 ms and acknowledged at 20 ms. */
const leading: readonly At[] = [start, [10, answered(1)], [20, answered(2, lease("5", "me/1"))]];
const follower: readonly At[] = [start, [10, answered(1, lease("5", "you/1"))]];

const rows: readonly [name: string, before: readonly At[], last: At, effects: readonly string[]][] = [
  ["reads the Lease first", [], start, ["read"]],
  ["renews early on request", leading, [500, renewSoon], ["renew"]],
  ["leaves a pause before an early renewal", leading, [100, renewSoon], []],
  ["renews early after that pause", [...leading, [100, renewSoon]], [220, tick], ["renew"]],
  ["renews early only once", [...leading, [500, renewSoon], [510, answered(3, lease("6", "me/1"))]], [900, tick], []],
  [
    "renews early again if the request came while a renewal was in flight",
    [...leading, [500, renewSoon], [505, renewSoon], [510, answered(3, lease("6", "me/1"))]],
    [710, tick],
    ["renew"],
  ],
  ["sends nothing early as a standby", follower, [500, renewSoon], []],
  [
    "creates the Lease immediately if the first read finds none",
    [start],
    [10, answered(1)],
    ["api-responded", "create"],
  ],
  ["made: leads", [start, [10, answered(1)]], [20, answered(2, lease("5", "me/1"))], ["api-responded", "leading"]],
  [
    "handles a refused creation when another controller was first",
    [start, [10, answered(1)]],
    [20, refused(2)],
    ["api-responded"],
  ],
  ["reads again after a refused creation", [start, [10, answered(1)], [20, refused(2)]], [2_500, tick], ["read"]],
  [
    "waits while another controller holds the Lease",
    [start],
    [10, answered(1, lease("5", "you/1"))],
    ["api-responded"],
  ],
  ["takes a released Lease immediately", [start], [10, answered(1, lease("5", ""))], ["api-responded", "take"]],
  [
    "immediately takes a Lease held by a dead process of the same pod",
    [start],
    [10, answered(1, lease("5", "me/0"))],
    ["api-responded", "take"],
  ],
  [
    "immediately renews its own Lease after a lost response",
    [start],
    [10, answered(1, lease("5", "me/1"))],
    ["api-responded", "renew"],
  ],
  [
    "keeps reading while the Lease is unchanged for less than 8 s",
    [
      ...follower,
      [2_500, tick],
      [2_510, answered(2, lease("5", "you/1"))],
      [5_000, tick],
      [5_010, answered(3, lease("5", "you/1"))],
    ],
    [7_500, tick],
    ["read"],
  ],
  [
    "takes a Lease that is unchanged for 8 s",
    [...follower, [2_500, tick], [2_510, answered(2, lease("5", "you/1"))]],
    [8_010, tick],
    ["take"],
  ],
  [
    "restarts the 8 s when the Lease changes",
    [...follower, [2_500, tick], [2_510, answered(2, lease("6", "you/1"))]],
    [8_010, tick],
    ["read"],
  ],
  [
    "reads again after a refused takeover",
    [start, [10, answered(1, lease("5", ""))], [20, refused(2)]],
    [2_100, tick],
    ["read"],
  ],
  ["renews at the regular interval", leading, [2_500, tick], ["renew"]],
  [
    "keeps leading after a successful renewal",
    [...leading, [2_500, tick]],
    [2_510, answered(3, lease("6", "me/1"))],
    ["api-responded"],
  ],
  [
    "soon retries a renewal that gets no response",
    [...leading, [2_500, tick], [4_500, failed(3)]],
    [4_900, tick],
    ["renew"],
  ],
  [
    "closes the connections when there is no response",
    [...leading, [2_500, tick]],
    [4_500, failed(3)],
    ["api-unresponsive"],
  ],
  [
    "stops leading 5 s after the last successful renewal was sent",
    [...leading, [2_500, tick], [4_500, failed(3)]],
    [5_010, tick],
    ["not-leading deadline", "renew"],
  ],
  ["stops leading on the first input after a stall", leading, [60_000, tick], ["not-leading deadline", "renew"]],
  ["reads again after a refused renewal", [...leading, [2_500, tick], [2_510, refused(3)]], [2_900, tick], ["read"]],
  [
    "stops leading if that read finds another holder",
    [...leading, [2_500, tick], [2_510, refused(3)], [2_900, tick]],
    [2_910, answered(4, lease("9", "you/1"))],
    ["api-responded", "not-leading taken"],
  ],
  [
    "recreates the Lease and keeps leading if that read finds none",
    [...leading, [2_500, tick], [2_510, refused(3)], [2_900, tick]],
    [2_910, answered(4)],
    ["api-responded", "create"],
  ],
  [
    "waits 8 s as a follower when the Lease is deleted, because the leader may not know yet",
    [...follower, [2_500, tick]],
    [2_510, answered(2)],
    ["api-responded"],
  ],
  [
    "creates the Lease after waiting those 8 s",
    [...follower, [2_500, tick], [2_510, answered(2)]],
    [10_510, tick],
    ["create"],
  ],
  [
    "treats a request as failed after 3 s without an outcome",
    [...leading, [2_500, tick]],
    [5_500, tick],
    ["not-leading deadline", "api-unresponsive"],
  ],
  ["ignores a response to an older request", leading, [100, answered(1, lease("9", "you/1"))], []],
  [
    "releases the Lease when stopped while leading",
    leading,
    [100, { type: "stop" }],
    ["not-leading stopped", "release"],
  ],
  [
    "ends after the release succeeds",
    [...leading, [100, { type: "stop" }]],
    [110, answered(3, lease("6", ""))],
    ["api-responded", "ended"],
  ],
  [
    "ends when the release gets no response",
    [...leading, [100, { type: "stop" }]],
    [2_100, failed(3)],
    ["api-unresponsive", "ended"],
  ],
  [
    "ends when the release is refused",
    [...leading, [100, { type: "stop" }]],
    [110, refused(3)],
    ["api-responded", "ended"],
  ],
  ["ends immediately when stopped as a follower", follower, [100, { type: "stop" }], ["ended"]],
  [
    "releases the Lease when a takeover succeeds after the stop",
    [start, [10, answered(1, lease("5", ""))], [15, { type: "stop" }]],
    [20, answered(2, lease("6", "me/1"))],
    ["api-responded", "release"],
  ],
  [
    "reports that etcd was restored",
    [...leading, [2_500, tick]],
    [2_510, answered(3, lease("3", "me/1"))],
    ["api-responded", "rollback"],
  ],
  [
    "as a follower, distrusts a restored Lease that names itself",
    [...follower, [2_500, tick]],
    [2_510, answered(2, lease("3", "me/1"))],
    ["api-responded", "rollback"],
  ],
  [
    "as a follower, distrusts a restored Lease without a holder",
    [...follower, [2_500, tick], [2_510, answered(2, lease("3", ""))]],
    [5_000, tick],
    ["read"],
  ],
  [
    "trusts a restored Lease once it is unchanged for 8 s",
    [...follower, [2_500, tick], [2_510, answered(2, lease("3", "me/1"))]],
    [10_510, tick],
    ["take"],
  ],
];

describe("leader election", () => {
  test.each(rows)("%s", (_, before, last, effects) => {
    expect(run([...before, last]).lines).toEqual(effects);
  });

  test("measures the 5 s deadline from when the renewal was sent, not from its response", () => {
    const { state, wakeAt } = run([...leading, [2_500, tick], [4_000, answered(3, lease("6", "me/1"))]]);
    expect([isLeading(state, 7_499), isLeading(state, 7_500)]).toEqual([true, false]);
    expect(wakeAt).toBeLessThanOrEqual(7_500);
  });

  test("wakes at the deadline even while a request is in flight", () => {
    expect(run([...leading, [2_500, tick]]).wakeAt).toBe(5_010);
  });

  test("the defaults leave a margin between the deadline and the take-over", () => {
    expect(leaderTiming(10)).toEqual({ durationMs: 8_000, renewMs: 2_000, deadlineMs: 5_000 });
  });
});

describe("two controllers", () => {
  test("the follower takes over within 8 s plus one read after a crash, and within one read after a shutdown", () => {
    const world = new LeaderSimulation(1);
    const first = world.boot("a/1");
    world.run(1_000);
    const second = world.boot("b/1");
    world.run(60_000);
    expect(world.leaders()).toEqual([first]);
    first.alive = false;
    world.run(10_500);
    expect(world.leaders()).toEqual([second]);
    const third = world.boot("c/1");
    world.run(10_000);
    world.input(second, { type: "stop" });
    world.run(2_500);
    expect([world.leaders(), second.events.at(-1), world.leadersMax]).toEqual([[third], "ended", 1]);
  });

  test("a partitioned leader stops before the other controller starts", () => {
    const world = new LeaderSimulation(2);
    const first = world.boot("a/1");
    world.run(1_000);
    const second = world.boot("b/1");
    world.run(10_000);
    first.network = PARTITIONED_NETWORK;
    world.run(5_100);
    expect(world.leaders()).toEqual([]);
    world.run(6_000);
    expect(world.leaders()).toEqual([second]);
    first.network = HEALTHY_NETWORK;
    world.run(60_000);
    expect([world.leaders(), world.leadersMax, first.events.at(-1)]).toEqual([[second], 1, "api-unresponsive"]);
  });

  test("survives deletion of the Lease and a restore of etcd", () => {
    const world = new LeaderSimulation(3);
    const first = world.boot("a/1");
    world.run(1_000);
    world.server.snapshot();
    const second = world.boot("b/1");
    world.run(5_000);
    first.alive = false;
    world.run(20_000);
    expect(world.leaders()).toEqual([second]);
    world.server.delete(LEADER_LEASE_PATH);
    world.run(20_000);
    expect([world.leaders(), world.leadersMax]).toEqual([[second], 1]);
    world.server.restore();
    world.run(20_000);
    expect([world.leaders(), world.leadersMax, second.events.includes("rollback")]).toEqual([[second], 1, true]);
  });

  test.each(Array.from({ length: 150 }, (_, seed) => seed))(
    "never has two leaders, and eventually has one: seed %i",
    (seed) => {
      const world = new LeaderSimulation(seed);
      const { random } = world;
      // Real clocks agree to about 100 ppm. This uses ten times that drift.
      world.boot("a/1", { rate: 1.001 });
      world.boot("b/1", { rate: 0.999 });
      world.run(100);
      for (let round = 0; round < 60; round++) {
        const draw = random();
        world.disturb(draw);
        if (draw > 0.97) world.server.patch(LEADER_LEASE_PATH, "merge", {});
        world.run(random() * 8_000);
        expect(world.leadersMax).toBeLessThanOrEqual(1);
      }
      world.heal();
      world.run(20_000);
      expect([world.leaders().length, world.leadersMax]).toEqual([1, 1]);
    },
  );
});
