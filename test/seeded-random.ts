import { drawRandom, type Random } from "../lib/runtime/random.ts";

/** The same seed gives the same sequence on every machine. */
export function seededRandom(seed: number): Random {
  let state = seed >>> 0;
  return () => {
    const drawn = drawRandom(state);
    state = drawn.next;
    return drawn.value;
  };
}
