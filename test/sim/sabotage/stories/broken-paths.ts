/** Mutation scenarios in which the network path between two nodes is broken. */
import type { BrokenPaths } from "../../../../speaker/neighbours/broken-paths.ts";
import type { SpeakerState } from "../../../../speaker/node/state.ts";
import { begin } from "../../random/faults.ts";
import { FOR_LONG_MS, settled, unsound } from "../../stories/story.ts";
import type { Cluster } from "../../world/cluster.ts";
import { expected, type SabotageStory, told } from "./common.ts";

interface Pair {
  readonly cluster: Cluster;
  /** The node that took over the other one's addresses. */
  readonly taker: string;
  /** The number of moves so far. */
  readonly moves: number;
}

/** Blocks frames from the holder to one other node, and runs for ten seconds. */
function apart(options: Parameters<typeof settled>[0]): Pair {
  const { cluster, holder, others } = settled({ addresses: 3, seed: 1, ...options });
  cluster.wire.blocked.add(`${holder}>${others[0]}`);
  cluster.run(10_000);
  const moves = cluster.moves.length;
  cluster.invariants.resetGaps();
  return { cluster, taker: cluster.moves[0]?.node ?? "", moves };
}

function nothingMovedSince({ cluster, moves }: Pair): readonly string[] {
  return expected(cluster.moves.length === moves, `moved again: ${told(cluster)}`);
}

/** A third node can reach both. */
export const heardByAThird: SabotageStory = (sabotage) => {
  const pair = apart({ sabotage });
  pair.cluster.run(60_000);
  return [...nothingMovedSince(pair), ...unsound(pair.cluster)];
};

/** There is no third node, and each of the two lets the other keep what it took over. */
export const heardByNobodyElse: SabotageStory = (sabotage) => {
  const pair = apart({ sabotage, nodes: 2 });
  pair.cluster.run(15_000);
  return [...nothingMovedSince(pair), ...unsound(pair.cluster)];
};

/** There is no third node. The new holder's switch port dies, but it still renews its Lease over another path. */
export const takerFallsSilent: SabotageStory = (sabotage) => {
  const { cluster, taker } = apart({ sabotage, nodes: 2 });
  cluster.wire.deaf.add(taker);
  cluster.wire.mute.add(taker);
  cluster.run(32_000);
  const left = [...cluster.api.vips.values()].filter((vip) => vip.holder?.node === taker).length;
  return expected(left === 0, `${left} addresses remain on the unreachable node ${taker}`);
};

/** The path is repaired, and then one of the two nodes dies. */
export const mendedBefore: SabotageStory = (sabotage) => {
  const { cluster, taker } = apart({ sabotage, nodes: 2 });
  cluster.wire.blocked.clear();
  cluster.run(5_000);
  begin(cluster, "power", taker, FOR_LONG_MS);
  cluster.run(10_000);
  const gap = cluster.invariants.longestGapMs;
  return expected(gap < 500, `unannounced for ${Math.round(gap)} ms`);
};

/** There is no third node. The holder is briefly unplugged and loses the API server too. Then the new holder dies. */
export const foundGoneBefore: SabotageStory = (sabotage) => {
  const { cluster, holder, others } = settled({ addresses: 3, seed: 1, nodes: 2, sabotage });
  cluster.setReach(holder, false);
  cluster.unplug(holder);
  cluster.run(3_000);
  cluster.plug(holder);
  cluster.run(500);
  cluster.setReach(holder, true);
  cluster.run(4_000);
  cluster.invariants.resetGaps();
  begin(cluster, "power", others[0] ?? "", FOR_LONG_MS);
  cluster.run(10_000);
  const gap = cluster.invariants.longestGapMs;
  return expected(gap < 500, `unannounced for ${Math.round(gap)} ms`);
};

/** A mutation: a node never forgets a broken path. */
export function apartForGood(): (state: SpeakerState) => SpeakerState {
  const found = new Map<string, BrokenPaths>();
  return (state) => {
    if (state.brokenPaths.size > 0) found.set(state.node, state.brokenPaths);
    return { ...state, brokenPaths: found.get(state.node) ?? state.brokenPaths };
  };
}
