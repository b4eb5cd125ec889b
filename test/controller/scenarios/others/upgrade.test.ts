/** Tests upgrades from earlier versions of Berth, which added finalizers that only a running controller removes. */
import { expect, test } from "@jest/globals";
import { fields, items, type JsonObject } from "../../../../lib/model/decode.ts";
import { TestCluster } from "../test-cluster.ts";

const CLEANUP = "service.kubernetes.io/load-balancer-cleanup";
const OLD = { services: CLEANUP, virtualips: "berth.dev/held", ippools: "berth.dev/in-use" } as const;

/** Creates two Services with addresses and gives every object its old finalizer. */
async function former(): Promise<TestCluster> {
  const scene = new TestCluster();
  scene.pool("first", ["10.0.0.1-10.0.0.9"]);
  for (const name of ["a", "b"]) scene.service(name);
  await scene.settle();
  for (const name of ["a", "b"]) scene.edit(name, { metadata: { finalizers: [OLD.services, "example.com/other"] } });
  for (const { address } of scene.vips()) scene.editVip(address, { metadata: { finalizers: [OLD.virtualips] } });
  scene.editPoolMeta("first", { finalizers: [OLD.ippools] });
  return scene;
}

function finalizersOf(objects: readonly JsonObject[]): readonly unknown[] {
  return objects.flatMap((one) => items(fields(one["metadata"])["finalizers"]));
}

test("removes the old finalizers and changes nothing else", async () => {
  const scene = await former();
  const before = scene.vipTable();
  scene.restart();
  await scene.settle();
  const left = Object.keys(OLD).map((resource) => finalizersOf(scene.api.list(resource)));
  expect(left).toEqual([["example.com/other", "example.com/other"], [], []]);
  expect(scene.vipTable()).toEqual(before);
  expect(scene.addresses("a")).toEqual(["10.0.0.1"]);
  const from = scene.api.events.length;
  scene.restart();
  await scene.settle();
  expect(scene.api.events.slice(from)).toEqual([]);
});

test("completes pending deletions and frees the address once its holder has withdrawn", async () => {
  const scene = await former();
  scene.speaker("n1", []);
  scene.vipStatus("10.0.0.1", { holder: { node: "n1", epoch: 1 } });
  scene.deleteVip("10.0.0.1");
  scene.deletePool("first");
  scene.edit("a", { metadata: { finalizers: [CLEANUP] } });
  scene.delete("a");
  scene.restart();
  await scene.settle(3_000);
  expect({ a: scene.api.get("services", "default/a"), pool: scene.poolExists("first") }).toEqual({ pool: false });
  expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/a", "10.0.0.2 of first: default/b"]);
  scene.vipStatus("10.0.0.1", { holder: { node: "", epoch: 2 } });
  await scene.settle();
  expect(scene.vipTable()).toEqual(["10.0.0.2 of first: default/b"]);
});
