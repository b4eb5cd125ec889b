/**
 * The cache as this process may believe it: what it has just written itself counts until the watch delivers it, else
 * every write would be followed by a decision from before it.
 */
import { compareResourceVersions } from "../../lib/kube/resource-version.ts";

export interface Versioned {
  readonly meta: { readonly resourceVersion: string };
}

interface Assumption<T> {
  /** undefined: the object is gone. */
  readonly object: T | undefined;
  /** resourceVersion of the cached object at the time, undefined if there was none: another one in the cache is newer, unless it says that it is older. */
  readonly basedOn: string | undefined;
  readonly sinceMs: number;
}

/** An object that was made and removed while no watch ran never shows in the cache: then the assumption ends by age. */
export const ASSUMPTION_TTL_MS = 30_000;

export interface AssumeCache<T extends Versioned> {
  get(key: string): T | undefined;
  /** The cache has just brought what was assumed, and nothing else: no reason to look again. Else two of three passes for a new Service are in vain. */
  isConfirmed(key: string): boolean;
  /** Takes the outcome of an own write or read for true. */
  assume(key: string, object: T | undefined, now: number): void;
  /** Ends what is too old; the keys whose object may have changed by that. */
  expire(now: number): readonly string[];
  clear(): void;
}

function isOlder(cached: Versioned | undefined, written: Versioned | undefined): boolean {
  if (cached === undefined || written === undefined) return false;
  return compareResourceVersions(cached.meta.resourceVersion, written.meta.resourceVersion) === "lower";
}

/** BOUNDED: an assumption lives 30 s at the most, and there is one per object written. */
export function createAssumeCache<T extends Versioned>(cached: (key: string) => T | undefined): AssumeCache<T> {
  const assumed = new Map<string, Assumption<T>>();
  return {
    get(key) {
      const assumption = assumed.get(key);
      const object = cached(key);
      if (assumption === undefined) return object;
      if (assumption.basedOn === object?.meta.resourceVersion) return assumption.object;
      if (isOlder(object, assumption.object)) {
        // The watch brings what somebody wrote before this process did.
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
    assume(key, object, now) {
      // The watch was faster than the answer.
      if (object !== undefined && cached(key)?.meta.resourceVersion === object.meta.resourceVersion)
        assumed.delete(key);
      else assumed.set(key, { object, basedOn: cached(key)?.meta.resourceVersion, sinceMs: now });
    },
    expire(now) {
      const expired = [...assumed]
        .filter(([, assumption]) => now - assumption.sinceMs >= ASSUMPTION_TTL_MS)
        .map(([key]) => key);
      for (const key of expired) assumed.delete(key);
      return expired;
    },
    clear: () => assumed.clear(),
  };
}
