import { isDeepStrictEqual } from "node:util";
import { describe, expect, test } from "@jest/globals";
import {
  createFence,
  type FenceEffect,
  type FenceInput,
  type FenceState,
  isInTime,
  isUneventfulIteration,
  mayReply,
  stepFence,
} from "../../../../speaker/layer2/worker/fence.ts";

type Timed = readonly [number, FenceInput];
const ITERATION: FenceInput = { type: "iteration" };
const MAIN_ALIVE: FenceInput = { type: "main-alive" };
const drained = (dropped = 0, announced: readonly { address: string; mac: string }[] = []): FenceInput => ({
  type: "drained",
  dropped,
  announced,
});
const LOST = [{ address: "10.0.0.1", mac: "02:00:00:00:00:0a" }];

function play(inputs: readonly Timed[]): { state: FenceState; effects: readonly FenceEffect[] } {
  let state = createFence(0);
  const effects: FenceEffect[] = [];
  for (const [now, input] of inputs) {
    const step = stepFence(state, input, now);
    state = step.state;
    effects.push(...step.effects);
  }
  return { state, effects };
}

/** A loop that iterates every 50 ms, and a main thread that signals every second that it is alive. */
function healthy(from: number, to: number, signs = true): Timed[] {
  const inputs: Timed[] = [];
  for (let now = from; now <= to; now += 50)
    inputs.push(...(signs && now % 1000 === 0 ? [[now, MAIN_ALIVE] as const] : []), [now, ITERATION]);
  return inputs;
}
const DRAIN = { type: "drain" };
const fenced = (fence: number, reason: string, gapMs: number) => ({ type: "fenced", fence, reason, gapMs });

const CASES: readonly (readonly [string, readonly Timed[], readonly object[], boolean])[] = [
  ["a healthy minute", healthy(0, 60_000), [], true],
  ["a gap of 150 ms", [[150, ITERATION]], [], true],
  ["a gap of 151 ms, until the queue is read", [[151, ITERATION]], [DRAIN], false],
  [
    "a gap of 151 ms, after the queue is read",
    [
      [151, ITERATION],
      [152, drained()],
    ],
    [DRAIN],
    true,
  ],
  [
    "a gap in which a peer announced",
    [
      [1000, ITERATION],
      [1001, drained(0, LOST)],
    ],
    [DRAIN, { type: "lost", addresses: LOST }],
    true,
  ],
  [
    "a gap of 5 s",
    [
      [5000, ITERATION],
      [5001, drained()],
    ],
    [DRAIN],
    true,
  ],
  [
    "a gap above 5 s",
    [
      [5001, ITERATION],
      [5002, drained()],
    ],
    [DRAIN, fenced(1, "loop-gap", 5001)],
    false,
  ],
  [
    "a gap with dropped frames",
    [
      [200, ITERATION],
      [201, drained(1)],
    ],
    [DRAIN, fenced(1, "drops", 200)],
    false,
  ],
  [
    "a gap with both a peer's announcement and dropped frames",
    [
      [200, ITERATION],
      [201, drained(9, LOST)],
    ],
    [DRAIN, { type: "lost", addresses: LOST }, fenced(1, "drops", 200)],
    false,
  ],
  ["a main thread unresponsive for 3 s", healthy(0, 3000, false), [], true],
  ["a main thread unresponsive for longer", healthy(0, 9000, false), [fenced(1, "main-silent", 3050)], false],
  [
    "the main thread's return does not lift the fence",
    [...healthy(0, 4000, false), [4010, MAIN_ALIVE], ...healthy(4050, 5000)],
    [fenced(1, "main-silent", 3050)],
    false,
  ],
  [
    "its resume",
    [...healthy(0, 4000, false), [4010, MAIN_ALIVE], [4020, { type: "resume", fence: 1 }]],
    [fenced(1, "main-silent", 3050)],
    true,
  ],
  [
    "both threads frozen for 4 s: only time in which the worker ran counts against the main thread",
    [
      [4000, ITERATION],
      [4001, drained()],
      [4050, ITERATION],
    ],
    [DRAIN],
    true,
  ],
  [
    "frozen for 4 s, and then no signal from the main thread",
    [[4000, ITERATION], [4001, drained()], ...healthy(4050, 7050, false)],
    [DRAIN, fenced(1, "main-silent", 3050)],
    false,
  ],
  [
    "only the worker frozen for 4 s, and then no signal from the main thread",
    [[3900, MAIN_ALIVE], [4000, ITERATION], [4001, drained()], ...healthy(4050, 7050, false)],
    [DRAIN, fenced(1, "main-silent", 3050)],
    false,
  ],
  [
    "a resume that was decided before a second fence",
    [
      [6000, ITERATION],
      [6001, drained()],
      [12_100, ITERATION],
      [12_101, drained()],
      [12_110, { type: "resume", fence: 1 }],
    ],
    [DRAIN, fenced(1, "loop-gap", 6000), DRAIN, fenced(2, "loop-gap", 6099)],
    false,
  ],
  [
    "a resume after the main thread was unresponsive a second time",
    [
      ...healthy(0, 4000, false),
      [4010, MAIN_ALIVE],
      ...healthy(4050, 7100, false),
      [7110, { type: "resume", fence: 1 }],
    ],
    [fenced(1, "main-silent", 3050), fenced(2, "main-silent", 3040)],
    false,
  ],
  ["a resume while nothing is fenced", [[10, { type: "resume", fence: 0 }]], [], true],
];

test.each(CASES)("%s", (_what, inputs, effects, answering) => {
  const result = play(inputs);
  expect(result.effects).toEqual(effects);
  expect(mayReply(result.state)).toBe(answering);
});

describe("a batch in flight", () => {
  const { state } = play([[100, ITERATION]]);
  test.each([
    [101, true],
    [250, true],
    [251, false],
  ])("at %i ms may be sent: %s", (now, inTime) => {
    expect(isInTime(state.loopAt, now)).toBe(inTime);
  });
});

describe("an ordinary loop iteration", () => {
  const states: readonly (readonly [string, FenceState])[] = [
    ["at the start", createFence(0)],
    ["fenced by an unresponsive main thread", play(healthy(0, 4000, false)).state],
    ["fenced by a main thread that has since signalled", play([...healthy(0, 4000, false), [4000, MAIN_ALIVE]]).state],
    [
      "fenced by drops",
      play([
        [1000, ITERATION],
        [1001, drained(1)],
      ]).state,
    ],
    ["after a minute", play(healthy(0, 60_000)).state],
  ];
  test.each(states)("%s: updates only the loop time, and every other iteration has an effect", (_name, state) => {
    let plain = 0;
    // Calling `expect` for each iteration would take ten times as long as the iterations.
    const wrong: unknown[] = [];
    for (let gap = 0; gap < 8000; gap += 1) {
      const now = state.loopAt + gap;
      for (const loopAt of [state.loopAt, Math.max(state.loopAt, now - 150), Math.max(state.loopAt, now - 151)]) {
        const before = { ...state, loopAt };
        const step = stepFence(before, ITERATION, now);
        const same = { state: { ...before, loopAt: now }, effects: [] };
        const isPlain = isUneventfulIteration(state, loopAt, now);
        plain += Number(isPlain);
        const isRight = isPlain ? isDeepStrictEqual(step, same) : step.effects.length === 1;
        if (!isRight) wrong.push({ now, before, isPlain, step });
      }
    }
    expect(wrong).toEqual([]);
    expect(plain).toBeGreaterThan(150);
  });
});
