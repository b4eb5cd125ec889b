/**
 * Mutation scenarios for which hosts count towards the quorum, and which nodes watch a holder, when some nodes or the
 * gateway are off.
 */
import type { WatchPlan } from "../../../../speaker/layer2/detector/types.ts";
import { nodesWatchedBy } from "../../../../speaker/layer2/node/watch-plan.ts";
import { injectFault } from "../../random/faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, settledCluster } from "../../scenarios/fixtures.ts";
import type { Cluster } from "../../world/cluster.ts";
import { addressOf } from "../../world/objects.ts";
import { describeMoves, type MutationScenario, violationUnless } from "./common.ts";

/** Long enough for a Lease to expire. */
const LONG_AGO_MS = 15_000;

function killLongAgo(cluster: Cluster, fault: "power" | "crash", nodes: readonly (string | undefined)[]): void {
  for (const node of nodes) if (node !== undefined) injectFault(cluster, fault, node, FOR_LONG_MS);
  cluster.run(LONG_AGO_MS);
  cluster.resetOutages();
  cluster.moves.length = 0;
}

/** Kills the holder and checks that failover is fast. */
function killHolder(cluster: Cluster): readonly string[] {
  injectFault(cluster, "power", cluster.holder(ADDRESS) ?? "", FOR_LONG_MS);
  cluster.run(12_000);
  const gap = cluster.invariants.longestGapMs;
  return [...allViolations(cluster), ...violationUnless(gap < 500, `unannounced for ${Math.round(gap)} ms`)];
}

function nothingMoves(cluster: Cluster, forMs: number): readonly string[] {
  cluster.run(forMs);
  return violationUnless(cluster.moves.length === 0, `moved: ${describeMoves(cluster)}`);
}

export const oneOfThreeIsOff: MutationScenario = (mutation) => {
  const { cluster, others } = settledCluster({ mutation });
  killLongAgo(cluster, "power", [others[0]]);
  return killHolder(cluster);
};

/** A partition with two live nodes on each side and two nodes off. Neither side has a majority. */
export const twoAgainstTwo: MutationScenario = (mutation) => {
  const { cluster } = settledCluster({ mutation, nodes: 6, addresses: 6, gateway: false });
  killLongAgo(cluster, "power", cluster.names.slice(4));
  for (const node of cluster.names.slice(0, 2)) cluster.network.sides.set(node, 1);
  return nothingMoves(cluster, 15_000);
};

/**
 * The same, but each side also has a node whose kernel replies although its speaker is dead. Neither side may count it.
 */
export const deadSpeakerOnEachSide: MutationScenario = (mutation) => {
  const { cluster } = settledCluster({ mutation, nodes: 6, addresses: 6, gateway: false });
  const [left, right] = [cluster.names.slice(0, 3), cluster.names.slice(3)];
  killLongAgo(cluster, "crash", [left[0], right[0]]);
  for (const node of right) cluster.network.sides.set(node, 1);
  return nothingMoves(cluster, 15_000);
};

export const gatewayIsOff: MutationScenario = (mutation) => {
  const { cluster } = settledCluster({ mutation });
  cluster.network.hasGateway = false;
  cluster.run(70_000);
  cluster.resetOutages();
  return killHolder(cluster);
};

/** A partition leaves the holder alone with the gateway and the clients. */
export const gatewayStaysWithTheHolder: MutationScenario = (mutation) => {
  const { cluster, others } = settledCluster({ mutation });
  for (const node of others) cluster.network.sides.set(node, 1);
  return nothingMoves(cluster, 15_000);
};

/** The nodes that would watch the holder in a ring of all six nodes are off. */
export const watchersAreOff: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, nodes: 6 });
  const others = cluster.names.filter((name) => name !== holder);
  const watchers = others.filter((name) =>
    nodesWatchedBy(
      name,
      cluster.names.filter((other) => other !== name),
    ).has(holder),
  );
  killLongAgo(cluster, "power", watchers);
  return killHolder(cluster);
};

/** A mutation: builds the watch ring from all nodes, including those that are off. */
export function ringOfAll(plan: WatchPlan, names: readonly string[]): WatchPlan {
  const segments = plan.segments.map((segment) => {
    const own = names.find((name) => addressOf(name) === segment.address4) ?? "";
    const others = segment.targets.map((target) => target.node).filter((node) => node !== "");
    const watched = nodesWatchedBy(own, [...new Set(others)]);
    return { ...segment, targets: segment.targets.map((target) => ({ ...target, watched: watched.has(target.node) })) };
  });
  return { segments };
}
