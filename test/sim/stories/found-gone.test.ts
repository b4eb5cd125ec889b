/**
 * A node that was rightly declared failed comes back. It must not mistake the take-over for a broken path: if the new
 * holder dies later, it detects that as fast as usual.
 */
import { describe, expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { begin } from "../random/faults.ts";
import type { Sabotage } from "../sabotage/sabotage.ts";
import type { Cluster } from "../world/cluster.ts";
import { ADDRESS, FOR_LONG_MS, settled, unsound } from "./story.ts";

/** Injects a fault into the holder and returns the function that clears it. */
type Happening = (cluster: Cluster, node: string) => () => void;

const CABLE: Happening = (cluster, node) => {
  cluster.unplug(node);
  return () => cluster.plug(node);
};
const SPLIT: Happening = (cluster, node) => {
  cluster.wire.sides.set(node, 1);
  return () => cluster.wire.sides.delete(node);
};
const PAUSE: Happening = (cluster, node) => {
  cluster.pause(node);
  return () => cluster.resume(node);
};

/** The API server is reached over the same network, so the node sees the new record only when it is reconnected. */
function withApi(happens: Happening): Happening {
  return (cluster, node) => {
    cluster.setReach(node, false);
    const mend = happens(cluster, node);
    return () => {
      mend();
      cluster.timeline.after(500, () => cluster.setReach(node, true));
    };
  };
}

/** The baseline, meant to disable broken path tracking. */
const WITHOUT: Sabotage = { state: (state) => ({ ...state, apart: new Map() }) };

interface Options {
  readonly seed: number;
  readonly nodes: number;
  readonly sabotage?: Sabotage;
}

/** Returns the gap when the new holder dies `afterMs` after the fault is cleared. */
function gapOf(happens: Happening, options: Options, afterMs: number): number {
  const { cluster, holder } = settled({ ...options, addresses: 3 });
  const mend = happens(cluster, holder);
  cluster.run(3_000);
  mend();
  cluster.run(afterMs);
  const taker = cluster.holder(ADDRESS) ?? "";
  expect(taker).not.toBe(holder);
  cluster.invariants.resetGaps();
  begin(cluster, "power", taker, FOR_LONG_MS);
  cluster.run(20_000);
  expect(unsound(cluster)).toEqual([]);
  return cluster.invariants.longestGapMs;
}

const SEEDS = IS_FULL ? [1, 2, 3, 4] : [1];
const NODES = IS_FULL ? [3, 4, 6] : [3];
const EVERY = NODES.flatMap((nodes) => SEEDS.map((seed) => [seed, nodes] as const));

describe.each([
  ["unplugged and plugged in", CABLE],
  ["unplugged and plugged in, losing API access too", withApi(CABLE)],
  ["partitioned and healed", SPLIT],
  ["partitioned and healed, losing API access too", withApi(SPLIT)],
  ["paused and resumed", PAUSE],
])("%s, then the new holder dies", (_, happens) => {
  test.each(EVERY)("failover is as fast as the baseline (seed %i, %i nodes)", (seed, nodes) => {
    const gapMs = gapOf(happens, { seed, nodes }, 4_000);
    expect(gapMs).toBeLessThan(gapOf(happens, { seed, nodes, sabotage: WITHOUT }, 4_000) + 50);
  });

  test.each(SEEDS)("failover is just as fast with two nodes and a gateway (seed %i)", (seed) => {
    const gapMs = gapOf(happens, { seed, nodes: 2 }, 4_000);
    expect(gapMs).toBeLessThan(gapOf(happens, { seed, nodes: 2, sabotage: WITHOUT }, 4_000) + 50);
  });
});
