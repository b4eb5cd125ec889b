/**
 * Runs only the failure detectors of all nodes on a segment, with real watch plans, frame loss and node deaths. Records
 * the time of every probe that a node sends or receives. Starts in the steady state, in which every node has had a
 * reply from every other.
 */
import { type Random, seededRandom } from "../../../lib/runtime/random.ts";
import { createDetector, type DetectorState, stepDetector } from "../../../speaker/layer2/detector/detector.ts";
import type {
  Alarm,
  DetectorEffect,
  DetectorProbe,
  DetectorReply,
  SegmentPlan,
  Verdict,
} from "../../../speaker/layer2/detector/types.ts";
import { addressOf, linkLocalOf, macOf } from "../world/objects.ts";
import { Timeline } from "../world/timeline.ts";
import { buildSegmentPlan, type HeldBy, INTERFACE, spreadAddresses } from "./watch-plans.ts";

/** A node reads its frames this long after the first one arrives. */
const READ_DELAY_MS = 0.4;

export interface Options {
  readonly nodes: number;
  readonly addresses: number;
  /** The first node holds all addresses. Otherwise they are spread round-robin. */
  readonly onOne?: boolean;
  /** The probability that a frame is lost, independently for each receiver of a broadcast. */
  readonly loss?: number;
}

/** The kinds of probe counted per node: `sent`, `asked` (unicast received) and `toAll` (broadcast received). */
export type Kind = "sent" | "asked" | "toAll";

export interface ReportedVerdict {
  readonly by: string;
  readonly atMs: number;
  readonly verdict: Verdict;
}

class DetectorNode {
  readonly name: string;
  detector: DetectorState = createDetector();
  readonly times: Readonly<Record<Kind, number[]>> = { sent: [], asked: [], toAll: [] };
  answers: DetectorReply[] = [];
  alarms: Alarm[] = [];
  isDead = false;
  serial = 0;

  constructor(name: string) {
    this.name = name;
  }
}

export class Detectors {
  readonly timeline = new Timeline();
  readonly verdicts: ReportedVerdict[] = [];
  readonly names: readonly string[];
  readonly #nodes: ReadonlyMap<string, DetectorNode>;
  readonly #ofMac: ReadonlyMap<string, DetectorNode>;
  readonly #heldBy: HeldBy;
  readonly #loss: number;
  readonly #random: Random;

  constructor({ nodes, addresses, onOne = false, loss = 0 }: Options, seed: number) {
    this.names = Array.from({ length: nodes }, (_, index) => `n${index + 1}`);
    this.#nodes = new Map(this.names.map((name) => [name, new DetectorNode(name)]));
    this.#ofMac = new Map([...this.#nodes.values()].map((one) => [macOf(one.name), one]));
    this.#loss = loss;
    this.#random = seededRandom(seed);
    this.#heldBy = spreadAddresses(onOne ? this.names.slice(0, 1) : this.names, addresses);
    for (const one of this.#nodes.values()) this.#begin(one);
  }

  kill(name: string): void {
    this.#of(name).isDead = true;
  }

  run(forMs: number): void {
    this.timeline.runUntil(this.timeline.now + forMs, () => {});
  }

  /** The most frames of these kinds at any live node in any window of `withinMs` since `sinceMs`. */
  peakCount(kinds: readonly Kind[], withinMs: number, sinceMs: number): number {
    let peakCount = 0;
    for (const { times, isDead } of this.#nodes.values()) {
      if (isDead) continue;
      const all = kinds.flatMap((kind) => times[kind].filter((at) => at >= sinceMs)).sort((a, b) => a - b);
      for (let from = 0, to = 0; to < all.length; to++) {
        while ((all[from] as number) <= (all[to] as number) - withinMs) from++;
        peakCount = Math.max(peakCount, to - from + 1);
      }
    }
    return peakCount;
  }

  /** The number of probes of one kind, summed over all nodes. */
  count(kind: Kind, sinceMs: number): number {
    const counts = [...this.#nodes.values()].map(({ times }) => times[kind].filter((at) => at >= sinceMs).length);
    return counts.reduce((sum, count) => sum + count, 0);
  }

  #of(name: string): DetectorNode {
    return this.#nodes.get(name) as DetectorNode;
  }

  /** Initialises a node's detector as if it already knew every peer, probing their node addresses in rotation. */
  #begin(one: DetectorNode): void {
    const plan = { segments: [this.#planOf(one.name)] };
    const { state } = stepDetector(one.detector, { type: "plan", plan }, 0);
    const everyMs = Math.max(3_000, this.names.length * 100);
    const stations = [...state.targets].map(([key, station]) => {
      return [
        key,
        { ...station, lastReplyMs: 0, hasSpeakerReplied: true, keepaliveAt: this.#random() * everyMs },
      ] as const;
    });
    one.detector = { ...state, targets: new Map(stations), dueMs: Number.POSITIVE_INFINITY };
    this.timeline.afterQuiet(0, () => this.#step(one, { type: "tick" }));
  }

  #planOf(name: string): SegmentPlan {
    return buildSegmentPlan(name, this.names, this.#heldBy);
  }

  #step(one: DetectorNode, input: Parameters<typeof stepDetector>[1]): void {
    if (one.isDead) return;
    const { state, effects, wakeAt } = stepDetector(one.detector, input, this.timeline.now);
    one.detector = state;
    for (const effect of effects) this.#execute(one, effect);
    const own = ++one.serial;
    if (wakeAt === undefined) return;
    this.timeline.afterQuiet(Math.max(0, wakeAt - this.timeline.now) + 0.001, () => {
      if (own === one.serial) this.#step(one, { type: "tick" });
    });
  }

  #execute(one: DetectorNode, effect: DetectorEffect): void {
    if (effect.type === "send-probe") this.#ask(one, effect.probe);
    if (effect.type !== "verdict") return;
    this.verdicts.push({ by: one.name, atMs: this.timeline.now, verdict: effect.verdict });
  }

  #ask(from: DetectorNode, { address, mac }: DetectorProbe): void {
    const at = this.timeline.now;
    from.times.sent.push(at);
    const receivers = mac === "" ? [...this.#nodes.values()].filter((one) => one !== from) : [this.#ofMac.get(mac)];
    for (const to of receivers) {
      if (to === undefined || to.isDead || this.#isLost()) continue;
      to.times[mac === "" ? "toAll" : "asked"].push(at);
      const answersFor = address === addressOf(to.name) || address === linkLocalOf(to.name);
      if (answersFor || this.#heldBy.get(to.name)?.includes(address) === true) {
        if (!this.#isLost()) this.#hear(from, { interface: INTERFACE, address, mac: macOf(to.name) }, "answers");
      } else if (mac === "") this.#hear(to, { interface: INTERFACE, address, mac: macOf(from.name) }, "alarms");
    }
  }

  #isLost(): boolean {
    return this.#loss > 0 && this.#random() < this.#loss;
  }

  #hear(one: DetectorNode, what: Alarm, as: "answers" | "alarms"): void {
    one[as].push(what);
    if (one.answers.length + one.alarms.length > 1) return;
    this.timeline.afterQuiet(READ_DELAY_MS, () => {
      const { answers, alarms } = one;
      one.answers = [];
      one.alarms = [];
      this.#step(one, { type: "heard", replies: answers, alarms });
      if (one.detector.dueMs <= this.timeline.now) this.#step(one, { type: "tick" });
    });
  }
}
