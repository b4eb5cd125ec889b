/** The shell of the prefix tracker. It has no socket and no timer unless the controller asks for reports. */
import {
  IPV6_PREFIXES_ANNOTATION,
  NO_IPV6_PREFIX_REPORT,
  parseIpv6Prefixes,
} from "../../../lib/model/ipv6-prefixes.ts";
import type { SpeakerLease } from "../../../lib/model/speaker-lease.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import { BerthError } from "../../../lib/runtime/errors.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import { type Scheduler, WakeTimer } from "../../../lib/runtime/scheduler.ts";
import type { Protocol } from "../../protocol.ts";
import type { Link } from "../../sockets/link.ts";
import type { openRouterSocket, RouterSocket } from "../../sockets/router-solicitation.ts";
import type { WatchEvent } from "../../watches.ts";
import { selectLanLinks } from "../interfaces.ts";
import { createTracker, stepTracker, type TrackerInput, type TrackerState } from "../tracker.ts";

/** What the reporter observes of layer 2. Each list is replaced when it changes. */
export interface Layer2Source {
  readonly state: { readonly interfaces: readonly { readonly name: string }[] };
  readonly links: readonly Link[];
  onStep(listener: () => void): void;
}

interface ReporterOptions {
  readonly instance: string;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly log: Logger;
  readonly layer2: Layer2Source;
  readonly openSocket: typeof openRouterSocket;
  readonly onReport: (report: string) => void;
}

export class PrefixReporter implements Protocol {
  readonly #options: ReporterOptions;
  readonly #timer: WakeTimer;
  /** By interface name. At most INTERFACES_MAX. */
  readonly #sockets = new Map<string, { readonly link: Link; readonly socket: RouterSocket }>();
  /** Undefined while the controller does not ask. */
  #tracker: TrackerState | undefined;
  /** The annotation in this node's Lease, whichever process wrote it. */
  #published = "";
  /** The lists from which the sockets were last chosen. */
  #chosenFrom: readonly unknown[] = [];

  constructor(options: ReporterOptions) {
    this.#options = options;
    this.#timer = new WakeTimer(options.scheduler, () => this.#step({ type: "tick" }));
    options.layer2.onStep(() => this.#updateSockets());
  }

  onOwnLease(lease: SpeakerLease): void {
    this.#published = lease.meta.annotations[IPV6_PREFIXES_ANNOTATION] ?? "";
  }

  /**
   * A starting speaker sees its own Lease first, then the controller's, and only then starts its heartbeat. So its
   * first write already has the inherited prefixes.
   */
  onWatchEvent(event: WatchEvent): void {
    if (event.type !== "report-ipv6-prefixes") return;
    const { instance, clock, onReport } = this.#options;
    if (event.isEnabled) {
      this.#tracker = createTracker(instance, parseIpv6Prefixes(this.#published), clock.monotonicMs());
      this.#step({ type: "tick" });
      this.#updateSockets();
    } else {
      void this.stop();
      onReport(NO_IPV6_PREFIX_REPORT);
    }
  }

  /** Leaves the report in the Lease, for the next process. */
  async stop(): Promise<void> {
    this.#tracker = undefined;
    this.#chosenFrom = [];
    this.#timer.clear();
    for (const name of this.#sockets.keys()) this.#close(name);
  }

  #updateSockets(): void {
    if (this.#tracker === undefined) return;
    const { links, state } = this.#options.layer2;
    if (links === this.#chosenFrom[0] && state.interfaces === this.#chosenFrom[1]) return;
    this.#chosenFrom = [links, state.interfaces];
    const wanted = selectLanLinks(links, state.interfaces);
    for (const [name, { link }] of this.#sockets) {
      const current = wanted.find((other) => other.name === name);
      if (current?.index !== link.index || current.mac !== link.mac) this.#close(name);
    }
    for (const link of wanted) if (!this.#sockets.has(link.name)) this.#open(link);
  }

  /** The usual cause of a failure is that the interface is gone, so it is retried when the links next change. */
  #open(link: Link): void {
    const { openSocket, log } = this.#options;
    const { name, mac } = link;
    try {
      const socket = openSocket(name, mac, {
        onAdvertisement: (advertisement) => this.#step({ type: "advertisement", interface: name, advertisement }),
        onOverload: () => this.#step({ type: "overloaded", interface: name }),
      });
      this.#sockets.set(name, { link, socket });
    } catch (thrown) {
      log.warn({ interface: name, error: BerthError.from(thrown) }, "Failed to listen for router advertisements");
      return;
    }
    this.#step({ type: "opened", interface: name });
  }

  #close(name: string): void {
    this.#sockets.get(name)?.socket.close();
    this.#sockets.delete(name);
    this.#step({ type: "closed", interface: name });
  }

  #step(input: TrackerInput): void {
    if (this.#tracker === undefined) return;
    const { clock, log, onReport } = this.#options;
    const now = clock.monotonicMs();
    const { state, effects, wakeAt } = stepTracker(this.#tracker, input, now);
    this.#tracker = state;
    this.#timer.set(wakeAt, now);
    for (const effect of effects) {
      if (effect.type === "solicit") {
        this.#sockets.get(effect.interface)?.socket.solicit();
        continue;
      }
      log.info({ prefixes: parseIpv6Prefixes(effect.report) }, "Reporting IPv6 prefixes");
      onReport(effect.report);
    }
  }
}
