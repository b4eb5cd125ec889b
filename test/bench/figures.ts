import type { Berth } from "../e2e/berth.ts";

export interface Measurement {
  readonly samples: readonly number[];
  /** Additional values from the same runs, such as `lost` or `anon`. */
  readonly also?: Readonly<Record<string, number>>;
}

export interface Figure<Fixture = Berth> {
  readonly name: string;
  readonly unit: string;
  measure(fixture: Fixture): Promise<Measurement>;
}

/** Returns the figures that `ONLY=` selects: the one with exactly that name, or else all with that prefix. */
export function namesFor(only: string, names: readonly string[]): readonly string[] {
  return names.includes(only) ? [only] : names.filter((name) => name.startsWith(only));
}

/** The smallest sample that at least `share` of all samples do not exceed (nearest rank). NaN without samples. */
export function percentile(samples: readonly number[], share: number): number {
  const sorted = [...samples].sort((left, right) => left - right);
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? Number.NaN;
}

/** Returns the nearest-rank median, like `percentile`, or NaN without items. */
export function medianOf<T>(items: readonly T[], of: (item: T) => number): number {
  return percentile(items.map(of), 0.5);
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/** Rounds to one decimal place. */
export function tenths(value: number): number {
  return Math.round(value * 10) / 10;
}

/** Formats the output line of one figure. `value` is the median. */
export function formatFigure({
  name,
  unit,
  samples,
  also,
}: Measurement & { readonly name: string; readonly unit: string }): string {
  const p50 = tenths(percentile(samples, 0.5));
  const p99 = tenths(percentile(samples, 0.99));
  return JSON.stringify({
    name,
    unit,
    n: samples.length,
    value: p50,
    p50,
    p99,
    max: tenths(Math.max(...samples)),
    ...also,
  });
}

/** Measures the figures one after another, and prints a line for each. */
export async function printFigures<Fixture>(figures: readonly Figure<Fixture>[], fixture: Fixture): Promise<void> {
  for (const { name, unit, measure } of figures) {
    console.error(`bench: ${name}`);
    console.log(formatFigure({ name, unit, ...(await measure(fixture)) }));
  }
}

/** Returns how often to measure a figure: BERTH_BENCH_RUNS, or else the figure's default. */
export function runs(usual: number): number {
  const requested = process.env["BERTH_BENCH_RUNS"];
  if (requested === undefined) return usual;
  if (!/^[1-9]\d{0,3}$/.test(requested))
    throw new Error(`invalid BERTH_BENCH_RUNS "${requested}". Expected a number from 1 to 9999`);
  return Number(requested);
}
