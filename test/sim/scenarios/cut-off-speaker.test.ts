/** A holder's speaker loses the API server while its kubelet does not, as when kube-proxy's rules are deleted. */
import { describe, expect, test } from "@jest/globals";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, cachedNodes, FOR_LONG_MS, settledCluster } from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";
import { endpointsOn, nodeObject, SERVICE } from "../world/objects.ts";

/** Each second of a kubelet's renewal interval. */
const PHASES_MS = Array.from({ length: 10 }, (_, index) => index * 1_000);

function announcers(cluster: Cluster): readonly string[] {
  return cluster.names.filter((node) =>
    cluster.processes.get(node)?.some(({ state }) => state.table.some(({ address }) => address === ADDRESS)),
  );
}

function expectOnlyOn(cluster: Cluster, node: string | undefined): void {
  expect(cluster.holder(ADDRESS)).toBe(node);
  expect(announcers(cluster)).toEqual([node]);
  expect(cachedNodes(cluster)).toEqual([node]);
}

function healAndCheck(cluster: Cluster): void {
  cluster.heal();
  cluster.run(15_000);
  expect(allViolations(cluster)).toEqual([]);
}

describe("the holder is replaced", () => {
  test.each(PHASES_MS)("after 20 to 45 s, by the next candidate (fault at %i ms)", (phaseMs) => {
    const { cluster, holder, others } = settledCluster({ nodes: 4 });
    const weightOf = cluster.processes.get(holder)?.[0]?.state.placements.get(ADDRESS)?.weightOf ?? (() => 0);
    const [next] = others.toSorted((left, right) => weightOf(right) - weightOf(left));
    cluster.run(phaseMs);
    cluster.deleteProxyRules(holder);
    cluster.run(20_000);
    expect(cluster.moves).toEqual([]);
    cluster.run(25_000);
    expect(cluster.moves.map(({ reason }) => reason)).toEqual(["holder-speaker-cut-off"]);
    expectOnlyOn(cluster, next);
  });

  test("and does not take the address back, before or after its repair", () => {
    const { cluster, holder } = settledCluster({ nodes: 2 });
    cluster.deleteProxyRules(holder);
    cluster.run(45_000);
    const [successor, reads] = [cluster.holder(ADDRESS), cluster.api.kubeletLeaseReads];
    for (let second = 0; second < 120; second++) {
      cluster.run(1_000);
      expectOnlyOn(cluster, successor);
    }
    expect(cluster.api.kubeletLeaseReads).toBe(reads);
    healAndCheck(cluster);
    expect(cluster.moves).toHaveLength(1);
  });

  test("for all its addresses, with one series of reads per candidate", () => {
    const { cluster, holder } = settledCluster({ addresses: 30, addresses6: 10, hosts: false });
    cluster.deleteProxyRules(holder);
    cluster.run(45_000);
    expect([...cluster.api.vips.keys()].map((name) => cluster.holder(name))).not.toContain(holder);
    expect(cluster.api.kubeletLeaseReads).toBeLessThan(2 * (35_000 / 2_000));
    healAndCheck(cluster);
  });

  test("and withdraws again if it resumed while the Service had no endpoints", () => {
    const { cluster, holder } = settledCluster();
    cluster.deleteProxyRules(holder);
    cluster.run(45_000);
    const successor = cluster.holder(ADDRESS);
    cluster.api.putEndpoints(SERVICE, endpointsOn([]));
    cluster.run(30_000);
    expect(announcers(cluster)).toEqual([holder]);
    cluster.api.putEndpoints(SERVICE, endpointsOn(cluster.names));
    cluster.run(3_000);
    expectOnlyOn(cluster, successor);
  });

  test("and does not keep the address when its successor fails", () => {
    const { cluster, holder, others } = settledCluster({ nodes: 4 });
    cluster.deleteProxyRules(holder);
    cluster.run(45_000);
    const successor = cluster.holder(ADDRESS) ?? "";
    injectFault(cluster, "power", successor, FOR_LONG_MS);
    cluster.run(45_000);
    expect(others.filter((node) => node !== successor)).toContain(cluster.holder(ADDRESS));
    expectOnlyOn(cluster, cluster.holder(ADDRESS));
  });

  test("only once a candidate is healthy", () => {
    const { cluster, holder, others } = settledCluster();
    const [first = ""] = others;
    for (const node of others) cluster.api.putNode(node, nodeObject({ networkUnavailable: true }));
    cluster.deleteProxyRules(holder);
    cluster.run(90_000);
    expect(cluster.moves).toEqual([]);
    cluster.api.putNode(first, nodeObject());
    cluster.run(8_000);
    expectOnlyOn(cluster, first);
  });

  test("within 100 s of the end of an API outage during which it lost its rules", () => {
    const { cluster, holder } = settledCluster();
    cluster.setApiUp(false);
    cluster.deleteProxyRules(holder);
    cluster.run(30_000);
    cluster.setApiUp(true);
    cluster.run(100_000);
    expect(cluster.moves.map(({ reason }) => reason)).toEqual(["holder-speaker-cut-off"]);
  });
});

