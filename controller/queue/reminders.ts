/**
 * What is wrong with a Service for longer than an event lives (an hour): it is told again in time, so that `kubectl describe`
 * has the reason whenever somebody asks. It is changed in place and knows no clock: same calls, same answers.
 */

export interface Reminder {
  readonly reason: string;
  readonly message: string;
  /** When it is to be told (next), unless it stood here before: milliseconds of the monotonic clock. */
  readonly dueMs: number;
}

/** Half the life of an event. */
export const REMINDER_INTERVAL_MS = 1_800_000;
/** In one sweep: all sweeps together stay below what the limit of events lets through. */
const MAX_REMINDERS_PER_SWEEP = 40;

export class Reminders {
  /** By the key of the object. BOUNDED by the Services and VirtualIPs with something to tell. */
  readonly #byKey = new Map<string, readonly Reminder[]>();

  clear(): void {
    this.#byKey.clear();
  }

  /** What is true of the object from now on; what was true before keeps its time. */
  set(key: string, reminders: readonly Reminder[]): void {
    const before = this.#byKey.get(key);
    if (reminders.length === 0) {
      if (before !== undefined) this.#byKey.delete(key);
      return;
    }
    const kept = reminders.map((reminder) => before?.find((existing) => isSameWarning(existing, reminder)) ?? reminder);
    this.#byKey.set(key, kept);
  }

  /** Like `note` for all keys with this prefix at once: those that `byName` lacks have nothing to report. */
  replaceAll(prefix: string, byName: ReadonlyMap<string, readonly Reminder[]>): void {
    for (const key of this.#byKey.keys()) {
      if (key.startsWith(prefix) && !byName.has(key.slice(prefix.length))) this.#byKey.delete(key);
    }
    for (const [name, reminders] of byName) this.set(`${prefix}${name}`, reminders);
  }

  /** What is to be told now; it comes again after REMIND_MS. */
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
      if (found.length >= MAX_REMINDERS_PER_SWEEP) break;
    }
    return found;
  }
}

function isSameWarning(left: Reminder, right: Reminder): boolean {
  return left.reason === right.reason && left.message === right.message;
}
