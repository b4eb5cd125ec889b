/** The speaker's step function: its messages to the worker and their order, its steady state, and shutdown. */
import { describe, expect, test } from "@jest/globals";
import { initialSpeakerState } from "../../../../speaker/layer2/node/initial-state.ts";
import type { SpeakerEffect, SpeakerInput, SpeakerState, SpeakerStep } from "../../../../speaker/layer2/node/state.ts";
import { stepSpeaker } from "../../../../speaker/layer2/node/step.ts";
import { endpointsOn, link, macOf, nodeObject, virtualIP } from "../../../sim/world/objects.ts";
import { ADDRESS, lease, nodeInfo, record, STARTUP_INPUTS, vipEvent, worker } from "./startup-inputs.ts";

function run(...batches: readonly (readonly SpeakerInput[])[]): SpeakerStep & { readonly now: number } {
  let now = 1_000;
  let done: SpeakerStep = { state: initialSpeakerState("n1", "i-n1", now), effects: [], wakeAt: 0 };
  for (const batch of batches) {
    now += 10;
    done = stepSpeaker(done.state, batch, now);
  }
  return { ...done, now };
}

function on(state: SpeakerState, now: number, ...inputs: readonly SpeakerInput[]): SpeakerStep {
  return stepSpeaker(state, inputs, now);
}

const names = (effects: readonly SpeakerEffect[]): readonly string[] =>
  effects.map((effect) => (effect.type === "worker" ? effect.message.type : effect.type));

const HOLDING = run([...STARTUP_INPUTS, vipEvent(record("n1", 3))]);

describe("messages to the worker", () => {
  test("sends nothing until synced, since partial data would exclude the wrong nodes", () => {
    for (let missing = 0; missing < STARTUP_INPUTS.length; missing++) {
      const input = STARTUP_INPUTS[missing];
      if (input?.type !== "synced" && input?.type !== "own-lease" && input?.type !== "worker") continue;
      const partial = run([...STARTUP_INPUTS.filter((one) => one !== input), vipEvent(record("n1", 3))]);
      expect(names(partial.effects)).not.toContain("table");
    }
  });

  test("sends the interfaces to listen on, then the table, then the announcements", () => {
    expect(names(HOLDING.effects)).toEqual([
      "node-info",
      "listen",
      "table",
      "announce",
      "started-announcing",
      "probe-plan",
    ]);
    expect(HOLDING.effects[2]).toMatchObject({
      message: { generation: 1, entries: [{ address: ADDRESS, interface: "eth0" }] },
    });
  });

  test("sends nothing for peer renewals, ticks or unchanged nodes", () => {
    const quiet = on(
      HOLDING.state,
      HOLDING.now + 500,
      lease("n2", 20, nodeInfo("n2")),
      { type: "node", name: "n2", node: nodeObject() },
      { type: "tick" },
      worker({ type: "links", links: [link("n1", true)] }),
    );
    expect(quiet.effects).toEqual([]);
    expect(quiet.state.generation).toBe(1);
  });

  test("ignores endpoint changes of Services without an address", () => {
    const changed = Array.from({ length: 5_000 }, (_, at): SpeakerInput => {
      return { type: "endpoints", service: `loud/s${at}`, endpoints: endpointsOn([`n${1 + (at % 2)}`]) };
    });
    const flooded = on(HOLDING.state, HOLDING.now + 1, ...changed);
    expect(flooded.effects).toEqual([]);
    expect(flooded.state.addresses).toBe(HOLDING.state.addresses);
    expect(flooded.state.placements).toBe(HOLDING.state.placements);
  });

  test("writes the condition only after the worker confirms", () => {
    const applied = on(HOLDING.state, HOLDING.now + 1, worker({ type: "applied", generation: 1 }));
    expect(applied.effects).toMatchObject([{ type: "condition", condition: { type: "Announced", status: "True" } }]);
  });

  test("removes a deleted address from the table and drops its state", () => {
    const gone = on(HOLDING.state, HOLDING.now + 1, vipEvent(undefined));
    expect(gone.effects).toMatchObject([
      { type: "worker", message: { type: "listen", interfaces: [] } },
      { type: "worker", message: { type: "table", generation: 2, entries: [] } },
      { type: "stopped-announcing", reason: "deleted" },
      { type: "worker", message: { type: "probe-plan", plan: { segments: [] } } },
    ]);
    expect([gone.state.addresses.size, gone.state.placements.size, gone.state.vipNames.size]).toEqual([0, 0, 0]);
  });

  test("announces nothing for an address started and stopped in one batch, but advances the generation", () => {
    const both = run(
      [...STARTUP_INPUTS, vipEvent(record("n2", 3))],
      [vipEvent(record("n1", 4)), vipEvent(record("n2", 5))],
    );
    expect(names(both.effects)).toEqual(["table", "stopped-announcing"]);
    expect(both.state.table).toEqual([]);
  });

  test("a new address begins with its newest state", () => {
    const both = run(STARTUP_INPUTS, [vipEvent(record("n1", 3)), vipEvent(record("n2", 4))]);
    expect(names(both.effects)).toEqual(["listen", "probe-plan"]);
  });

  test("after a fence, sends an empty table, resumes, reads each record and announces the confirmed ones", () => {
    const fenced = on(
      HOLDING.state,
      HOLDING.now + 1,
      worker({ type: "fenced", fence: 7, reason: "loop-gap", gapMs: 200 }),
    );
    expect(names(fenced.effects)).toEqual(["table", "resume", "stopped-announcing", "read"]);
    expect(fenced.effects[0]).toMatchObject({ message: { entries: [] } });
    const id = fenced.state.addresses.get(ADDRESS)?.pendingRead?.id ?? -1;
    const read: SpeakerInput = { type: "read", name: ADDRESS, id, result: { kind: "found", vip: record("n1", 3) } };
    expect(names(on(fenced.state, HOLDING.now + 5, read).effects)).toEqual(["table", "announce"]);
  });

  test("gives probes node-wide IDs and routes each result to its address", () => {
    const other = { ...virtualIP("10.0.0.101", 11) };
    const start = run(STARTUP_INPUTS, [
      vipEvent(undefined),
      { type: "virtual-ip", name: ADDRESS, vip: virtualIP(ADDRESS, 10) },
      { type: "virtual-ip", name: "10.0.0.101", vip: other },
    ]);
    const later = on(start.state, start.now + 5_000, { type: "tick" });
    const probes = later.effects.flatMap((effect) =>
      effect.type === "worker" && effect.message.type === "probe" ? [effect.message] : [],
    );
    expect(new Set(probes.map((probe) => probe.id)).size).toBe(2);
    const [first] = probes;
    if (first === undefined) throw new Error("no probe");
    const answer = worker({ type: "probed", id: first.id, address: first.address, replies: [], sent: true });
    expect(on(later.state, start.now + 5_300, answer).effects).toMatchObject([
      { type: "compare-and-set", name: first.address, fromEpoch: undefined },
    ]);
  });
});

