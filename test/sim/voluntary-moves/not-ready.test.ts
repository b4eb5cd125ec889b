/**
 * externalTrafficPolicy Local on a NotReady node. The node controller updates the Node, then its pods, and the
 * EndpointSlices follow.
 */
import { describe, expect, test } from "@jest/globals";
import type { ExternalTrafficPolicy } from "../../../lib/model/virtual-ip.ts";
import {
  ADDRESS,
  allViolations,
  firstSeeds,
  heldBy,
  type Scenario,
  setTrafficPolicy,
  settledCluster,
} from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";
import { endpointsOn, nodeObject, SERVICE } from "../world/objects.ts";

function settledWithPolicy(policy: ExternalTrafficPolicy, seed = 1): Scenario {
  const scenario = settledCluster({ addresses: 5, seed });
  setTrafficPolicy(scenario.cluster, policy);
  scenario.cluster.run(500);
  return scenario;
}

function notReady(cluster: Cluster, nodes: readonly string[]): void {
  for (const node of nodes) cluster.api.putNode(node, nodeObject({ ready: false }));
}

describe("the holder's Node is not Ready", () => {
  test.each(firstSeeds(3))(
    "with policy Local, hands over without a gap before its endpoints are removed (seed %i)",
    (seed) => {
      const { cluster, holder, others } = settledWithPolicy("Local", seed);
      const held = heldBy(cluster, holder).length;
      notReady(cluster, [holder]);
      cluster.run(250);
      cluster.api.putEndpoints(SERVICE, endpointsOn(others));
      cluster.run(5_000);
      expect(cluster.moves.map(({ reason }) => reason)).toEqual(Array(held).fill("hand-over-node-not-ready"));
      expect(heldBy(cluster, holder)).toEqual([]);
      expect(cluster.invariants.longestGapMs).toBe(0);
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  test("with policy Local, keeps the address if no other node has an endpoint", () => {
    const { cluster, holder } = settledWithPolicy("Local");
    cluster.api.putEndpoints(SERVICE, endpointsOn([holder]));
    cluster.run(1_000);
    const { length } = cluster.moves;
    notReady(cluster, [holder]);
    cluster.run(900);
    expect(cluster.moves).toHaveLength(length);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([holder]);
  });

  test("with policy Cluster, keeps announcing", () => {
    const { cluster, holder } = settledWithPolicy("Cluster");
    notReady(cluster, [holder]);
    cluster.run(900);
    expect(cluster.moves).toEqual([]);
    expect(cluster.invariants.longestGapMs).toBe(0);
  });

  test("with policy Local, there is no gap when all Nodes turn NotReady at once", () => {
    const { cluster } = settledWithPolicy("Local");
    notReady(cluster, cluster.names);
    cluster.run(900);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });
});
