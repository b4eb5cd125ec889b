/** After a reinstallation, only the Services' status is left of their addresses. */

import { describe, expect, test } from "@jest/globals";
import { addressesOf } from "../test-cluster.ts";
import { DhcpCluster, KEY, leasedCluster, SERVER } from "./dhcp-cluster.ts";

const FIRST = "10.0.0.100";
const STATIC = "10.0.0.1";

/** Leaves the server silent and without leases. */
function uninstall(cluster: DhcpCluster): void {
  cluster.process.die();
  cluster.deletePool("lan");
  for (const { meta } of cluster.vips()) cluster.deleteVip(meta.name);
  cluster.leases.clear();
  cluster.state = "NoOffer";
  cluster.reportLeases("n1", new Map());
}

type Install = (cluster: DhcpCluster, createPool: () => void) => Promise<void>;
const ORDERS: [string, Install][] = [
  [
    "the pool first",
    async (cluster, createPool) => {
      createPool();
      cluster.restart();
    },
  ],
  [
    "the controller first",
    async (cluster, createPool) => {
      cluster.restart();
      await cluster.settle();
      createPool();
    },
  ],
  [
    "the pool an hour and a controller later",
    async (cluster, createPool) => {
      cluster.restart();
      await cluster.settle(3_600_000);
      cluster.process.die();
      createPool();
      cluster.restart();
    },
  ],
];

describe.each(ORDERS)("a reinstallation with %s", (_, install) => {
  test("asks for the address in every list, and never changes the Services' status", async () => {
    const spec = { dhcp: { clusterName: "home" } };
    const cluster = await leasedCluster(spec, { annotations: KEY });
    await cluster.add({ second: { annotations: KEY, ports: [81] } });
    const [mac, since] = [cluster.macOf(FIRST), cluster.api.events.length];
    uninstall(cluster);
    const listed = new Set<string>();
    cluster.atWrite = async () => {
      for (const request of cluster.requests()) listed.add(`${request.mac} ${request.requested}`);
      return "go on";
    };
    await install(cluster, () => cluster.dhcpPool("lan", spec));
    await cluster.settle();
    expect([...listed]).toEqual([`${mac} ${FIRST}`]);
    cluster.leases.set(mac, FIRST);
    cluster.state = "Bound";
    await cluster.settle();
    expect(cluster.vips()).toMatchObject([{ address: FIRST, dhcp: { mac, server: SERVER } }]);
    expect(cluster.vips()[0]?.meta.annotations).toEqual({});
    expect(cluster.requests().map(({ requested }) => requested)).toEqual([undefined]);
    expect([cluster.writes("services", since), cluster.poolCondition("lan", "Retained")]).toEqual([0, ""]);
  });

  test("leases an address that a pending Service joins as soon as the pool exists", async () => {
    const cluster = await leasedCluster({}, { annotations: KEY });
    uninstall(cluster);
    cluster.service("joiner", { annotations: KEY, ports: [81], loadBalancerIP: FIRST });
    await install(cluster, () => cluster.dhcpPool());
    await cluster.settle();
    expect(cluster.vipTable()).toEqual([`${FIRST} of lan: default/web, default/joiner`]);
    expect(cluster.requests()).toMatchObject([{ mac: cluster.macOf(FIRST), requested: FIRST }]);
  });

  test("asks for the address that the Service has before one that it requests", async () => {
    const cluster = await leasedCluster();
    cluster.annotate("web", { "berth.dev/ips": "10.0.0.50" });
    await cluster.settle();
    uninstall(cluster);
    await install(cluster, () => cluster.dhcpPool());
    await cluster.settle();
    expect([cluster.addresses("web"), cluster.requests()]).toMatchObject([[FIRST], [{ requested: FIRST }]]);
  });

  test("moves a Service if the server leases another address", async () => {
    const cluster = await leasedCluster();
    uninstall(cluster);
    cluster.state = "Bound";
    await install(cluster, () => cluster.dhcpPool());
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.101 of lan: default/web"]);
    expect(cluster.takeReasons()).toContain("web LeaseChanged");
  });

  test("leases no static address, even if its pool is later changed to DHCP or replaced", async () => {
    const cluster = new DhcpCluster();
    cluster.pool("lan", [STATIC]);
    await cluster.add({ web: {} });
    uninstall(cluster);
    cluster.state = "Bound";
    await install(cluster, () => cluster.pool("lan", [STATIC]));
    await cluster.settle();
    cluster.editPool("lan", { addresses: null, dhcp: {} });
    await cluster.settle();
    cluster.deletePool("lan");
    await cluster.settle();
    cluster.dhcpPool();
    await cluster.settle();
    expect([addressesOf(cluster, "web"), cluster.leases.size]).toEqual([{ web: [STATIC] }, 0]);
  });
});
