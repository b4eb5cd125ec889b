/** Tests pools that are deleted while their addresses are in use. The deletion is not delayed. */
import { describe, expect, test } from "@jest/globals";
import { addressesOf, TestCluster } from "../test-cluster.ts";

describe("deleted pools", () => {
  test("keeps the addresses when all pools are deleted, and a recreated pool adopts them", async () => {
    const scene = new TestCluster();
    const had = { a: ["10.0.0.1"], b: ["10.0.1.1", "fd99::1:1"], c: ["10.0.0.2"] };
    scene.pool("first", ["10.0.0.1-10.0.0.2"]);
    scene.pool("second", ["10.0.1.1-10.0.1.2", "fd99::1:1-fd99::1:2"]);
    scene.pool("unused", ["10.0.2.1/32"], { autoAssign: false });
    for (const name of ["a", "b", "c"]) {
      scene.service(name, name === "b" ? { families: ["IPv4", "IPv6"] } : {});
      await scene.settle();
    }
    expect(addressesOf(scene, "a", "b", "c")).toEqual(had);
    for (const name of ["first", "second", "unused"]) scene.deletePool(name);
    await scene.settle();
    scene.restart();
    scene.service("late");
    await scene.settle();
    expect(addressesOf(scene, "a", "b", "c", "late")).toEqual({ ...had, late: [] });
    expect(scene.serviceCondition("late")).toMatch(/^NoPool: No IPPool found/);
    scene.delete("a");
    scene.edit("c", { spec: { type: "ClusterIP" } });
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.1.1 of second: default/b", "fd99::1:1 of second: default/b"]);
    scene.pool("second", ["10.0.1.1-10.0.1.2", "fd99::1:1-fd99::1:2"]);
    await scene.settle();
    expect(addressesOf(scene, "b", "late")).toEqual({ b: had.b, late: ["10.0.1.2"] });
    expect(scene.poolStatus("second")).toMatchObject({ assignedIPv4: 2, assignedIPv6: 1 });
  });

  test("moves a Service to a remaining pool only on request", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.2"]);
    scene.pool("second", ["10.0.1.1-10.0.1.2"]);
    scene.service("a");
    await scene.settle();
    scene.deletePool("first");
    await scene.settle();
    expect(scene.addresses("a")).toEqual(["10.0.0.1"]);
    scene.annotate("a", { "berth.dev/renumber": "off the old pool" });
    await scene.settle();
    expect(scene.addresses("a")).toEqual(["10.0.1.1"]);
    expect(scene.poolExists("first")).toBe(false);
  });
});
