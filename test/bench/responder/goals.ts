/** The responder's performance goals, and pure functions that check each figure against them. */
import { type Measurement, percentile } from "../figures.ts";
import { SINGLE } from "./plan.ts";

const GENERATOR_PER_SECOND = 200_000;
const REPLIES_PER_SECOND = 150_000;
const ABOVE_KERNEL_US = 40;
/**
 * The size of the smallest heap object. One allocation per reply, plus the worker's other activity, would exceed it.
 */
const HEAP_BYTES = 16;

export const KERNEL_SINGLE = "responder/kernel/1";
const THROUGHPUT_FIGURES: readonly string[] = ["responder/arp/64", "responder/nd/64"];
const LATENCY_FIGURES: readonly string[] = ["responder/arp/1", "responder/nd/1"];

/** Returns `names` plus the baselines that they need: the generator's maximum rate and the kernel's latency. */
export function withBaselines(names: ReadonlySet<string>): ReadonlySet<string> {
  const hasLatencyFigure = LATENCY_FIGURES.some((name) => names.has(name));
  return new Set([SINGLE.generator, ...names, ...(hasLatencyFigure ? [KERNEL_SINGLE] : [])]);
}

/** Describes the goals that a figure missed. Returns undefined if it has no goals. */
export function missedGoals(
  name: string,
  { samples, also = {} }: Measurement,
  kernelP50Us = Number.NaN,
): readonly string[] | undefined {
  const median = percentile(samples, 0.5);
  const atLeast = (least: number): readonly string[] =>
    median >= least ? [] : [`${median}/s, expected at least ${least}`];
  const atMost = (value: number, most: number, unit: string): readonly string[] =>
    value <= most ? [] : [`${value} ${unit}, expected at most ${most}`];
  if (name === SINGLE.generator) return atLeast(GENERATOR_PER_SECOND);
  if (THROUGHPUT_FIGURES.includes(name)) return atLeast(REPLIES_PER_SECOND);
  if (LATENCY_FIGURES.includes(name)) return atMost(also["p50Us"] ?? Number.NaN, kernelP50Us + ABOVE_KERNEL_US, "us");
  if (name !== SINGLE.heap) return undefined;
  return [median, also["nd"] ?? Number.NaN].flatMap((bytes) => atMost(bytes, HEAP_BYTES, "bytes"));
}
