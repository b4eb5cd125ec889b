/** What happens to a leased address when the server, the speakers, the controller or the pool change. */

import { describe, expect, test } from "@jest/globals";
import { renderMetrics } from "../../../../lib/runtime/metrics.ts";
import { addressesOf } from "../test-cluster.ts";
import { DhcpCluster, KEY, leasedCluster, SERVER } from "./dhcp-cluster.ts";

const FIRST = "10.0.0.100";
const RESERVED = "10.0.0.50";

async function sharedCluster(spec = {}): Promise<DhcpCluster> {
  const cluster = await leasedCluster(spec, { annotations: KEY });
  await cluster.add({ second: { annotations: KEY, ports: [81] } });
  return cluster;
}

describe("another address from the server", () => {
  test("moves all Services on the lease with an event, whatever the pool's rules now say", async () => {
    const cluster = await sharedCluster();
    const mac = cluster.macOf(FIRST);
    cluster.editPool("lan", { quota: 1, namespaces: ["other"], dhcp: { maxLeases: 1 } });
    cluster.leases.set(mac, RESERVED);
    await cluster.settle();
    expect(cluster.vipTable()).toEqual([`${RESERVED} of lan: default/web, default/second`]);
    const event = `LeaseChanged: ${FIRST} was replaced by ${RESERVED}, which the DHCP server leased to MAC ${mac}`;
    expect([...cluster.takeEvents()].sort()).toEqual([`second ${event}`, `web ${event}`]);
    expect(cluster.requests()).toMatchObject([{ mac, lease: { address: RESERVED } }]);
  });

  test("is declined if another Service has it", async () => {
    const cluster = await leasedCluster();
    await cluster.add({ next: {} });
    cluster.client = undefined;
    cluster.reportLeases("n1", new Map([...cluster.leases].map(([mac]) => [mac, FIRST])));
    await cluster.settle();
    expect(addressesOf(cluster, "web", "next")).toEqual({ web: [FIRST], next: ["10.0.0.101"] });
    expect(cluster.requests().flatMap(({ mac, decline }) => (decline ? [mac, decline] : []))).toEqual([
      cluster.macOf("10.0.0.101"),
      FIRST,
    ]);
    expect(cluster.vipCondition("10.0.0.101", "Leased")).toMatch(/^False OtherAddress: .* assigned to default\/web/);
  });

  test("is not taken while a Service requests the current one", async () => {
    const cluster = await sharedCluster();
    cluster.annotate("second", { "berth.dev/ips": FIRST });
    cluster.leases.set(cluster.macOf(FIRST), RESERVED);
    await cluster.settle();
    expect(cluster.vipCondition(FIRST, "Leased")).toMatch(/^False OtherAddress: .* default\/second requests/);
    cluster.annotate("second", { "berth.dev/ips": null });
    await cluster.settle();
    expect(addressesOf(cluster, "web", "second")).toEqual({ web: [RESERVED], second: [RESERVED] });
  });
});

test.each([
  ["NoReply", "True NoReply", "unrenewed", []],
  ["Expired", "False Expired", "unleased", ["web NotLeased"]],
  ["Refused", "False Refused", "unleased", ["web NotLeased"]],
] as const)("a lease in state %s keeps its address", async (state, condition, metric, events) => {
  const cluster = await leasedCluster();
  cluster.state = state;
  await cluster.settle(20_000);
  expect(cluster.vipCondition(FIRST, "Leased").split(":")[0]).toBe(condition);
  expect([cluster.addresses("web"), cluster.takeReasons()]).toEqual([[FIRST], events]);
  expect(await renderMetrics()).toContain(`berth_pool_dhcp_leases{pool="lan",state="${metric}"} 1`);
  cluster.state = "Bound";
  await cluster.settle();
  expect(cluster.vipCondition(FIRST, "Leased")).toMatch(/^True Bound/);
});

