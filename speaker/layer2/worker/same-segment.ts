import type { FrameOutput, OutgoingFrame } from "../outgoing/outgoing-frames.ts";
import type { FromWorker } from "./messages.ts";

/**
 * Detects pairs of local interfaces that are on the same L2 segment. Each pair is reported once, and again after the
 * links change, since they may then be on different segments.
 *
 * The first sign is that interface A receives a frame with the MAC of interface B. That frame could be forged, and a
 * report is never retracted. So A sends a frame of its own, and the pair is reported only if B receives it. An attacker
 * would have to be on both segments.
 */
export class SameSegmentDetector {
  readonly #postToMainThread: (message: FromWorker) => void;
  readonly #output: FrameOutput;
  /** Bounded by the pairs of interfaces in use. */
  readonly #reportedPairs = new Set<string>();
  /**
   * When a frame last triggered a confirmation probe, keyed by "RECEIVER SENDER". Bounded by twice the number of pairs.
   */
  readonly #receivedAt = new Map<string, number>();

  constructor(output: FrameOutput, postToMainThread: (message: FromWorker) => void) {
    this.#output = output;
    this.#postToMainThread = postToMainThread;
  }

  /** Interface `receiver` got a frame with the MAC of interface `sender`. `now` is in monotonic milliseconds. */
  onSiblingFrame(receiver: string, sender: string, now: number): void {
    const interfaces = receiver < sender ? ([receiver, sender] as const) : ([sender, receiver] as const);
    const pair = interfaces.join(" ");
    if (this.#reportedPairs.has(pair)) return;
    if (this.#wasReceivedRecently(`${sender} ${receiver}`, now)) {
      this.#reportedPairs.add(pair);
      this.#postToMainThread({ type: "same-segment", interfaces });
      return;
    }
    // Send at most one probe per timeout, so that a flood of forged frames does not cause a flood of probes.
    if (this.#wasReceivedRecently(`${receiver} ${sender}`, now)) return;
    this.#receivedAt.set(`${receiver} ${sender}`, now);
    this.#output.send([confirmationProbe(receiver)], "probes-sent");
  }

  reset(): void {
    this.#reportedPairs.clear();
    this.#receivedAt.clear();
  }

  #wasReceivedRecently(key: string, now: number): boolean {
    return now - (this.#receivedAt.get(key) ?? Number.NEGATIVE_INFINITY) < CONFIRMATION_TIMEOUT_MS;
  }
}

/** A harmless broadcast: an ARP probe (RFC 5227 section 2.1.1) for 0.0.0.0, which no host owns. */
function confirmationProbe(interfaceName: string): OutgoingFrame {
  return { type: "probe", interface: interfaceName, address: "0.0.0.0" };
}

/** How long a received frame counts as evidence. The confirmation normally arrives within milliseconds. */
const CONFIRMATION_TIMEOUT_MS = 1_000;
