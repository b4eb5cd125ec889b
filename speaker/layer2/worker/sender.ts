/** Runs the announcer and the prober, and sends their frames. */
import { type AnnounceRequest, createAnnouncer, stepAnnouncer } from "../outgoing/announcer.ts";
import type { FrameOutput } from "../outgoing/outgoing-frames.ts";
import {
  createProber,
  type ProbeReply,
  type ProbeRequest,
  type ProberEffect,
  type ProberInput,
  stepProber,
} from "../outgoing/prober.ts";

export type ProbeResult = Extract<ProberEffect, { type: "probed" }>;

export class FrameSender {
  readonly #output: FrameOutput;
  readonly #onProbeResult: (result: ProbeResult) => void;
  #announcer = createAnnouncer();
  #prober = createProber();
  /** When the next step is due. Until then `tick` does nothing. */
  #wakeAt = Number.POSITIVE_INFINITY;

  constructor(output: FrameOutput, onProbeResult: (probed: ProbeResult) => void) {
    this.#output = output;
    this.#onProbeResult = onProbeResult;
  }

  /** Schedules the announcements of these addresses. `tick` sends them. */
  announce(entries: readonly AnnounceRequest[], now: number): void {
    this.#updateAnnouncer({ type: "plan", entries }, now);
  }

  /** Cancels the scheduled announcements of addresses that this node no longer replies for. */
  cancelUnheldAnnouncements(isStillHeld: (entry: AnnounceRequest) => boolean, now: number): void {
    this.#updateAnnouncer({ type: "keep", held: isStillHeld }, now);
  }

  cancelAllAnnouncements(now: number): void {
    this.#updateAnnouncer({ type: "clear" }, now);
  }

  #updateAnnouncer(input: Parameters<typeof stepAnnouncer>[1], now: number): void {
    this.#announcer = stepAnnouncer(this.#announcer, input, now).state;
    this.#wakeAt = now;
  }

  probe(requests: readonly ProbeRequest[], now: number): void {
    this.#stepProber({ type: "probe", requests }, now);
  }

  onReplies(replies: readonly ProbeReply[], now: number): void {
    // Most replies are for the failure detector, and arrive while no address is being probed.
    if (this.#prober.probes.size > 0) this.#stepProber({ type: "replies", replies }, now);
  }

  /** Fails all probes in progress. Called when this node may have missed incoming frames, and with them the replies. */
  failProbes(now: number): void {
    this.#stepProber({ type: "failed", interface: undefined }, now);
  }

  /** Sends the frames that are due and returns when to call again. */
  tick(now: number): number {
    if (now < this.#wakeAt) return this.#wakeAt;
    this.#wakeAt = Number.POSITIVE_INFINITY;
    const { state, effects, wakeAt } = stepAnnouncer(this.#announcer, { type: "tick" }, now);
    this.#announcer = state;
    this.#output.send(
      effects.map((effect) => ({ ...effect, type: "announcement" })),
      "announcements-sent",
    );
    this.#scheduleWake(wakeAt);
    this.#stepProber({ type: "tick" }, now);
    return this.#wakeAt;
  }

  /** The loop is bounded: each failure ends all probes on one interface, and the interfaces are finite. */
  #stepProber(firstInput: ProberInput, now: number): void {
    const inputs: ProberInput[] = [firstInput];
    for (let input = inputs.shift(); input !== undefined; input = inputs.shift()) {
      const { state, effects, wakeAt } = stepProber(this.#prober, input, now);
      this.#prober = state;
      this.#scheduleWake(wakeAt);
      for (const effect of effects) if (effect.type === "probed") this.#onProbeResult(effect);
      const probesToSend = effects.filter((effect) => effect.type === "send-probe");
      const failed = this.#output.send(
        probesToSend.map((effect) => ({ ...effect, type: "probe" })),
        "probes-sent",
      );
      for (const name of failed) inputs.push({ type: "failed", interface: name });
    }
  }

  #scheduleWake(time: number | undefined): void {
    if (time !== undefined && time < this.#wakeAt) this.#wakeAt = time;
  }
}
