/** Tests what a pool allocates and what happens to addresses when pools change. */
import { describe, expect, test } from "@jest/globals";
import { addressesOf, count, TestCluster } from "../test-cluster.ts";

describe("overlapping pools", () => {
  test("both report the overlap and name the winner, which is the pool that is used first", async () => {
    const scene = new TestCluster();
    scene.pool("a", ["10.0.0.0/28"]);
    scene.pool("b", ["10.0.0.8-10.0.0.20"], { priority: 1 });
    scene.service("web", { annotations: { "berth.dev/ips": "10.0.0.9" } });
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.0.9 of b: default/web"]);
    expect(scene.poolCondition("a")).toBe(
      'False Overlap: 10.0.0.8-10.0.0.15 is also in IPPool "b", which takes precedence. Remove it from one of the pools',
    );
    expect(scene.poolCondition("b")).toBe(
      'True Valid: 10.0.0.8-10.0.0.15 is also in IPPool "a". This pool takes precedence',
    );
    expect(scene.poolStatus("a")).toMatchObject({ totalIPv4: 8 });
  });
});

describe("a pool without autoAssign inside a general pool", () => {
  test("owns its addresses regardless of the pool names", async () => {
    const scene = new TestCluster();
    scene.pool("general", ["10.0.0.8-10.0.0.11"]);
    scene.pool("reserved", ["10.0.0.8-10.0.0.9"], { autoAssign: false });
    scene.service("ordinary");
    scene.service("special", { annotations: { "berth.dev/pool": "reserved" } });
    await scene.settle();
    expect(addressesOf(scene, "ordinary", "special")).toEqual({ ordinary: ["10.0.0.10"], special: ["10.0.0.8"] });
    expect(scene.poolCondition("reserved")).toMatch(/^True Valid/);
  });

  test("takes no addresses from a smaller pool or one with a better priority", async () => {
    const scene = new TestCluster();
    scene.pool("a", ["10.0.0.8-10.0.0.9"]);
    scene.pool("b", ["10.0.0.8-10.0.0.11"], { autoAssign: false });
    scene.pool("first", ["10.0.1.0-10.0.1.9"], { priority: 1 });
    scene.pool("asked", ["10.0.1.4-10.0.1.5"], { autoAssign: false });
    await scene.settle();
    expect(scene.poolStatus("a")).toMatchObject({ totalIPv4: 2 });
    expect(scene.poolStatus("asked")).toMatchObject({ totalIPv4: 0 });
  });
});

