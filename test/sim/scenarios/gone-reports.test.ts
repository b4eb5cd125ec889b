/** Which peers the speakers report as gone in their Leases. The controller marks the pods of those nodes not ready. */
import { describe, expect, test } from "@jest/globals";
import { readGonePeers } from "../../../lib/model/dead-nodes.ts";
import { IS_FULL } from "../../scale.ts";
import { injectFault } from "../faults.ts";
import { allViolations, FOR_LONG_MS, firstSeeds, runUntil, settledCluster } from "../fixtures.ts";
import { describeRun, randomRun } from "../random/random-run.ts";
import type { Cluster } from "../world/cluster.ts";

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
  test("a dead holder is reported by its three monitors only", () => {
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

describe.each(["probesAllPeers", "avoidsDeadNodes"])("with %s", (setting) => {
  test.each([0, 100, 15_000])("a node that dies %i ms after its Lease was released is reported within 2.5 s", (ms) => {
    const { cluster, holder, others } = settledCluster({ [setting]: true });
    injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
    runUntil(cluster, () => cluster.api.leases.get(holder)?.instance === "", 10_000);
    expect(reportsDuring(cluster, ms)).toEqual([]);
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(2_500);
    expect(reports(cluster)).toEqual(others.map((node) => `${node}>${holder}`));
  });
});

describe("with markPodsNotReady", () => {
  const SEEDS = firstSeeds(IS_FULL ? 5 : 1);

  test.each(SEEDS)("a dead node that holds no address is reported within 2 s (seed %i)", (seed) => {
    const { cluster, holder, others } = settledCluster({ seed, probesAllPeers: true });
    const [dead = "", other] = others;
    injectFault(cluster, "power", dead, FOR_LONG_MS);
    cluster.run(2_000);
    expect(reports(cluster)).toEqual([`${holder}>${dead}`, `${other}>${dead}`].sort());
    expect(cluster.moves).toEqual([]);
  });

  test("a report lasts until the node replies again, although its addresses have moved", () => {
    const { cluster, holder, others } = settledCluster({ probesAllPeers: true });
    injectFault(cluster, "dead-port", holder, 30_000);
    for (let second = 1; second < 30; second++) {
      cluster.run(1_000);
      expect(reports(cluster)).toEqual(others.map((node) => `${node}>${holder}`));
    }
    cluster.run(3_000);
    expect(reports(cluster)).toEqual([]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each(["crash", "freeze", "cut-off", "api-down", "sigterm", "rolling-update", "lossy"] as const)(
    "no node is reported during the fault %s",
    (fault) => {
      const { cluster, holder } = settledCluster({ probesAllPeers: true });
      injectFault(cluster, fault, holder, 15_000);
      expect(reportsDuring(cluster, 25_000)).toEqual([]);
    },
  );

  test.each(SEEDS)("the election keeps its guarantees under random faults (seed %i)", (seed) => {
    const run = randomRun({ seed, nodes: 3, addresses: 2, faults: 8, probesAllPeers: true });
    expect(run.violations.length === 0 ? "" : describeRun(run)).toBe("");
  });
});
