/**
 * Writes the Kubernetes events that report a move of an address, or a problem that keeps it from being announced.
 * Warnings go on the VirtualIP and all its Services. A move goes on the VirtualIP and its first Service only.
 *
 * Events are rate-limited. One that cannot be written is dropped, since the VirtualIP's status and the log carry the
 * same information.
 */
import type { KubeApi } from "../../../lib/kube/api.ts";
import type { DesiredCondition } from "../../../lib/model/conditions.ts";
import { isProblemCondition } from "../../../lib/model/conditions.ts";
import type { EventToWrite } from "../../../lib/model/event.ts";
import { buildEvent, type EventContent, type EventStamp, type EventSubject } from "../../../lib/model/event.ts";
import { API_VERSION } from "../../../lib/model/meta.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { createTokenBucket, refill, spendTokens, type TokenBucket } from "../../../lib/rate/token-bucket.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import { writeEvent } from "../../write-event.ts";
import type { AnnounceFailure, MoveReason } from "../reasons.ts";
import type { ConcurrencyLimiter } from "./concurrency-limiter.ts";
import { eventsDropped } from "./metrics.ts";

interface SerialStamp extends EventStamp {
  /** A suffix that makes the events' names unique. */
  readonly serial: string;
}

interface MoveEvent {
  readonly vip: VirtualIP;
  readonly node: string;
  readonly interface: string;
  readonly reason: MoveReason;
  readonly epoch: number;
}

/**
 * One event a second, in bursts of 50. A node that takes over 500 addresses at once emits events for 50 of them, and
 * only counts the rest in a metric.
 */
export const initialEventBudget = createTokenBucket(1, 50, 0);

interface EventWriterOptions {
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

/**
 * Spends one token per Service. The events of one address are sent all or not at all, so the balance may go negative.
 */
export function spendEventBudget(
  before: TokenBucket,
  now: number,
  services = 1,
): { readonly budget: TokenBucket; readonly admitted: boolean } {
  const budget = refill(before, now);
  return budget.tokens < 1 ? { budget, admitted: false } : { budget: spendTokens(budget, services), admitted: true };
}

function eventSubjects(vip: VirtualIP): readonly EventSubject[] {
  const { name, uid } = vip.meta;
  const vipReference = { kind: "VirtualIP", apiVersion: API_VERSION, name, uid };
  // Events of cluster-scoped objects go in the `default` namespace, as in Kubernetes itself.
  const subjects: EventSubject[] = [{ namespace: "default", regarding: vipReference }];
  for (const service of vip.services) {
    const { namespace } = service;
    const regarding = { kind: "Service", apiVersion: "v1", namespace, name: service.name, uid: service.uid };
    subjects.push({ namespace, regarding });
  }
  return subjects;
}

export function buildMoveEvents(event: MoveEvent, stamp: SerialStamp): readonly EventToWrite[] {
  const note = `${event.vip.address} is announced by node ${event.node} on ${event.interface} (${event.reason}, epoch ${event.epoch})`;
  const vip = { ...event.vip, services: event.vip.services.slice(0, 1) };
  return buildEventsForVip(vip, { type: "Normal", reason: "Announced", action: "Announce", note }, stamp);
}

/**
 * These condition reasons occur briefly for every new Service, and when a workload is scaled to zero. They appear in
 * the VirtualIP's condition but cause no event.
 */
const ROUTINE_REASONS: ReadonlySet<string> = new Set<AnnounceFailure>(["NoService", "NoEndpoint"]);

/** Builds warnings for a condition that reports why clients cannot reach the address. Other conditions produce none. */
export function buildWarningEvents(
  vip: VirtualIP,
  condition: DesiredCondition,
  stamp: SerialStamp,
): readonly EventToWrite[] {
  if (!isProblemCondition(condition) || ROUTINE_REASONS.has(condition.reason)) return [];
  return buildEventsForVip(
    vip,
    { type: "Warning", reason: condition.reason, action: "Announce", note: condition.message },
    stamp,
  );
}

/** Builds one event for the VirtualIP and one for each of its Services. */
function buildEventsForVip(vip: VirtualIP, content: EventContent, stamp: SerialStamp): readonly EventToWrite[] {
  return eventSubjects(vip).map((subject, index) =>
    buildEvent(`${vip.meta.name}.${stamp.serial}${index}`, subject, content, stamp),
  );
}
