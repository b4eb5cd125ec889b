/** Parses and evaluates the output of `ip -oneline -tshort monitor route`, GoBGP's monitor and OpenBGPD's log. */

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

const timeOf = (line: string) => Math.floor(Number.parseFloat(line) * 1_000);

interface GobgpPath {
  readonly nlri: { readonly prefix: string };
  readonly attrs?: readonly { readonly nexthop?: string }[] | null;
  readonly withdrawal?: boolean;
}

/**
 * Parses a line of `gobgp --json monitor global rib`, after a time in seconds. GoBGP reports each new best path, and a
 * withdrawal only if no path is left.
 */
export function parseGobgpChanges(line: string): readonly RouteChange[] {
  return (JSON.parse(line.slice(line.indexOf(" "))) as readonly GobgpPath[]).map(({ nlri, attrs, withdrawal }) => ({
    timeMs: timeOf(line),
    address: nlri.prefix.replace(/\/32$/, ""),
    nextHops: withdrawal ? [] : (attrs ?? []).flatMap(({ nexthop }) => nexthop ?? []),
  }));
}

/**
 * Returns a parser for consecutive lines of OpenBGPD's log, each after a time in seconds. It reads only IPv4 host
 * routes.
 */
export function createOpenbgpdParser(): (line: string) => RouteChange | undefined {
  const hopsByAddress = new Map<string, Map<string, string>>();
  return (line) => {
    const [, neighbour = "", address, nextHop] =
      /Loc-RIB: neighbor (\S+) AS\d+: (?:update|withdraw|flush) ([\d.]+)\/32(?: via (\S+))?/.exec(line) ?? [];
    if (address === undefined) return undefined;
    const hops = hopsByAddress.get(address) ?? new Map<string, string>();
    hopsByAddress.set(address, hops);
    if (nextHop === undefined) hops.delete(neighbour);
    else hops.set(neighbour, nextHop);
    return { timeMs: timeOf(line), address, nextHops: [...hops.values()] };
  };
}

/**
 * How long an IPv4 address had no route in total, or Infinity if it still has none. It must have had one before the
 * first change. Every gap counts as at least 1 ms.
 */
export function timeWithoutRouteMs(changes: readonly RouteChange[], address: string): number {
  let totalMs = 0;
  let since: number | undefined;
  for (const { timeMs, nextHops } of changes.filter((change) => change.address === address)) {
    if (nextHops.length === 0) since ??= timeMs;
    else if (since !== undefined) {
      totalMs += Math.max(1, timeMs - since);
      since = undefined;
    }
  }
  return since === undefined ? totalMs : Number.POSITIVE_INFINITY;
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
