/** Measures the client outage caused by each fault of the holder, one fault at a time, over many seeds. */
import { type Fault, injectFault } from "../faults.ts";
import { settledCluster } from "../fixtures.ts";

export interface Percentiles {
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

export interface Outages {
  readonly fault: Fault;
  /** For a client with a cached entry: the longest time without a response, in simulated milliseconds. */
  readonly client: Percentiles;
  /** For a client without a cached entry: the longest time that an address was not announced. */
  readonly newClient: Percentiles;
  /** The number of seeds in which an address moved. */
  readonly moved: number;
}

/** Longer than a default Lease, but too short for the Node to turn NotReady. */
const FAULT_MS = 15_000;
const AFTER_MS = 15_000;

export function measureOutages(fault: Fault, firstSeed: number, seeds: number, leaseSeconds = 10): Outages {
  const client: number[] = [];
  const newClient: number[] = [];
  let moved = 0;
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    const { cluster, holder } = settledCluster({ seed, leaseSeconds, addresses: 2, addresses6: 1 });
    injectFault(cluster, fault, holder, FAULT_MS);
    cluster.run(FAULT_MS + AFTER_MS);
    client.push(cluster.longestOutageMs);
    newClient.push(cluster.invariants.longestGapMs);
    if (cluster.moves.length > 0) moved += 1;
  }
  return { fault, client: percentiles(client), newClient: percentiles(newClient), moved };
}

export function percentiles(values: readonly number[]): Percentiles {
  const sorted = [...values].sort((left, right) => left - right);
  // Nearest-rank percentile.
  const at = (part: number): number => Math.round(sorted[Math.max(0, Math.ceil(part * sorted.length) - 1)] ?? 0);
  return { p50: at(0.5), p99: at(0.99), max: at(1) };
}

/** Formats one row of the outage table. */
export function formatOutageRow({ fault, client, newClient, moved }: Outages): string {
  const columns = [client, newClient].flatMap(({ p50, p99, max }) =>
    [p50, p99, max].map((ms) => String(ms).padStart(7)),
  );
  return `${fault.padEnd(18)}${columns.join("")}${String(moved).padStart(7)}`;
}

export const OUTAGE_TABLE_HEADER = [
  "Outage in simulated ms for a 15 s fault of the holder: client with a cached entry (left), new client (right)",
  `${"".padEnd(18)}${["p50", "p99", "max", "p50", "p99", "max", "moved"].map((name) => name.padStart(7)).join("")}`,
].join("\n");
