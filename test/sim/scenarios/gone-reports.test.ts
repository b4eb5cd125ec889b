/** Which peers the speakers report as gone in their Leases. The controller marks the pods of those nodes not ready. */
import { describe, expect, test } from "@jest/globals";
import { readGonePeers } from "../../../lib/model/dead-nodes.ts";
import { injectFault } from "../random/faults.ts";
import type { Cluster } from "../world/cluster.ts";
import { FOR_LONG_MS, settledCluster } from "./fixtures.ts";

/** Returns `reporter>peer` for every report in the API server. */
function reports(cluster: Cluster): readonly string[] {
  return [...cluster.api.leases.values()]
    .flatMap(({ node, meta, instance }) => readGonePeers(meta.annotations, instance).map((peer) => `${node}>${peer}`))
    .sort();
}

function reportsDuring(cluster: Cluster, forMs: number): readonly string[] {
  const seen = new Set<string>();
  for (let ms = 0; ms < forMs; ms += 50) {
    cluster.run(50);
    for (const report of reports(cluster)) seen.add(report);
  }
  return [...seen].sort();
}

describe("reports of gone peers", () => {
  test("a dead holder is reported by its three watchers only", () => {
    const { cluster, holder } = settledCluster({ nodes: 8 });
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    expect(reportsDuring(cluster, 1_000).map((report) => report.split(">")[1])).toEqual([holder, holder, holder]);
  });

  test("an isolated node reports none of its peers", () => {
    const { cluster, holder, others } = settledCluster({ addresses: 8 });
    injectFault(cluster, "dead-port", holder, FOR_LONG_MS);
    expect(reportsDuring(cluster, 5_000)).toEqual(others.map((node) => `${node}>${holder}`));
  });
});
