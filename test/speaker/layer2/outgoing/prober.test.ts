import { describe, expect, test } from "@jest/globals";
import {
  createProber,
  MAX_CONCURRENT_PROBES,
  type ProbeRequest,
  type ProberEffect,
  type ProberInput,
  type ProberState,
  stepProber,
} from "../../../../speaker/layer2/outgoing/prober.ts";

const A = "02:00:00:00:00:0a";
const B = "02:00:00:00:00:0b";
const request = (id: number, address: string, name = "eth0"): ProbeRequest => ({ id, address, interface: name });
const answer = (address: string, mac: string, name = "eth0", toQuestion = false) => ({
  address,
  interface: name,
  mac,
  isDetectorReply: toQuestion,
});

/** Applies the inputs at their times, follows `wakeAt` between them, and returns every effect with its time. */
function play(inputs: readonly (readonly [number, ProberInput])[], until = 10_000) {
  let state: ProberState = createProber();
  const seen: [number, ProberEffect][] = [];
  let wakeAt: number | undefined;
  const step = (input: ProberInput, now: number) => {
    const result = stepProber(state, input, now);
    state = result.state;
    wakeAt = result.wakeAt;
    for (const effect of result.effects) seen.push([now, effect]);
  };
  const catchUp = (to: number) => {
    for (let iterations = 0; wakeAt !== undefined && wakeAt <= to && iterations < 100_000; iterations++)
      step({ type: "tick" }, wakeAt);
  };
  for (const [now, input] of inputs) {
    catchUp(now);
    step(input, now);
  }
  catchUp(until);
  return { seen, state };
}

const probeTimes = (seen: readonly (readonly [number, ProberEffect])[]) =>
  seen.filter(([, e]) => e.type === "send-probe").map(([at]) => at);
const ends = (seen: readonly (readonly [number, ProberEffect])[]) =>
  seen.flatMap(([at, e]) => (e.type === "probed" ? [{ at, id: e.id, replies: e.replies, sent: e.sent }] : []));

describe("the prober", () => {
  test("probes three times, 100 ms apart, and ends 100 ms after the last", () => {
    const { seen, state } = play([[50, { type: "probe", requests: [request(1, "10.0.0.1")] }]]);
    expect(probeTimes(seen)).toEqual([50, 150, 250]);
    expect(ends(seen)).toEqual([{ at: 350, id: 1, replies: [], sent: true }]);
    expect(state.probes.size).toBe(0);
  });

  test("ends at the first reply, with all distinct MACs of that batch", () => {
    const { seen } = play([
      [0, { type: "probe", requests: [request(1, "10.0.0.1")] }],
      [120, { type: "replies", replies: [answer("10.0.0.1", B), answer("10.0.0.1", A), answer("10.0.0.1", B)] }],
    ]);
    expect(probeTimes(seen)).toEqual([0, 100]);
    expect(ends(seen)).toEqual([{ at: 120, id: 1, replies: [B, A], sent: true }]);
  });

  const UNRELATED_REPLIES: readonly (readonly [string, ReturnType<typeof answer>])[] = [
    ["for another address", answer("10.0.0.2", A)],
    ["on another interface", answer("10.0.0.1", A, "eth1")],
  ];
  test.each(UNRELATED_REPLIES)("ignores a reply %s", (_what, reply) => {
    const { seen } = play([
      [0, { type: "probe", requests: [request(1, "10.0.0.1")] }],
      [10, { type: "replies", replies: [reply] }],
    ]);
    expect(ends(seen)).toEqual([{ at: 300, id: 1, replies: [], sent: true }]);
  });

  test("probes a single host six times, and ignores replies meant for the detector", () => {
    const start: [number, ProberInput] = [0, { type: "probe", requests: [{ ...request(1, "10.0.0.1"), to: A }] }];
    const toDetector = { type: "replies", replies: [answer("10.0.0.1", A, "eth0", true)] } as const;
    const { seen } = play([start, [210, toDetector]]);
    expect(seen.filter(([, e]) => e.type === "send-probe")).toEqual(
      [0, 100, 200, 300, 400, 500].map((at) => [
        at,
        { type: "send-probe", address: "10.0.0.1", interface: "eth0", to: A },
      ]),
    );
    expect(ends(seen)).toEqual([{ at: 600, id: 1, replies: [], sent: true }]);
    const alive = play([start, [210, { type: "replies", replies: [answer("10.0.0.1", A)] }]]);
    expect(ends(alive.seen)).toEqual([{ at: 210, id: 1, replies: [A], sent: true }]);
    const broadcast = play([
      [0, { type: "probe", requests: [request(1, "10.0.0.1")] }],
      [210, toDetector],
    ]);
    expect(ends(broadcast.seen)).toEqual([{ at: 210, id: 1, replies: [A], sent: true }]);
  });

  test("ignores a reply after the probe has ended", () => {
    const { seen } = play([
      [0, { type: "probe", requests: [request(1, "10.0.0.1")] }],
      [301, { type: "replies", replies: [answer("10.0.0.1", A)] }],
    ]);
    expect(ends(seen)).toEqual([{ at: 300, id: 1, replies: [], sent: true }]);
  });

  test("reports the probes of a failed interface as not sent, and continues the others", () => {
    const { seen } = play([
      [0, { type: "probe", requests: [request(1, "10.0.0.1"), request(2, "10.0.0.2", "eth1")] }],
      [10, { type: "failed", interface: "eth1" }],
    ]);
    expect(ends(seen)).toEqual([
      { at: 10, id: 2, replies: [], sent: false },
      { at: 300, id: 1, replies: [], sent: true },
    ]);
  });

  test("reports every probe as not sent when frames were lost", () => {
    const { seen } = play([
      [0, { type: "probe", requests: [request(1, "10.0.0.1"), request(2, "10.0.0.2", "eth1")] }],
      [10, { type: "failed", interface: undefined }],
    ]);
    expect(ends(seen).map(({ sent }) => sent)).toEqual([false, false]);
  });

  test("a late loop delays probes but never bunches them", () => {
    const first = stepProber(createProber(), { type: "probe", requests: [request(1, "10.0.0.1")] }, 0);
    const late = stepProber(first.state, { type: "tick" }, 350);
    expect(late.effects).toEqual([{ type: "send-probe", address: "10.0.0.1", interface: "eth0" }]);
    expect(late.wakeAt).toBe(450);
  });

  test("completes 500 simultaneous probes at no more than 500 frames a second", () => {
    const requests = Array.from({ length: 500 }, (_, i) => request(i, `10.0.${i >> 8}.${i & 255}`));
    const { seen } = play([[0, { type: "probe", requests }]]);
    const times = probeTimes(seen);
    expect(times).toHaveLength(1500);
    const most = Math.max(...times.map((at) => times.filter((other) => other >= at && other < at + 1000).length));
    expect(most).toBeLessThanOrEqual(511);
    expect(ends(seen).filter(({ sent }) => sent)).toHaveLength(500);
  });

  test("rejects probes beyond the limit", () => {
    const requests = Array.from({ length: MAX_CONCURRENT_PROBES + 2 }, (_, id) => request(id, "10.0.0.1"));
    const { state, effects } = stepProber(createProber(), { type: "probe", requests }, 0);
    expect(state.probes.size).toBe(MAX_CONCURRENT_PROBES);
    expect(effects.filter((effect) => effect.type === "probed")).toEqual(
      [MAX_CONCURRENT_PROBES, MAX_CONCURRENT_PROBES + 1].map((id) => ({
        type: "probed",
        id,
        address: "10.0.0.1",
        replies: [],
        sent: false,
      })),
    );
  });
});
