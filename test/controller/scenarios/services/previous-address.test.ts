/** A Service that is deleted and recreated under the same name gets its previous address. */
import { describe, expect, test } from "@jest/globals";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const BOTH = ["IPv4", "IPv6"] as const;

/** Assigns 10.0.0.2 and fd99::2 to `web`, leaving lower addresses free. */
async function served(): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.9", "fd99::1-fd99::9"]);
  cluster.service("before", { families: BOTH });
  await cluster.settle();
  cluster.service("web", { families: BOTH });
  await cluster.settle();
  cluster.delete("before");
  await cluster.settle();
  expect(cluster.addresses("web")).toEqual(["10.0.0.2", "fd99::2"]);
  return cluster;
}

describe("a Service recreated under the same name", () => {
  test.each([
    { name: "at once", restMs: 0 },
    { name: "later", restMs: 60_000 },
  ])("gets its previous addresses when recreated $name", async ({ restMs }) => {
    const cluster = await served();
    cluster.delete("web");
    if (restMs > 0) await cluster.settle(restMs);
    cluster.service("other");
    cluster.service("web", { families: BOTH });
    await cluster.settle();
    expect(addressesOf(cluster, "web", "other")).toEqual({ web: ["10.0.0.2", "fd99::2"], other: ["10.0.0.1"] });
    expect(cluster.vips().flatMap((vip) => vip.services.map((one) => one.uid))).toContain(
      cluster.found("web").meta.uid,
    );
  });

  test("keeps the same holder if that node is still announcing", async () => {
    const cluster = await served();
    cluster.speaker("n1", []);
    cluster.vipStatus("10.0.0.2", { holder: { node: "n1", epoch: 1 } });
    cluster.delete("web");
    await cluster.settle(3_000);
    const [left] = cluster.vips();
    expect({ address: left?.address, services: left?.services }).toEqual({ address: "10.0.0.2", services: [] });
    cluster.service("web");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.2"]);
    expect(cluster.vips()[0]?.meta.uid).toBe(left?.meta.uid);
  });

  test("gets a different address if another Service now has the previous one", async () => {
    const cluster = await served();
    cluster.delete("web");
    await cluster.settle();
    cluster.service("thief", { annotations: { "berth.dev/ips": "10.0.0.2" } });
    await cluster.settle();
    cluster.service("web");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("uses another pool if the previous one no longer allows it", async () => {
    const cluster = await served();
    cluster.delete("web");
    await cluster.settle();
    cluster.editPool("first", { namespaces: ["elsewhere"] });
    cluster.pool("second", ["10.0.1.1/32"]);
    cluster.service("web");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.1.1"]);
  });
});

test("gets its previous address after temporarily having another type", async () => {
  const cluster = await served();
  cluster.edit("web", { spec: { type: "ClusterIP" } });
  await cluster.settle();
  expect(cluster.vipTable()).toEqual([]);
  cluster.edit("web", { spec: { type: "LoadBalancer" } });
  await cluster.settle();
  expect(cluster.addresses("web")).toEqual(["10.0.0.2", "fd99::2"]);
});

test("the next controller releases the address of a Service deleted while none was running", async () => {
  const cluster = await served();
  cluster.process.die();
  cluster.delete("web");
  cluster.restart();
  await cluster.settle();
  expect(cluster.vipTable()).toEqual([]);
});
