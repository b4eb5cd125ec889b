/** The lab stories that `make test` leaves out, parted into slices; CI runs one of them beside it, another one after each commit. Pure. */

/** CI has 45 minutes for all, also where a machine takes twice the usual time. */
export const MAX_SLICE_SECONDS = 600;

/**
 * As few slices as keep to `secondsMax`, about equally long: the longest story first, each into the slice that has least. A story
 * that is longer by itself has a slice of its own.
 * @param durations usual seconds by name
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

/** The slice that a number chooses, so that numbers that follow each other go through all of them. */
export function selectSlice(durations: Readonly<Record<string, number>>, number: number): Slice {
  const slices = splitIntoSlices(durations, MAX_SLICE_SECONDS);
  const index = number % slices.length;
  const names = slices[index] ?? [];
  return { names, description: `slice ${index} of 0 to ${slices.length - 1} (${names.join(", ")})` };
}
