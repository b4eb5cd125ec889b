/** A pool is deleted immediately even when in use, and a pool recreated under its name adopts the addresses. */
import { expect, test } from "@jest/globals";
import { fields, items } from "../../../../lib/model/decode.ts";
import { TestCluster } from "../test-cluster.ts";

/** Creates a pool from which two Services have addresses. */
async function usedPool(): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.9"], { l2: { interfaces: ["eth1"] } });
  for (const name of ["a", "b"]) cluster.service(name);
  await cluster.settle();
  return cluster;
}

const IN_USE = ["10.0.0.1 of first: default/a", "10.0.0.2 of first: default/b"];

test("deletes a pool in use immediately, keeps its addresses and marks them as outside a pool", async () => {
  const cluster = await usedPool();
  expect(items(fields(fields(cluster.api.get("ippools", "first"))["metadata"])["finalizers"])).toEqual([]);
  cluster.deletePool("first");
  expect(cluster.poolExists("first")).toBe(false);
  await cluster.settle();
  cluster.restart();
  cluster.service("late");
  await cluster.settle();
  expect(cluster.vipTable()).toEqual(IN_USE);
  expect(cluster.vips().map((vip) => vip.l2.interfaces)).toEqual([["eth1"], ["eth1"]]);
  expect(cluster.vipCondition("10.0.0.1")).toMatch(/^False PoolNotFound: IPPool "first" not found or invalid/);
  expect(cluster.addresses("late")).toEqual([]);
});

test("adopts the addresses into a pool recreated under the same name", async () => {
  const cluster = await usedPool();
  cluster.deletePool("first");
  await cluster.settle();
  cluster.delete("b");
  await cluster.settle();
  cluster.pool("first", ["10.0.0.1-10.0.0.9"], { l2: { interfaces: ["eth2"] } });
  await cluster.settle();
  expect(cluster.vipTable()).toEqual(IN_USE.slice(0, 1));
  expect(cluster.vips()[0]?.l2.interfaces).toEqual(["eth2"]);
  expect(cluster.vipCondition("10.0.0.1")).toMatch(/^True InPool/);
  expect(cluster.poolStatus("first")).toMatchObject({ assignedIPv4: 1, availableIPv4: 8 });
});

test("writes a pool's status at most once a second during a burst of allocations", async () => {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.99"]);
  await cluster.settle(100);
  const from = cluster.api.events.length;
  for (let at = 0; at < 60; at++) cluster.service(`s${at}`);
  await cluster.settle(500);
  expect(cluster.vips()).toHaveLength(60);
  expect(cluster.writes("ippools", from)).toBe(0);
  await cluster.settle();
  expect(cluster.writes("ippools", from)).toBe(1);
});
