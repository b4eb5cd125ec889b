/** Parses and evaluates the output of `ip -oneline -tshort monitor route`. */

export interface RouteChange {
  /** Since the Unix epoch. */
  readonly timeMs: number;
  /** A host route has no prefix length. */
  readonly address: string;
  /** Empty if the route was deleted. */
  readonly nextHops: readonly string[];
}

/** Returns undefined for a line that is not about a route with a gateway. */
export function parseRouteChange(line: string): RouteChange | undefined {
  const [, time = "", deleted, address] = /^\[(\S+)\] (Deleted )?([\da-f]*[.:]\S+) .*\b(?:via|nhid) /.exec(line) ?? [];
  if (address === undefined) return undefined;
  const nextHops = deleted === undefined ? (line.match(/(?<=\bvia (?:inet6 )?)[\da-f]*[.:]\S+/g) ?? []) : [];
  return { timeMs: Date.parse(time), address, nextHops };
}

/**
 * The longest time for which a route lacked one of its next hops, or Infinity if one is still missing. The routes must
 * have had all of them before the first change.
 */
export function longestMissingMs(changes: readonly RouteChange[], nextHopsOf: (address: string) => string[]): number {
  const missingSince = new Map<string, number>();
  let longestMs = 0;
  for (const { timeMs, address, nextHops } of changes)
    for (const hop of nextHopsOf(address)) {
      const key = `${address} ${hop}`;
      const since = missingSince.get(key) ?? timeMs;
      longestMs = Math.max(longestMs, timeMs - since);
      if (nextHops.includes(hop)) missingSince.delete(key);
      else missingSince.set(key, since);
    }
  return missingSince.size > 0 ? Number.POSITIVE_INFINITY : longestMs;
}
