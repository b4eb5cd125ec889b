/**
 * Collects the warnings that `kubectl describe svc` should show for as long as they apply, which can be longer than the
 * one-hour lifetime of an event. Each becomes a "reminder": a warning with the time at which its event is next due.
 */
import { findCondition, isProblemCondition } from "../../lib/model/conditions.ts";
import type { Service } from "../../lib/model/service.ts";
import { NOTE_MAX_BYTES, truncateToBytes } from "../../lib/model/text.ts";
import type { VirtualIP } from "../../lib/model/virtual-ip.ts";
import { withoutPriorNote } from "../ipam/allocation/prior-status.ts";
import { ASSIGNED_CONDITION } from "../ipam/allocation/published.ts";
import { addressWarning } from "../ipam/assignment/address-warnings.ts";
import type { Notice, Plan } from "../ipam/assignment/effects.ts";
import { findSplitKeys } from "../ipam/assignment/split-keys.ts";
import type { PlanContext } from "../ipam/context.ts";
import { describeUnknownAnnotations } from "../ipam/rules/unknown-annotations.ts";
import { REMINDER_INTERVAL_MS, type Reminder } from "./reminders.ts";

/**
 * The writer of the condition emits an event when an address stops being announced. The controller repeats that event
 * after 58 minutes, shortly before it expires.
 */
const SPEAKER_EVENT_REPEAT_MS = 3_480_000;
/**
 * Every new Service briefly has one of the TRANSIENT_REASONS, so speakers emit no event for them. The controller
 * reports them only if they last this long. The last three come from the controller, for addresses that use only BGP.
 */
const TRANSIENT_GRACE_MS = 300_000;
const TRANSIENT_REASONS: ReadonlySet<string> = new Set(["NoService", "NoEndpoint", "NoPeer", "NoSession", "NoRoute"]);
/**
 * How long the first event of a plan's notice waits. NotShared was already emitted when the Service got an address of
 * its own. A DHCP client reports within about 10 s, even if no server replies.
 */
const NOTICE_DELAYS_MS: Readonly<Record<string, number>> = { NotShared: REMINDER_INTERVAL_MS, WaitingForLease: 20_000 };

/**
 * The reminders for a Service that Berth manages. If the Service is still pending, one reminder says why. The others
 * come from unknown annotations and from the plan's `notices`.
 */
export function serviceReminders(service: Service, plan: Plan, nowMs: number): readonly Reminder[] {
  const unknownAnnotations = describeUnknownAnnotations(service);
  const notices = (plan.notices ?? []).map((notice) => ({
    ...notice,
    dueMs: nowMs + (NOTICE_DELAYS_MS[notice.reason] ?? 0),
  }));
  const otherReminders =
    unknownAnnotations === undefined
      ? notices
      : [...notices, { reason: "UnknownAnnotation", message: unknownAnnotations, dueMs: nowMs }];
  if (!plan.isPending || notices.some(({ reason }) => reason === "WaitingForLease")) return otherReminders;
  const written = plan.effects.find((effect) => effect.type === "write-service")?.condition;
  const existing = findCondition(withoutPriorNote(service.conditions), ASSIGNED_CONDITION);
  const reason = written?.reason ?? existing?.reason ?? "Assigned";
  if (reason === "Assigned") return otherReminders;
  const warned = plan.effects.find((effect) => effect.type === "warn" && effect.reason === reason);
  if (warned?.type === "warn")
    return [{ ...truncateNotice(warned), dueMs: nowMs + REMINDER_INTERVAL_MS }, ...otherReminders];
  // The plan sends no event for the problem. A previous leader's event may be about to expire, so the reminder is due
  // now.
  return existing === undefined ? otherReminders : [{ ...truncateNotice(existing), dueMs: nowMs }, ...otherReminders];
}

/**
 * The reminders about why an address is not announced, or which other host uses it. `wallMs` is `nowMs` as Unix time.
 */
export function vipReminders(vip: Pick<VirtualIP, "conditions">, nowMs: number, wallMs: number): readonly Reminder[] {
  return vip.conditions.filter(isProblemCondition).map((condition) => {
    const sinceMs = Date.parse(condition.lastTransitionTime);
    const ageMs = Number.isNaN(sinceMs) ? 0 : Math.max(0, wallMs - sinceMs);
    const remainingMs =
      (TRANSIENT_REASONS.has(condition.reason) ? TRANSIENT_GRACE_MS : SPEAKER_EVENT_REPEAT_MS) - ageMs;
    return { ...truncateNotice(condition), dueMs: nowMs + Math.max(0, remainingMs) };
  });
}

/**
 * The reminders about assigned addresses, by VirtualIP name. They depend on many objects, so the controller recomputes
 * them periodically instead of on each change.
 */
export function addressReminders(context: PlanContext, nowMs: number): ReadonlyMap<string, readonly Reminder[]> {
  const splits = findSplitKeys(context);
  const reminders = new Map<string, readonly Reminder[]>();
  for (const [name, vip] of context.allocations.vips) {
    const split = splits.get(name);
    const notShared = split?.hasNotSharedEvent === false ? { reason: "NotShared", message: split.message } : undefined;
    const warnings = [addressWarning(vip, context), notShared].filter((warning) => warning !== undefined);
    if (warnings.length > 0)
      reminders.set(
        name,
        warnings.map((warning) => ({ ...truncateNotice(warning), dueMs: nowMs })),
      );
  }
  return reminders;
}

/**
 * The reminder that every address gets while no speaker is running. It replaces those from the VirtualIP's
 * conditions, which may be out of date.
 */
export function noSpeakerReminder({ address }: VirtualIP, namespace: string, nowMs: number): Reminder {
  const message = `${address} might not be announced: no speaker is running, or none can reach the API server. Check: kubectl -n ${namespace} describe daemonset,pods`;
  return { reason: "NoSpeaker", message, dueMs: nowMs };
}

function truncateNotice({ reason, message }: Notice): Notice {
  // Truncate as for an event, so that messages that differ only after the limit count as the same.
  return { reason, message: truncateToBytes(message, NOTE_MAX_BYTES) };
}
