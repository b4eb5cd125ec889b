/** Nodes that are permanently off count neither as witnesses of a failure nor as monitors of a holder. */
import { describe, expect, test } from "@jest/globals";
import { nodesMonitoredBy } from "../../../speaker/layer2/node/probe-plan.ts";
import { IS_FULL } from "../../scale.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, firstSeeds, settledCluster } from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";

/** Well beyond the expiry of a dead node's Lease. */
const LONG_AGO_MS = 30_000;

function dieLongAgo(cluster: Cluster, nodes: readonly (string | undefined)[]): void {
  for (const node of nodes) if (node !== undefined) injectFault(cluster, "power", node, FOR_LONG_MS);
  cluster.run(LONG_AGO_MS);
  cluster.resetOutages();
  cluster.moves.length = 0;
}

function reasonsOf(cluster: Cluster): readonly string[] {
  return [...new Set(cluster.moves.map(({ reason }) => reason))];
}

describe("a node that died long ago", () => {
  test.each(firstSeeds(3))("does not delay the next failover in a cluster of three (seed %i)", (seed) => {
    const { cluster, holder, others } = settledCluster({ seed, addresses: 4 });
    dieLongAgo(cluster, [others[0]]);
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(15_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(reasonsOf(cluster)).toEqual(["holder-unreachable"]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("leaves two nodes without a gateway, which must also wait for a missed renewal", () => {
    const { cluster, holder, others } = settledCluster({ gateway: false });
    dieLongAgo(cluster, [others[0]]);
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(15_000);
    expect(cluster.invariants.longestGapMs).toBeGreaterThan(900);
    expect(cluster.invariants.longestGapMs).toBeLessThan(7_500);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("does not let a node with a dead port take over", () => {
    const { cluster, others } = settledCluster({ gateway: false });
    dieLongAgo(cluster, [others[0]]);
    injectFault(cluster, "dead-port", others[1] ?? "", 30_000);
    cluster.run(40_000);
    expect(cluster.moves).toEqual([]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("stays out of the quorum during and after an API outage", () => {
    const { cluster, holder, others } = settledCluster({ addresses: 4 });
    dieLongAgo(cluster, [others[0]]);
    cluster.setApiUp(false);
    cluster.run(30_000);
    cluster.setApiUp(true);
    cluster.run(4_000);
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(15_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("counts towards the quorum again when it returns", () => {
    const { cluster, holder, others } = settledCluster({ gateway: false });
    injectFault(cluster, "power", others[0] ?? "", 60_000);
    cluster.run(75_000);
    cluster.resetOutages();
    cluster.moves.length = 0;
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(3_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("delays failover until its Lease expires if it died only five seconds before the holder", () => {
    const { cluster, holder, others } = settledCluster();
    injectFault(cluster, "power", others[0] ?? "", FOR_LONG_MS);
    cluster.run(5_000);
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(15_000);
    expect(cluster.invariants.longestGapMs).toBeGreaterThan(500);
    expect(cluster.invariants.longestGapMs).toBeLessThan(6_500);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("is treated the same as a live node that is unplugged from this segment", () => {
    const { cluster, holder, others } = settledCluster({ addresses: 4 });
    injectFault(cluster, "unplug", others[0] ?? "", FOR_LONG_MS);
    cluster.run(20_000);
    cluster.resetOutages();
    injectFault(cluster, "power", cluster.holder(ADDRESS) ?? holder, FOR_LONG_MS);
    cluster.run(15_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("is not assigned as a monitor, so failover is fast even if all of the holder's monitors are dead", () => {
    const { cluster, holder, others } = settledCluster({ nodes: 6 });
    const peersOf = (node: string) => cluster.names.filter((name) => name !== node);
    const monitors = others.filter((node) => nodesMonitoredBy(node, peersOf(node)).has(holder));
    dieLongAgo(cluster, monitors);
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(12_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each(firstSeeds(3))("does not delay failover even if three of five nodes are dead (seed %i)", (seed) => {
    const { cluster, holder, others } = settledCluster({ seed, nodes: 5, addresses: 2 });
    dieLongAgo(cluster, others.slice(0, 3));
    injectFault(cluster, "power", cluster.holder(ADDRESS) ?? holder, FOR_LONG_MS);
    cluster.run(15_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(allViolations(cluster)).toEqual([]);
  });
});

describe("a gateway that is off", () => {
  test("for over a minute does not suggest a partition, so two of three nodes fail over at once", () => {
    const { cluster, holder } = settledCluster({ addresses: 4 });
    cluster.network.hasGateway = false;
    cluster.run(90_000);
    cluster.resetOutages();
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(15_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("for as long as the holder is unreachable suggests a partition, so nothing moves however long it lasts", () => {
    const { cluster, others } = settledCluster();
    // The clients and the router are on the holder's side.
    for (const node of others) cluster.network.sides.set(node, 1);
    cluster.run(90_000);
    expect(cluster.moves).toEqual([]);
    cluster.heal();
    cluster.run(20_000);
    expect(allViolations(cluster)).toEqual([]);
  });
});

describe("in a partition with API access and some nodes off, the two sides never both take over", () => {
  /**
   * Every way to split four nodes into two sides, with the gateway on the first. Without a gateway the sides are
   * symmetric.
   */
  const SPLITS = Array.from({ length: 14 }, (_, index) => index + 1);
  const HALF = SPLITS.slice(0, 7);

  test.each([
    ["with a gateway", true, IS_FULL ? SPLITS : HALF.slice(2, 5)],
    ["without one", false, IS_FULL ? HALF : HALF.slice(2, 5)],
  ] as const)("%s", (_, gateway, splits) => {
    for (const split of splits) {
      const { cluster } = settledCluster({ nodes: 6, addresses: 6, gateway, hosts: false });
      const [living, off] = [cluster.names.slice(0, 4), cluster.names.slice(4)];
      dieLongAgo(cluster, off);
      const sides = new Map(living.map((node, index) => [node, (split >> index) & 1]));
      for (const [node, side] of sides) cluster.network.sides.set(node, side);
      cluster.run(12_000);
      const newHolders = new Set(cluster.moves.map(({ node }) => sides.get(node)));
      expect([split, newHolders.size <= 1]).toEqual([split, true]);
      expect(cluster.invariants.violations).toEqual([]);
    }
  });

  test("with two live nodes on each side and no gateway, neither side takes over", () => {
    const { cluster } = settledCluster({ nodes: 6, addresses: 6, gateway: false });
    dieLongAgo(cluster, cluster.names.slice(4));
    for (const node of cluster.names.slice(0, 2)) cluster.network.sides.set(node, 1);
    cluster.run(15_000);
    expect(cluster.moves).toEqual([]);
  });

  test("with a node on each side whose kernel replies but whose speaker is dead", () => {
    const { cluster } = settledCluster({ nodes: 6, addresses: 6, gateway: false });
    const [left, right] = [cluster.names.slice(0, 3), cluster.names.slice(3)];
    for (const node of [left[0], right[0]]) injectFault(cluster, "crash", node ?? "", FOR_LONG_MS);
    cluster.run(LONG_AGO_MS);
    cluster.moves.length = 0;
    for (const node of right) cluster.network.sides.set(node, 1);
    cluster.run(30_000);
    expect(cluster.moves).toEqual([]);
    cluster.heal();
    cluster.run(20_000);
    expect(allViolations(cluster)).toEqual([]);
  });
});
