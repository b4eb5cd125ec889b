/** Which Services get a DHCP lease, under which MAC and name, and what they see while they wait. */

import { describe, expect, test } from "@jest/globals";
import type { ServiceBodyOptions } from "../../../objects.ts";
import { DUAL_STACK } from "../dynamic-ipv6/lan-cluster.ts";
import { reportForeignHost } from "../foreign-host.ts";
import { addressesOf } from "../test-cluster.ts";
import { DhcpCluster, KEY, LEASE_END, leasedCluster, SERVER } from "./dhcp-cluster.ts";

const annotated = (name: string, value: string): ServiceBodyOptions => ({
  annotations: { [`berth.dev/${name}`]: value },
});

describe("a first lease", () => {
  test("is assigned without an event, and recorded in the VirtualIP, the pool and the list", async () => {
    const cluster = await leasedCluster({ dhcp: { clusterName: "home" } });
    await cluster.settle(60_000);
    // Users have reservations for this value.
    const mac = "5e:25:12:14:02:c6";
    expect(cluster.vips()).toMatchObject([
      {
        dhcp: { mac, server: SERVER },
        dhcpStatus: { leaseEnd: LEASE_END, leaseSeconds: 3600, node: "n1", interface: "eth0" },
        conditions: [{ type: "Leased", status: "True", reason: "Bound" }],
      },
    ]);
    const lease = { address: "10.0.0.100", server: SERVER, seconds: 3600 };
    expect(cluster.requests()).toEqual([{ mac, hostname: "web-default", lease }]);
    const counts = { totalIPv4: 16, assignedIPv4: 1, availableIPv4: 15 };
    expect(cluster.poolStatus("lan")).toMatchObject({ addresses: "10.0.0.100", ...counts });
    expect(cluster.poolCondition("lan")).toBe("True Valid: IPv4 addresses are leased by DHCP");
    expect(cluster.poolCondition("lan", "Retained")).toBe("");
    expect(cluster.process.leaseAnnotations()["berth.dev/next-addresses"]).toBe("[]");
    expect(cluster.takeEvents()).toEqual([]);
  });

  test("is asked for and assigned without waiting for a timer, and an idle cluster then writes nothing", async () => {
    const cluster = await leasedCluster();
    const published = cluster.process.publishCount;
    cluster.service("next");
    await cluster.countRoundsUntil(() => cluster.process.publishCount > published);
    cluster.runClient();
    await cluster.countRoundsUntil(() => cluster.addresses("next").length > 0);
    await cluster.settle();
    const before = [cluster.written, cluster.process.publishCount];
    await cluster.settle(60_000);
    expect([cluster.written, cluster.process.publishCount]).toEqual(before);
  });

  test("is not asked for until the cluster's name is known", async () => {
    const cluster = new DhcpCluster();
    cluster.api.call({ verb: "delete", path: "/api/v1/namespaces/kube-system" });
    cluster.dhcpPool();
    await cluster.add({ web: {} });
    expect(cluster.serviceCondition("web")).toMatch(/^PoolNotReady: .* Set its spec.dhcp.clusterName/);
    expect(cluster.requests()).toEqual([]);
    cluster.namespace("kube-system");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.100"]);
  });

  test.each([
    ["NoOffer", /^web NoDHCPOffer: .* on interface eth0 of node n1.* DHCP snooping/],
    ["Refused", /^web LeaseRefused: .*: the server sent a NAK/],
    [undefined, /^web WaitingForLease: .* no speaker runs the DHCP client/],
  ] as const)("stays pending with one event if the report is %s", async (state, event) => {
    const cluster = new DhcpCluster();
    if (state === undefined) cluster.client = undefined;
    else cluster.state = state;
    cluster.dhcpPool();
    cluster.pool("static", ["10.0.0.1-10.0.0.9"]);
    await cluster.add({ web: {} });
    await cluster.settle(60_000);
    expect(cluster.addresses("web")).toEqual([]);
    expect(cluster.takeEvents()).toEqual([expect.stringMatching(event)]);
    [cluster.client, cluster.state] = ["n2", "Bound"];
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.100"]);
  });

  test("is released with its Service, and a recreated Service has the same MAC", async () => {
    const cluster = await leasedCluster();
    const mac = cluster.macOf("10.0.0.100");
    cluster.delete("web");
    await cluster.settle();
    expect([cluster.released, cluster.vips()]).toEqual([["10.0.0.100"], []]);
    expect(Object.keys(cluster.process.leaseAnnotations())).toEqual(["berth.dev/next-addresses"]);
    await cluster.add({ web: {} });
    expect(cluster.macOf("10.0.0.101")).toBe(mac);
  });
});

