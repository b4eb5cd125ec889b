/**
 * A source of random numbers in [0, 1). Pure code receives it as a parameter, so that tests can reproduce a run from a
 * seed.
 */
export type Random = () => number;

export const systemRandom: Random = () => Math.random();

/**
 * A small seeded generator (mulberry32) as a pure function, for state machines. Returns a value in [0, 1) and the next
 * generator state.
 */
export function drawRandom(state: number): { readonly value: number; readonly next: number } {
  const next = (state + 0x6d2b79f5) >>> 0;
  let mixed = Math.imul(next ^ (next >>> 15), next | 1);
  mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
  return { value: ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32, next };
}

/** Returns an initial state for drawRandom. */
export function randomSeed(random: Random): number {
  return Math.floor(random() * 2 ** 32) >>> 0;
}
