import type { FromWorker } from "./messages.ts";
import { writeProbe } from "./unasked.ts";
import type { InterfaceSockets, OutgoingFrame } from "./wire.ts";

/**
 * Tells of each pair once, and again after the links have changed: they may be on other segments then. One frame with the other's MAC may
 * be forged, and a pair that is told stays joined: what it claims is asked by a frame of the own from the interface that heard it. Only
 * when the other one hears that in turn, both are on one segment; whoever forges would have to stand on both.
 */
export class SameSegmentDetector {
  readonly #post: (message: FromWorker) => void;
  readonly #sockets: Pick<InterfaceSockets, "send">;
  /** BOUNDED by the pairs of the interfaces in use. */
  readonly #reportedPairs = new Set<string>();
  /** "ON FROM", and when the last frame was heard that made this node ask. BOUNDED by twice the pairs. */
  readonly #receivedAt = new Map<string, number>();

  constructor(sockets: Pick<InterfaceSockets, "send">, post: (message: FromWorker) => void) {
    this.#sockets = sockets;
    this.#post = post;
  }

  /** `on` has heard a frame with the MAC of `from`; `now` in monotonic milliseconds. */
  onSiblingFrame(receiver: string, sender: string, now: number): void {
    const interfaces = receiver < sender ? ([receiver, sender] as const) : ([sender, receiver] as const);
    const pair = interfaces.join(" ");
    if (this.#reportedPairs.has(pair)) return;
    if (this.#wasReceivedRecently(`${sender} ${receiver}`, now)) {
      this.#reportedPairs.add(pair);
      this.#post({ type: "one-segment", interfaces });
      return;
    }
    // At most once in the time that an answer counts: a flood of forged frames must not become one of questions.
    if (this.#wasReceivedRecently(`${receiver} ${sender}`, now)) return;
    this.#receivedAt.set(`${receiver} ${sender}`, now);
    this.#sockets.send([confirmationProbe(receiver)], "probes-sent");
  }

  reset(): void {
    this.#reportedPairs.clear();
    this.#receivedAt.clear();
  }

  #wasReceivedRecently(key: string, now: number): boolean {
    return now - (this.#receivedAt.get(key) ?? Number.NEGATIVE_INFINITY) < CONFIRMATION_TIMEOUT_MS;
  }
}

/** To everybody there, about nothing: an ARP probe (RFC 5227 section 2.1.1) for the address that is nobody's. */
function confirmationProbe(interfaceName: string): OutgoingFrame {
  return { interface: interfaceName, family: 4, write: (mac, out, offset) => writeProbe("0.0.0.0", mac, out, offset) };
}

/** A frame that was heard so long ago bears no witness any more: the answer to it comes within milliseconds. */
const CONFIRMATION_TIMEOUT_MS = 1_000;
