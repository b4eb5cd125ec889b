/**
 * Schedules repeat events for problems that outlast an event's one-hour lifetime, so that `kubectl describe` always
 * shows the reason. If many addresses have problems at once, the rate limit can delay their events by up to an hour.
 * Mutated in place and uses no clock: the same calls give the same results.
 */

export interface Reminder {
  readonly reason: string;
  readonly message: string;
  /** When to emit the next event, in monotonic milliseconds. Ignored if the same reminder is already scheduled. */
  readonly dueMs: number;
}

/**
 * What a group of reminders is about: a Service's request, or the allocation or announcement of an address. The group's
 * name is then the Service's `namespace/name`, or the name of the VirtualIP.
 */
type ReminderTopic = "service" | "allocation" | "announcement";

interface ReminderGroup {
  readonly topic: ReminderTopic;
  readonly name: string;
  readonly reminders: readonly Reminder[];
}

interface DueReminder {
  readonly topic: ReminderTopic;
  readonly name: string;
  readonly reminder: Reminder;
}

/** Half the lifetime of an event. */
export const REMINDER_INTERVAL_MS = 1_800_000;
/** `takeDue` stops once it has collected this many reminders, so that their events stay below the event rate limit. */
const MAX_REMINDERS_PER_CALL = 40;

export class Reminders {
  /** By topic and name. Bounded by the number of Services and VirtualIPs that have something to report. */
  readonly #groups = new Map<string, ReminderGroup>();

  clear(): void {
    this.#groups.clear();
  }

  /** Replaces a group's reminders. One that was already scheduled keeps its due time. */
  set(topic: ReminderTopic, name: string, reminders: readonly Reminder[]): void {
    const key = `${topic} ${name}`;
    const before = this.#groups.get(key)?.reminders;
    const kept = reminders.map((reminder) => before?.find((existing) => isSameWarning(existing, reminder)) ?? reminder);
    if (kept.length === 0) this.#groups.delete(key);
    else this.#groups.set(key, { topic, name, reminders: kept });
  }

  /** Like `set` for all groups of a topic at once. Those that are missing from `byName` lose their reminders. */
  replaceAll(topic: ReminderTopic, byName: ReadonlyMap<string, readonly Reminder[]>): void {
    for (const [key, group] of this.#groups)
      if (group.topic === topic && !byName.has(group.name)) this.#groups.delete(key);
    for (const [name, reminders] of byName) this.set(topic, name, reminders);
  }

  /** Returns the reminders that are due and schedules them again after REMINDER_INTERVAL_MS. */
  takeDue(nowMs: number): readonly DueReminder[] {
    const found: DueReminder[] = [];
    for (const [key, { topic, name, reminders }] of this.#groups) {
      const overdue = reminders.filter((reminder) => reminder.dueMs <= nowMs);
      if (overdue.length === 0) continue;
      found.push(...overdue.map((reminder) => ({ topic, name, reminder })));
      const next = reminders.map((reminder) =>
        overdue.includes(reminder) ? { ...reminder, dueMs: nowMs + REMINDER_INTERVAL_MS } : reminder,
      );
      this.#groups.set(key, { topic, name, reminders: next });
      if (found.length >= MAX_REMINDERS_PER_CALL) break;
    }
    return found;
  }
}

function isSameWarning(left: Reminder, right: Reminder): boolean {
  return left.reason === right.reason && left.message === right.message;
}
