import { planFaults } from "../faults.ts";
import { allViolations } from "../fixtures.ts";
import { checkAvoidedNodes } from "../invariants/avoided-nodes.ts";
import { Cluster, type ClusterOptions } from "../world/cluster.ts";

/**
 * The phases of a run. After the faults end, there must be time for a Lease to expire and for candidates to wait their
 * turn.
 */
const SETTLE_MS = 5_000;
const CHAOS_MS = 40_000;
const FAULT_MS_MAX = 72_000;
const AFTER_MS = 2_000;
const CONVERGE_MS = 40_000;
const STEP_MS = 5_000;

export interface RunReport {
  readonly seed: number;
  /** Empty if the run passed. */
  readonly violations: readonly string[];
  readonly planned: readonly string[];
  readonly events: number;
  readonly moves: number;
  /** The transcript hash if `recordsTranscript` is set, otherwise empty. */
  readonly digest: string;
  /** The longest overlaps and recovery times in milliseconds, by bound name. */
  readonly longest: ReadonlyMap<string, number>;
}

export type RunOptions = ClusterOptions & {
  readonly seed: number;
  readonly faults: number;
  /** The number of nodes switched off permanently before the first fault. Default 0. */
  readonly retiredNodes?: number;
};

/**
 * One run from one seed: starts a cluster, injects random faults, clears them, and checks that the cluster converges.
 */
export function randomRun(options: RunOptions): RunReport {
  const cluster = new Cluster({ drift: 0.02, ...options });
  let events = cluster.run(SETTLE_MS);
  const addresses = cluster.api.vips.size;
  for (const node of cluster.names.slice(cluster.names.length - (options.retiredNodes ?? 0))) cluster.retire(node);
  const planned = planFaults(cluster, CHAOS_MS, options.faults);
  // Run until shortly after the last fault ends. Runs with an even seed are healed while faults are still active.
  const healsMs = options.seed % 2 === 0 && planned.canBeHealed ? CHAOS_MS : planned.endsMs;
  events += cluster.run(Math.min(healsMs, CHAOS_MS + FAULT_MS_MAX) + AFTER_MS);
  cluster.heal();
  events += converge(cluster);
  const violations = [...allViolations(cluster)];
  // The invariants check only the VirtualIPs that exist, so a run that has lost them would always pass.
  if (cluster.api.vips.size < addresses)
    violations.push(`${cluster.api.vips.size} of ${addresses} VirtualIPs are left`);
  // A healthy cluster moves nothing. In particular, a node that returned does not reclaim its addresses.
  const moves = cluster.moves.length;
  // After an API outage, a dead node also needs two renewals to count as alive.
  events += cluster.run(1_200 * cluster.leaseSeconds);
  if (cluster.moves.length !== moves) violations.push(`${cluster.moves.length - moves} moves after convergence`);
  if (options.avoidsDeadNodes) violations.push(...checkAvoidedNodes(cluster));
  const digest = cluster.transcript?.digest ?? "";
  return {
    seed: options.seed,
    violations,
    planned: planned.lines,
    events,
    moves,
    digest,
    longest: longestByBound(cluster),
  };
}

function longestByBound({ invariants }: Cluster): ReadonlyMap<string, number> {
  const { overlaps, liveness } = invariants;
  return new Map([
    ...[...overlaps.longest].map(([name, ms]) => [`overlap, ${name}`, ms] as const),
    ...[...liveness.longest].map(([name, ms]) => [`recovery, ${name}`, ms] as const),
  ]);
}

/** Formats everything needed to reproduce a failing seed. */
export function describeRun(run: RunReport): string {
  return [
    `seed ${run.seed}`,
    ...run.planned.map((line) => `  ${line}`),
    ...run.violations.map((line) => `  ! ${line}`),
  ].join("\n");
}

/** Runs until the cluster has converged in two consecutive checks. Returns the number of events. */
export function converge(cluster: Cluster): number {
  let events = 0;
  let good = 0;
  // CONVERGE_MS allows for one Lease of the default duration.
  const limitMs = CONVERGE_MS + (cluster.leaseSeconds - 10) * 1_000;
  for (let ran = 0; ran < limitMs && good < 2; ran += STEP_MS) {
    events += cluster.run(STEP_MS);
    good = cluster.invariants.convergenceErrors().length === 0 ? good + 1 : 0;
  }
  return events;
}
