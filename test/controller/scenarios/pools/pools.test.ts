/** Tests what a pool allocates and what happens to addresses when pools change. */
import { describe, expect, test } from "@jest/globals";
import { addressesOf, count, TestCluster } from "../test-cluster.ts";

describe("overlapping pools", () => {
  test("both report the overlap and name the winner, which is the pool that is used first", async () => {
    const cluster = new TestCluster();
    cluster.pool("a", ["10.0.0.0/28"]);
    cluster.pool("b", ["10.0.0.8-10.0.0.20"], { priority: 1 });
    cluster.service("web", { annotations: { "berth.dev/ips": "10.0.0.9" } });
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.9 of b: default/web"]);
    expect(cluster.poolCondition("a")).toBe(
      'False Overlap: 10.0.0.8-10.0.0.15 is also in IPPool "b", which takes precedence. Remove it from one of the pools',
    );
    expect(cluster.poolCondition("b")).toBe(
      'True Valid: 10.0.0.8-10.0.0.15 is also in IPPool "a". This pool takes precedence',
    );
    expect(cluster.poolStatus("a")).toMatchObject({ totalIPv4: 8 });
  });
});

describe("a pool without autoAssign inside a general pool", () => {
  test("owns its addresses regardless of the pool names", async () => {
    const cluster = new TestCluster();
    cluster.pool("general", ["10.0.0.8-10.0.0.11"]);
    cluster.pool("reserved", ["10.0.0.8-10.0.0.9"], { autoAssign: false });
    cluster.service("ordinary");
    cluster.service("special", { annotations: { "berth.dev/pool": "reserved" } });
    await cluster.settle();
    expect(addressesOf(cluster, "ordinary", "special")).toEqual({ ordinary: ["10.0.0.10"], special: ["10.0.0.8"] });
    expect(cluster.poolCondition("reserved")).toMatch(/^True Valid/);
  });

  test("takes no addresses from a smaller pool or one with a better priority", async () => {
    const cluster = new TestCluster();
    cluster.pool("a", ["10.0.0.8-10.0.0.9"]);
    cluster.pool("b", ["10.0.0.8-10.0.0.11"], { autoAssign: false });
    cluster.pool("first", ["10.0.1.0-10.0.1.9"], { priority: 1 });
    cluster.pool("asked", ["10.0.1.4-10.0.1.5"], { autoAssign: false });
    await cluster.settle();
    expect(cluster.poolStatus("a")).toMatchObject({ totalIPv4: 2 });
    expect(cluster.poolStatus("asked")).toMatchObject({ totalIPv4: 0 });
  });
});