describe("an address is declined", () => {
  test.each<[string, (cluster: DhcpCluster) => void]>([
    ["an address of node n9", (cluster) => cluster.node("n9", "10.0.0.101")],
    ['in spec.excluded of IPPool "lan"', (cluster) => cluster.editPool("lan", { excluded: ["10.0.0.100/31"] })],
    ['in IPPool "static"', (cluster) => cluster.pool("static", ["10.0.0.100/31"], { autoAssign: false })],
  ])("if it is %s, but not once it is assigned", async (reason, prepare) => {
    const cluster = await leasedCluster();
    prepare(cluster);
    await cluster.add({ next: {} });
    expect(cluster.declined).toEqual(["10.0.0.101"]);
    expect(cluster.vipTable()).toEqual(["10.0.0.100 of lan: default/web", "10.0.0.102 of lan: default/next"]);
    expect(cluster.takeEvents().join()).toContain(`but that address is ${reason}`);
  });

  test.each(["10.0.0.100", "10.0.0.255", "127.0.0.1", "10.0.1.0"])("if it is %s", async (address) => {
    const cluster = await leasedCluster({ avoidBuggyIPs: true });
    cluster.state = "NoOffer";
    await cluster.add({ next: {} });
    cluster.leases.set(cluster.requests().find(({ lease }) => lease === undefined)?.mac ?? "", address);
    cluster.state = "Bound";
    await cluster.settle();
    expect(cluster.declined).toEqual([address]);
    expect(addressesOf(cluster, "web", "next")).toEqual({ web: ["10.0.0.100"], next: ["10.0.0.101"] });
  });

  test("if a foreign host uses it before it is announced, but not afterwards", async () => {
    const cluster = await leasedCluster({}, { annotations: KEY });
    await cluster.add({ second: { annotations: KEY, ports: [81] } });
    reportForeignHost(cluster, "10.0.0.100");
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.101 of lan: default/web, default/second"]);
    reportForeignHost(cluster, "10.0.0.101", undefined, { node: "n1", epoch: 1 });
    await cluster.settle();
    expect([cluster.declined, cluster.addresses("web")]).toEqual([["10.0.0.100"], ["10.0.0.101"]]);
    expect(cluster.serviceCondition("web")).toContain("or reserve another address for MAC");
  });
});

