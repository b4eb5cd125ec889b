/**
 * What is wrong with a Service for longer than an event lives (an hour): it is told again in time, so that `kubectl describe`
 * has the reason whenever somebody asks. It is changed in place and knows no clock: same calls, same answers.
 */

export interface Fact {
  readonly reason: string;
  readonly message: string;
  /** When it is to be told (next), unless it stood here before: milliseconds of the monotonic clock. */
  readonly dueMs: number;
}

/** Half the life of an event. */
export const REMIND_MS = 1_800_000;
/** In one sweep: all sweeps together stay below what the limit of events lets through. */
const AT_ONCE_MAX = 40;

export class Reminders {
  /** By the key of the object. BOUNDED by the Services and VirtualIPs with something to tell. */
  readonly #standing = new Map<string, readonly Fact[]>();

  clear(): void {
    this.#standing.clear();
  }

  /** What is true of the object from now on; what was true before keeps its time. */
  note(key: string, facts: readonly Fact[]): void {
    const before = this.#standing.get(key);
    if (facts.length === 0) {
      if (before !== undefined) this.#standing.delete(key);
      return;
    }
    const kept = facts.map((fact) => before?.find((one) => saysSame(one, fact)) ?? fact);
    this.#standing.set(key, kept);
  }

  /** Like `note` for all keys with this prefix at once: those that `byName` lacks have nothing to report. */
  noteAll(prefix: string, byName: ReadonlyMap<string, readonly Fact[]>): void {
    for (const key of this.#standing.keys()) {
      if (key.startsWith(prefix) && !byName.has(key.slice(prefix.length))) this.#standing.delete(key);
    }
    for (const [name, facts] of byName) this.note(`${prefix}${name}`, facts);
  }

  /** What is to be told now; it comes again after REMIND_MS. */
  due(nowMs: number): readonly { readonly key: string; readonly fact: Fact }[] {
    const found: { key: string; fact: Fact }[] = [];
    for (const [key, facts] of this.#standing) {
      const late = facts.filter((fact) => fact.dueMs <= nowMs);
      if (late.length === 0) continue;
      found.push(...late.map((fact) => ({ key, fact })));
      const next = facts.map((fact) => (late.includes(fact) ? { ...fact, dueMs: nowMs + REMIND_MS } : fact));
      this.#standing.set(key, next);
      if (found.length >= AT_ONCE_MAX) break;
    }
    return found;
  }
}

function saysSame(left: Fact, right: Fact): boolean {
  return left.reason === right.reason && left.message === right.message;
}
