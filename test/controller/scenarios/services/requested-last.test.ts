/** An address that a pending Service requests is allocated to other Services only as a last resort. */

import { expect, test } from "@jest/globals";
import type { ServiceBodyOptions } from "../../../objects.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

/** `any` is older than `dns`, and both wait for a pool. */
async function waiting(
  any: ServiceBodyOptions = {},
  dns: ServiceBodyOptions = { loadBalancerIP: "10.0.0.55" },
): Promise<TestCluster> {
  const scene = new TestCluster();
  scene.service("any", any);
  scene.service("dns", dns);
  await scene.settle();
  return scene;
}

test.each([false, true])("an older Service takes another address (controller restarted: %s)", async (restarts) => {
  const scene = await waiting();
  scene.pool("lan", ["10.0.0.55-10.0.0.59"]);
  if (restarts) scene.restart();
  await scene.settle();
  expect(addressesOf(scene, "any", "dns")).toEqual({ any: ["10.0.0.56"], dns: ["10.0.0.55"] });
});

test("a later pool is used before a requested address", async () => {
  const scene = await waiting();
  scene.pool("a", ["10.0.0.55"]);
  scene.pool("b", ["10.0.0.70"]);
  await scene.settle();
  expect(addressesOf(scene, "any", "dns")).toEqual({ any: ["10.0.0.70"], dns: ["10.0.0.55"] });
});

test("a request that cannot be met does not block the last address of a family", async () => {
  const families = ["IPv4", "IPv6"] as const;
  const annotations = { "berth.dev/ips": "10.0.0.55,fd00::1" };
  const scene = await waiting({ families }, { families, annotations, namespace: "other" });
  scene.pool("lan", ["10.0.0.55", "fd00::1-fd00::2"], { namespaces: ["default"] });
  await scene.settle();
  expect(scene.addresses("any")).toEqual(["10.0.0.55", "fd00::2"]);
});

test("the request ends with its Service", async () => {
  const scene = await waiting();
  scene.pool("lan", ["10.0.0.55-10.0.0.59"]);
  await scene.settle();
  scene.delete("dns");
  await scene.settle();
  scene.service("next");
  await scene.settle();
  expect(scene.addresses("next")).toEqual(["10.0.0.55"]);
});

test.each(["10.0.0.55", "10.0.0.57"])("a Service with the same sharing key shares the requested %s", async (ip) => {
  const annotations = { "berth.dev/sharing-key": "dns" };
  const scene = await waiting({ annotations }, { annotations, loadBalancerIP: ip, ports: [53] });
  scene.pool("lan", ["10.0.0.55-10.0.0.59"]);
  await scene.settle();
  expect(addressesOf(scene, "any", "dns")).toEqual({ any: [ip], dns: [ip] });
});
