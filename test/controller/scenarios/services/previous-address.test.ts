/** A Service that is deleted and recreated under the same name gets its previous address. */
import { describe, expect, test } from "@jest/globals";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const BOTH = ["IPv4", "IPv6"] as const;

/** Assigns 10.0.0.2 and fd99::2 to `web`, leaving lower addresses free. */
async function served(): Promise<TestCluster> {
  const scene = new TestCluster();
  scene.pool("first", ["10.0.0.1-10.0.0.9", "fd99::1-fd99::9"]);
  scene.service("before", { families: BOTH });
  await scene.settle();
  scene.service("web", { families: BOTH });
  await scene.settle();
  scene.delete("before");
  await scene.settle();
  expect(scene.addresses("web")).toEqual(["10.0.0.2", "fd99::2"]);
  return scene;
}

describe("a Service recreated under the same name", () => {
  test.each([
    { name: "at once", restMs: 0 },
    { name: "later", restMs: 60_000 },
  ])("gets its previous addresses when recreated $name", async ({ restMs }) => {
    const scene = await served();
    scene.delete("web");
    if (restMs > 0) await scene.settle(restMs);
    scene.service("other");
    scene.service("web", { families: BOTH });
    await scene.settle();
    expect(addressesOf(scene, "web", "other")).toEqual({ web: ["10.0.0.2", "fd99::2"], other: ["10.0.0.1"] });
    expect(scene.vips().flatMap((vip) => vip.services.map((one) => one.uid))).toContain(scene.found("web").meta.uid);
  });

  test("keeps the same holder if that node is still announcing", async () => {
    const scene = await served();
    scene.speaker("n1", []);
    scene.vipStatus("10.0.0.2", { holder: { node: "n1", epoch: 1 } });
    scene.delete("web");
    await scene.settle(3_000);
    const [left] = scene.vips();
    expect({ address: left?.address, services: left?.services }).toEqual({ address: "10.0.0.2", services: [] });
    scene.service("web");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.2"]);
    expect(scene.vips()[0]?.meta.uid).toBe(left?.meta.uid);
  });

  test("gets a different address if another Service now has the previous one", async () => {
    const scene = await served();
    scene.delete("web");
    await scene.settle();
    scene.service("thief", { annotations: { "berth.dev/ips": "10.0.0.2" } });
    await scene.settle();
    scene.service("web");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("uses another pool if the previous one no longer allows it", async () => {
    const scene = await served();
    scene.delete("web");
    await scene.settle();
    scene.editPool("first", { namespaces: ["elsewhere"] });
    scene.pool("second", ["10.0.1.1/32"]);
    scene.service("web");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.1.1"]);
  });
});

test("gets its previous address after temporarily having another type", async () => {
  const scene = await served();
  scene.edit("web", { spec: { type: "ClusterIP" } });
  await scene.settle();
  expect(scene.vipTable()).toEqual([]);
  scene.edit("web", { spec: { type: "LoadBalancer" } });
  await scene.settle();
  expect(scene.addresses("web")).toEqual(["10.0.0.2", "fd99::2"]);
});

test("the next controller releases the address of a Service deleted while none was running", async () => {
  const scene = await served();
  scene.process.die();
  scene.delete("web");
  scene.restart();
  await scene.settle();
  expect(scene.vipTable()).toEqual([]);
});
