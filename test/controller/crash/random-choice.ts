/** Random choices for simulations. All randomness comes from the seed. */
import type { Random } from "../../../lib/runtime/random.ts";

interface RandomSource {
  readonly random: Random;
}

export function randomBelow({ random }: RandomSource, limit: number): number {
  return Math.floor(random() * limit);
}

export function pick<T>(source: RandomSource, all: readonly T[]): T | undefined {
  return all[randomBelow(source, all.length)];
}
