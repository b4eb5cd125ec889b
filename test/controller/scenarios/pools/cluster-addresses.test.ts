/** Addresses that the cluster itself uses are never allocated. */
import { beforeEach, describe, expect, test } from "@jest/globals";
import { TestCluster } from "../test-cluster.ts";

const CIDRS = "/apis/networking.k8s.io/v1/servicecidrs";
let scene: TestCluster;

beforeEach(() => {
  scene = new TestCluster();
});

function serviceCidr(...cidrs: readonly string[]): void {
  scene.api.call({ verb: "create", path: CIDRS, body: { metadata: { name: "kubernetes" }, spec: { cidrs } } });
}

function clusterIp(...clusterIPs: readonly string[]): void {
  const body = { metadata: { namespace: "default", name: "kubernetes" }, spec: { clusterIPs } };
  scene.api.call({ verb: "create", path: "/api/v1/namespaces/default/services", body });
}

const warnings = () => scene.warnings.map(({ kind, reason }) => `${kind} ${reason}`);

describe("without the ServiceCIDR API", () => {
  test.each([false, true])("ClusterIPs and externalIPs are skipped (controller restarted: %s)", async (restarts) => {
    scene.pool("lan", ["10.96.0.1-10.96.0.20", "fd96::1-fd96::9"]);
    scene.service("other", { loadBalancerClass: "example.com/other", externalIPs: ["10.96.0.2"] });
    await scene.settle();
    clusterIp("10.96.0.1", "fd96::1");
    if (restarts) scene.restart();
    scene.service("web", { families: ["IPv4", "IPv6"] });
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.96.0.3", "fd96::2"]);
    expect(scene.poolCondition("lan")).toContain("10.96.0.1 (the ClusterIP of Service default/kubernetes)");
  });

  test("a request for a ClusterIP waits until its Service is deleted", async () => {
    clusterIp("10.96.0.1");
    scene.pool("lan", ["10.96.0.1-10.96.0.20"]);
    scene.service("web", { loadBalancerIP: "10.96.0.1" });
    await scene.settle();
    expect(scene.serviceCondition("web")).toMatch(/^AddressReserved: 10.96.0.1 is the ClusterIP/);
    scene.delete("kubernetes");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.96.0.1"]);
  });
});

describe("a Service CIDR", () => {
  test("is left out of a pool, which names it and allocates the rest", async () => {
    serviceCidr("10.96.0.0/16", "fd96::/112");
    scene.pool("lan", ["10.96.0.0/24", "10.99.0.7", "fd96::/64"]);
    scene.service("web", { families: ["IPv4", "IPv6"] });
    scene.service("named", { loadBalancerIP: "10.96.0.9" });
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.99.0.7", "fd96::1:0"]);
    expect(scene.serviceCondition("named")).toMatch(/^AddressReserved: 10.96.0.9 is in the Service CIDR 10.96.0.0\/16/);
    expect(scene.poolCondition("lan")).toMatch(/^False ServiceCIDROverlap: .*10.96.0.0\/16.*fd96::\/112/);
  });

  test("that covers the whole pool keeps Services pending until it is deleted", async () => {
    serviceCidr("10.96.0.0/16");
    scene.pool("lan", ["10.96.0.1-10.96.0.20"]);
    scene.service("web");
    await scene.settle();
    expect(scene.serviceCondition("web")).toMatch(/^PoolExhausted: .*overlaps the Service CIDR 10.96.0.0\/16/);
    scene.api.call({ verb: "delete", path: `${CIDRS}/kubernetes` });
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.96.0.1"]);
  });
});

test.each([
  ["a ClusterIP", () => clusterIp("10.96.0.1")],
  ["a gateway", () => scene.speaker("n1", ["10.96.0.0/24"], "", [], ["10.96.0.1"])],
  ["part of a Service CIDR", () => serviceCidr("10.96.0.0/16")],
])("an assigned address that turns out to be %s stays, with a warning, and no Service joins it", async (_name, use) => {
  const annotations = { "berth.dev/sharing-key": "k" };
  scene.pool("lan", ["10.96.0.1", "10.99.0.7"]);
  scene.service("web", { annotations });
  await scene.settle();
  use();
  await scene.settle();
  expect(scene.poolCondition("lan")).toMatch(/^False ReservedAddressInUse: 10.96.0.1 \(assigned to default\/web\) is /);
  expect(warnings()).toEqual(["IPPool ReservedAddressInUse", "Service ReservedAddressInUse"]);
  scene.service("tls", { annotations, ports: [443] });
  scene.service("named", { annotations, ports: [53], loadBalancerIP: "10.96.0.1" });
  await scene.settle();
  expect(scene.vipTable()).toEqual(["10.96.0.1 of lan: default/web", "10.99.0.7 of lan: default/tls"]);
});

test("an overlap with a pod CIDR only warns", async () => {
  scene.pool("lan", ["192.168.1.200-192.168.1.210"]);
  await scene.settle();
  const body = { spec: { podCIDRs: ["192.168.1.0/24"] } };
  scene.api.call({ verb: "patch", patch: "merge", path: "/api/v1/nodes/n0", body });
  scene.service("web");
  await scene.settle();
  expect(scene.addresses("web")).toEqual(["192.168.1.200"]);
  expect(scene.poolCondition("lan")).toContain(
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
  scene.pool("routed", ["10.0.0.200-10.0.0.210", "fd00::200-fd00::210"], spec);
  await scene.settle();
  scene.speaker("n1", [subnet]);
  await scene.settle();
  expect(/^True Valid: .*overlaps a node's subnet/.test(scene.poolCondition("routed") ?? "")).toBe(warns);
  expect(warnings()).toEqual(warns ? ["IPPool NodeSubnetOverlap"] : []);
});

describe("a gateway", () => {
  test("is not allocated, not even on request", async () => {
    scene.speaker("n1", ["10.0.0.0/24", "fd00::/64"], "", [], ["10.0.0.1", "fd00::1"]);
    scene.service("web", { families: ["IPv4", "IPv6"] });
    scene.service("named", { loadBalancerIP: "10.0.0.1" });
    scene.pool("lan", ["10.0.0.0/28", "fd00::/120"]);
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.2", "fd00::2"]);
    expect(scene.serviceCondition("named")).toMatch(/^AddressReserved: 10.0.0.1 is a gateway of node n1/);
    expect(scene.poolCondition("lan")).toMatch(/^True Valid: .*10.0.0.1 \(a gateway of node n1\)/);
  });

  test("is guessed until the first speaker reports", async () => {
    scene = new TestCluster({ isBlind: true });
    scene.node("n1", "10.0.0.11");
    scene.pool("lan", ["10.0.0.1", "10.0.0.254"]);
    scene.service("web");
    await scene.settle();
    expect(scene.addresses("web")).toEqual([]);
    scene.speaker("n1", ["10.0.0.0/24"], "", [], ["10.0.0.1"]);
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.254"]);
  });
});
