/**
 * Runs the real failure detector in a simulated worker. Its probes go to the simulated network and its verdicts to the
 * main thread.
 */
import { createDetector, stepDetector } from "../../../speaker/layer2/detector/detector.ts";
import type { DetectorInput } from "../../../speaker/layer2/detector/types.ts";
import type { FromWorker } from "../../../speaker/layer2/worker/messages.ts";
import type { SimNetwork } from "./network.ts";
import type { Time } from "./timeline.ts";

export interface SimDetectorOptions {
  readonly node: string;
  readonly timeline: Time;
  /** By interface. */
  readonly networks: ReadonlyMap<string, SimNetwork>;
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

  step(input: DetectorInput): void {
    const { node, timeline, networks, post, onReply } = this.#options;
    const { state, effects, wakeAt } = stepDetector(this.#detector, input, timeline.now);
    this.#detector = state;
    this.wakeAt = wakeAt ?? Number.POSITIVE_INFINITY;
    for (const effect of effects) {
      if (effect.type === "send-probe") {
        const { probe } = effect;
        networks
          .get(probe.interface)
          ?.sendDetectorProbe(node, probe, (mac) => onReply(probe.interface, probe.address, mac, true));
      } else if (effect.type !== "verdict") post(effect);
      else post({ type: "verdict", ...effect.verdict });
    }
  }
}
