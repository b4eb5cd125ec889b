/**
 * Types shared by the overlap bounds and the recovery bounds: a time guaranteed in docs/architecture.md, and the
 * situation in which it applies.
 */

export interface Bound {
  readonly name: string;
  readonly ms: number;
  /** The text in docs/architecture.md that states the bound. */
  readonly docsQuote: string;
}

export interface BoundCase<Situation> extends Bound {
  readonly applies: (situation: Situation) => boolean;
}

/** How long a speaker trusts an announcement that it received from another node. */
export const TRUST_ANNOUNCEMENT_MS = 5_000;
/** The factor by which a node's clock may run slow. */
export const DRIFT = 1.03;

/** Returns the first case that applies. The last case must always apply. */
export function findCase<Situation>(
  cases: readonly BoundCase<Situation>[],
  situation: Situation,
): BoundCase<Situation> {
  return cases.find(({ applies }) => applies(situation)) as BoundCase<Situation>;
}

/** Keeps the longest time per name, in milliseconds. */
export function recordLongest(longest: Map<string, number>, name: string, ms: number): void {
  if (ms > (longest.get(name) ?? -1)) longest.set(name, ms);
}
