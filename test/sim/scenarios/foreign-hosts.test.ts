/** A foreign host uses an address that a node holds or is about to hold. */
import { expect, test } from "@jest/globals";
import { findCondition } from "../../../lib/model/conditions.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, cachedNodes, FOR_LONG_MS, recordAnnouncements, settledCluster } from "../fixtures.ts";
import { Cluster } from "../world/cluster.ts";
import { serviceAddress } from "../world/objects.ts";

const FOREIGN_MAC = "02:00:00:00:ee:ee";

function announceToWorkers({ network }: Cluster): void {
  for (const worker of network.workers) worker.onAnnouncement(network, ADDRESS, FOREIGN_MAC);
}

test("an address that a foreign host already uses is never announced", () => {
  const cluster = new Cluster({ nodes: 3, addresses: 2 });
  cluster.network.foreignHosts.set(ADDRESS, FOREIGN_MAC);
  cluster.run(20_000);
  expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([]);
  expect(findCondition(cluster.api.vips.get(ADDRESS)?.conditions ?? [], "Announced")?.reason).toBe("AddressInUse");
  expect(cluster.invariants.announcingNodes(serviceAddress(1))).toHaveLength(1);
});

test("a foreign host's replies do not hide the holder's death", () => {
  const { cluster, holder } = settledCluster({ addresses: 6 });
  for (const address of cluster.api.vips.keys()) cluster.network.foreignHosts.set(address, FOREIGN_MAC);
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(3_000);
  expect(cluster.invariants.longestGapMs).toBeLessThan(500);
  expect(allViolations(cluster)).toEqual([]);
});

test("clients return to the holder after a foreign host has announced the address three times at startup", () => {
  const { cluster, holder } = settledCluster();
  for (let sent = 0; sent < 3; sent++) {
    announceToWorkers(cluster);
    for (const host of cluster.hosts) host.onAnnouncement(ADDRESS, FOREIGN_MAC, "request");
    cluster.run(1_000);
  }
  expect(cachedNodes(cluster)).toEqual([holder]);
  expect(allViolations(cluster)).toEqual([]);
});

test("without the API server, the holder keeps an address that is claimed twice a second, and defends it every 10 s", () => {
  const { cluster, holder } = settledCluster();
  cluster.setApiUp(false);
  cluster.run(10_000);
  const sent = recordAnnouncements(cluster);
  for (let claim = 0; claim < 120; claim++) {
    announceToWorkers(cluster);
    cluster.run(500);
  }
  const defendedMs = sent.filter(({ form }) => form === "request").map(({ atMs }) => atMs);
  const intervalsMs = defendedMs.slice(1).map((atMs, index) => atMs - (defendedMs[index] ?? 0));
  expect(defendedMs.length).toBeGreaterThanOrEqual(6);
  expect(Math.min(...intervalsMs)).toBeGreaterThanOrEqual(9_700);
  expect(cluster.holder(ADDRESS)).toBe(holder);
  expect(cluster.invariants.longestGapMs).toBe(0);
  expect(allViolations(cluster)).toEqual([]);
});
