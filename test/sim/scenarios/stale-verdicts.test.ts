/** A verdict that a speaker is unresponsive must not affect addresses that the speaker gets afterwards. */
import { describe, expect, test } from "@jest/globals";
import { longTest } from "../../long-test.ts";
import { injectFault } from "../faults.ts";
import {
  allViolations,
  clusterWithOneHolder,
  FOR_LONG_MS,
  firstSeeds,
  setTrafficPolicy,
  settledCluster,
} from "../fixtures.ts";
import { endpointsOn, nodeObject, SERVICE } from "../world/objects.ts";

describe("a speaker that was found unresponsive keeps the addresses that it gets later", () => {
  test.each(firstSeeds(4))(
    "after its endpoints are removed and restored (externalTrafficPolicy Local), seed %i",
    (seed) => {
      const { cluster, holder } = settledCluster({ seed, nodes: 4, addresses: 8 });
      setTrafficPolicy(cluster, "Local");
      const [back = "", ...rest] = cluster.names.filter((name) => name !== holder);
      cluster.run(500);
      cluster.api.putEndpoints(SERVICE, endpointsOn([holder, ...rest]));
      cluster.run(3_000);
      const held = [...cluster.api.vips.values()].filter((vip) => vip.holder?.node === holder).length;
      cluster.moves.length = 0;
      cluster.api.putEndpoints(SERVICE, endpointsOn([back, ...rest], [holder, back, ...rest]));
      cluster.run(15_000);
      expect(cluster.moves.map(({ reason }) => reason)).toEqual(Array(held).fill("hand-over-no-endpoint"));
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  test("when one of two addresses returns under a new record and is not probed in its first second", () => {
    const cluster = clusterWithOneHolder({ addresses: 2 });
    const [vip, other] = [...cluster.api.vips.values()];
    if (vip?.holder === undefined || other === undefined) throw new Error("an address is missing");
    // Only n1 can hold the other address, so the verdict stays in force.
    const nodeSelector = { matchLabels: { only: "here" }, matchExpressions: [] };
    cluster.api.putNode("n1", nodeObject({ labels: nodeSelector.matchLabels }));
    // Nodes and VirtualIPs arrive through different watches, and the label must come first.
    cluster.run(100);
    cluster.api.putVip({ ...other, l2: { ...other.l2, nodeSelector } });
    for (const { address } of [vip, other]) cluster.network.unanswered.add(`n1 ${address}`);
    cluster.run(1_500);
    cluster.network.unanswered.delete(`n1 ${vip.address}`);
    cluster.api.putVip({ ...vip, holder: { ...vip.holder, epoch: 2, reason: "taken-back" } });
    cluster.run(10_000);
    expect(cluster.moves).toEqual([]);
    cluster.network.unanswered.clear();
    expect(allViolations(cluster)).toEqual([]);
  });
});

describe("a speaker that stalls and replies again within its two-second grace period keeps its addresses", () => {
  longTest.each([900, 1_800])("after %i ms, among eight nodes of which most probe only after an alarm", (stoppedMs) => {
    for (const seed of firstSeeds(4)) {
      const { cluster, holder } = settledCluster({ seed, nodes: 8, addresses: 4 });
      injectFault(cluster, "freeze", holder, stoppedMs);
      cluster.run(8_000);
      expect(cluster.moves).toEqual([]);
      expect(allViolations(cluster)).toEqual([]);
    }
  });

  test("when it is given another address just before it resumes", () => {
    const cluster = clusterWithOneHolder({ addresses: 2 });
    const [vip, other] = [...cluster.api.vips.values()];
    if (vip?.holder === undefined || other === undefined) throw new Error("an address is missing");
    // The address is not probed in the first second of the new record.
    cluster.api.putVip({ ...vip, holder: { ...vip.holder, epoch: 2, reason: "taken-back" } });
    cluster.run(500);
    for (const { address } of [vip, other]) cluster.network.unanswered.add(`n1 ${address}`);
    cluster.run(600);
    cluster.network.unanswered.clear();
    cluster.run(10_000);
    expect(cluster.moves).toEqual([]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("when another node is unplugged as it resumes", () => {
    const cluster = clusterWithOneHolder({ addresses: 2 });
    for (const { address } of cluster.api.vips.values()) cluster.network.unanswered.add(`n1 ${address}`);
    cluster.run(1_000);
    injectFault(cluster, "unplug", "n2", 500);
    cluster.run(100);
    cluster.network.unanswered.clear();
    cluster.run(10_000);
    expect(cluster.moves).toEqual([]);
    expect(allViolations(cluster)).toEqual([]);
  });
});

test.each(firstSeeds(3))(
  "if one address is unresponsive and the node then dies, its other addresses are taken over at once (seed %i)",
  (seed) => {
    const cluster = clusterWithOneHolder({ seed, addresses: 4 });
    const [unresponsive = "", ...others] = cluster.api.vips.keys();
    cluster.network.unanswered.add(`n1 ${unresponsive}`);
    cluster.run(700);
    injectFault(cluster, "power", "n1", FOR_LONG_MS);
    cluster.run(15_000);
    expect(Math.max(...others.map((address) => cluster.invariants.gapMsOf(address)))).toBeLessThan(500);
    expect(allViolations(cluster)).toEqual([]);
  },
);
