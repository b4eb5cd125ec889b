/** Foreign hosts that use an address which no node can hold, because its Service has no endpoints. */
import { beforeEach, describe, expect, test } from "@jest/globals";
import { findCondition } from "../../../lib/model/conditions.ts";
import { exhaustiveTest } from "../../long-test.ts";
import { ADDRESS, allViolations, setTrafficPolicy, settledCluster } from "../fixtures.ts";
import { Cluster } from "../world/cluster.ts";
import { endpointsOn, SERVICE, virtualIP } from "../world/objects.ts";

const HOST = "02:aa:00:00:00:01";
const NEW = "10.0.0.101";

function scale(cluster: Cluster, nodes: readonly string[]): void {
  cluster.api.putEndpoints(SERVICE, endpointsOn(nodes));
}

/** Starts a foreign host with the address. It announces the address if `announces` is set. */
function startForeignHost(cluster: Cluster, address: string, announces = true): void {
  cluster.network.foreignHosts.set(address, HOST);
  if (announces) for (const worker of cluster.network.workers) worker.onAnnouncement(cluster.network, address, HOST);
}

const conditionOf = (cluster: Cluster, address: string, type = "Conflict"): string => {
  const condition = findCondition(cluster.api.vips.get(address)?.conditions ?? [], type);
  return condition === undefined ? "" : `${condition.status} ${condition.reason}`;
};

describe("before the first use", () => {
  let cluster: Cluster;

  beforeEach(() => {
    cluster = settledCluster().cluster;
    scale(cluster, []);
    cluster.run(1_000);
  });

  test("a foreign host that already has the address is reported at once", () => {
    startForeignHost(cluster, NEW, false);
    cluster.api.putVip(virtualIP(NEW, 0));
    cluster.run(2_000);
    expect([conditionOf(cluster, NEW), conditionOf(cluster, NEW, "Announced")]).toEqual([
      "True ForeignHost",
      "False NoEndpoint",
    ]);
  });

  test("a sleeping foreign host is reported when it announces, and the report is cleared when it is gone", () => {
    cluster.api.putVip(virtualIP(NEW, 0));
    cluster.run(30_000);
    expect(conditionOf(cluster, NEW)).toBe("");
    startForeignHost(cluster, NEW);
    cluster.run(2_000);
    expect(conditionOf(cluster, NEW)).toBe("True ForeignHost");
    cluster.network.foreignHosts.clear();
    cluster.run(65_000);
    expect(conditionOf(cluster, NEW)).toBe("False NoConflict");
  });

  test("an announcement is not reported unless the host also replies to a probe", () => {
    cluster.api.putVip(virtualIP(NEW, 0));
    cluster.run(30_000);
    startForeignHost(cluster, NEW);
    cluster.network.foreignHosts.clear();
    cluster.run(20_000);
    expect(conditionOf(cluster, NEW)).toBe("");
  });
});

describe("after a period without endpoints", () => {
  test("the holder probes first, and leaves the address to a foreign host until that is gone", () => {
    const { cluster, holder } = settledCluster();
    scale(cluster, []);
    cluster.run(20_000);
    startForeignHost(cluster, ADDRESS, false);
    scale(cluster, cluster.names);
    for (let at = 0; at < 60; at++) {
      cluster.run(1_000);
      expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([]);
    }
    expect([cluster.holder(ADDRESS), conditionOf(cluster, ADDRESS)]).toEqual(["", "True ForeignHost"]);
    cluster.network.foreignHosts.clear();
    cluster.run(62_000);
    expect([cluster.invariants.announcingNodes(ADDRESS), conditionOf(cluster, ADDRESS)]).toEqual([
      [cluster.holder(ADDRESS)],
      "False NoConflict",
    ]);
    expect([cluster.names.includes(holder), allViolations(cluster)]).toEqual([true, []]);
  });

  test("the Conflict condition reports a foreign host even while there are no endpoints", () => {
    const { cluster, holder } = settledCluster();
    scale(cluster, []);
    cluster.run(20_000);
    startForeignHost(cluster, ADDRESS);
    cluster.run(2_000);
    expect([cluster.holder(ADDRESS), conditionOf(cluster, ADDRESS)]).toEqual([holder, "True ForeignHost"]);
  });

  test.each([
    ["the holder resumes after only the probe delay, and nothing moves", 20_000, 600],
    ["a short pod restart needs no probe", 3_000, 150],
  ])("%s", (_, idleMs, withinMs) => {
    const { cluster, holder } = settledCluster({ addresses: 20 });
    scale(cluster, []);
    cluster.run(idleMs);
    scale(cluster, cluster.names);
    cluster.run(withinMs);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([holder]);
    cluster.run(10_000);
    expect([cluster.moves.filter((move) => move.epoch > 1), allViolations(cluster)]).toEqual([[], []]);
  });

  test("with policy Local, the address follows a pod to another node after one probe", () => {
    const { cluster, holder, others } = settledCluster();
    setTrafficPolicy(cluster, "Local");
    scale(cluster, [holder]);
    cluster.run(1_000);
    scale(cluster, []);
    cluster.run(20_000);
    scale(cluster, others.slice(0, 1));
    cluster.run(700);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual(others.slice(0, 1));
    cluster.run(5_000);
    expect(allViolations(cluster)).toEqual([]);
  });

  exhaustiveTest("a holder that probes hundreds of addresses in turn is not declared failed", () => {
    const cluster = new Cluster({ nodes: 3, addresses: 400, hosts: false });
    cluster.run(15_000);
    cluster.moves.length = 0;
    scale(cluster, []);
    cluster.run(10_000);
    scale(cluster, cluster.names);
    cluster.run(10_000);
    expect([cluster.moves, allViolations(cluster)]).toEqual([[], []]);
  });
});

test("an address is withdrawn while the only pod restarts, and then announced by the same holder", () => {
  const { cluster, holder } = settledCluster();
  scale(cluster, []);
  cluster.run(1_000);
  expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([]);
  cluster.run(5_000);
  scale(cluster, [holder]);
  cluster.run(1_000);
  expect(cluster.moves).toEqual([]);
  expect(allViolations(cluster)).toEqual([]);
});