describe("addresses change only on request", () => {
  test("keeps every address when a pool grows, another Service is deleted or the controller restarts", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.4-10.0.0.6"]);
    for (const name of ["a", "b", "c"]) scene.service(name);
    await scene.settle();
    const before = addressesOf(scene, "b", "c");
    scene.delete("a");
    scene.editPool("first", { addresses: ["10.0.0.0/28"], priority: 3 });
    scene.pool("better", ["10.1.0.0/28"], { priority: 1 });
    await scene.settle();
    scene.restart();
    await scene.settle();
    expect(addressesOf(scene, "b", "c")).toEqual(before);
  });

  test("keeps and reports addresses in use when a pool shrinks, and does not allocate them again", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.2"]);
    scene.service("a");
    scene.service("b");
    await scene.settle();
    scene.editPool("first", { addresses: ["10.0.0.2-10.0.0.3"] });
    await scene.settle();
    expect(addressesOf(scene, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.2"] });
    expect(scene.poolCondition("first", "Retained")).toBe(
      "True OutsideSpec: 10.0.0.1 (default/a): retained until their Services are deleted or request other addresses",
    );
    expect(scene.vipCondition("10.0.0.1")).toMatch(
      /^False OutsideSpec: IPPool "first" does not contain 10.0.0.1\. The address is retained/,
    );
    expect(scene.vipCondition("10.0.0.2")).toBe("");
    scene.editPool("first", { addresses: ["10.0.0.1-10.0.0.3"] });
    await scene.settle();
    expect(scene.vipCondition("10.0.0.1")).toBe('True InPool: IPPool "first" contains 10.0.0.1');
    scene.editPool("first", { addresses: ["10.0.0.2-10.0.0.3"] });
    await scene.settle();
    scene.delete("a");
    scene.service("c");
    await scene.settle();
    expect(scene.addresses("c")).toEqual(["10.0.0.3"]);
    expect(scene.poolCondition("first", "Retained")).toBe("");
  });

  test("stops allocating from a pool whose deletion a finalizer delays, and reports the addresses still in use", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.2"]);
    scene.service("a");
    await scene.settle();
    scene.editPoolMeta("first", { finalizers: ["example.com/hold"] });
    scene.deletePool("first");
    scene.service("b");
    await scene.settle();
    expect(scene.addresses("a")).toEqual(["10.0.0.1"]);
    expect(scene.serviceCondition("b")).toBe('PoolDeleting: IPPool "first" is being deleted. Request a different pool');
    expect(scene.poolCondition("first")).toMatch(/^False Deleting/);
    expect(scene.vipCondition("10.0.0.1")).toMatch(/^False PoolDeleting/);
    expect(scene.poolCondition("first", "Retained")).toMatch(/^True Deleting: 10.0.0.1 \(default\/a\)/);
    scene.delete("a");
    await scene.settle();
    expect(scene.poolCondition("first", "Retained")).toBe("");
    scene.editPoolMeta("first", { finalizers: null });
    expect(scene.poolExists("first")).toBe(false);
  });

  test("lets an unused pool be deleted while Berth is not running", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.2"]);
    scene.service("a");
    await scene.settle();
    scene.delete("a");
    await scene.settle();
    scene.deletePool("first");
    expect(scene.poolExists("first")).toBe(false);
  });

  test("moves addresses unchanged to a replacement pool with another name", async () => {
    const scene = new TestCluster();
    scene.pool("old", ["10.0.0.1-10.0.0.2"]);
    scene.service("a");
    await scene.settle();
    scene.deletePool("old");
    scene.pool("new", ["10.0.0.1-10.0.0.2"]);
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.0.1 of new: default/a"]);
    expect(scene.addresses("a")).toEqual(["10.0.0.1"]);
    expect(scene.poolExists("old")).toBe(false);
  });

  test("renumbers once for each new value of berth.dev/renumber", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.3"]);
    scene.service("a", { annotations: { "berth.dev/renumber": "at birth" } });
    await scene.settle();
    expect(scene.addresses("a")).toEqual(["10.0.0.1"]);
    scene.annotate("a", { "berth.dev/renumber": "today" });
    await scene.settle();
    expect(scene.addresses("a")).toEqual(["10.0.0.2"]);
    scene.restart();
    await scene.settle();
    scene.annotate("a", { "berth.dev/renumber": null });
    await scene.settle();
    scene.annotate("a", { "berth.dev/renumber": "today" });
    await scene.settle();
    expect(scene.addresses("a")).toEqual(["10.0.0.2"]);
    expect(scene.vipTable()).toEqual(["10.0.0.2 of first: default/a"]);
  });

  test("keeps the address and gives the reason while renumbering is impossible, then renumbers later", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1/32"]);
    scene.service("a");
    await scene.settle();
    scene.annotate("a", { "berth.dev/renumber": "1" });
    await scene.settle();
    expect(scene.addresses("a")).toEqual(["10.0.0.1"]);
    expect(scene.serviceCondition("a")).toMatch(
      /^RequestNotMet: 10.0.0.1 from IPPool first; berth.dev\/renumber 1 waits: No free IPv4 addresses/,
    );
    scene.editPool("first", { addresses: ["10.0.0.1-10.0.0.2"] });
    await scene.settle();
    expect(scene.addresses("a")).toEqual(["10.0.0.2"]);
  });
});

describe("pool counters", () => {
  test("track creation, allocation, growth and release, and manual edits are reverted", async () => {
    const scene = new TestCluster();
    const counts = () => {
      const status = scene.poolStatus("first");
      return ["totalIPv4", "assignedIPv4", "availableIPv4", "assignedIPv6"].map((field) => count(status, field));
    };
    scene.pool("first", ["10.0.0.1-10.0.0.3", "fd99::1-fd99::3"]);
    await scene.settle();
    expect(counts()).toEqual([3, 0, 3, 0]);
    scene.service("a", { families: ["IPv4", "IPv6"] });
    await scene.settle();
    expect(counts()).toEqual([3, 1, 2, 1]);
    scene.editPool("first", { addresses: ["10.0.0.1-10.0.0.9", "fd99::1-fd99::3"] });
    await scene.settle();
    expect(counts()).toEqual([9, 1, 8, 1]);
    scene.api.call({
      verb: "patch",
      path: "/apis/berth.dev/v1alpha1/ippools/first/status",
      body: { status: { assignedIPv4: 77, conditions: [] } },
      patch: "merge",
    });
    await scene.settle();
    expect(counts()).toEqual([9, 1, 8, 1]);
    expect(scene.poolCondition("first")).toMatch(/^True Valid/);
    scene.delete("a");
    await scene.settle();
    expect(counts()).toEqual([9, 0, 9, 0]);
  });
});

test("the status lists the ranges in normalised form", async () => {
  const scene = new TestCluster();
  scene.pool("typed", ["10.0.0.1 - 3\n", "10.0.1.0/30,10.0.2.5", "FD99::1"]);
  await scene.settle();
  expect(scene.poolStatus("typed")["addresses"]).toBe("10.0.0.1-10.0.0.3,10.0.1.0/30,10.0.2.5/32,fd99::1/128");
});