describe("addresses change only on request", () => {
  test("keeps every address when a pool grows, another Service is deleted or the controller restarts", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.4-10.0.0.6"]);
    for (const name of ["a", "b", "c"]) cluster.service(name);
    await cluster.settle();
    const before = addressesOf(cluster, "b", "c");
    cluster.delete("a");
    cluster.editPool("first", { addresses: ["10.0.0.0/28"], priority: 3 });
    cluster.pool("better", ["10.1.0.0/28"], { priority: 1 });
    await cluster.settle();
    cluster.restart();
    await cluster.settle();
    expect(addressesOf(cluster, "b", "c")).toEqual(before);
  });

  test("keeps and reports addresses in use when a pool shrinks, and does not allocate them again", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.2"]);
    cluster.service("a");
    cluster.service("b");
    await cluster.settle();
    cluster.editPool("first", { addresses: ["10.0.0.2-10.0.0.3"] });
    await cluster.settle();
    expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.2"] });
    expect(cluster.poolCondition("first", "Retained")).toBe(
      "True OutsideSpec: 10.0.0.1 (default/a): retained until their Services are deleted or request other addresses",
    );
    expect(cluster.vipCondition("10.0.0.1")).toMatch(
      /^False OutsideSpec: IPPool "first" does not contain 10.0.0.1\. The address is retained/,
    );
    expect(cluster.vipCondition("10.0.0.2")).toBe("");
    cluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.3"] });
    await cluster.settle();
    expect(cluster.vipCondition("10.0.0.1")).toBe('True InPool: IPPool "first" contains 10.0.0.1');
    cluster.editPool("first", { addresses: ["10.0.0.2-10.0.0.3"] });
    await cluster.settle();
    cluster.delete("a");
    cluster.service("c");
    await cluster.settle();
    expect(cluster.addresses("c")).toEqual(["10.0.0.3"]);
    expect(cluster.poolCondition("first", "Retained")).toBe("");
  });

  test("stops allocating from a pool whose deletion a finalizer delays, and reports the addresses still in use", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.2"]);
    cluster.service("a");
    await cluster.settle();
    cluster.editPoolMeta("first", { finalizers: ["example.com/hold"] });
    cluster.deletePool("first");
    cluster.service("b");
    await cluster.settle();
    expect(cluster.addresses("a")).toEqual(["10.0.0.1"]);
    expect(cluster.serviceCondition("b")).toBe(
      'PoolDeleting: IPPool "first" is being deleted. Request a different pool',
    );
    expect(cluster.poolCondition("first")).toMatch(/^False Deleting/);
    expect(cluster.vipCondition("10.0.0.1")).toMatch(/^False PoolDeleting/);
    expect(cluster.poolCondition("first", "Retained")).toMatch(/^True Deleting: 10.0.0.1 \(default\/a\)/);
    cluster.delete("a");
    await cluster.settle();
    expect(cluster.poolCondition("first", "Retained")).toBe("");
    cluster.editPoolMeta("first", { finalizers: null });
    expect(cluster.poolExists("first")).toBe(false);
  });

  test("lets an unused pool be deleted while Berth is not running", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.2"]);
    cluster.service("a");
    await cluster.settle();
    cluster.delete("a");
    await cluster.settle();
    cluster.deletePool("first");
    expect(cluster.poolExists("first")).toBe(false);
  });

  test("moves addresses unchanged to a replacement pool with another name", async () => {
    const cluster = new TestCluster();
    cluster.pool("old", ["10.0.0.1-10.0.0.2"]);
    cluster.service("a");
    await cluster.settle();
    cluster.deletePool("old");
    cluster.pool("new", ["10.0.0.1-10.0.0.2"]);
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of new: default/a"]);
    expect(cluster.addresses("a")).toEqual(["10.0.0.1"]);
    expect(cluster.poolExists("old")).toBe(false);
  });

  test("renumbers once for each new value of berth.dev/renumber", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.3"]);
    cluster.service("a", { annotations: { "berth.dev/renumber": "at birth" } });
    await cluster.settle();
    expect(cluster.addresses("a")).toEqual(["10.0.0.1"]);
    cluster.annotate("a", { "berth.dev/renumber": "today" });
    await cluster.settle();
    expect(cluster.addresses("a")).toEqual(["10.0.0.2"]);
    cluster.restart();
    await cluster.settle();
    cluster.annotate("a", { "berth.dev/renumber": null });
    await cluster.settle();
    cluster.annotate("a", { "berth.dev/renumber": "today" });
    await cluster.settle();
    expect(cluster.addresses("a")).toEqual(["10.0.0.2"]);
    expect(cluster.vipTable()).toEqual(["10.0.0.2 of first: default/a"]);
  });

  test("keeps the address and gives the reason while renumbering is impossible, then renumbers later", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1/32"]);
    cluster.service("a");
    await cluster.settle();
    cluster.annotate("a", { "berth.dev/renumber": "1" });
    await cluster.settle();
    expect(cluster.addresses("a")).toEqual(["10.0.0.1"]);
    expect(cluster.serviceCondition("a")).toMatch(
      /^RequestNotMet: 10.0.0.1 from IPPool first; berth.dev\/renumber 1 waits: No free IPv4 addresses/,
    );
    cluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.2"] });
    await cluster.settle();
    expect(cluster.addresses("a")).toEqual(["10.0.0.2"]);
  });
});

describe("pool counters", () => {
  test("track creation, allocation, growth and release, and manual edits are reverted", async () => {
    const cluster = new TestCluster();
    const counts = () => {
      const status = cluster.poolStatus("first");
      return ["totalIPv4", "assignedIPv4", "availableIPv4", "assignedIPv6"].map((field) => count(status, field));
    };
    cluster.pool("first", ["10.0.0.1-10.0.0.3", "fd99::1-fd99::3"]);
    await cluster.settle();
    expect(counts()).toEqual([3, 0, 3, 0]);
    cluster.service("a", { families: ["IPv4", "IPv6"] });
    await cluster.settle();
    expect(counts()).toEqual([3, 1, 2, 1]);
    cluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.9", "fd99::1-fd99::3"] });
    await cluster.settle();
    expect(counts()).toEqual([9, 1, 8, 1]);
    cluster.api.call({
      verb: "patch",
      path: "/apis/berth.dev/v1alpha1/ippools/first/status",
      body: { status: { assignedIPv4: 77, conditions: [] } },
      patch: "merge",
    });
    await cluster.settle();
    expect(counts()).toEqual([9, 1, 8, 1]);
    expect(cluster.poolCondition("first")).toMatch(/^True Valid/);
    cluster.delete("a");
    await cluster.settle();
    expect(counts()).toEqual([9, 0, 9, 0]);
  });
});

test("the status lists the ranges in normalised form", async () => {
  const cluster = new TestCluster();
  cluster.pool("typed", ["10.0.0.1 - 3\n", "10.0.1.0/30,10.0.2.5", "FD99::1"]);
  await cluster.settle();
  expect(cluster.poolStatus("typed")["addresses"]).toBe("10.0.0.1-10.0.0.3,10.0.1.0/30,10.0.2.5/32,fd99::1/128");
});
