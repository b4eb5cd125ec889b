import { expect, test } from "@jest/globals";
import type { BfdTimers } from "../../../../lib/model/bgp/peer.ts";
import type { BfdPacket } from "../../../../speaker/bgp/bfd/packet.ts";
import { type BfdInput, createBfdSession, stepBfdSession } from "../../../../speaker/bgp/bfd/session.ts";
import { seededRandom } from "../../../seeded-random.ts";

const TIMERS = { intervalMs: 300, multiplier: 3 };

/** One session in simulated time. The test plays the router. */
class Simulation {
  now = 0;
  failures = 0;
  readonly sent: (BfdPacket & { readonly at: number })[] = [];
  readonly #random = seededRandom(1);
  readonly session;
  #wakeAt = 0;

  constructor(timers: BfdTimers = TIMERS) {
    this.session = createBfdSession(timers, 0, this.#random);
  }

  step(input: BfdInput): this {
    const { packet, hasFailed, wakeAt } = stepBfdSession(this.session, input, this.now, this.#random);
    if (packet !== undefined) this.sent.push({ ...packet, at: this.now });
    if (hasFailed) this.failures++;
    this.#wakeAt = wakeAt;
    return this;
  }

  receive(fields: Partial<BfdPacket> = {}): this {
    const identity = { myDiscriminator: 7, yourDiscriminator: this.session.discriminator };
    const timers = { multiplier: 3, desiredTxMs: 100, requiredRxMs: 100 };
    const flags = { state: "up", diagnostic: 0, isPoll: false, isFinal: false } as const;
    return this.step({ type: "packet", packet: { ...identity, ...timers, ...flags, ...fields } });
  }

  advance(ms: number): this {
    const end = this.now + ms;
    while (this.#wakeAt <= end) {
      this.now = Math.max(this.now, this.#wakeAt);
      this.step({ type: "tick" });
    }
    this.now = end;
    return this;
  }

  up(): this {
    return this.receive({ state: "down", yourDiscriminator: 0 }).receive().receive({ isFinal: true });
  }

  /** Checks that the next packets are sent at 75 to 90% of the interval, while the router keeps sending `fields`. */
  expectInterval(intervalMs: number, fields?: Partial<BfdPacket>): void {
    const from = this.sent.length;
    while (this.sent.length < from + 20) (fields === undefined ? this : this.receive(fields)).advance(50);
    const gaps = this.sent.slice(from + 1).map(({ at }, index) => at - (this.sent[from + index]?.at ?? 0));
    expect(gaps.filter((gap) => gap < 0.75 * intervalMs || gap > 0.9 * intervalMs)).toEqual([]);
    expect(new Set(gaps).size).toBeGreaterThan(10);
  }
}

test("without a router, the session listens, then sends once a second, and never fails", () => {
  const simulation = new Simulation().advance(2_299);
  expect(simulation.sent).toEqual([]);
  simulation.expectInterval(1_000);
  expect(simulation.sent[0]).toMatchObject({ at: 2_300, state: "down", yourDiscriminator: 0, desiredTxMs: 1_000 });
  simulation.receive({ state: "down" }).advance(5_000);
  expect([simulation.session.state, simulation.failures]).toEqual(["down", 0]);
});

test("the handshake ends with a Poll Sequence for the configured interval", () => {
  const simulation = new Simulation().up().advance(300);
  expect(simulation.sent).toMatchObject([
    { state: "init", yourDiscriminator: 7, desiredTxMs: 1_000, isPoll: false },
    { state: "up", desiredTxMs: 300, requiredRxMs: 300, multiplier: 3, isPoll: true },
    { state: "up", isPoll: false },
  ]);
  expect(new Simulation().advance(3_000).receive({ state: "init" }).session.state).toBe("up");
  expect(new Simulation().advance(3_000).receive({ state: "up" }).session.state).toBe("down");
});

test("the slower side sets the interval, and a router can stop periodic packets", () => {
  const simulation = new Simulation().up();
  simulation.expectInterval(300, {});
  simulation.expectInterval(700, { requiredRxMs: 700 });
  const count = simulation.sent.length;
  expect(simulation.receive({ requiredRxMs: 0, multiplier: 50 }).advance(5_000).sent).toHaveLength(count);
});

test.each([
  [{}, 900],
  [{ multiplier: 5, desiredTxMs: 400 }, 2_000],
])("after %j, silence fails the session once, at %i ms", (fields, detectionMs) => {
  const simulation = new Simulation().up().receive(fields);
  expect(simulation.advance(detectionMs - 1).failures).toBe(0);
  expect(simulation.advance(1).sent.at(-1)).toMatchObject({ state: "down", diagnostic: 1, yourDiscriminator: 0 });
  expect(simulation.advance(10_000).failures).toBe(1);
});

test.each([
  ["Down is a failure", { state: "down" }, "down", 1],
  ["AdminDown is no failure", { state: "admin-down" }, "down", 0],
  ["a recreated session is no failure", { state: "down", myDiscriminator: 8, yourDiscriminator: 0 }, "down", 0],
  ["a packet for another session is ignored", { state: "down", yourDiscriminator: 1 }, "up", 0],
] as const)("from the router, %s", (_, fields, state, failures) => {
  const simulation = new Simulation().up().receive(fields);
  expect([simulation.session.state, simulation.failures]).toEqual([state, failures]);
});

test("a Poll gets a Final at once, which never has the Poll bit", () => {
  const simulation = new Simulation().receive({ state: "init", isPoll: true }).advance(300);
  expect(simulation.sent).toMatchObject([
    { at: 0, isFinal: true, isPoll: false },
    { isFinal: false, isPoll: true },
  ]);
});

test("a longer interval takes effect only after the router's Final", () => {
  const simulation = new Simulation().up().step({ type: "timers", timers: { intervalMs: 2_000, multiplier: 3 } });
  // This Final cannot be the response, because the Poll has not been sent yet.
  simulation.receive({ isFinal: true }).expectInterval(300, {});
  expect(simulation.sent.at(-1)).toMatchObject({ isPoll: true, desiredTxMs: 2_000, requiredRxMs: 2_000 });
  simulation.receive({ isFinal: true }).expectInterval(2_000, {});
  expect(simulation.failures).toBe(0);
});

test("a shorter interval shortens the detection time only after the router's Final", () => {
  const simulation = new Simulation().up().step({ type: "timers", timers: { intervalMs: 100, multiplier: 3 } });
  expect(simulation.advance(899).failures).toBe(0);
  expect(simulation.receive({ isFinal: true }).advance(300).failures).toBe(1);
});

test("a removed session sends AdminDown", () => {
  const simulation = new Simulation().up().step({ type: "stop", isRestart: false });
  expect(simulation.sent.at(-1)).toMatchObject({ state: "admin-down", diagnostic: 7, yourDiscriminator: 7 });
  expect(simulation.failures).toBe(0);
});

test.each([
  [300, 34],
  [60_000, 3],
])("at %i ms, a restart asks the router to wait for %i intervals, and the next process resumes", (intervalMs, wait) => {
  const timers = { intervalMs, multiplier: 3 };
  const old = new Simulation(timers).up().step({ type: "stop", isRestart: true });
  expect(old.sent.at(-1)).toMatchObject({ state: "up", multiplier: wait });
  const next = new Simulation(timers).advance(intervalMs).receive({ yourDiscriminator: 42 });
  expect(next.sent).toMatchObject([{ state: "up", myDiscriminator: 42, yourDiscriminator: 7, multiplier: 3 }]);
  // Only the first packet can set the discriminator.
  expect(next.receive({ yourDiscriminator: 43 }).session.discriminator).toBe(42);
});

test("a process that restarts before it has resumed a session leaves the session alone", () => {
  expect(new Simulation().advance(100).step({ type: "stop", isRestart: true }).sent).toEqual([]);
});