describe("a change of MAC", () => {
  test("keeps the old lease until the new one is bound, and then moves the group within its quota", async () => {
    const cluster = await sharedCluster({ quota: 1 });
    cluster.pool("preferred", ["10.0.0.1"], { priority: 1 });
    cluster.state = "NoReply";
    cluster.editPool("lan", { dhcp: { clusterName: "home" } });
    await cluster.settle();
    expect([cluster.addresses("web"), cluster.requests().length]).toEqual([[FIRST], 2]);
    cluster.takeEvents();
    cluster.state = "Bound";
    await cluster.settle();
    expect(addressesOf(cluster, "web", "second")).toEqual({ web: ["10.0.0.101"], second: ["10.0.0.101"] });
    expect([...cluster.takeReasons()].sort()).toEqual(["second LeaseChanged", "web LeaseChanged"]);
    expect([cluster.released, cluster.requests().length]).toEqual([[FIRST], 1]);
  });

  test("keeps the address if the server leases it to the new MAC", async () => {
    const cluster = await sharedCluster();
    cluster.state = "NoReply";
    cluster.editPool("lan", { dhcp: { clusterName: "home" } });
    await cluster.settle();
    const { mac = "" } = cluster.requests().find(({ lease }) => lease === undefined) ?? {};
    cluster.leases.set(mac, FIRST);
    cluster.state = "Bound";
    await cluster.settle();
    expect([cluster.macOf(FIRST), cluster.declined, cluster.released]).toEqual([mac, [], []]);
    expect(cluster.requests()).toMatchObject([{ mac, lease: { address: FIRST } }]);
  });

  test.each([
    [{}, "10.0.0.101"],
    [{ quota: 1 }, FIRST],
    [{ dhcp: { maxLeases: 1 } }, FIRST],
  ])("gives a Service that leaves its group in a pool with %j the address %s", async (spec, address) => {
    const cluster = await sharedCluster(spec);
    cluster.annotate("second", { "berth.dev/sharing-key": null });
    await cluster.settle();
    expect(addressesOf(cluster, "web", "second")).toEqual({ web: [FIRST], second: [address] });
  });

  test("does not follow from an invalid sharing key", async () => {
    const cluster = await sharedCluster();
    const requests = cluster.requests();
    cluster.annotate("web", { "metallb.io/allow-shared-ip": "other" });
    await cluster.settle();
    expect([cluster.addresses("web"), cluster.requests()]).toEqual([[FIRST], requests]);
  });
});

describe("reporters", () => {
  test("that disagree move nothing, until one of them has died", async () => {
    const cluster = await leasedCluster();
    cluster.client = undefined;
    cluster.reportLeases("n2", new Map([[cluster.macOf(FIRST), RESERVED]]));
    await cluster.settle(20_000);
    expect(cluster.addresses("web")).toEqual([FIRST]);
    cluster.alive.delete("n1");
    await cluster.settle(20_000);
    expect(cluster.addresses("web")).toEqual([RESERVED]);
  });

  test.each<[string, (cluster: DhcpCluster) => void]>([
    ["died", (cluster) => cluster.alive.delete("n1")],
    ["restarted", (cluster) => cluster.restartSpeaker("n1")],
  ])("that have %s make Leased unknown after a while, and the lease stays listed", async (_, stop) => {
    const cluster = await leasedCluster();
    const requests = cluster.requests();
    cluster.client = undefined;
    stop(cluster);
    await cluster.settle(25_000);
    expect(cluster.vipCondition(FIRST, "Leased")).toMatch(/^True Bound/);
    await cluster.settle(30_000);
    expect(cluster.vipCondition(FIRST, "Leased")).toMatch(/^Unknown NoReport/);
    expect([cluster.requests(), cluster.takeReasons()]).toEqual([requests, ["web NotLeased"]]);
  });

  test("that died long ago do not count for a new controller", async () => {
    const cluster = await leasedCluster();
    cluster.alive.delete("n1");
    cluster.client = "n2";
    cluster.leases.set(cluster.macOf(FIRST), RESERVED);
    await cluster.settle(20_000);
    cluster.client = undefined;
    cluster.reportLeases("n2", new Map());
    cluster.restart();
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual([RESERVED]);
  });

  test("do not count for a new leader whose Lease watch has stalled", async () => {
    const cluster = await leasedCluster();
    const since = cluster.api.events.length;
    cluster.leases.set(cluster.macOf(FIRST), RESERVED);
    await cluster.settle();
    cluster.client = undefined;
    cluster.alive.clear();
    cluster.failOverWithStalledWatch("leases", since);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual([RESERVED]);
  });
});

