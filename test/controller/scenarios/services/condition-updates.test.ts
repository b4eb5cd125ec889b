/** Conditions are updated when their cause changes, even if no address is freed. */
import { expect, test } from "@jest/globals";
import { TestCluster } from "../test-cluster.ts";

test("reports in turn that the address left its pool, that the pool is being deleted, and that it is gone", async () => {
  const scene = new TestCluster();
  scene.pool("first", ["10.0.0.1-10.0.0.4"]);
  scene.service("web");
  await scene.settle();
  scene.editPool("first", { addresses: ["10.0.0.3-10.0.0.4"] });
  await scene.settle();
  expect(scene.vipCondition("10.0.0.1")).toContain("False OutsideSpec");
  scene.editPoolMeta("first", { finalizers: ["example.com/hold"] });
  scene.deletePool("first");
  await scene.settle();
  expect(scene.vipCondition("10.0.0.1")).toContain("False PoolDeleting");
  scene.editPoolMeta("first", { finalizers: null });
  await scene.settle();
  expect(scene.vipCondition("10.0.0.1")).toContain("False PoolNotFound");
});

test("names the owner of a requested address, also after an emptied VirtualIP is repaired", async () => {
  const scene = new TestCluster();
  scene.pool("first", ["10.0.0.1-10.0.0.4"]);
  scene.service("web");
  await scene.settle();
  // The first repair is immediate, and a second one comes a second later.
  scene.editVip("10.0.0.1", { spec: { services: [] } });
  await scene.settle(100);
  scene.editVip("10.0.0.1", { spec: { services: [] } });
  scene.service("other", { annotations: { "berth.dev/ips": "10.0.0.1" } });
  await scene.settle();
  expect(scene.serviceCondition("other")).toContain("10.0.0.1 is in use by default/web");
});
