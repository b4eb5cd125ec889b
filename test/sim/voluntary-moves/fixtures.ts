/** A converged cluster to start from, and the checks that end each test. */
import { expect } from "@jest/globals";
import { Cluster } from "../world/cluster.ts";

export const ADDRESS = "10.0.0.100";

export interface Scenario {
  readonly cluster: Cluster;
  readonly holder: string;
  readonly others: readonly string[];
}

export function settledCluster(addresses = 1): Scenario {
  const cluster = new Cluster({ seed: 11, nodes: 3, addresses });
  cluster.run(5_000);
  const holder = cluster.holder(ADDRESS) ?? "";
  cluster.invariants.resetGaps();
  return { cluster, holder, others: cluster.names.filter((name) => name !== holder) };
}

export function expectNoViolations(cluster: Cluster): void {
  expect(cluster.invariants.violations).toEqual([]);
  expect(cluster.invariants.convergenceErrors()).toEqual([]);
}

export function moveReasons(cluster: Cluster, since: number): readonly string[] {
  return cluster.moves.slice(since).map((move) => move.reason);
}
