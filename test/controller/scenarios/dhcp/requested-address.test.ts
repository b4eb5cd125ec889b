/** A Service that requests an IPv4 address from a DHCP pool. The model server ignores requests, but has reservations. */

import { describe, expect, test } from "@jest/globals";
import { must, type ServiceBodyOptions } from "../../../objects.ts";
import { DUAL_STACK } from "../dynamic-ipv6/lan-cluster.ts";
import { addressesOf } from "../test-cluster.ts";
import { DhcpCluster, KEY, leasedCluster } from "./dhcp-cluster.ts";

const FIRST = "10.0.0.100";
const WANTED = "10.0.0.50";
const WANTS: ServiceBodyOptions = { loadBalancerIP: WANTED };

function requestedAddresses(cluster: DhcpCluster): readonly string[] {
  return cluster.requests().flatMap(({ requested }) => requested ?? []);
}

/** Reserves the address for the MAC that asks for it. */
async function reserve(cluster: DhcpCluster, address = WANTED): Promise<void> {
  cluster.leases.set(must(cluster.requests().find(({ requested }) => requested === address)).mac, address);
  await cluster.settle();
}

describe("a requested address", () => {
  test.each<ServiceBodyOptions>([
    WANTS,
    { annotations: { "berth.dev/ips": WANTED } },
    { annotations: { "metallb.io/loadBalancerIPs": WANTED } },
  ])("in %j is assigned only once the server leases it", async (web) => {
    const cluster = new DhcpCluster();
    cluster.dhcpPool();
    await cluster.add({ web });
    await cluster.settle(60_000);
    const { mac } = must(cluster.requests()[0]);
    expect([cluster.addresses("web"), cluster.vips(), cluster.declined, cluster.released]).toEqual([[], [], [], []]);
    expect(cluster.takeEvents()).toEqual([
      `web LeaseRefused: The DHCP server leased ${FIRST} to MAC ${mac}, not the requested ${WANTED}. Reserve ${WANTED} for that MAC on the server, or change the request`,
    ]);
    await reserve(cluster);
    expect(cluster.serviceCondition("web")).toBe(`Assigned: ${WANTED} from IPPool lan`);
    expect(cluster.vipCondition(WANTED, "Leased")).toMatch(/^True Bound/);
    expect(cluster.requests()).toMatchObject([{ mac, requested: WANTED, lease: { address: WANTED } }]);
  });

  test("is not assigned while the server is silent, and stays listed through a restart", async () => {
    const cluster = new DhcpCluster();
    cluster.state = "NoOffer";
    cluster.dhcpPool();
    await cluster.add({ web: WANTS });
    expect([cluster.addresses("web"), cluster.takeReasons()]).toEqual([[], ["web NoDHCPOffer"]]);
    cluster.restart();
    expect(requestedAddresses(cluster)).toEqual([WANTED]);
  });

  test("that is mistyped leaves a working lease alone, and is forgotten with the request", async () => {
    const cluster = await leasedCluster({ quota: 1, dhcp: { maxLeases: 1 } });
    const [before] = cluster.requests();
    cluster.annotate("web", { "berth.dev/ips": WANTED });
    await cluster.settle(60_000);
    expect(cluster.serviceCondition("web")).toMatch(/^RequestNotMet: 10.0.0.100 from .* Reserve 10.0.0.50 for/);
    expect(cluster.requests()).toEqual([{ ...before, requested: WANTED }]);
    expect(cluster.vipCondition(FIRST, "Leased")).toMatch(/^True Bound/);
    cluster.annotate("web", { "berth.dev/ips": null });
    await cluster.settle();
    expect([cluster.addresses("web"), cluster.requests(), cluster.released]).toEqual([[FIRST], [before], []]);
  });

  test("that is mistyped does not keep a Service on an address whose lease has moved", async () => {
    const cluster = await leasedCluster();
    cluster.annotate("web", { "berth.dev/ips": WANTED });
    cluster.leases.set(cluster.macOf(FIRST), "10.0.0.60");
    await cluster.settle();
    expect([cluster.addresses("web"), requestedAddresses(cluster)]).toEqual([["10.0.0.60"], [WANTED]]);
  });

  test("replaces a static address once it is leased", async () => {
    const cluster = new DhcpCluster();
    cluster.pool("static", ["10.0.0.1"], { priority: 1 });
    cluster.dhcpPool();
    await cluster.add({ web: {} });
    cluster.annotate("web", { "berth.dev/ips": WANTED });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    await reserve(cluster);
    expect(cluster.vipTable()).toEqual([`${WANTED} of lan: default/web`]);
  });

  test("that another load balancer assigned stays in the status until it is leased", async () => {
    const cluster = new DhcpCluster();
    cluster.dhcpPool();
    cluster.service("web", WANTS);
    cluster.overwriteStatus("web", [WANTED]);
    await cluster.settle();
    expect([cluster.addresses("web"), cluster.vips()]).toEqual([[WANTED], []]);
    await reserve(cluster);
    expect(cluster.vips()).toMatchObject([{ address: WANTED, inUseBefore: true }]);
  });

  test.each([
    ["PreferDualStack", ["fd00::1"]],
    ["RequireDualStack", []],
  ] as const)("leaves a Service that has %s with %j meanwhile", async (policy, meanwhile) => {
    const cluster = new DhcpCluster();
    cluster.dhcpPool("lan", { addresses: ["fd00::1"] });
    await cluster.add({ web: { ...DUAL_STACK, policy, annotations: { "berth.dev/ips": `${WANTED},fd00::1` } } });
    expect([cluster.addresses("web"), cluster.released]).toEqual([meanwhile, []]);
    await reserve(cluster);
    expect(cluster.addresses("web")).toEqual([WANTED, "fd00::1"]);
  });
});

