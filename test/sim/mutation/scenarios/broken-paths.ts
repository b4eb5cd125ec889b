/** Mutation scenarios in which the network path between two nodes is broken. */

import type { SpeakerState } from "../../../../speaker/layer2/node/state.ts";
import type { BrokenPaths } from "../../../../speaker/layer2/peers/broken-paths.ts";
import { injectFault } from "../../random/faults.ts";
import { allViolations, FOR_LONG_MS, settledCluster } from "../../scenarios/fixtures.ts";
import type { Cluster } from "../../world/cluster.ts";
import { describeMoves, type MutationScenario, violationUnless } from "./common.ts";

interface BrokenPair {
  readonly cluster: Cluster;
  /** The node that took over the other one's addresses. */
  readonly newHolder: string;
  /** The number of moves so far. */
  readonly moves: number;
}

/** Blocks frames from the holder to one other node, and runs for ten seconds. */
function breakPath(options: Parameters<typeof settledCluster>[0]): BrokenPair {
  const { cluster, holder, others } = settledCluster({ addresses: 3, seed: 1, ...options });
  cluster.network.blocked.add(`${holder}>${others[0]}`);
  cluster.run(10_000);
  const moves = cluster.moves.length;
  cluster.invariants.resetGaps();
  return { cluster, newHolder: cluster.moves[0]?.node ?? "", moves };
}

function nothingMovedSince({ cluster, moves }: BrokenPair): readonly string[] {
  return violationUnless(cluster.moves.length === moves, `moved again: ${describeMoves(cluster)}`);
}

/** A third node can reach both. */
export const withThirdNode: MutationScenario = (mutation) => {
  const pair = breakPath({ mutation });
  pair.cluster.run(60_000);
  return [...nothingMovedSince(pair), ...allViolations(pair.cluster)];
};

/** There is no third node, and each of the two lets the other keep what it took over. */
export const withoutThirdNode: MutationScenario = (mutation) => {
  const pair = breakPath({ mutation, nodes: 2 });
  pair.cluster.run(15_000);
  return [...nothingMovedSince(pair), ...allViolations(pair.cluster)];
};

/** There is no third node. The new holder's switch port dies, but it still renews its Lease over another path. */
export const newHolderPortDies: MutationScenario = (mutation) => {
  const { cluster, newHolder } = breakPath({ mutation, nodes: 2 });
  cluster.network.deaf.add(newHolder);
  cluster.network.mute.add(newHolder);
  cluster.run(32_000);
  const left = [...cluster.api.vips.values()].filter((vip) => vip.holder?.node === newHolder).length;
  return violationUnless(left === 0, `${left} addresses remain on the unreachable node ${newHolder}`);
};

/** The path is repaired, and then one of the two nodes dies. */
export const deathAfterRepair: MutationScenario = (mutation) => {
  const { cluster, newHolder } = breakPath({ mutation, nodes: 2 });
  cluster.network.blocked.clear();
  cluster.run(5_000);
  injectFault(cluster, "power", newHolder, FOR_LONG_MS);
  cluster.run(10_000);
  const gap = cluster.invariants.longestGapMs;
  return violationUnless(gap < 500, `unannounced for ${Math.round(gap)} ms`);
};

/** There is no third node. The holder is briefly unplugged and loses the API server too. Then the new holder dies. */
export const deathAfterUnplug: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ addresses: 3, seed: 1, nodes: 2, mutation });
  cluster.setApiReachable(holder, false);
  cluster.unplug(holder);
  cluster.run(3_000);
  cluster.plug(holder);
  cluster.run(500);
  cluster.setApiReachable(holder, true);
  cluster.run(4_000);
  cluster.invariants.resetGaps();
  injectFault(cluster, "power", others[0] ?? "", FOR_LONG_MS);
  cluster.run(10_000);
  const gap = cluster.invariants.longestGapMs;
  return violationUnless(gap < 500, `unannounced for ${Math.round(gap)} ms`);
};

/** A mutation: a node never forgets a broken path. */
export function keepBrokenPaths(): (state: SpeakerState) => SpeakerState {
  const found = new Map<string, BrokenPaths>();
  return (state) => {
    if (state.brokenPaths.size > 0) found.set(state.node, state.brokenPaths);
    return { ...state, brokenPaths: found.get(state.node) ?? state.brokenPaths };
  };
}
