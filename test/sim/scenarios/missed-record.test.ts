/** A candidate's watch misses a new record of the same holder, as it does until it notices an etcd restore. */
import { expect, test } from "@jest/globals";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, cachedNodes, firstSeeds, settledCluster, vipOf } from "../fixtures.ts";

test.each(firstSeeds(3))("clients reach the address after its holder was briefly paused (seed %i)", (seed) => {
  const { cluster, holder, others } = settledCluster({ seed, nodes: 2 });
  for (const node of others) cluster.api.stallWatches(node);
  const vip = vipOf(cluster);
  cluster.api.putVip({ ...vip, holder: { ...vip.holder, epoch: vip.holder.epoch + 1 } });
  cluster.run(100);
  injectFault(cluster, "pause", holder, 800);
  cluster.run(4_000);
  expect(cachedNodes(cluster)).toEqual(cluster.invariants.announcingNodes(ADDRESS));
  cluster.run(10_000);
  expect(allViolations(cluster)).toEqual([]);
});
