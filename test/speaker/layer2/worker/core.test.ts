/** The conditions and the order in the worker's core that random faults in the simulation rarely or never reach. */
import { describe, expect, test } from "@jest/globals";
import type { OutgoingFrame } from "../../../../speaker/layer2/outgoing/outgoing-frames.ts";
import { Counters } from "../../../../speaker/layer2/responder/counters.ts";
import type { ClaimKind } from "../../../../speaker/layer2/responder/responder.ts";
import { AliveTimes } from "../../../../speaker/layer2/worker/alive-times.ts";
import { MAIN_ACK_TIMEOUT_MS } from "../../../../speaker/layer2/worker/conflict-monitor.ts";
import { WorkerCore, type WorkerIo } from "../../../../speaker/layer2/worker/core.ts";
import { Inbox } from "../../../../speaker/layer2/worker/inbox.ts";
import type { FromWorker, ToWorker } from "../../../../speaker/layer2/worker/messages.ts";

const HELD = "10.0.0.100";
const PEERS_VIP = "10.0.0.101";
const PEER = { node: "n2", mac: "02:00:00:00:00:02", address4: "10.0.0.2", linkLocal: "" };
const OTHER_MAC = "02:00:00:00:00:03";
const TARGET = { ...PEER, vips: [PEERS_VIP], monitored: true, isVoter: true, reportedUsGone: false };
const SEGMENT = { interface: "eth0", address4: "10.0.0.1", linkLocal: "", targets: [TARGET] };

/** A worker that has held one address, and probed a peer for another, for two seconds. */
class TestWorker implements WorkerIo {
  time = 0;
  isPeerUp = true;
  isMainUp = true;
  hasMoreFrames = false;
  dropped = 0;
  sent: OutgoingFrame[] = [];
  posted: FromWorker[] = [];
  readonly messages: ToWorker[] = [
    { type: "listen", interfaces: ["eth0"], addresses: [HELD, PEERS_VIP] },
    { type: "table", generation: 1, entries: [{ address: HELD, interface: "eth0" }] },
    { type: "probe-plan", plan: { segments: [SEGMENT] } },
  ];
  readonly now = () => this.time;
  readonly post = (message: FromWorker) => void this.posted.push(message);
  readonly #frames: { address: string; mac: string; kind: ClaimKind }[] = [];
  readonly #alive = new AliveTimes();
  readonly #core = new WorkerCore(this, this.#alive, new Counters());

  constructor() {
    this.run(2_000);
    this.sent = [];
    this.posted = [];
  }

  /** Runs one iteration per millisecond. */
  run(ms: number, until = () => false): void {
    for (const end = this.time + ms; this.time < end && !until(); ) {
      this.time += 1;
      if (this.isMainUp) this.#alive.mainAt = this.time;
      this.#core.runIteration();
    }
  }

  receive(kind: ClaimKind, address: string, mac: string): void {
    this.#frames.push({ kind, address, mac });
  }

  get postedTypes(): readonly string[] {
    return this.posted.map(({ type }) => type);
  }

  readMessages(): Inbox | undefined {
    return Inbox.gather(() => this.messages.shift(), 100);
  }

  readFrames(): boolean {
    for (const { address, mac, kind } of this.#frames.splice(0)) {
      const indexed = this.#core.table.index.v4.values().find((entry) => entry.address === address);
      if (indexed !== undefined) this.#core.onClaim("eth0", { indexed, mac, kind, isDetectorReply: kind === "reply" });
    }
    return this.hasMoreFrames;
  }

  readBacklog(): number {
    this.readFrames();
    return this.takeDrops();
  }

  takeDrops(): number {
    const { dropped } = this;
    this.dropped = 0;
    return dropped;
  }

  send(frames: readonly OutgoingFrame[]): ReadonlySet<string> {
    this.sent.push(...frames);
    for (const { type, address } of frames)
      if (type === "detector-probe" && this.isPeerUp) this.receive("reply", address, PEER.mac);
    return new Set();
  }
}