describe("shutdown", () => {
  const shutdown = on(HOLDING.state, HOLDING.now + 1, { type: "shutdown" });
  const event = (name: "leaving" | "lease-transferred" | "successor-acting" | "ended"): SpeakerInput => ({
    type: "lease-event",
    event: name,
  });

  test("consults the heartbeat before giving anything up", () => {
    expect(shutdown.effects).toEqual([{ type: "heartbeat", input: "shutdown" }]);
  });

  test("waits for peers to see the leaving mark, hands over, waits for the withdrawal, releases the Lease and exits", () => {
    const marked = on(shutdown.state, HOLDING.now + 2, event("leaving"));
    expect(marked.effects).toEqual([]);
    const leaving = on(marked.state, HOLDING.now + 1_002, { type: "tick" });
    expect(leaving.effects).toMatchObject([{ type: "compare-and-set", holder: { node: "n2", from: "n1", epoch: 4 } }]);
    const named = on(leaving.state, HOLDING.now + 1_005, {
      type: "written",
      name: ADDRESS,
      epoch: 4,
      result: { kind: "ok", vip: record("n2", 4, "n1") },
    });
    expect(named.effects).toEqual([]);
    const heard = on(
      named.state,
      HOLDING.now + 1_008,
      worker({ type: "heard", address: ADDRESS, interface: "eth0", mac: macOf("n2"), kind: "announcement" }),
    );
    expect(names(heard.effects)).toEqual(["table", "stopped-announcing", "probe-plan"]);
    const silent = on(
      heard.state,
      HOLDING.now + 1_009,
      worker({ type: "applied", generation: heard.state.generation }),
    );
    expect(silent.effects).toEqual([{ type: "heartbeat", input: "release" }]);
    const ended = on(silent.state, HOLDING.now + 1_020, event("ended"));
    expect(ended.effects).toEqual([{ type: "exit", reason: "handed-over" }]);
  });

  test("exits without writing a record when a successor announces", () => {
    const marked = on(shutdown.state, HOLDING.now + 2, event("leaving"));
    const heard = on(
      marked.state,
      HOLDING.now + 30,
      worker({ type: "heard", address: ADDRESS, interface: "eth0", mac: macOf("n2"), kind: "announcement" }),
    );
    expect(names(heard.effects)).toEqual(["table", "stopped-announcing"]);
    const silent = on(heard.state, HOLDING.now + 31, worker({ type: "applied", generation: heard.state.generation }));
    expect(silent.effects).toEqual([{ type: "heartbeat", input: "release" }]);
  });

  test("keeps replying for a second after the next instance becomes active, and writes nothing", () => {
    const given = on(shutdown.state, HOLDING.now + 2, event("lease-transferred"));
    // A process that has handed over its Lease does not take over addresses either.
    expect(given.state.view.shutdownRequested).toBe(true);
    const acting = on(given.state, HOLDING.now + 300, event("successor-acting"), event("ended"));
    const late = on(acting.state, HOLDING.now + 1_200, { type: "tick" });
    expect([given.effects, acting.effects, late.effects]).toEqual([[], [], []]);
    expect(late.state.table).toHaveLength(1);
    expect(on(late.state, HOLDING.now + 1_300, { type: "tick" }).effects).toEqual([
      { type: "exit", reason: "lease-given" },
    ]);
  });

  test("gives everything to a next instance that appears after the leaving mark", () => {
    const marked = on(shutdown.state, HOLDING.now + 2, event("leaving"));
    const given = on(marked.state, HOLDING.now + 600, event("lease-transferred"));
    const acting = on(given.state, HOLDING.now + 700, event("successor-acting"), event("ended"));
    const late = on(acting.state, HOLDING.now + 1_600, { type: "tick" });
    expect([given.effects, acting.effects, late.effects]).toEqual([[], [], []]);
    expect(late.state.table).toHaveLength(1);
    expect(on(late.state, HOLDING.now + 1_700, { type: "tick" }).effects).toEqual([
      { type: "exit", reason: "lease-given" },
    ]);
  });

  test.each([
    ["no API", [{ type: "api", up: false } as SpeakerInput]],
    ["an unanswered hand-over", []],
  ])("%s: still exits after ten seconds", (_name, inputs) => {
    let done = on(shutdown.state, HOLDING.now + 2, ...inputs);
    const reasons: string[] = [];
    for (let afterMs = 250; afterMs <= 13_000; afterMs += 250) {
      done = on(done.state, HOLDING.now + afterMs, { type: "tick" });
      reasons.push(
        ...done.effects.flatMap((effect) => (effect.type === "exit" ? [`${effect.reason} ${afterMs}`] : [])),
      );
    }
    expect(reasons).toEqual(["deadline 10250"]);
  });

  test("withdraws and exits when the Lease names another instance", () => {
    const lost = on(HOLDING.state, HOLDING.now + 1, { type: "own-lease", phase: "lost", adopted: false });
    expect(names(lost.effects)).toEqual(["exit", "table", "stopped-announcing"]);
    expect(lost.state.table).toEqual([]);
  });

  test("a process that was only waiting exits without sending anything", () => {
    const waiting = run(STARTUP_INPUTS.filter((one) => one.type !== "own-lease"));
    const requested = on(waiting.state, waiting.now + 1, { type: "shutdown" });
    expect(on(requested.state, waiting.now + 50, event("ended")).effects).toEqual([
      { type: "exit", reason: "handed-over" },
    ]);
    expect(on(requested.state, waiting.now + 1_600, { type: "tick" }).effects).toEqual([
      { type: "exit", reason: "handed-over" },
    ]);
  });
});

describe("after a stall", () => {
  test("reads a record that was queued in the watch before announcing it", () => {
    const idle = run([...STARTUP_INPUTS, vipEvent(record("n2", 3))]);
    const late = on(idle.state, idle.now + 20_000, vipEvent(record("n1", 4, "n2")));
    expect(names(late.effects)).toEqual(["read"]);
    const prompt = on(idle.state, idle.now + 900, vipEvent(record("n1", 4, "n2")));
    expect(names(prompt.effects)).toEqual(["table", "announce", "started-announcing"]);
  });
});