describe("limits", () => {
  test("maxLeases counts pending leases, frees a place on deletion, and takes no address when lowered", async () => {
    const cluster = await leasedCluster({ dhcp: { maxLeases: 2 } });
    cluster.state = "NoOffer";
    for (const name of ["b", "c", "d"]) cluster.service(name);
    await cluster.settle();
    expect(cluster.hostnames()).toEqual(["b-default", "web-default"]);
    expect(cluster.serviceCondition("c")).toMatch(/^PoolExhausted: .* limit of 2 DHCP leases/);
    expect(cluster.poolStatus("lan")).toMatchObject({ totalIPv4: 2, assignedIPv4: 1, availableIPv4: 0 });
    cluster.state = "Bound";
    cluster.delete("b");
    await cluster.settle();
    cluster.editPool("lan", { dhcp: { maxLeases: 1 } });
    await cluster.settle();
    expect(cluster.hostnames()).toEqual(["c-default", "web-default"]);
    expect(cluster.vips()).toHaveLength(2);
  });

  test("a Service beyond the quota, or that the pool does not allow or assign to, causes no lease", async () => {
    const cluster = new DhcpCluster();
    cluster.dhcpPool("lan", { quota: 1, namespaces: ["default"] });
    cluster.dhcpPool("manual", { autoAssign: false });
    for (const name of ["a", "b", "c"]) cluster.service(name);
    cluster.service("foreign", { namespace: "other" });
    await cluster.settle();
    expect([[...cluster.leases.values()], cluster.released]).toEqual([["10.0.0.100"], []]);
    expect(cluster.serviceCondition("b")).toMatch(/^QuotaExceeded/);
    expect(cluster.serviceCondition("foreign", "other")).toMatch(/^PoolNotAllowed/);
  });

  test("pools are tried in the usual order, and a full one is skipped", async () => {
    const cluster = new DhcpCluster();
    cluster.pool("first", ["10.0.0.1"], { priority: 1 });
    cluster.dhcpPool("lan", { priority: 2, dhcp: { maxLeases: 2 } });
    cluster.pool("last", ["10.0.0.2"]);
    await cluster.add({ named: annotated("pool", "lan,first"), a: {}, b: {}, c: {}, d: {} });
    const addresses = Object.values(addressesOf(cluster, "named", "a", "b", "c", "d"));
    expect(addresses).toEqual([["10.0.0.100"], ["10.0.0.1"], ["10.0.0.101"], ["10.0.0.2"], []]);
    expect(cluster.serviceCondition("d")).toMatch(/No free IPv4 addresses .* limit of 2 DHCP leases/);
  });

  test.each([
    [{ addresses: ["fd00::1, 10.0.0.1"] }, "InvalidRange: spec.dhcp: must not be combined with the IPv4 addresses"],
    [{ bgp: {} }, "InvalidRoute: spec.dhcp: must not be combined with spec.bgp"],
  ])("the invalid edit %j leaves DHCP in effect, also after a restart", async (spec, problem) => {
    const cluster = await leasedCluster();
    cluster.editPool("lan", spec);
    await cluster.settle();
    cluster.restart();
    await cluster.add({ next: {} });
    expect(cluster.poolCondition("lan")).toMatch(new RegExp(`^False ${problem}.*remain in effect: DHCP$`));
    expect(addressesOf(cluster, "web", "next")).toEqual({ web: ["10.0.0.100"], next: ["10.0.0.101"] });
  });

  test("dhcp without braces causes a warning", async () => {
    const cluster = new DhcpCluster();
    cluster.pool("lan", ["fd00::1"]);
    const applied = JSON.stringify({ spec: { addresses: ["fd00::1"], dhcp: null } });
    cluster.editPoolMeta("lan", { annotations: { "kubectl.kubernetes.io/last-applied-configuration": applied } });
    await cluster.settle();
    expect(cluster.takeEvents()).toEqual([expect.stringMatching(/^lan NullBlock: .* Write "dhcp: {}"/)]);
  });
});

describe("dual stack", () => {
  test.each([
    ["PreferDualStack", ["fd00::1"]],
    ["RequireDualStack", []],
  ] as const)("with %s, a Service has %j while IPv4 waits", async (policy, meanwhile) => {
    const cluster = new DhcpCluster();
    cluster.client = undefined;
    cluster.dhcpPool("lan", { addresses: ["fd00::1"] });
    await cluster.add({ web: { ...DUAL_STACK, policy } });
    expect(cluster.addresses("web")).toEqual(meanwhile);
    cluster.client = "n1";
    await cluster.settle(60_000);
    expect([cluster.addresses("web"), cluster.takeEvents()]).toEqual([["10.0.0.100", "fd00::1"], []]);
    expect(cluster.poolStatus("lan")["addresses"]).toBe("10.0.0.100,fd00::1/128");
  });

  test("a lease that is withheld for lack of IPv6 is not asked for again and again", async () => {
    const cluster = new DhcpCluster();
    cluster.dhcpPool();
    await cluster.add({ web: { ...DUAL_STACK, policy: "RequireDualStack" } });
    expect([cluster.addresses("web"), cluster.released, cluster.leases.size]).toEqual([[], [], 1]);
  });
});

