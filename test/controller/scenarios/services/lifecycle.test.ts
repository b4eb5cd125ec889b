/** Tests Service creation and deletion, controller restarts, and writes by other clients. */
import { describe, expect, test } from "@jest/globals";
import { fields, items } from "../../../../lib/model/decode.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

describe("creating and deleting Services", () => {
  test.each(["becomes ClusterIP", "is deleted"])(
    "with a single address, keeps the second Service pending until the first %s",
    async (how) => {
      const scene = new TestCluster();
      scene.pool("first", ["10.0.0.1/32"]);
      // This must happen promptly, without waiting for periodic housekeeping.
      scene.service("a");
      await scene.settle(2_000);
      scene.service("b");
      await scene.settle(2_000);
      expect(addressesOf(scene, "a", "b")).toEqual({ a: ["10.0.0.1"], b: [] });
      expect(scene.serviceCondition("b")).toMatch(/^PoolExhausted/);
      if (how === "is deleted") scene.delete("a");
      else scene.edit("a", { spec: { type: "ClusterIP" } });
      await scene.settle(2_000);
      expect(scene.addresses("b")).toEqual(["10.0.0.1"]);
    },
  );

  test("assigns each freed address to the oldest pending Service, skipping one that requests something else", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.3"]);
    for (const name of ["a", "b", "c"]) scene.service(name);
    await scene.settle();
    scene.service("picky", { annotations: { "berth.dev/ips": "10.0.0.3" } });
    const crowd = Array.from({ length: 40 }, (_, at) => `w${String(at).padStart(2, "0")}`);
    for (const name of crowd) scene.service(name);
    await scene.settle();
    for (const name of ["b", "c", "a"]) {
      scene.delete(name);
      await scene.settle();
    }
    const served = ["picky", ...crowd].filter((name) => scene.addresses(name).length > 0);
    expect(served).toEqual(["picky", "w00", "w01"]);
    expect(scene.addresses("picky")).toEqual(["10.0.0.3"]);
    scene.editPool("first", { addresses: ["10.0.0.1-10.0.0.100"] });
    await scene.settle();
    expect(crowd.filter((name) => scene.addresses(name).length === 0)).toEqual([]);
  });

  test("changes nothing over five restarts with two assigned and two pending Services", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.2"]);
    for (const name of ["a", "b", "c", "d"]) {
      scene.service(name);
      await scene.settle();
    }
    const before = addressesOf(scene, "a", "b", "c", "d");
    const from = scene.api.events.length;
    for (let at = 0; at < 5; at++) {
      scene.restart();
      await scene.settle();
    }
    expect(addressesOf(scene, "a", "b", "c", "d")).toEqual(before);
    expect(scene.api.events.slice(from)).toEqual([]);
  });

  test("adds no finalizers and leaves nothing behind when the type changes", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1/32"]);
    scene.service("web");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
    const all = ["services", "virtualips", "ippools"].flatMap((resource) => scene.api.list(resource));
    expect(all.flatMap((one) => items(fields(one["metadata"])["finalizers"]))).toEqual([]);
    scene.edit("web", { spec: { type: "ClusterIP" } });
    await scene.settle();
    expect(scene.found("web").conditions).toEqual([]);
    expect(scene.vipTable()).toEqual([]);
  });

  test("assigns an address in two writes and emits no event on success", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.2"]);
    await scene.settle();
    const from = scene.api.events.length;
    scene.service("web");
    await scene.settle();
    // The first of the two Service writes is its creation.
    expect({ services: scene.writes("services", from), vips: scene.writes("virtualips", from) }).toEqual({
      services: 2,
      vips: 1,
    });
    expect(scene.warnings).toEqual([]);
  });
});

describe("which Services Berth manages", () => {
  test("ignores another class and manages Berth's own", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.2"]);
    scene.service("foreign", { loadBalancerClass: "example.com/lb" });
    scene.service("own", { loadBalancerClass: "berth.dev/l2" });
    await scene.settle();
    expect(addressesOf(scene, "foreign", "own")).toEqual({ foreign: [], own: ["10.0.0.1"] });
    expect(scene.found("foreign").conditions).toEqual([]);
    scene.overwriteStatus("foreign", ["192.0.2.9"]);
    await scene.settle();
    expect(scene.addresses("foreign")).toEqual(["192.0.2.9"]);
  });

  test("allocateLoadBalancerNodePorts: false makes no difference", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.2"]);
    scene.service("web", { allocateLoadBalancerNodePorts: false });
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("adopts an address from another controller if it is in a Berth pool", async () => {
    const scene = new TestCluster();
    scene.service("migrated");
    scene.overwriteStatus("migrated", ["10.0.0.7"]);
    scene.service("young");
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    await scene.settle();
    expect(addressesOf(scene, "migrated", "young")).toEqual({ migrated: ["10.0.0.7"], young: ["10.0.0.1"] });
  });
});

