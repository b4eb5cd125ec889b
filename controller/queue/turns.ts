/**
 * Passes that write to the same VirtualIP, one after the other. Of several that were planned from one version of it the API server takes one, and the
 * others would have been in vain: with hundreds of Services on an address, most of all writes. It is changed in place, but knows no clock.
 */
export class VipLocks {
  /** By the name of the VirtualIP, the Service (`namespace/name`) whose pass writes to it. BOUNDED by the workers. */
  readonly #lockOwners = new Map<string, string>();
  /** Services whose passes have to come again, by the VirtualIP that they wait for, and those that were told to. BOUNDED by the Services. */
  readonly #waiting = new Map<string, Set<string>>();
  readonly #woken = new Map<string, Set<string>>();

  clear(): void {
    this.#lockOwners.clear();
    this.#waiting.clear();
    this.#woken.clear();
  }

  /** Whether the pass of this Service may write to all of these now; if not, `end` of another one names it. */
  tryAcquire(key: string, names: readonly string[]): boolean {
    const busy = names.find((name) => this.#lockOwners.has(name));
    if (busy !== undefined) addToSet(this.#waiting, busy, key);
    else for (const name of names) this.#lockOwners.set(name, key);
    return busy === undefined;
  }

  /** The pass of this Service is over, whatever it has written: who is to come now. Of those that wait for one VirtualIP, one at a time. */
  release(key: string): readonly string[] {
    const names = new Set(this.#woken.get(key));
    this.#woken.delete(key);
    for (const [name, owner] of this.#lockOwners) {
      if (owner !== key) continue;
      this.#lockOwners.delete(name);
      names.add(name);
    }
    return [...names].flatMap((name) => {
      const waiting = this.#waiting.get(name);
      const [next] = waiting ?? [];
      if (next === undefined || this.#lockOwners.has(name)) return [];
      waiting?.delete(next);
      if (waiting?.size === 0) this.#waiting.delete(name);
      addToSet(this.#woken, next, name);
      return [next];
    });
  }
}

function addToSet(sets: Map<string, Set<string>>, key: string, value: string): void {
  sets.set(key, (sets.get(key) ?? new Set()).add(value));
}
