/** One failure detector among scripted hosts, with configurable replies, loss and delay. */
import type { Random } from "../../../../lib/runtime/random.ts";
import type {
  Alarm,
  DetectorEffect,
  DetectorInput,
  DetectorProbe,
  ProbePlan,
  TargetPlan,
  Verdict,
} from "../../../../speaker/layer2/detector/types.ts";
import { seededRandom } from "../../../seeded-random.ts";
import { DetectorNode } from "../../../sim/detector/detector-node.ts";
import { Timeline } from "../../../sim/world/timeline.ts";

export const macOf = (node: string): string => `02:00:00:00:00:${node.charCodeAt(0).toString(16)}`;

export function targetPlan(node: string, changes: Partial<TargetPlan> = {}): TargetPlan {
  const last = node.charCodeAt(0);
  const base = { node, mac: macOf(node), address4: `10.0.0.${last}`, linkLocal: `fe80::${last}` };
  return { ...base, vips: [], monitored: false, isVoter: true, reportedUsGone: false, ...changes };
}

export function planOf(...targets: readonly TargetPlan[]): ProbePlan {
  return { segments: [{ interface: "eth0", address4: "10.0.0.9", linkLocal: "fe80::9", targets }] };
}

export class SimulatedSegment {
  readonly probes: { readonly at: number; readonly probe: DetectorProbe }[] = [];
  readonly reports: {
    readonly at: number;
    readonly effect: Exclude<DetectorEffect, { type: "send-probe" | "peer-reached" | "connectivity" }>;
  }[] = [];
  /** The peers reported as having replied for the first time. */
  readonly firstReplies: string[] = [];
  /** Each connectivity report, with its time. */
  readonly connectivityReports: { readonly at: number; readonly connected: boolean }[] = [];
  /** Returns the MAC that replies to a probe, or undefined for no reply. */
  answer: (probe: DetectorProbe) => string | undefined;
  loss = 0;
  delayMs = 0.3;
  readonly #timeline = new Timeline();
  readonly #node = new DetectorNode(this.#timeline, (effect) => this.#execute(effect));
  readonly #random: Random;

  constructor(random: Random, answer: (probe: DetectorProbe) => string | undefined) {
    this.#random = random;
    this.answer = answer;
    this.run(1_000);
  }

  get now(): number {
    return this.#timeline.now;
  }

  input(input: DetectorInput): void {
    this.#node.input(input);
  }

  alarm(alarm: Omit<Alarm, "interface">): void {
    this.input({ type: "heard", replies: [], alarms: [{ interface: "eth0", ...alarm }] });
  }

  /** Advances time. Every tick runs `lateMs` later than requested. */
  run(forMs: number, lateMs = 0): void {
    this.#node.lateMs = lateMs;
    this.#timeline.runUntil(this.now + forMs);
  }

  /** Stalls this node. The next `run` begins by reading the replies that arrived meanwhile. */
  stall(forMs: number): void {
    this.#node.isStopped = true;
    this.run(forMs);
    this.#node.resume();
  }

  get verdicts(): readonly Verdict[] {
    return this.reports.flatMap(({ effect }) => (effect.type === "verdict" ? [effect.verdict] : []));
  }

  #execute(effect: DetectorEffect): void {
    if (effect.type === "peer-reached") {
      this.firstReplies.push(`${effect.node} on ${effect.interface}`);
      return;
    }
    if (effect.type === "connectivity") {
      this.connectivityReports.push({ at: this.now, connected: effect.connected });
      return;
    }
    if (effect.type !== "send-probe") {
      this.reports.push({ at: this.now, effect });
      return;
    }
    this.probes.push({ at: this.now, probe: effect.probe });
    const mac = this.#random() < this.loss || this.#random() < this.loss ? undefined : this.answer(effect.probe);
    if (mac === undefined) return;
    const reply = { interface: "eth0", address: effect.probe.address, mac };
    this.#node.receive({ atMs: this.now + this.delayMs, reply });
  }
}

export const TARGETS = ["10.0.0.100", "10.0.0.101", "10.0.0.102", "fd00::1"];
export const GATEWAY = targetPlan("g", { node: "", mac: "", linkLocal: "" });

/** A holds four addresses, B is another speaker, and there is a gateway. */
export function createSegment(
  options: { readonly seed?: number; readonly targets?: readonly TargetPlan[]; readonly loss?: number } = {},
) {
  const silent = new Set<string>();
  const ownerOf = (address: string): string => {
    if (TARGETS.includes(address)) return "a";
    return (
      ["a", "b", "g"].find(
        (one) => address === `10.0.0.${one.charCodeAt(0)}` || address === `fe80::${one.charCodeAt(0)}`,
      ) ?? ""
    );
  };
  const answer = (probe: DetectorProbe): string | undefined => {
    const owner = ownerOf(probe.address);
    return owner === "" || silent.has(owner) || silent.has(probe.address) ? undefined : macOf(owner);
  };
  const segment = new SimulatedSegment(seededRandom(options.seed ?? 1), answer);
  segment.loss = options.loss ?? 0;
  const targets = options.targets ?? [targetPlan("a", { vips: TARGETS, monitored: true }), targetPlan("b"), GATEWAY];
  segment.input({ type: "plan", plan: planOf(...targets) });
  return { segment, silent };
}
