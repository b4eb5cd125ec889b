/** A pool is deleted immediately even when in use, and a pool recreated under its name adopts the addresses. */
import { expect, test } from "@jest/globals";
import { fields, items } from "../../../../lib/model/decode.ts";
import { TestCluster } from "../test-cluster.ts";

/** Creates a pool from which two Services have addresses. */
async function usedPool(): Promise<TestCluster> {
  const scene = new TestCluster();
  scene.pool("first", ["10.0.0.1-10.0.0.9"], { l2: { interfaces: ["eth1"] } });
  for (const name of ["a", "b"]) scene.service(name);
  await scene.settle();
  return scene;
}

const IN_USE = ["10.0.0.1 of first: default/a", "10.0.0.2 of first: default/b"];

test("deletes a pool in use immediately, keeps its addresses and marks them as outside a pool", async () => {
  const scene = await usedPool();
  expect(items(fields(fields(scene.api.get("ippools", "first"))["metadata"])["finalizers"])).toEqual([]);
  scene.deletePool("first");
  expect(scene.poolExists("first")).toBe(false);
  await scene.settle();
  scene.restart();
  scene.service("late");
  await scene.settle();
  expect(scene.vipTable()).toEqual(IN_USE);
  expect(scene.vips().map((vip) => vip.l2.interfaces)).toEqual([["eth1"], ["eth1"]]);
  expect(scene.vipCondition("10.0.0.1")).toMatch(/^False PoolNotFound: IPPool "first" not found or invalid/);
  expect(scene.addresses("late")).toEqual([]);
});

test("adopts the addresses into a pool recreated under the same name", async () => {
  const scene = await usedPool();
  scene.deletePool("first");
  await scene.settle();
  scene.delete("b");
  await scene.settle();
  scene.pool("first", ["10.0.0.1-10.0.0.9"], { l2: { interfaces: ["eth2"] } });
  await scene.settle();
  expect(scene.vipTable()).toEqual(IN_USE.slice(0, 1));
  expect(scene.vips()[0]?.l2.interfaces).toEqual(["eth2"]);
  expect(scene.vipCondition("10.0.0.1")).toMatch(/^True InPool/);
  expect(scene.poolStatus("first")).toMatchObject({ assignedIPv4: 1, availableIPv4: 8 });
});

test("writes a pool's status at most once a second during a burst of allocations", async () => {
  const scene = new TestCluster();
  scene.pool("first", ["10.0.0.1-10.0.0.99"]);
  await scene.settle(100);
  const from = scene.api.events.length;
  for (let at = 0; at < 60; at++) scene.service(`s${at}`);
  await scene.settle(500);
  expect(scene.vips()).toHaveLength(60);
  expect(scene.writes("ippools", from)).toBe(0);
  await scene.settle();
  expect(scene.writes("ippools", from)).toBe(1);
});
