/** Tests upgrades from earlier versions of Berth, which added finalizers that only a running controller removes. */
import { expect, test } from "@jest/globals";
import { fields, items, type JsonObject } from "../../../../lib/model/decode.ts";
import { TestCluster } from "../test-cluster.ts";

const CLEANUP = "service.kubernetes.io/load-balancer-cleanup";
const OLD = { services: CLEANUP, virtualips: "berth.dev/held", ippools: "berth.dev/in-use" } as const;

/** Creates two Services with addresses and gives every object its old finalizer. */
async function former(): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
  for (const name of ["a", "b"]) cluster.service(name);
  await cluster.settle();
  for (const name of ["a", "b"]) cluster.edit(name, { metadata: { finalizers: [OLD.services, "example.com/other"] } });
  for (const { address } of cluster.vips()) cluster.editVip(address, { metadata: { finalizers: [OLD.virtualips] } });
  cluster.editPoolMeta("first", { finalizers: [OLD.ippools] });
  return cluster;
}

function finalizersOf(objects: readonly JsonObject[]): readonly unknown[] {
  return objects.flatMap((one) => items(fields(one["metadata"])["finalizers"]));
}

test("removes the old finalizers and changes nothing else", async () => {
  const cluster = await former();
  const before = cluster.vipTable();
  cluster.restart();
  await cluster.settle();
  const left = Object.keys(OLD).map((resource) => finalizersOf(cluster.api.list(resource)));
  expect(left).toEqual([["example.com/other", "example.com/other"], [], []]);
  expect(cluster.vipTable()).toEqual(before);
  expect(cluster.addresses("a")).toEqual(["10.0.0.1"]);
  const from = cluster.api.events.length;
  cluster.restart();
  await cluster.settle();
  expect(cluster.api.events.slice(from)).toEqual([]);
});

test("completes pending deletions and frees the address once its holder has withdrawn", async () => {
  const cluster = await former();
  cluster.speaker("n1", []);
  cluster.vipStatus("10.0.0.1", { holder: { node: "n1", epoch: 1 } });
  cluster.deleteVip("10.0.0.1");
  cluster.deletePool("first");
  cluster.edit("a", { metadata: { finalizers: [CLEANUP] } });
  cluster.delete("a");
  cluster.restart();
  await cluster.settle(3_000);
  expect({ a: cluster.api.get("services", "default/a"), pool: cluster.poolExists("first") }).toEqual({ pool: false });
  expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/a", "10.0.0.2 of first: default/b"]);
  cluster.vipStatus("10.0.0.1", { holder: { node: "", epoch: 2 } });
  await cluster.settle();
  expect(cluster.vipTable()).toEqual(["10.0.0.2 of first: default/b"]);
});
