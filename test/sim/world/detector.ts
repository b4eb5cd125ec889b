/**
 * Runs the real failure detector in a simulated worker. Its probes go to the simulated network and its verdicts to the
 * main thread.
 */
import { createDetector, stepDetector } from "../../../speaker/layer2/detector/detector.ts";
import type { DetectorInput } from "../../../speaker/layer2/detector/types.ts";
import type { FromWorker } from "../../../speaker/layer2/worker/messages.ts";
import type { Mutation } from "../mutation/mutation.ts";
import type { SimNetwork } from "./network.ts";
import type { Time } from "./timeline.ts";

export interface SimDetectorOptions {
  readonly node: string;
  readonly timeline: Time;
  /** By interface. */
  readonly networks: ReadonlyMap<string, SimNetwork>;
  readonly mutation: Mutation;
  readonly post: (message: FromWorker) => void;
  readonly onReply: (iface: string, address: string, mac: string, isDetectorReply: boolean) => void;
}

export class SimDetector {
  #detector = createDetector();
  wakeAt = Number.POSITIVE_INFINITY;
  readonly #options: SimDetectorOptions;

  constructor(options: SimDetectorOptions) {
    this.#options = options;
  }

  step(original: DetectorInput): void {
    const { node, timeline, networks, mutation, post, onReply } = this.#options;
    const mutated = mutation.detectorInput?.(original, this.#detector) ?? original;
    const input =
      mutated.type === "plan" ? { ...mutated, plan: mutation.plan?.(mutated.plan) ?? mutated.plan } : mutated;
    const before = mutation.detector?.(this.#detector) ?? this.#detector;
    const { state, effects, wakeAt } = stepDetector(before, input, timeline.now);
    this.#detector = state;
    this.wakeAt = wakeAt ?? Number.POSITIVE_INFINITY;
    for (const effect of effects) {
      if (effect.type === "send-probe") {
        const { probe } = effect;
        networks
          .get(probe.interface)
          ?.sendDetectorProbe(node, probe, (mac) => onReply(probe.interface, probe.address, mac, true));
      } else if (effect.type !== "verdict") post(effect);
      else post({ type: "verdict", ...(mutation.verdict?.(effect.verdict) ?? effect.verdict) });
    }
  }

  /** For a mutation: evaluates timeouts before reading queued frames, as if the worker had never been stopped. */
  evaluateBeforeReading(): void {
    this.#detector = { ...this.#detector, dueMs: Number.POSITIVE_INFINITY };
    this.step({ type: "tick" });
    const stations = [...this.#detector.targets].map(([key, target]) => {
      const isMissed = target.burst !== undefined || target.verdict !== undefined;
      const pending = target.pending.filter(({ isLost }) => !isMissed || !isLost);
      return [key, { ...target, pending }] as const;
    });
    this.#detector = { ...this.#detector, targets: new Map(stations) };
  }
}
