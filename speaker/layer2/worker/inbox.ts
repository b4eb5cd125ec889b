/**
 * The messages that the main thread has sent to the worker, collected for one iteration of the worker's loop and
 * grouped so that each kind is handled once. A `table`, `listen` or `probe-plan` message replaces the previous one of
 * its kind, so only the last is kept.
 */
import { assertNever } from "../../../lib/runtime/errors.ts";
import type { AnnounceRequest } from "../outgoing/announcer.ts";
import type { ProbeRequest } from "../outgoing/prober.ts";
import type { ToWorker } from "./messages.ts";

type Message<Type extends ToWorker["type"]> = Extract<ToWorker, { type: Type }>;

export class Inbox {
  table: Message<"table"> | undefined;
  listen: Message<"listen"> | undefined;
  probePlan: Message<"probe-plan"> | undefined;
  stop = false;
  /** `gather` reached its limit, so more messages may be queued. */
  isFull = false;
  /** The generations of all tables received. The worker confirms each, even if its table was replaced. */
  readonly generations: number[] = [];
  readonly announceRequests: AnnounceRequest[] = [];
  readonly addressProbeRequests: ProbeRequest[] = [];
  /** The numbers of the fences that the main thread has lifted. */
  readonly resumedFences: number[] = [];

  /** Collects up to `limit` queued messages. Returns undefined, without allocating, if there are none. */
  static gather(next: () => ToWorker | undefined, limit: number): Inbox | undefined {
    let message = next();
    if (message === undefined) return undefined;
    const inbox = new Inbox();
    for (let count = 1; message !== undefined; count++) {
      inbox.add(message);
      inbox.isFull = count >= limit;
      message = inbox.isFull ? undefined : next();
    }
    return inbox;
  }

  add(message: ToWorker): void {
    switch (message.type) {
      case "table":
        this.table = message;
        this.generations.push(message.generation);
        return;
      case "listen":
        this.listen = message;
        return;
      case "probe-plan":
        this.probePlan = message;
        return;
      case "announce": {
        const family = message.address.includes(":") ? 6 : 4;
        const { address, interface: interfaceName, once } = message;
        this.announceRequests.push({ address, family, interface: interfaceName, ...(once === true ? { once } : {}) });
        return;
      }
      case "probe":
        this.addressProbeRequests.push(message);
        return;
      case "resume":
        this.resumedFences.push(message.fence);
        return;
      // Only shows that the main thread has not stalled, so there is nothing to store.
      case "main-alive":
        return;
      case "stop":
        this.stop = true;
        return;
      default:
        assertNever(message);
    }
  }
}
