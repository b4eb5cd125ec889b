import { addToIndex, type NameIndex, removeFromIndex } from "../../lib/collections/name-index.ts";

/**
 * Serialises the Service reconciles that write to the same VirtualIP. The API server accepts only one of several writes
 * based on the same version, so with hundreds of Services on one address most writes would otherwise be wasted. Mutated
 * in place and uses no clock.
 */
export class VipLocks {
  /**
   * The Service (`namespace/name`) that is writing to each VirtualIP, by VirtualIP name. Bounded by the number of
   * concurrent reconciles.
   */
  readonly #lockOwners = new Map<string, string>();
  /** The Services that wait for each VirtualIP, by VirtualIP name. Bounded by the number of Services. */
  readonly #waiting: NameIndex = new Map();
  /**
   * When a VirtualIP is unlocked, `release` wakes the first Service that waits for it. This maps each woken Service to
   * those VirtualIPs. If the Service's reconcile does not lock them after all, the next waiting Service must still be
   * woken. Bounded by the number of Services.
   */
  readonly #woken: NameIndex = new Map();

  clear(): void {
    this.#lockOwners.clear();
    this.#waiting.clear();
    this.#woken.clear();
  }

  /**
   * Locks all the named VirtualIPs for the Service `key`. If one is already locked, locks none and returns false. The
   * Service then waits until a later call of `release` names it as the next to reconcile.
   */
  tryAcquire(key: string, names: readonly string[]): boolean {
    const busy = names.find((name) => this.#lockOwners.has(name));
    if (busy !== undefined) addToIndex(this.#waiting, busy, key);
    else for (const name of names) this.#lockOwners.set(name, key);
    return busy === undefined;
  }

  /** Call it after every reconcile of a Service. Returns the Services to reconcile next, at most one per VirtualIP. */
  release(key: string): readonly string[] {
    const names = new Set(this.#woken.get(key));
    this.#woken.delete(key);
    for (const [name, owner] of this.#lockOwners) {
      if (owner !== key) continue;
      this.#lockOwners.delete(name);
      names.add(name);
    }
    return [...names].flatMap((name) => {
      const [next] = this.#waiting.get(name) ?? [];
      if (next === undefined || this.#lockOwners.has(name)) return [];
      removeFromIndex(this.#waiting, name, next);
      addToIndex(this.#woken, next, name);
      return [next];
    });
  }
}
