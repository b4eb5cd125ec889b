/** Detects leaks from the readings that are taken of a program in each idle period after the warm-up. */
import { percentile, tenths } from "../figures.ts";

/** The values that must be the same in every idle period. Memory is in MiB. */
export interface Reading {
  readonly anon: number;
  readonly rss: number;
  /** Open file descriptors. */
  readonly fds: number;
  readonly threads: number;
  /** The number of objects in the program's informer caches. */
  readonly objects: number;
  /** The number of items in its work queues. */
  readonly queued: number;
  /** The number of lines in its metrics. A series that is never removed is also a leak. */
  readonly series: number;
}

/** One for each third. */
export const READINGS_MIN = 3;
/** Without a leak, memory medians differ by less than this factor. */
const STEP = 1.03;

/** The medians of the first, the second and the last third. */
function medians(values: readonly number[]): readonly [number, number, number] {
  const count = Math.floor(values.length / 3);
  const median = (some: readonly number[]): number => percentile(some, 0.5);
  return [median(values.slice(0, count)), median(values.slice(count, -count)), median(values.slice(-count))];
}

/**
 * Whether the median rises by more than 3 % from each third to the next. A single step, as when something happens for
 * the first time, is not growth.
 */
export function isGrowing(values: readonly number[]): boolean {
  const [first, second, last] = medians(values);
  return second > first * STEP && last > second * STEP;
}

interface Growth {
  /** From the median of the first third to that of the last. */
  readonly by: Reading;
  /** The names of the values that grow steadily. */
  readonly steady: readonly (keyof Reading)[];
}

/** @param readings at least READINGS_MIN readings */
export function growth(readings: readonly Reading[]): Growth {
  const names = Object.keys(readings[0] ?? {}) as readonly (keyof Reading)[];
  const values = (name: keyof Reading): readonly number[] => readings.map((reading) => reading[name]);
  const grown = names.map((name) => {
    const [first, , last] = medians(values(name));
    return [name, tenths(last - first)];
  });
  const by = Object.fromEntries(grown) as Reading;
  return { by, steady: names.filter((name) => isGrowing(values(name))) };
}