describe("sharing and names", () => {
  test("a group has one lease and one name, also after its first Service is gone", async () => {
    const cluster = new DhcpCluster();
    cluster.dhcpPool("lan", { dhcp: { maxLeases: 1 }, quota: 1 });
    cluster.service("a", { annotations: KEY });
    cluster.service("b", { annotations: KEY, ports: [81] });
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.100 of lan: default/a, default/b"]);
    const requests = cluster.requests();
    cluster.delete("a");
    await cluster.settle();
    expect([cluster.requests(), cluster.hostnames()]).toEqual([requests, ["edge-default"]]);
  });

  test("an incompatible Service with the same key waits, and does not disturb the lease", async () => {
    const cluster = await leasedCluster({}, { annotations: KEY });
    await cluster.add({ clash: { annotations: { ...KEY, "berth.dev/hostname": "mine" } } });
    expect(cluster.serviceCondition("clash")).toMatch(/^SharingConflict: .* also uses port 80/);
    expect([cluster.declined, cluster.hostnames()]).toEqual([[], ["edge-default"]]);
    cluster.delete("web");
    await cluster.settle();
    expect(cluster.addresses("clash")).toHaveLength(1);
  });

  test.each([
    ["SameNamespace", ["edge-default", "edge-other"]],
    ["AcrossNamespaces", ["edge"]],
  ])("with sharing: %s, one key in two namespaces has the leases %j", async (sharing, hostnames) => {
    const cluster = await leasedCluster({ sharing }, { annotations: KEY });
    await cluster.add({ other: { namespace: "other", annotations: KEY, ports: [81] } });
    expect([cluster.hostnames(), cluster.vips().length]).toEqual([hostnames, hostnames.length]);
  });

  test.each([
    [" NAS ", "nas", []],
    ["nas.lan", "web-default", ["web InvalidHostname"]],
    ["x".repeat(64), "web-default", ["web InvalidHostname"]],
  ])("berth.dev/hostname: %j names the lease %s and keeps the address", async (value, hostname, events) => {
    const cluster = await leasedCluster();
    const published = cluster.process.publishCount;
    cluster.annotate("web", { "berth.dev/hostname": value });
    await cluster.settle(20_000);
    expect([cluster.hostnames(), cluster.addresses("web")]).toEqual([[hostname], ["10.0.0.100"]]);
    expect([cluster.takeReasons(), cluster.process.publishCount - published]).toEqual([events, 1 - events.length]);
  });

  test.each([
    ["a".repeat(62), {}, "a".repeat(62)],
    ["web", annotated("sharing-key", "_My Key/1.2"), "my-key-1-2-default"],
  ])("the default name of %s %j is a DNS label", async (name, options, hostname) => {
    const cluster = new DhcpCluster();
    cluster.dhcpPool();
    await cluster.add({ [name]: options });
    expect(cluster.hostnames()).toEqual([hostname]);
  });
});

describe("requests", () => {
  test("a Service can request the address that it has", async () => {
    const cluster = await leasedCluster();
    cluster.annotate("web", { "berth.dev/ips": "10.0.0.100" });
    await cluster.add({ thief: annotated("ips", "10.0.0.100") });
    expect(cluster.serviceCondition("web")).toMatch(/^Assigned/);
    expect([cluster.addresses("thief"), cluster.hostnames()]).toEqual([[], ["web-default"]]);
  });

  test("berth.dev/renumber changes only IPv6, even if the pool later becomes static", async () => {
    const cluster = await leasedCluster({ addresses: ["fd00::1-fd00::2"] }, DUAL_STACK);
    cluster.annotate("web", { "berth.dev/renumber": "now" });
    await cluster.settle();
    expect(cluster.takeReasons()).toEqual(["web RenumberIgnored"]);
    cluster.editPool("lan", { dhcp: null, addresses: ["10.0.0.99-10.0.0.100", "fd00::1-fd00::2"] });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.100", "fd00::2"]);
  });

  test("a Service that requests a static pool leaves DHCP and releases its lease", async () => {
    const cluster = await leasedCluster();
    cluster.pool("static", ["10.0.0.1"]);
    cluster.annotate("web", { "berth.dev/pool": "static" });
    await cluster.settle();
    expect([cluster.addresses("web"), cluster.released]).toEqual([["10.0.0.1"], ["10.0.0.100"]]);
  });
});
