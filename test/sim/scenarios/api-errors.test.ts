/** Scenarios with an API server that replies with errors. */
import { expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, firstSeeds, settledCluster } from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";

const SEEDS = firstSeeds(IS_FULL ? 10 : 1);

const OUTAGES: Readonly<Record<string, (cluster: Cluster) => void>> = {
  "the server is silent": (cluster) => injectFault(cluster, "api-down", "", FOR_LONG_MS),
  "every request fails": (cluster) => injectFault(cluster, "api-errors", "", FOR_LONG_MS),
  "every write fails": (cluster) => injectFault(cluster, "etcd-full", "", FOR_LONG_MS),
  // As with an admission webhook whose pod has died.
  "only writes of the record fail": (cluster) => {
    cluster.api.compareAndSet = () => ({ kind: "unknown" });
  },
};

test.each(Object.entries(OUTAGES))("two holders in a row are replaced while %s", (_, beginOutage) => {
  for (const seed of SEEDS) {
    const { cluster, holder, others } = settledCluster({ seed });
    beginOutage(cluster);
    cluster.run(5_000);
    cluster.unplug(holder);
    cluster.run(15_000);
    expect(cluster.longestOutageMs).toBeLessThan(500);
    const announcing = () => cluster.invariants.announcingNodes(ADDRESS).filter((node) => others.includes(node));
    const [successor = ""] = announcing();
    cluster.unplug(successor);
    cluster.run(15_000);
    expect(announcing()).toEqual(others.filter((node) => node !== successor));
    // The last node trusts its predecessor's announcement for 5 s, and then probes for 0.3 s.
    expect(cluster.longestOutageMs).toBeLessThan(5_500);
  }
});

// In a cluster, fewer requests fail, because a connection to a healthy server is reused.
test.each(SEEDS)("no address moves while one of three servers replies 503 for a minute (seed %i)", (seed) => {
  const { cluster } = settledCluster({ seed, addresses: 6 });
  cluster.setApiErrorShare(1 / 3);
  cluster.run(60_000);
  cluster.setApiErrorShare(0);
  cluster.run(15_000);
  expect([cluster.moves, cluster.longestOutageMs, allViolations(cluster)]).toEqual([[], 0, []]);
});
