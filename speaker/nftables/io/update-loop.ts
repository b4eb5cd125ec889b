import { setTimeout as sleep } from "node:timers/promises";
import { BerthError } from "../../../lib/runtime/errors.ts";
import type { Logger } from "../../../lib/runtime/log.ts";

/** An update waits this long, so that the announcements of a failover go first and a burst of changes costs one run. */
const MIN_DELAY_MS = 10;

/** Runs one update of the nftables rules at a time, and one more if any was requested meanwhile. */
export class UpdateLoop {
  readonly #update: () => Promise<void>;
  readonly #log: Logger;
  readonly #extraDelayMs: () => number;
  #isStale = false;
  #running: Promise<void> | undefined;

  constructor(update: () => Promise<void>, log: Logger, extraDelayMs = () => 0) {
    this.#update = update;
    this.#log = log;
    this.#extraDelayMs = extraDelayMs;
  }

  /** Resolves when no update is left to do, and never rejects. */
  request(): Promise<void> {
    this.#isStale = true;
    this.#running ??= this.#updateWhileStale();
    return this.#running;
  }

  async #updateWhileStale(): Promise<void> {
    while (this.#isStale) {
      await sleep(MIN_DELAY_MS + this.#extraDelayMs());
      this.#isStale = false;
      try {
        await this.#update();
      } catch (thrown) {
        this.#log.error({ error: BerthError.from(thrown) }, "Failed to update nftables rules");
      }
    }
    this.#running = undefined;
  }
}
