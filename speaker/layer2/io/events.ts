/**
 * Builds the Kubernetes events (events.k8s.io/v1) that report a move of an address to another node, or a problem that
 * keeps it from being announced by ARP or NDP. Warnings go on the VirtualIP and all its Services. A move goes on the
 * VirtualIP and its first Service only.
 */

import { type DesiredCondition, isProblemCondition } from "../../../lib/model/conditions.ts";
import {
  buildEvent,
  type EventContent,
  type EventStamp,
  type EventSubject,
  type EventToWrite,
} from "../../../lib/model/event.ts";
import { API_VERSION } from "../../../lib/model/meta.ts";
import type { VirtualIP } from "../../../lib/model/virtual-ip.ts";
import { createTokenBucket, refill, spendTokens, type TokenBucket } from "../../../lib/rate/token-bucket.ts";
import type { AnnounceFailure, MoveReason } from "../reasons.ts";

export interface SerialStamp extends EventStamp {
  /** A suffix that makes the events' names unique. */
  readonly serial: string;
}

export interface MoveEvent {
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