describe("the server is not asked", () => {
  test.each<[string, string, (cluster: DhcpCluster) => void]>([
    [FIRST, "AddressInUse: 10.0.0.100 is in use by default/web", () => {}],
    [WANTED, "AddressReserved: 10.0.0.50 is an address of node n9", (cluster) => cluster.node("n9", WANTED)],
    [WANTED, "is in spec.excluded of", (cluster) => cluster.editPool("lan", { excluded: [WANTED] })],
    [WANTED, 'belongs to IPPool "static", not to', (cluster) => cluster.pool("static", [WANTED])],
    [WANTED, "QuotaExceeded", (cluster) => cluster.editPool("lan", { quota: 1 })],
    [WANTED, "limit of 1 DHCP leases", (cluster) => cluster.editPool("lan", { dhcp: { maxLeases: 1 } })],
    [WANTED, "PoolNotAllowed", (cluster) => cluster.editPool("lan", { namespaces: ["other"] })],
  ])("for %s: %s", async (loadBalancerIP, problem, prepare) => {
    const cluster = await leasedCluster();
    const requests = cluster.requests();
    prepare(cluster);
    await cluster.add({ next: { loadBalancerIP, annotations: { "berth.dev/pool": "lan" } } });
    expect(cluster.serviceCondition("next")).toContain(problem);
    expect([cluster.addresses("next"), cluster.requests()]).toEqual([[], requests]);
  });

  test("for an address of a static pool, which assigns it", async () => {
    const cluster = new DhcpCluster();
    cluster.dhcpPool("lan", { priority: 1 });
    cluster.pool("static", [WANTED], { autoAssign: false });
    await cluster.add({ web: WANTS });
    expect([cluster.vipTable(), cluster.requests()]).toEqual([[`${WANTED} of static: default/web`], []]);
  });

  test("in a pool with autoAssign: false, until the Service names the pool", async () => {
    const cluster = new DhcpCluster();
    cluster.dhcpPool("lan", { autoAssign: false });
    await cluster.add({ web: WANTS });
    expect(cluster.serviceCondition("web")).toMatch(/^AddressNotInPool: .* berth.dev\/pool: lan/);
    expect(cluster.requests()).toEqual([]);
    cluster.annotate("web", { "berth.dev/pool": "lan" });
    await cluster.settle();
    await reserve(cluster);
    expect(cluster.addresses("web")).toEqual([WANTED]);
  });

  test("for another Service's address, until that Service is gone", async () => {
    const cluster = await leasedCluster();
    await cluster.add({ next: { loadBalancerIP: FIRST } });
    cluster.delete("web");
    await cluster.settle();
    await reserve(cluster, FIRST);
    expect(cluster.vipTable()).toEqual([`${FIRST} of lan: default/next`]);
  });
});

describe("Services with one sharing key", () => {
  test("all get the address that one of them requests", async () => {
    const cluster = await leasedCluster({ dhcp: { maxLeases: 1 } }, { annotations: KEY });
    await cluster.add({ second: { ...WANTS, annotations: KEY, ports: [81] } });
    expect(addressesOf(cluster, "web", "second")).toEqual({ web: [FIRST], second: [] });
    await reserve(cluster);
    expect(cluster.vipTable()).toEqual([`${WANTED} of lan: default/web, default/second`]);
  });

  test("ask for the older one's address if their requests differ", async () => {
    const cluster = new DhcpCluster();
    cluster.dhcpPool();
    const second = { loadBalancerIP: "10.0.0.51", annotations: KEY, ports: [81] };
    await cluster.add({ first: { ...WANTS, annotations: KEY }, second });
    await reserve(cluster);
    expect(addressesOf(cluster, "first", "second")).toEqual({ first: [WANTED], second: [] });
    expect(requestedAddresses(cluster)).toEqual([WANTED]);
    expect(cluster.serviceCondition("second")).toContain('Services with sharing key "edge" have one lease');
  });
});
