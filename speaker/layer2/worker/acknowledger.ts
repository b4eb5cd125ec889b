import type { FromWorker, ToWorker } from "./messages.ts";

/** Tells the worker which of its reports the main thread has read. FramePort and the simulation both use it. */
export class Acknowledger {
  /** The sequence number of the last "lost" message received. */
  #lossSeen = 0;

  /** Adds that number to a table, so that the worker can tell whether the table was built before or after a loss. */
  stamp(message: ToWorker): ToWorker {
    return message.type === "table" ? { ...message, lossSeen: this.#lossSeen } : message;
  }

  /**
   * Returns the response to send at once, if any. After reporting another host's announcement, the worker waits for a
   * sign of life. Without a prompt one, it assumes that the main thread has stalled, and stops replying for the address.
   */
  onMessage(message: FromWorker): ToWorker | undefined {
    if (message.type === "lost") this.#lossSeen = message.loss;
    return message.type === "heard" && message.kind === "announcement" ? { type: "main-alive" } : undefined;
  }
}
