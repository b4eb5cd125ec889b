/**
 * A node that was rightly declared failed comes back. It must not mistake the take-over for a broken path: if the new
 * holder dies later, it detects that as fast as usual.
 */
import { describe, expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, firstSeeds, settledCluster } from "../fixtures.ts";
import { IGNORES_BROKEN_PATHS, type Mutation } from "../mutation/mutation.ts";
import type { Cluster } from "../world/cluster.ts";

/** Injects a fault into the holder and returns the function that clears it. */
type FaultInjector = (cluster: Cluster, node: string) => () => void;

const CABLE: FaultInjector = (cluster, node) => {
  cluster.unplug(node);
  return () => cluster.plug(node);
};
const SPLIT: FaultInjector = (cluster, node) => {
  cluster.network.sides.set(node, 1);
  return () => cluster.network.sides.delete(node);
};
const PAUSE: FaultInjector = (cluster, node) => {
  cluster.pause(node);
  return () => cluster.resume(node);
};

/** The API server is reached over the same network, so the node sees the new record only when it is reconnected. */
function withApi(inject: FaultInjector): FaultInjector {
  return (cluster, node) => {
    cluster.setApiReachable(node, false);
    const clear = inject(cluster, node);
    return () => {
      clear();
      cluster.timeline.after(500, () => cluster.setApiReachable(node, true));
    };
  };
}

interface Options {
  readonly seed?: number;
  readonly nodes: number;
  readonly mutation?: Mutation;
}

/** Returns the gap when the new holder dies `afterMs` after the fault is cleared. */
function measureGap(inject: FaultInjector, options: Options, afterMs: number): number {
  const { cluster, holder } = settledCluster({ ...options, addresses: 3 });
  const clear = inject(cluster, holder);
  cluster.run(3_000);
  clear();
  cluster.run(afterMs);
  const newHolder = cluster.holder(ADDRESS) ?? "";
  expect(newHolder).not.toBe(holder);
  cluster.invariants.resetGaps();
  injectFault(cluster, "power", newHolder, FOR_LONG_MS);
  cluster.run(20_000);
  expect(allViolations(cluster)).toEqual([]);
  return cluster.invariants.longestGapMs;
}

const SEEDS = firstSeeds(IS_FULL ? 4 : 1);
const NODES = IS_FULL ? [3, 4, 6] : [3];
const EVERY = NODES.flatMap((nodes) => SEEDS.map((seed) => [seed, nodes] as const));

describe.each([
  ["unplugged and plugged in", CABLE],
  ["unplugged and plugged in, losing API access too", withApi(CABLE)],
  ["partitioned and healed", SPLIT],
  ["partitioned and healed, losing API access too", withApi(SPLIT)],
  ["paused and resumed", PAUSE],
])("%s, then the new holder dies", (_, inject) => {
  test.each(EVERY)("failover is as fast as without broken path tracking (seed %i, %i nodes)", (seed, nodes) => {
    const gapMs = measureGap(inject, { seed, nodes }, 4_000);
    expect(gapMs).toBeLessThan(measureGap(inject, { seed, nodes, mutation: IGNORES_BROKEN_PATHS }, 4_000) + 50);
  });

  test.each(SEEDS)("failover is just as fast with two nodes and a gateway (seed %i)", (seed) => {
    const gapMs = measureGap(inject, { seed, nodes: 2 }, 4_000);
    expect(gapMs).toBeLessThan(measureGap(inject, { seed, nodes: 2, mutation: IGNORES_BROKEN_PATHS }, 4_000) + 50);
  });
});

test("one of two nodes that was briefly unplugged, losing API access too, replaces the new holder within 500 ms", () => {
  expect(measureGap(withApi(CABLE), { nodes: 2 }, 4_500)).toBeLessThan(500);
});

// No node probes continuously across this partition, so only the probes of a node that is gone reveal its end.
// Without clock drift, the nodes send those at the same moment, which is the worst case.
test.each(Array.from({ length: 10 }, (_, index) => 8_000 + index * 100))(
  "after a partition of %i ms that cut off the holder of all addresses, two nodes announce for at most 700 ms",
  (partitionMs) => {
    const { cluster, holder } = settledCluster({ nodes: 3, addresses: 1, drift: 0 });
    cluster.setApiReachable(holder, false);
    const heal = SPLIT(cluster, holder);
    cluster.run(partitionMs);
    heal();
    cluster.run(3_000);
    expect(cluster.invariants.longestOverlapMs).toBeGreaterThan(0);
    expect(cluster.invariants.longestOverlapMs).toBeLessThanOrEqual(700);
  },
);

test("a node that returns five seconds after a power loss does not reclaim its addresses", () => {
  const { cluster, holder } = settledCluster({ addresses: 4 });
  injectFault(cluster, "power", holder, 5_000);
  cluster.run(4_000);
  cluster.moves.length = 0;
  cluster.run(40_000);
  expect(cluster.moves).toEqual([]);
  expect(allViolations(cluster)).toEqual([]);
});
