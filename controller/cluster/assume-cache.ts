/**
 * An overlay on a watch cache that shows this process's own writes until the watch delivers them. Without it, every
 * write would be followed by a decision based on the state before that write.
 */
import { compareResourceVersions } from "../../lib/kube/resource-version.ts";

interface Versioned {
  readonly meta: { readonly uid: string; readonly resourceVersion: string };
}

/** The state of an object as the API server returned it to this process, before the watch has delivered that state. */
interface Assumption<T> {
  /** undefined: the object is gone. */
  readonly object: T | undefined;
  /**
   * The resourceVersion of the cached object when the assumption was made, or undefined if there was no object. The
   * assumption is dropped when the watch delivers a different version, unless that version is older than our write.
   */
  readonly basedOn: string | undefined;
  readonly sinceMs: number;
}

/**
 * An assumption normally ends when the cached object changes. No change follows if the object was created and deleted
 * while the watch was disconnected. So assumptions also expire.
 */
export const ASSUMPTION_TTL_MS = 30_000;

export interface AssumeCache<T extends Versioned> {
  get(key: string): T | undefined;
  /**
   * Whether the cache now holds exactly the assumed version. The watch event then only echoes our own write and needs
   * no reconcile. Without this check, a new Service would be reconciled three times instead of once.
   */
  isConfirmed(key: string): boolean;
  /** Call it for each cached object at the start, and whenever the watch changes one, so that deletions are noticed. */
  track(key: string, now: number): void;
  /** Assumes that the result of our own write or read is the current state, unless the object was deleted since. */
  assume(key: string, object: T | undefined, now: number): void;
  /** Drops expired assumptions and returns their keys, since those objects may now look different. */
  expire(now: number): readonly string[];
  clear(): void;
}

function isOlder(left: Versioned | undefined, right: Versioned | undefined): boolean {
  if (left === undefined || right === undefined) return false;
  return compareResourceVersions(left.meta.resourceVersion, right.meta.resourceVersion) === "lower";
}

/** Bounded: there is one UID per cached object. An assumption, or the record of a deletion, lasts at most 30 s. */
export function createAssumeCache<T extends Versioned>(cached: (key: string) => T | undefined): AssumeCache<T> {
  const assumed = new Map<string, Assumption<T>>();
  const uids = new Map<string, string>();
  /** By UID, when the watch delivered the object's deletion. */
  const deletedMs = new Map<string, number>();
  return {
    get(key) {
      const assumption = assumed.get(key);
      const object = cached(key);
      if (assumption === undefined) return object;
      if (assumption.basedOn === object?.meta.resourceVersion) return assumption.object;
      if (isOlder(object, assumption.object)) {
        // The watch delivered a write that happened before ours.
        assumed.set(key, { ...assumption, basedOn: object?.meta.resourceVersion });
        return assumption.object;
      }
      assumed.delete(key);
      return object;
    },
    isConfirmed(key) {
      const written = assumed.get(key)?.object;
      return written !== undefined && written.meta.resourceVersion === cached(key)?.meta.resourceVersion;
    },
    track(key, now) {
      const [before, uid] = [uids.get(key), cached(key)?.meta.uid];
      if (before !== undefined && before !== uid) deletedMs.set(before, now);
      if (uid === undefined) {
        uids.delete(key);
        return;
      }
      uids.set(key, uid);
      // Restoring etcd can bring an object back.
      deletedMs.delete(uid);
    },
    assume(key, object, now) {
      if (object !== undefined && deletedMs.has(object.meta.uid)) return;
      const current = cached(key);
      const isSame = object !== undefined && object.meta.resourceVersion === current?.meta.resourceVersion;
      // The watch delivered this version, and possibly later ones, before the response to our request arrived.
      if (isSame || isOlder(object, current)) assumed.delete(key);
      else assumed.set(key, { object, basedOn: current?.meta.resourceVersion, sinceMs: now });
    },
    expire(now) {
      const expired = [...assumed]
        .filter(([, assumption]) => now - assumption.sinceMs >= ASSUMPTION_TTL_MS)
        .map(([key]) => key);
      for (const key of expired) assumed.delete(key);
      for (const [uid, sinceMs] of deletedMs) if (now - sinceMs >= ASSUMPTION_TTL_MS) deletedMs.delete(uid);
      return expired;
    },
    clear() {
      for (const map of [assumed, uids, deletedMs]) map.clear();
    },
  };
}
