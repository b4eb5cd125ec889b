/**
 * Schedules repeat events for problems that outlast an event's one-hour lifetime, so that `kubectl describe` always
 * shows the reason. Mutated in place and uses no clock: the same calls give the same results.
 */

export interface Reminder {
  readonly reason: string;
  readonly message: string;
  /** When to emit the next event, in monotonic milliseconds. Ignored if the same reminder is already scheduled. */
  readonly dueMs: number;
}

/** Half the lifetime of an event. */
export const REMINDER_INTERVAL_MS = 1_800_000;
/** `takeDue` stops once it has collected this many reminders, so that their events stay below the event rate limit. */
const MAX_REMINDERS_PER_CALL = 40;

export class Reminders {
  /** Bounded by the number of Services and VirtualIPs that have something to report. */
  readonly #byKey = new Map<string, readonly Reminder[]>();

  clear(): void {
    this.#byKey.clear();
  }

  /** Replaces the object's reminders. One that was already scheduled keeps its due time. */
  set(key: string, reminders: readonly Reminder[]): void {
    const before = this.#byKey.get(key);
    if (reminders.length === 0) {
      if (before !== undefined) this.#byKey.delete(key);
      return;
    }
    const kept = reminders.map((reminder) => before?.find((existing) => isSameWarning(existing, reminder)) ?? reminder);
    this.#byKey.set(key, kept);
  }

  /** Like `set` for all keys with this prefix at once. Keys that are missing from `byName` lose their reminders. */
  replaceAll(prefix: string, byName: ReadonlyMap<string, readonly Reminder[]>): void {
    for (const key of this.#byKey.keys()) {
      if (key.startsWith(prefix) && !byName.has(key.slice(prefix.length))) this.#byKey.delete(key);
    }
    for (const [name, reminders] of byName) this.set(`${prefix}${name}`, reminders);
  }

  /** Returns the reminders that are due and schedules them again after REMINDER_INTERVAL_MS. */
  takeDue(nowMs: number): readonly { readonly key: string; readonly reminder: Reminder }[] {
    const found: { key: string; reminder: Reminder }[] = [];
    for (const [key, reminders] of this.#byKey) {
      const overdue = reminders.filter((reminder) => reminder.dueMs <= nowMs);
      if (overdue.length === 0) continue;
      found.push(...overdue.map((reminder) => ({ key, reminder })));
      const next = reminders.map((reminder) =>
        overdue.includes(reminder) ? { ...reminder, dueMs: nowMs + REMINDER_INTERVAL_MS } : reminder,
      );
      this.#byKey.set(key, next);
      if (found.length >= MAX_REMINDERS_PER_CALL) break;
    }
    return found;
  }
}

function isSameWarning(left: Reminder, right: Reminder): boolean {
  return left.reason === right.reason && left.message === right.message;
}
