/**
 * Divides the end-to-end tests that are too slow for every commit into slices. CI runs a different slice for each
 * commit.
 */

/** A whole CI run must fit in 45 minutes, even on a machine that takes twice the usual time. */
export const MAX_SLICE_SECONDS = 600;

/**
 * Returns the fewest slices of about equal length that each fit in `maxSeconds`. Tests are added longest first, each to
 * the slice that is shortest so far.
 * @param durations The usual duration of each test in seconds, by test name.
 */
export function splitIntoSlices(
  durations: Readonly<Record<string, number>>,
  maxSeconds: number,
): readonly (readonly string[])[] {
  const longestFirst = Object.entries(durations).sort(([, left], [, right]) => right - left);
  const total = longestFirst.reduce((sum, [, seconds]) => sum + seconds, 0);
  for (let count = Math.max(1, Math.ceil(total / maxSeconds)); ; count += 1) {
    const slices = Array.from({ length: count }, () => ({ names: [] as string[], seconds: 0 }));
    for (const [name, seconds] of longestFirst) {
      const shortest = slices.reduce((best, slice) => (slice.seconds < best.seconds ? slice : best));
      shortest.names.push(name);
      shortest.seconds += seconds;
    }
    if (count >= longestFirst.length || slices.every((slice) => slice.seconds <= maxSeconds))
      return slices.map(({ names }) => names.sort()).filter((names) => names.length > 0);
  }
}

export interface Slice {
  readonly names: readonly string[];
  readonly description: string;
}

/** Selects a slice by number, so that consecutive numbers cycle through all slices. */
export function selectSlice(durations: Readonly<Record<string, number>>, number: number): Slice {
  const slices = splitIntoSlices(durations, MAX_SLICE_SECONDS);
  const index = number % slices.length;
  const names = slices[index] ?? [];
  return { names, description: `slice ${index} of 0 to ${slices.length - 1} (${names.join(", ")})` };
}
