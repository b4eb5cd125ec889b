/**
 * Types shared by the overlap bounds and the recovery bounds: a time guaranteed in docs/election.md, and the situation
 * in which it applies.
 */

export interface Bound {
  readonly name: string;
  readonly ms: number;
  /** The text in docs/election.md that states the bound. */
  readonly says: string;
}

export interface Case<Situation> extends Bound {
  readonly holds: (situation: Situation) => boolean;
}

/** How long a speaker trusts an announcement that it received from another node. */
export const BELIEVED_MS = 5_000;
/** The factor by which a node's clock may run slow. */
export const DRIFT = 1.03;

/** Returns the first case that applies. The last case must always apply. */
export function caseOf<Situation>(cases: readonly Case<Situation>[], situation: Situation): Case<Situation> {
  return cases.find(({ holds }) => holds(situation)) as Case<Situation>;
}

/** Keeps the longest time per name, in milliseconds. */
export function noteLongest(longest: Map<string, number>, name: string, ms: number): void {
  if (ms > (longest.get(name) ?? -1)) longest.set(name, ms);
}
