/** An address that a pending Service requests is allocated to other Services only as a last resort. */

import { expect, test } from "@jest/globals";
import type { ServiceBodyOptions } from "../../../objects.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

/** `any` is older than `dns`, and both wait for a pool. */
async function waiting(
  any: ServiceBodyOptions = {},
  dns: ServiceBodyOptions = { loadBalancerIP: "10.0.0.55" },
): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.service("any", any);
  cluster.service("dns", dns);
  await cluster.settle();
  return cluster;
}

test.each([false, true])("an older Service takes another address (controller restarted: %s)", async (restarts) => {
  const cluster = await waiting();
  cluster.pool("lan", ["10.0.0.55-10.0.0.59"]);
  if (restarts) cluster.restart();
  await cluster.settle();
  expect(addressesOf(cluster, "any", "dns")).toEqual({ any: ["10.0.0.56"], dns: ["10.0.0.55"] });
});

test("a later pool is used before a requested address", async () => {
  const cluster = await waiting();
  cluster.pool("a", ["10.0.0.55"]);
  cluster.pool("b", ["10.0.0.70"]);
  await cluster.settle();
  expect(addressesOf(cluster, "any", "dns")).toEqual({ any: ["10.0.0.70"], dns: ["10.0.0.55"] });
});

test("a request that cannot be met does not block the last address of a family", async () => {
  const families = ["IPv4", "IPv6"] as const;
  const annotations = { "berth.dev/ips": "10.0.0.55,fd00::1" };
  const cluster = await waiting({ families }, { families, annotations, namespace: "other" });
  cluster.pool("lan", ["10.0.0.55", "fd00::1-fd00::2"], { namespaces: ["default"] });
  await cluster.settle();
  expect(cluster.addresses("any")).toEqual(["10.0.0.55", "fd00::2"]);
});

test("the request ends with its Service", async () => {
  const cluster = await waiting();
  cluster.pool("lan", ["10.0.0.55-10.0.0.59"]);
  await cluster.settle();
  cluster.delete("dns");
  await cluster.settle();
  cluster.service("next");
  await cluster.settle();
  expect(cluster.addresses("next")).toEqual(["10.0.0.55"]);
});

test.each(["10.0.0.55", "10.0.0.57"])("a Service with the same sharing key shares the requested %s", async (ip) => {
  const annotations = { "berth.dev/sharing-key": "dns" };
  const cluster = await waiting({ annotations }, { annotations, loadBalancerIP: ip, ports: [53] });
  cluster.pool("lan", ["10.0.0.55-10.0.0.59"]);
  await cluster.settle();
  expect(addressesOf(cluster, "any", "dns")).toEqual({ any: [ip], dns: [ip] });
});
