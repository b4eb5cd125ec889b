/**
 * Runs the failure detector: passes it the received replies and alarms, sends its probes, and posts its findings to the
 * main thread.
 */
import { interfaceMacs } from "../../../lib/model/speaker-interface.ts";
import { createDetector, STALL_THRESHOLD_MS, stepDetector } from "../detector/detector.ts";
import type { Alarm, DetectorEffect, DetectorInput, DetectorReply, ProbePlan } from "../detector/types.ts";
import type { FrameOutput, OutgoingFrame } from "../outgoing/outgoing-frames.ts";
import type { Counters } from "../responder/counters.ts";
import type { FromWorker } from "./messages.ts";
import { OTHER_ADDRESS_REPORT_LIMITS, ReportLimiter } from "./report-limiter.ts";

/** Further alarms in the same loop iteration add no information. */
const MAX_ALARMS_PER_ITERATION = 256;

export class DetectorRunner {
  readonly #output: FrameOutput;
  readonly #counters: Counters;
  readonly #post: (message: FromWorker) => void;
  /** Limits the reports about addresses that other nodes announce. */
  readonly #limiter = new ReportLimiter(OTHER_ADDRESS_REPORT_LIMITS);
  #detector = createDetector();
  #wakeAt = Number.POSITIVE_INFINITY;
  #addresses: readonly string[] = [];
  #peers: ReadonlySet<string> = new Set();
  /** Bounded by the frames of one loop iteration, and by MAX_ALARMS_PER_ITERATION. */
  #replies: DetectorReply[] = [];
  #alarms: Alarm[] = [];

  constructor(output: FrameOutput, counters: Counters, post: (message: FromWorker) => void) {
    this.#output = output;
    this.#counters = counters;
    this.#post = post;
  }

  /**
   * The targets' node addresses and Service addresses. The caller recognises replies by matching received frames
   * against this list.
   */
  get addresses(): readonly string[] {
    return this.#addresses;
  }

  /** The MACs of the targets, excluding gateways. */
  get peers(): Iterable<string> {
    return this.#peers;
  }

  /** Whether the MAC is that of another node of the cluster. */
  isPeer(mac: string): boolean {
    return this.#peers.has(mac);
  }

  setPlan(plan: ProbePlan, now: number): void {
    const targets = plan.segments.flatMap((segment) => segment.targets);
    const addresses = targets.flatMap((target) => [target.address4, target.linkLocal, ...target.vips]);
    this.#addresses = [...new Set(addresses)].filter((address) => address !== "");
    this.#peers = new Set(targets.flatMap((target) => (target.node === "" ? [] : interfaceMacs(target))));
    this.#step({ type: "plan", plan }, now);
  }

  onReply(reply: DetectorReply): void {
    this.#replies.push(reply);
  }

  onAlarm(alarm: Alarm): void {
    this.#counters.add("alarms-heard");
    if (this.#alarms.length < MAX_ALARMS_PER_ITERATION) this.#alarms.push(alarm);
  }

  /** Whether the detector's next tick is overdue. */
  isLate(now: number): boolean {
    return now - this.#wakeAt > STALL_THRESHOLD_MS;
  }

  /**
   * Discards pending probes. Their replies may have been missed, because frames were dropped, or because this thread or
   * the main thread stalled.
   */
  discardPending(now: number): void {
    this.#replies = [];
    this.#alarms = [];
    this.#step({ type: "gap" }, now);
  }

  /**
   * Passes the received replies and alarms to the detector, then handles timeouts. `isDrained` means that no frame is
   * waiting to be read. Only then may a probe count as lost. Returns when to call again. Returns Infinity if frames are
   * still waiting, since the next loop iteration calls again anyway.
   */
  tick(now: number, isDrained: boolean): number {
    if (this.#replies.length > 0 || this.#alarms.length > 0) {
      const replies = this.#replies;
      const alarms = this.#alarms;
      this.#replies = [];
      this.#alarms = [];
      this.#counters.add("liveness-answered", replies.length);
      this.#step({ type: "heard", replies, alarms }, now);
    }
    if (!isDrained) return Number.POSITIVE_INFINITY;
    if (now >= this.#wakeAt) this.#step({ type: "tick" }, now);
    return this.#wakeAt;
  }

  #step(input: DetectorInput, now: number): void {
    const { state, effects, wakeAt } = stepDetector(this.#detector, input, now);
    this.#detector = state;
    this.#wakeAt = wakeAt ?? Number.POSITIVE_INFINITY;
    const probeFrames: OutgoingFrame[] = [];
    for (const effect of effects) {
      if (effect.type === "send-probe") probeFrames.push({ type: "detector-probe", ...effect.probe });
      else this.#report(effect, now);
    }
    if (probeFrames.length > 0) this.#output.send(probeFrames, "liveness-sent");
  }

  /** Posts a finding to the main thread. */
  #report(effect: Exclude<DetectorEffect, { type: "send-probe" }>, now: number): void {
    // Replies can be forged at any rate, so these reports are rate-limited. They count against the limit for peers.
    if (effect.type === "heard" && !this.#limiter.tryAcquire(effect.address, effect.kind, true, now)) {
      this.#counters.add("heard-not-told");
      return;
    }
    if (effect.type === "verdict") this.#counters.add("verdicts");
    if (effect.type === "peer-returned") this.#counters.add("back");
    if (effect.type === "heard") this.#counters.add("heard");
    this.#post(effect.type === "verdict" ? { type: "verdict", ...effect.verdict } : effect);
  }
}
