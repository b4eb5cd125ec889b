/** Conditions are updated when their cause changes, even if no address is freed. */
import { expect, test } from "@jest/globals";
import { TestCluster } from "../test-cluster.ts";

test("reports in turn that the address left its pool, that the pool is being deleted, and that it is gone", async () => {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.4"]);
  cluster.service("web");
  await cluster.settle();
  cluster.editPool("first", { addresses: ["10.0.0.3-10.0.0.4"] });
  await cluster.settle();
  expect(cluster.vipCondition("10.0.0.1")).toContain("False OutsideSpec");
  cluster.editPoolMeta("first", { finalizers: ["example.com/hold"] });
  cluster.deletePool("first");
  await cluster.settle();
  expect(cluster.vipCondition("10.0.0.1")).toContain("False PoolDeleting");
  cluster.editPoolMeta("first", { finalizers: null });
  await cluster.settle();
  expect(cluster.vipCondition("10.0.0.1")).toContain("False PoolNotFound");
});

test("names the owner of a requested address, also after an emptied VirtualIP is repaired", async () => {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.4"]);
  cluster.service("web");
  await cluster.settle();
  // The first repair is immediate, and a second one comes a second later.
  cluster.editVip("10.0.0.1", { spec: { services: [] } });
  await cluster.settle(100);
  cluster.editVip("10.0.0.1", { spec: { services: [] } });
  cluster.service("other", { annotations: { "berth.dev/ips": "10.0.0.1" } });
  await cluster.settle();
  expect(cluster.serviceCondition("other")).toContain("10.0.0.1 is in use by default/web");
});