describe("reverts writes by other clients", () => {
  async function served(): Promise<TestCluster> {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    scene.service("web");
    await scene.settle();
    return scene;
  }
  const AS_IT_WAS = ["10.0.0.1 of first: default/web"];

  test("repairs a status that was overwritten or cleared", async () => {
    const scene = await served();
    scene.overwriteStatus("web", ["192.0.2.1"]);
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
    scene.overwriteStatus("web", []);
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test.each([
    { name: "without its Services", spec: { services: [] } },
    { name: "with another pool", spec: { pool: "nowhere" } },
    { name: "with other rules", spec: { l2: { interfaces: ["eth9"] } } },
    {
      name: "with another Service",
      spec: {
        services: [{ namespace: "default", name: "other", uid: "x", externalTrafficPolicy: "Cluster", ports: [] }],
      },
    },
  ])("repairs a VirtualIP rewritten $name", async ({ spec }) => {
    const scene = await served();
    scene.service("other");
    await scene.settle();
    scene.editVip("10.0.0.1", { spec });
    await scene.settle();
    expect(scene.vipTable()).toEqual([...AS_IT_WAS, "10.0.0.2 of first: default/other"]);
    expect(scene.vips()[0]?.l2.interfaces).toEqual([]);
    expect(addressesOf(scene, "web", "other")).toEqual({ web: ["10.0.0.1"], other: ["10.0.0.2"] });
  });

  test("recreates a deleted VirtualIP with the same address, even if its pool is gone", async () => {
    const scene = await served();
    scene.editPool("first", { addresses: ["10.0.0.5-10.0.0.9"] });
    scene.deleteVip("10.0.0.1");
    await scene.settle();
    expect(scene.vipTable()).toEqual(AS_IT_WAS);
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("deletes a hand-made VirtualIP that lists no Service", async () => {
    const scene = await served();
    scene.createVip("10.0.0.2", { address: "10.0.0.2", pool: "first", services: [] });
    await scene.settle();
    scene.service("next");
    await scene.settle();
    expect(scene.vipTable()).toEqual([...AS_IT_WAS, "10.0.0.2 of first: default/next"]);
  });

  test("immediately deletes a hand-made VirtualIP for a Service that does not exist", async () => {
    const scene = await served();
    const ghost = { namespace: "default", name: "ghost", uid: "g", externalTrafficPolicy: "Cluster", ports: [] };
    scene.createVip("10.0.0.2", { address: "10.0.0.2", pool: "first", services: [ghost] });
    await scene.settle();
    expect(scene.vipTable()).toEqual(AS_IT_WAS);
  });
});

test("lets the VirtualIP decide between two Services with the same address, and warns the loser", async () => {
  const scene = new TestCluster();
  scene.pool("first", ["10.0.0.1-10.0.0.9"]);
  scene.service("a");
  await scene.settle();
  const { status } = JSON.parse(JSON.stringify(scene.api.get("services", "default/a")));
  scene.service("b");
  const path = "/api/v1/namespaces/default/services/b/status";
  scene.api.call({ verb: "patch", path, body: { status }, patch: "merge" });
  await scene.settle();
  expect(addressesOf(scene, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.2"] });
  expect(scene.warnings.map(({ reason, message }) => `${reason}: ${message}`)).toEqual([
    "AddressLost: 10.0.0.1 belongs to default/a according to its VirtualIP. This Service now has 10.0.0.2",
  ]);
});

describe("Berth's condition and events on a Service", () => {
  test("restores a removed condition and keeps the address", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    scene.service("web");
    await scene.settle();
    const path = "/api/v1/namespaces/default/services/web/status";
    scene.api.call({ verb: "patch", path, body: { status: { conditions: null } }, patch: "merge" });
    await scene.settle();
    expect(scene.serviceCondition("web")).toBe("Assigned: 10.0.0.1 from IPPool first");
    scene.api.call({ verb: "patch", path, body: { status: null }, patch: "merge" });
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
    expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
  });

  test("preserves another controller's condition and finalizer", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    scene.service("web");
    const foreign = { type: "example.com/Ready", status: "True", reason: "Ok", message: "", lastTransitionTime: "t" };
    const path = "/api/v1/namespaces/default/services/web";
    scene.api.call({
      verb: "patch",
      path: `${path}/status`,
      body: { status: { conditions: [foreign] } },
      patch: "merge",
    });
    scene.edit("web", { metadata: { finalizers: ["example.com/keep"] } });
    await scene.settle();
    expect(scene.found("web").conditions.map((one) => one.type)).toEqual([foreign.type, "berth.dev/AddressAssigned"]);
    scene.edit("web", { spec: { type: "ClusterIP" } });
    await scene.settle();
    expect(scene.found("web").conditions.map((one) => one.type)).toEqual([foreign.type]);
    expect(scene.found("web").meta.finalizers).toEqual(["example.com/keep"]);
  });

  test("does not repeat the same warning on every reconcile of a pending Service", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1/32"]);
    scene.service("a");
    await scene.settle();
    scene.service("b");
    await scene.settle();
    for (const touched of ["1", "2", "3"]) {
      scene.edit("b", { metadata: { labels: { touched } } });
      await scene.settle();
    }
    expect(scene.warnings.map(({ reason }) => reason)).toEqual(["PoolExhausted"]);
  });
});
