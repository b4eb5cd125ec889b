/** Speakers probe the addresses that will be allocated next, and publish any foreign hosts in their Leases. */
import { expect, test } from "@jest/globals";
import { parseNextAddresses } from "../../../lib/model/next-addresses.ts";
import { FOREIGN_HOSTS_ANNOTATION } from "../../../lib/model/speaker-lease.ts";
import { allViolations, settledCluster } from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";
import { addressOf, serviceAddress, virtualIP } from "../world/objects.ts";

const HOST = "02:aa:00:00:00:01";
/** A pool with Service addresses and the nodes' own addresses. */
const POOL = [`${serviceAddress(1)}-${serviceAddress(50)}`, `${addressOf("n1")}-${addressOf("n3")}`];

function publishNextAddresses(cluster: Cluster, ranges: readonly string[] = POOL): void {
  const next = parseNextAddresses(JSON.stringify([{ pool: "lan", ranges }]));
  for (const [process] of cluster.processes.values()) process?.post({ type: "next-addresses", next });
}

/** The non-empty foreign host annotations of all Leases. */
function publishedForeignHosts(cluster: Cluster): readonly string[] {
  return [...cluster.api.leases.values()]
    .map((lease) => lease.meta.annotations[FOREIGN_HOSTS_ANNOTATION] ?? "")
    .filter((text) => text !== "{}");
}

/** Runs for the given time, and returns whether there were no more writes than the regular Lease renewals. */
const writesOnlyRenewals = (cluster: Cluster, forMs: number): boolean => {
  const before = cluster.api.store.next;
  cluster.run(forMs);
  return cluster.api.store.next - before <= Math.ceil(forMs / 2_400) * cluster.names.length;
};

test("one speaker publishes a foreign host and its MAC within seconds, and ignores the nodes' own addresses", () => {
  const { cluster } = settledCluster();
  cluster.network.foreignHosts.set(serviceAddress(7), HOST);
  publishNextAddresses(cluster);
  cluster.run(4_000);
  expect(publishedForeignHosts(cluster)).toEqual([
    expect.stringContaining(`"macs":{"${serviceAddress(7)}":"${HOST}"}`),
  ]);
  cluster.network.foreignHosts.clear();
  cluster.run(70_000);
  expect([publishedForeignHosts(cluster), allViolations(cluster)]).toEqual([[], []]);
});

test("nothing is written if no host replies", () => {
  const { cluster } = settledCluster();
  publishNextAddresses(cluster);
  expect([writesOnlyRenewals(cluster, 30_000), publishedForeignHosts(cluster), allViolations(cluster)]).toEqual([
    true,
    [],
    [],
  ]);
});

test("the pool's addresses are scanned even before the first Service exists", () => {
  const { cluster } = settledCluster({ addresses: 0 });
  cluster.network.foreignHosts.set(serviceAddress(1), HOST);
  publishNextAddresses(cluster);
  cluster.run(4_000);
  expect(publishedForeignHosts(cluster)).toHaveLength(1);
  cluster.api.putVip(virtualIP(serviceAddress(2), 0));
  cluster.run(5_000);
  expect([cluster.api.vips.get(serviceAddress(2))?.holder?.epoch, allViolations(cluster)]).toEqual([1, []]);
});

test("scanning does not change which nodes get the first addresses", () => {
  const holdersOf = (isScanned: boolean): readonly (string | undefined)[] => {
    const { cluster } = settledCluster({ addresses: 0 });
    if (isScanned) publishNextAddresses(cluster);
    cluster.run(10_000);
    const names = Array.from({ length: 12 }, (_, at) => serviceAddress(at + 1));
    for (const name of names) cluster.api.putVip(virtualIP(name, 0));
    cluster.run(8_000);
    return names.map((name) => cluster.holder(name));
  };
  const holders = holdersOf(true);
  expect([holders, new Set(holders).size]).toEqual([holdersOf(false), 3]);
});

test("another speaker continues the scan when the scanning one dies", () => {
  const { cluster } = settledCluster();
  cluster.network.foreignHosts.set(serviceAddress(7), HOST);
  publishNextAddresses(cluster);
  cluster.run(4_000);
  const scanner = [...cluster.api.leases.values()].find(
    (lease) => lease.meta.annotations[FOREIGN_HOSTS_ANNOTATION] !== "{}",
  );
  cluster.retire(scanner?.node ?? "");
  cluster.run(20_000);
  expect(publishedForeignHosts(cluster)).toHaveLength(2);
});

test("unanswered probes are published when a host replies only for an address that is already assigned", () => {
  const { cluster } = settledCluster({ addresses: 0 });
  publishNextAddresses(cluster);
  cluster.run(4_000);
  cluster.network.foreignHosts.set(serviceAddress(2), HOST);
  cluster.api.putVip(virtualIP(serviceAddress(2), 0));
  cluster.run(5_000);
  expect(publishedForeignHosts(cluster)).toEqual([expect.stringContaining('"macs":{},"unanswered":["lan/IPv4"]')]);
});
