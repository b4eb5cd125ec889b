import { createDetector, stepDetector } from "../../../speaker/layer2/detector/detector.ts";
import type { Alarm, DetectorEffect, DetectorInput, DetectorReply } from "../../../speaker/layer2/detector/types.ts";
import type { Timeline } from "../world/timeline.ts";

type Arrival = { readonly atMs: number } & ({ readonly reply: DetectorReply } | { readonly alarm: Alarm });

/** Runs one real failure detector without the rest of its speaker. Like the worker, it reads frames before it ticks. */
export class DetectorNode {
  state = createDetector();
  /** Every tick runs this much later than requested. */
  lateMs = 0;
  isStopped = false;
  /** Frames in flight or unread, in order of arrival. */
  readonly #arrivals: Arrival[] = [];
  /** When the earliest pending timer fires. */
  #timerAt = Number.POSITIVE_INFINITY;
  readonly #timeline: Timeline;
  readonly #onEffect: (effect: DetectorEffect) => void;

  constructor(timeline: Timeline, onEffect: (effect: DetectorEffect) => void) {
    this.#timeline = timeline;
    this.#onEffect = onEffect;
  }

  input(input: DetectorInput): void {
    this.#step(input);
    this.#setTimer();
  }

  receive(arrival: Arrival): void {
    this.#arrivals.splice(this.#arrivals.findLastIndex(({ atMs }) => atMs <= arrival.atMs) + 1, 0, arrival);
    this.#setTimer(arrival.atMs);
  }

  /** Catches up on frames and timers as soon as the timeline runs again. */
  resume(): void {
    this.isStopped = false;
    this.#setTimer();
  }

  #step(input: DetectorInput): void {
    const { state, effects } = stepDetector(this.state, input, this.#timeline.now);
    this.state = state;
    for (const effect of effects) this.#onEffect(effect);
  }

  #setTimer(
    atMs = Math.min(this.#arrivals[0]?.atMs ?? Number.POSITIVE_INFINITY, this.state.dueMs + this.lateMs),
  ): void {
    if (atMs >= this.#timerAt) return;
    this.#timerAt = atMs;
    this.#timeline.atQuiet(atMs, () => {
      if (this.#timerAt !== atMs) return;
      this.#timerAt = Number.POSITIVE_INFINITY;
      if (!this.isStopped) this.#wake();
    });
  }

  #wake(): void {
    const { now } = this.#timeline;
    const replies: DetectorReply[] = [];
    const alarms: Alarm[] = [];
    for (const arrival of this.#arrivals.splice(0, this.#arrivals.findLastIndex(({ atMs }) => atMs <= now) + 1)) {
      if ("reply" in arrival) replies.push(arrival.reply);
      else alarms.push(arrival.alarm);
    }
    if (replies.length + alarms.length > 0) this.#step({ type: "heard", replies, alarms });
    if (now >= this.state.dueMs + this.lateMs) this.#step({ type: "tick" });
    this.#setTimer();
  }
}