describe("a fenced worker", () => {
  function fencedWorker(): TestWorker {
    const worker = new TestWorker();
    worker.isMainUp = false;
    worker.run(3_100);
    expect(worker.posted).toEqual([expect.objectContaining({ type: "fenced", reason: "main-silent", fence: 1 })]);
    worker.isMainUp = true;
    worker.sent = [];
    return worker;
  }

  test("reaches no verdict until it is resumed", () => {
    const worker = fencedWorker();
    worker.isPeerUp = false;
    worker.run(2_000);
    expect(worker.postedTypes).not.toContain("verdict");
    worker.messages.push({ type: "resume", fence: 1 });
    worker.run(500);
    expect(worker.postedTypes).toContain("verdict");
  });

  test("announces only what is requested with or after `resume`", () => {
    const worker = fencedWorker();
    const announce: ToWorker = { type: "announce", address: HELD, interface: "eth0", reason: "first-holder" };
    worker.messages.push(announce);
    worker.run(100);
    expect(worker.sent).toEqual([]);
    worker.messages.push(announce, { type: "resume", fence: 1 });
    worker.run(1);
    expect(worker.sent).toContainEqual({ type: "announcement", form: "request", address: HELD, interface: "eth0" });
  });
});

describe("a probe does not count as lost", () => {
  test("while frames are unread", () => {
    const worker = new TestWorker();
    worker.isPeerUp = false;
    worker.hasMoreFrames = true;
    worker.run(2_000);
    expect(worker.postedTypes).not.toContain("verdict");
    worker.hasMoreFrames = false;
    worker.run(500);
    expect(worker.postedTypes).toContain("verdict");
  });

  /** When the verdict comes if the peer dies `diesAfterMs` into a second, and the worker then stalls. */
  function verdictMs(diesAfterMs: number, stallMs: number, dropped: number): number {
    const worker = new TestWorker();
    worker.run(diesAfterMs);
    worker.isPeerUp = false;
    worker.sent = [];
    worker.run(100, () => worker.sent.some(({ address }) => address === PEERS_VIP));
    worker.dropped = dropped;
    worker.time += stallMs;
    worker.run(2_000, () => worker.postedTypes.includes("verdict"));
    return worker.time;
  }

  test("if the worker ran late and a receive queue dropped frames meanwhile", () => {
    expect(verdictMs(100, 80, 1)).toBeGreaterThan(verdictMs(100, 80, 0));
  });

  test("if the check that runs once a second finds dropped frames", () => {
    expect(verdictMs(850, 0, 1)).toBeGreaterThan(verdictMs(850, 0, 0));
  });
});

describe("a flood causes ten reports a second", () => {
  function flood(worker: TestWorker, kind: ClaimKind, address: string): void {
    for (let index = 10; index < 60; index++) worker.receive(kind, address, `02:00:00:00:01:${index}`);
    worker.run(1);
  }

  test("of claims to a held address", () => {
    const worker = new TestWorker();
    flood(worker, "announcement", HELD);
    expect(worker.postedTypes).toEqual(Array(10).fill("heard"));
  });

  test("of announcements of another node's address", () => {
    const worker = new TestWorker();
    flood(worker, "announcement", PEERS_VIP);
    expect(worker.posted).toEqual([{ type: "announced", entries: Array(10).fill(expect.anything()) }]);
  });

  test("of replies from a node that has taken over", () => {
    const worker = new TestWorker();
    const third = { ...TARGET, node: "n3", mac: OTHER_MAC, address4: "10.0.0.3", vips: [] };
    worker.messages.push({ type: "probe-plan", plan: { segments: [{ ...SEGMENT, targets: [TARGET, third] }] } });
    worker.isPeerUp = false;
    worker.run(500);
    worker.posted = [];
    for (let count = 0; count < 50; count++) worker.receive("reply", PEERS_VIP, OTHER_MAC);
    worker.run(1);
    expect(worker.posted).toEqual(Array(10).fill(expect.objectContaining({ kind: "takeover-reply" })));
  });
});

test("a withdrawal is posted before a verdict that is due in the same iteration", () => {
  const [first, worker] = [new TestWorker(), new TestWorker()];
  first.isPeerUp = false;
  first.run(1_000, () => first.postedTypes.includes("verdict"));
  worker.isPeerUp = false;
  worker.run(first.time - worker.time - MAIN_ACK_TIMEOUT_MS - 1);
  worker.receive("announcement", HELD, PEER.mac);
  worker.run(MAIN_ACK_TIMEOUT_MS);
  worker.posted = [];
  worker.run(1);
  expect(worker.postedTypes).toEqual(["lost", "verdict"]);
});