describe("the list", () => {
  test("of a new controller is complete before its first reconcile", async () => {
    const cluster = await leasedCluster();
    await cluster.add({ lost: {} });
    cluster.state = "NoOffer";
    await cluster.add({ pending: {} });
    const macs = cluster.requests().map(({ mac }) => mac);
    cluster.process.die();
    cluster.deleteVip("10.0.0.101");
    cluster.restart();
    expect(cluster.requests().map(({ mac }) => mac)).toEqual(macs);
    expect(cluster.requests()).toContainEqual(
      expect.objectContaining({ lease: { address: FIRST, server: SERVER, seconds: 3600 } }),
    );
  });

  test("is left alone by a controller that is no longer the leader", async () => {
    const cluster = await leasedCluster();
    cluster.resign();
    expect(cluster.process.leaseAnnotations()).toEqual({});
  });

  test("keeps the lease of a deleted VirtualIP, which is recreated", async () => {
    const cluster = await sharedCluster();
    const [before] = cluster.vips();
    cluster.editPool("lan", { excluded: [FIRST] });
    cluster.deleteVip(FIRST);
    cluster.deliverWatchEvents();
    cluster.runClient();
    await cluster.settle();
    expect(cluster.vips()).toMatchObject([{ address: FIRST, dhcp: before?.dhcp, dhcpStatus: before?.dhcpStatus }]);
    expect([cluster.released, cluster.declined, cluster.takeEvents()]).toEqual([[], [], []]);
  });

  test("gives the address of a deleted VirtualIP to no other Service with its MAC", async () => {
    const cluster = await leasedCluster({}, { annotations: KEY });
    await cluster.add({ clash: { annotations: KEY } });
    cluster.annotate("clash", { "berth.dev/hostname": "first-in-the-queue" });
    cluster.deliverWatchEvents();
    cluster.deleteVip(FIRST);
    await cluster.settle();
    expect(addressesOf(cluster, "web", "clash")).toEqual({ web: [FIRST], clash: [] });
    expect(cluster.vipTable()).toEqual([`${FIRST} of lan: default/web`]);
  });

  test.each(["router", "fd00::1"])("stays valid if a user changes the server in a VirtualIP to %s", async (server) => {
    const cluster = await leasedCluster();
    cluster.editVip(FIRST, { spec: { dhcp: { server } } });
    cluster.deliverWatchEvents();
    expect(cluster.requests()).toHaveLength(1);
  });
});

describe("a change of pool", () => {
  test("to the addresses in its status keeps them all, and removes every trace of DHCP", async () => {
    const cluster = await sharedCluster();
    await cluster.add({ next: {} });
    const table = cluster.vipTable();
    cluster.editPool("lan", { dhcp: null, addresses: String(cluster.poolStatus("lan")["addresses"]).split(",") });
    await cluster.settle(30_000);
    expect(cluster.vipTable()).toEqual(table);
    expect(JSON.stringify(cluster.api.list("virtualips"))).not.toMatch(/dhcp|Leased|InPool/);
    expect([cluster.requests(), cluster.released, cluster.takeEvents()]).toEqual([[], [], []]);
  });

  test.each<[string, (cluster: DhcpCluster) => void]>([
    ["by deletion", (cluster) => cluster.deletePool("lan")],
    ["to other addresses", (cluster) => cluster.editPool("lan", { dhcp: null, addresses: ["10.0.0.2"] })],
  ])("%s retains the address and renews its lease until the Service is renumbered", async (_, change) => {
    const cluster = await leasedCluster();
    cluster.pool("static", ["10.0.0.1"], { priority: 1 });
    const requests = cluster.requests();
    change(cluster);
    await cluster.settle();
    cluster.restart();
    await cluster.settle();
    expect([cluster.addresses("web"), cluster.requests()]).toEqual([[FIRST], requests]);
    cluster.annotate("web", { "berth.dev/renumber": "now" });
    await cluster.settle();
    expect([cluster.addresses("web"), cluster.released]).toEqual([["10.0.0.1"], [FIRST]]);
  });

  test.each([FIRST, "10.0.0.1"])("to DHCP retains addresses until a renumbering, which leases %s", async (address) => {
    const cluster = new DhcpCluster();
    cluster.pool("lan", ["10.0.0.1"]);
    await cluster.add({ web: {} });
    cluster.editPool("lan", { addresses: null, dhcp: {} });
    await cluster.settle();
    expect([cluster.addresses("web"), cluster.requests()]).toEqual([["10.0.0.1"], []]);
    cluster.state = "NoOffer";
    cluster.annotate("web", { "berth.dev/renumber": "now" });
    await cluster.settle();
    cluster.leases.set(cluster.requests()[0]?.mac ?? "", address);
    cluster.state = "Bound";
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toBe(`Assigned: ${address} from IPPool lan (renumber now)`);
    expect(cluster.vipCondition(address, "Leased")).toMatch(/^True Bound/);
    expect(cluster.poolCondition("lan", "Retained")).toBe("");
    expect(cluster.takeReasons()).not.toContain("web RenumberIgnored");
  });
});
