/** Addresses that the cluster itself uses are never allocated. */
import { beforeEach, describe, expect, test } from "@jest/globals";
import { TestCluster } from "../test-cluster.ts";

const CIDRS = "/apis/networking.k8s.io/v1/servicecidrs";
let cluster: TestCluster;

beforeEach(() => {
  cluster = new TestCluster();
});

function serviceCidr(...cidrs: readonly string[]): void {
  cluster.api.call({ verb: "create", path: CIDRS, body: { metadata: { name: "kubernetes" }, spec: { cidrs } } });
}

function clusterIp(...clusterIPs: readonly string[]): void {
  const body = { metadata: { namespace: "default", name: "kubernetes" }, spec: { clusterIPs } };
  cluster.api.call({ verb: "create", path: "/api/v1/namespaces/default/services", body });
}

const warnings = () => cluster.warnings.map(({ kind, reason }) => `${kind} ${reason}`);

describe("without the ServiceCIDR API", () => {
  test.each([false, true])("ClusterIPs and externalIPs are skipped (controller restarted: %s)", async (restarts) => {
    cluster.pool("lan", ["10.96.0.1-10.96.0.20", "fd96::1-fd96::9"]);
    cluster.service("other", { loadBalancerClass: "example.com/other", externalIPs: ["10.96.0.2"] });
    await cluster.settle();
    clusterIp("10.96.0.1", "fd96::1");
    if (restarts) cluster.restart();
    cluster.service("web", { families: ["IPv4", "IPv6"] });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.96.0.3", "fd96::2"]);
    expect(cluster.poolCondition("lan")).toContain("10.96.0.1 (the ClusterIP of Service default/kubernetes)");
  });

  test("a request for a ClusterIP waits until its Service is deleted", async () => {
    clusterIp("10.96.0.1");
    cluster.pool("lan", ["10.96.0.1-10.96.0.20"]);
    cluster.service("web", { loadBalancerIP: "10.96.0.1" });
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toMatch(/^AddressReserved: 10.96.0.1 is the ClusterIP/);
    cluster.delete("kubernetes");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.96.0.1"]);
  });
});

describe("a Service CIDR", () => {
  test("is left out of a pool, which names it and allocates the rest", async () => {
    serviceCidr("10.96.0.0/16", "fd96::/112");
    cluster.pool("lan", ["10.96.0.0/24", "10.99.0.7", "fd96::/64"]);
    cluster.service("web", { families: ["IPv4", "IPv6"] });
    cluster.service("named", { loadBalancerIP: "10.96.0.9" });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.99.0.7", "fd96::1:0"]);
    expect(cluster.serviceCondition("named")).toMatch(
      /^AddressReserved: 10.96.0.9 is in the Service CIDR 10.96.0.0\/16/,
    );
    expect(cluster.poolCondition("lan")).toMatch(/^False ServiceCIDROverlap: .*10.96.0.0\/16.*fd96::\/112/);
  });

  test("that covers the whole pool keeps Services pending until it is deleted", async () => {
    serviceCidr("10.96.0.0/16");
    cluster.pool("lan", ["10.96.0.1-10.96.0.20"]);
    cluster.service("web");
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toMatch(/^PoolExhausted: .*overlaps the Service CIDR 10.96.0.0\/16/);
    cluster.api.call({ verb: "delete", path: `${CIDRS}/kubernetes` });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.96.0.1"]);
  });
});

test.each([
  ["a ClusterIP", () => clusterIp("10.96.0.1")],
  ["a gateway", () => cluster.speaker("n1", ["10.96.0.0/24"], "", [], ["10.96.0.1"])],
  ["part of a Service CIDR", () => serviceCidr("10.96.0.0/16")],
])("an assigned address that turns out to be %s stays, with a warning, and no Service joins it", async (_name, use) => {
  const annotations = { "berth.dev/sharing-key": "k" };
  cluster.pool("lan", ["10.96.0.1", "10.99.0.7"]);
  cluster.service("web", { annotations });
  await cluster.settle();
  use();
  await cluster.settle();
  expect(cluster.poolCondition("lan")).toMatch(
    /^False ReservedAddressInUse: 10.96.0.1 \(assigned to default\/web\) is /,
  );
  expect(warnings()).toEqual(["IPPool ReservedAddressInUse", "Service ReservedAddressInUse"]);
  cluster.service("tls", { annotations, ports: [443] });
  cluster.service("named", { annotations, ports: [53], loadBalancerIP: "10.96.0.1" });
  await cluster.settle();
  expect(cluster.vipTable()).toEqual(["10.96.0.1 of lan: default/web", "10.99.0.7 of lan: default/tls"]);
});

test("an overlap with a pod CIDR only warns", async () => {
  cluster.pool("lan", ["192.168.1.200-192.168.1.210"]);
  await cluster.settle();
  const body = { spec: { podCIDRs: ["192.168.1.0/24"] } };
  cluster.api.call({ verb: "patch", patch: "merge", path: "/api/v1/nodes/n0", body });
  cluster.service("web");
  await cluster.settle();
  expect(cluster.addresses("web")).toEqual(["192.168.1.200"]);
  expect(cluster.poolCondition("lan")).toContain(
    "True Valid: spec.addresses overlaps the pod CIDR 192.168.1.0/24 (Node n0)",
  );
  expect(warnings()).toEqual(["IPPool PodCIDROverlap"]);
});

test.each([
  ["BGP alone", { bgp: {} }, "10.0.0.0/24", true],
  ["BGP alone", { bgp: {} }, "fd00::/64", true],
  ["BGP alone", { bgp: {} }, "10.0.0.200/32", false],
  ["BGP alone", { bgp: {} }, "10.0.1.0/24", false],
  ["both modes", { bgp: {}, l2: {} }, "10.0.0.0/24", false],
  ["no peers", { bgp: { peers: [] } }, "10.0.0.0/24", false],
])("a pool with %s (%j) and a node in %s: warns is %s", async (_, spec, subnet, warns) => {
  cluster.pool("routed", ["10.0.0.200-10.0.0.210", "fd00::200-fd00::210"], spec);
  await cluster.settle();
  cluster.speaker("n1", [subnet]);
  await cluster.settle();
  expect(/^True Valid: .*overlaps a node's subnet/.test(cluster.poolCondition("routed") ?? "")).toBe(warns);
  expect(warnings()).toEqual(warns ? ["IPPool NodeSubnetOverlap"] : []);
});

describe("a gateway", () => {
  test("is not allocated, not even on request", async () => {
    cluster.speaker("n1", ["10.0.0.0/24", "fd00::/64"], "", [], ["10.0.0.1", "fd00::1"]);
    cluster.service("web", { families: ["IPv4", "IPv6"] });
    cluster.service("named", { loadBalancerIP: "10.0.0.1" });
    cluster.pool("lan", ["10.0.0.0/28", "fd00::/120"]);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.2", "fd00::2"]);
    expect(cluster.serviceCondition("named")).toMatch(/^AddressReserved: 10.0.0.1 is a gateway of node n1/);
    expect(cluster.poolCondition("lan")).toMatch(/^True Valid: .*10.0.0.1 \(a gateway of node n1\)/);
  });

  test("is guessed until the first speaker reports", async () => {
    cluster = new TestCluster({ withoutSpeaker: true });
    cluster.node("n1", "10.0.0.11");
    cluster.pool("lan", ["10.0.0.1", "10.0.0.254"]);
    cluster.service("web");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual([]);
    cluster.speaker("n1", ["10.0.0.0/24"], "", [], ["10.0.0.1"]);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.254"]);
  });
});
