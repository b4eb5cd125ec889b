/** A DNS controller adds a hostname to the ingress entry of a Service. */
import { expect, test } from "@jest/globals";
import type { JsonObject } from "../../../../lib/model/decode.ts";
import { TestCluster } from "../test-cluster.ts";

const NAMED = { ip: "10.0.0.1", ipMode: "VIP", hostname: "web.example.com" };

/** The field manager is one that Berth would warn about at the first repair. */
function writeIngress(cluster: TestCluster, ingress: readonly JsonObject[]): void {
  const fieldsV1 = { "f:status": { "f:loadBalancer": { "f:ingress": {} } } };
  cluster.edit("web", { metadata: { managedFields: [{ manager: "controller", subresource: "status", fieldsV1 }] } });
  const path = "/api/v1/namespaces/default/services/web/status";
  cluster.api.call({ verb: "patch", path, body: { status: { loadBalancer: { ingress } } }, patch: "merge" });
}

async function assignedCluster(): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.3", "fd00::1-fd00::3"]);
  cluster.service("web");
  await cluster.settle();
  return cluster;
}

test("the hostname stays without a write or a warning, also when the Service's ports change", async () => {
  const cluster = await assignedCluster();
  writeIngress(cluster, [NAMED]);
  const from = cluster.api.events.length;
  await cluster.settle(5_000);
  expect(cluster.writes("services", from)).toBe(0);
  cluster.edit("web", { spec: { ports: [{ name: "p", protocol: "TCP", port: 81 }] } });
  await cluster.settle(5_000);
  expect(cluster.found("web").ingress).toEqual([NAMED]);
  expect(cluster.warnings).toEqual([]);
});

test("the hostname stays when the Service gains an IP family, and goes with its IP", async () => {
  const cluster = await assignedCluster();
  const ipv6 = { ip: "fd00::1", ipMode: "VIP", hostname: "" };
  writeIngress(cluster, [NAMED]);
  cluster.edit("web", { spec: { ipFamilies: ["IPv4", "IPv6"], ipFamilyPolicy: "PreferDualStack" } });
  await cluster.settle();
  expect(cluster.found("web").ingress).toEqual([NAMED, ipv6]);
  cluster.annotate("web", { "berth.dev/ips": "10.0.0.3,fd00::1" });
  await cluster.settle();
  expect(cluster.found("web").ingress).toEqual([{ ip: "10.0.0.3", ipMode: "VIP", hostname: "" }, ipv6]);
});

test("other entries and fields are replaced, with a warning", async () => {
  const cluster = await assignedCluster();
  const others = [{ hostname: "lb.example.com" }, { ip: "192.0.2.1", hostname: "other.example.com" }];
  writeIngress(cluster, [...others, { ...NAMED, ipMode: "Proxy" }]);
  await cluster.settle(5_000);
  expect(cluster.found("web").ingress).toEqual([NAMED]);
  expect(cluster.warnings.map(({ reason }) => reason)).toEqual(["StatusOverwritten"]);
});

test("an earlier load balancer's hostname is removed when Berth takes its address over", async () => {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.3"]);
  cluster.service("web");
  writeIngress(cluster, [NAMED]);
  await cluster.settle();
  expect(cluster.found("web").ingress).toEqual([{ ...NAMED, hostname: "" }]);
});