describe("the holder keeps its address", () => {
  test("until its Node is not Ready, if its kubelet has lost the API server too", () => {
    const { cluster, holder } = settledCluster();
    cluster.setApiReachable(holder, false);
    cluster.run(38_000);
    expect(cluster.moves).toEqual([]);
    cluster.run(10_000);
    expect(cluster.moves.map(({ reason }) => reason)).toEqual(["holder-lease-expired"]);
  });

  test("if its kubelet regains the API server a few seconds before its speaker", () => {
    const { cluster, holder } = settledCluster();
    cluster.setApiReachable(holder, false);
    cluster.run(30_000);
    cluster.deleteProxyRules(holder);
    cluster.run(7_000);
    healAndCheck(cluster);
    expect(cluster.moves).toEqual([]);
  });

  test("if its kubelet has stopped renewing by the time a candidate is healthy", () => {
    const { cluster, holder, others } = settledCluster();
    for (const node of others) cluster.api.putNode(node, nodeObject({ networkUnavailable: true }));
    cluster.deleteProxyRules(holder);
    cluster.run(60_000);
    cluster.setApiReachable(holder, false);
    cluster.run(20_000);
    for (const node of others) cluster.api.putNode(node, nodeObject());
    cluster.run(15_000);
    expect(cluster.moves).toEqual([]);
  });

  test.each([5_000, 25_000, 60_000])("if it returns from an API outage %i ms after the others", (lateMs) => {
    const { cluster, holder } = settledCluster();
    cluster.setApiUp(false);
    cluster.deleteProxyRules(holder);
    cluster.run(30_000);
    cluster.setApiUp(true);
    cluster.run(lateMs);
    healAndCheck(cluster);
    expect(cluster.moves).toEqual([]);
  });

  test("if all speakers are cut off", () => {
    const { cluster } = settledCluster();
    for (const node of cluster.names) cluster.deleteProxyRules(node);
    cluster.run(120_000);
    healAndCheck(cluster);
    expect(cluster.moves).toEqual([]);
  });

  test("if the speakers may not read the kubelet's Lease", () => {
    const { cluster, holder } = settledCluster();
    cluster.api.allowsKubeletLeaseReads = false;
    cluster.deleteProxyRules(holder);
    cluster.run(120_000);
    healAndCheck(cluster);
    expect(cluster.moves).toEqual([]);
  });
});

test("no kubelet's Lease is read for a cut-off standby or a dead holder", () => {
  const { cluster, holder, others } = settledCluster({ nodes: 5 });
  cluster.deleteProxyRules(others[0] ?? "");
  cluster.run(30_000);
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(30_000);
  expect(cluster.api.kubeletLeaseReads).toBe(0);
});
