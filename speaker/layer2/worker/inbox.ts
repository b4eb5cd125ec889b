/**
 * The messages that the main thread has sent to the ARP and NDP worker thread, collected for one iteration of the
 * worker's loop and grouped so that each kind is handled once. A `table`, `listen` or `watch` message replaces the
 * previous one of its kind, so only the last is kept.
 */
import { assertNever } from "../../../lib/runtime/errors.ts";
import type { AnnounceRequest } from "../outgoing/announcer.ts";
import type { ProbeRequest } from "../outgoing/prober.ts";
import type { ToWorker } from "./messages.ts";

type Message<Type extends ToWorker["type"]> = Extract<ToWorker, { type: Type }>;

export class Inbox {
  /** The table of addresses to reply for, each with its interface. */
  table: Message<"table"> | undefined;
  /** The interfaces and addresses on which to observe other hosts' announcements. */
  listen: Message<"listen"> | undefined;
  /** The hosts (other nodes and gateways) that the failure detector keeps probing. */
  watch: Message<"watch"> | undefined;
  stop = false;
  /** The version numbers of all tables received. The worker confirms each, even if its table was replaced. */
  readonly generations: number[] = [];
  /**
   * Requests to send a gratuitous ARP or unsolicited NA. Those with the flag `once` are sent without the usual repeats.
   */
  readonly announceRequests: AnnounceRequest[] = [];
  /** One-off checks of whether any host, or a particular one, replies for an address. */
  readonly addressProbeRequests: ProbeRequest[] = [];
  /**
   * After a stall the worker stops replying until the main thread lets it resume. Each such stop is a numbered "fence".
   * These are the fences after which the worker may now resume.
   */
  readonly resumedFences: number[] = [];

  /** Collects up to `limit` queued messages. Returns undefined, without allocating, if there are none. */
  static gather(next: () => ToWorker | undefined, limit: number): Inbox | undefined {
    let message = next();
    if (message === undefined) return undefined;
    const inbox = new Inbox();
    for (let count = 1; message !== undefined; count++) {
      inbox.add(message);
      message = count < limit ? next() : undefined;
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
      case "watch":
        this.watch = message;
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
