/** A converged cluster for scenarios to start from, and the checks that end them. */
import { Cluster, type ClusterOptions } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

export const ADDRESS = "10.0.0.100";
/** Longer than any scenario. */
export const FOR_LONG_MS = 1_000_000;

export interface Scenario {
  readonly cluster: Cluster;
  /** The holder of ADDRESS. */
  readonly holder: string;
  readonly others: readonly string[];
}

export function settledCluster(options: Partial<ClusterOptions> = {}): Scenario {
  const cluster = new Cluster({ seed: 7, nodes: 3, addresses: 1, drift: 0.02, ...options });
  cluster.run(12_000);
  const holder = cluster.holder(ADDRESS) ?? "";
  cluster.resetOutages();
  cluster.moves.length = 0;
  return { cluster, holder, others: cluster.names.filter((name) => name !== holder) };
}

/** Three nodes and no clients. The first node holds every address, and the others are eligible. */
export function clusterWithOneHolder(options: Omit<ClusterOptions, "nodes">): Cluster {
  const cluster = new Cluster({ ...options, nodes: 3, hosts: false });
  for (const node of ["n2", "n3"]) cluster.api.putNode(node, nodeObject({ outOfService: true }));
  cluster.run(10_000);
  for (const node of ["n2", "n3"]) cluster.api.putNode(node, nodeObject());
  cluster.run(1_000);
  cluster.resetOutages();
  cluster.moves.length = 0;
  return cluster;
}

/** Returns the invariant violations so far, plus any address that is not announced by exactly its holder. */
export function allViolations(cluster: Cluster): readonly string[] {
  return [...cluster.invariants.violations, ...cluster.invariants.convergenceErrors()];
}

/** The distinct nodes that the clients' caches point to. */
export function cachedNodes(cluster: Cluster, address = ADDRESS): readonly string[] {
  return [...new Set(cluster.hosts.map((host) => host.nodeOf(address) ?? ""))].sort();
}
