/**
 * Writes Kubernetes events about VirtualIPs, with a rate limit. An event that cannot be written is dropped, since the
 * VirtualIP's status and the log carry the same information.
 */
import type { KubeApi } from "../../../lib/kube/api.ts";
import type { DesiredCondition } from "../../../lib/model/conditions.ts";
import type { EventToWrite } from "../../../lib/model/event.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import { writeEvent } from "../../write-event.ts";
import type { ConcurrencyLimiter } from "./concurrency-limiter.ts";
import {
  buildMoveEvents,
  buildWarningEvents,
  initialEventBudget,
  type MoveEvent,
  type SerialStamp,
  spendEventBudget,
} from "./events.ts";
import { eventsDropped } from "./metrics.ts";

export interface EventWriterOptions {
  readonly api: KubeApi;
  readonly clock: Clock;
  readonly log: Logger;
  /** The name of this pod, or of the node. */
  readonly instance: string;
  readonly limiter: ConcurrencyLimiter;
}

export class EventWriter {
  readonly #options: EventWriterOptions;
  #budget = initialEventBudget;
  #writeCount = 0;

  constructor(options: EventWriterOptions) {
    this.#options = options;
  }

  /** Reports that this node has started announcing an address. */
  emitMove(event: MoveEvent): void {
    this.#write("started-announcing", event.vip.meta.name, (stamp) => buildMoveEvents(event, stamp));
  }

  /**
   * Called after a condition was written to the VirtualIP. Emits warnings if the condition needs the user's attention.
   */
  emitWarnings(vip: VirtualIP, condition: DesiredCondition): void {
    this.#write(condition.type, vip.meta.name, (stamp) => buildWarningEvents(vip, condition, stamp));
  }

  #write(eventKind: string, vipName: string, buildEvents: (stamp: SerialStamp) => readonly EventToWrite[]): void {
    const { clock, instance, limiter } = this.#options;
    this.#writeCount += 1;
    const serial = `${clock.wallMs().toString(16)}${this.#writeCount.toString(16)}`;
    const events = buildEvents({ wallMs: clock.wallMs(), program: "speaker", instance, serial });
    if (events.length === 0) return;
    // One event is about the VirtualIP itself, and the rest are about its Services. The rate limit charges only for the
    // Services' events, but always for at least one.
    const spent = spendEventBudget(this.#budget, clock.monotonicMs(), Math.max(1, events.length - 1));
    this.#budget = spent.budget;
    if (!spent.admitted) {
      eventsDropped.inc({});
      return;
    }
    for (const [index, event] of events.entries())
      limiter.run(`event ${eventKind} ${vipName} ${index}`, () => writeEvent(this.#options, event, { vip: vipName }));
  }
}
