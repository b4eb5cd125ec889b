/** Random choices for simulations. All randomness comes from the seed. */
import type { Random } from "../../../lib/runtime/random.ts";

interface Drawn {
  readonly random: Random;
}

export function randomBelow({ random }: Drawn, limit: number): number {
  return Math.floor(random() * limit);
}

export function pick<T>(world: Drawn, all: readonly T[]): T | undefined {
  return all[randomBelow(world, all.length)];
}
