/** Tests pools that are deleted while their addresses are in use. The deletion is not delayed. */
import { describe, expect, test } from "@jest/globals";
import { addressesOf, TestCluster } from "../test-cluster.ts";

describe("deleted pools", () => {
  test("keeps the addresses when all pools are deleted, and a recreated pool adopts them", async () => {
    const cluster = new TestCluster();
    const had = { a: ["10.0.0.1"], b: ["10.0.1.1", "fd99::1:1"], c: ["10.0.0.2"] };
    cluster.pool("first", ["10.0.0.1-10.0.0.2"]);
    cluster.pool("second", ["10.0.1.1-10.0.1.2", "fd99::1:1-fd99::1:2"]);
    cluster.pool("unused", ["10.0.2.1/32"], { autoAssign: false });
    for (const name of ["a", "b", "c"]) {
      cluster.service(name, name === "b" ? { families: ["IPv4", "IPv6"] } : {});
      await cluster.settle();
    }
    expect(addressesOf(cluster, "a", "b", "c")).toEqual(had);
    for (const name of ["first", "second", "unused"]) cluster.deletePool(name);
    await cluster.settle();
    cluster.restart();
    cluster.service("late");
    await cluster.settle();
    expect(addressesOf(cluster, "a", "b", "c", "late")).toEqual({ ...had, late: [] });
    expect(cluster.serviceCondition("late")).toMatch(/^NoPool: No IPPool found/);
    cluster.delete("a");
    cluster.edit("c", { spec: { type: "ClusterIP" } });
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.1.1 of second: default/b", "fd99::1:1 of second: default/b"]);
    cluster.pool("second", ["10.0.1.1-10.0.1.2", "fd99::1:1-fd99::1:2"]);
    await cluster.settle();
    expect(addressesOf(cluster, "b", "late")).toEqual({ b: had.b, late: ["10.0.1.2"] });
    expect(cluster.poolStatus("second")).toMatchObject({ assignedIPv4: 2, assignedIPv6: 1 });
  });

  test("moves a Service to a remaining pool only on request", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.2"]);
    cluster.pool("second", ["10.0.1.1-10.0.1.2"]);
    cluster.service("a");
    await cluster.settle();
    cluster.deletePool("first");
    await cluster.settle();
    expect(cluster.addresses("a")).toEqual(["10.0.0.1"]);
    cluster.annotate("a", { "berth.dev/renumber": "off the old pool" });
    await cluster.settle();
    expect(cluster.addresses("a")).toEqual(["10.0.1.1"]);
    expect(cluster.poolExists("first")).toBe(false);
  });
});
