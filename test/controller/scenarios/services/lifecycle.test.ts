/** Tests Service creation and deletion, controller restarts, and writes by other clients. */
import { describe, expect, test } from "@jest/globals";
import { fields, items } from "../../../../lib/model/decode.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

describe("creating and deleting Services", () => {
  test.each(["becomes ClusterIP", "is deleted"])(
    "with a single address, keeps the second Service pending until the first %s",
    async (how) => {
      const cluster = new TestCluster();
      cluster.pool("first", ["10.0.0.1/32"]);
      // This must happen promptly, without waiting for periodic housekeeping.
      cluster.service("a");
      await cluster.settle(2_000);
      cluster.service("b");
      await cluster.settle(2_000);
      expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1"], b: [] });
      expect(cluster.serviceCondition("b")).toMatch(/^PoolExhausted/);
      if (how === "is deleted") cluster.delete("a");
      else cluster.edit("a", { spec: { type: "ClusterIP" } });
      await cluster.settle(2_000);
      expect(cluster.addresses("b")).toEqual(["10.0.0.1"]);
    },
  );

  test("assigns each freed address to the oldest pending Service, skipping one that requests something else", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.3"]);
    for (const name of ["a", "b", "c"]) cluster.service(name);
    await cluster.settle();
    cluster.service("picky", { annotations: { "berth.dev/ips": "10.0.0.3" } });
    const others = Array.from({ length: 40 }, (_, at) => `w${String(at).padStart(2, "0")}`);
    for (const name of others) cluster.service(name);
    await cluster.settle();
    for (const name of ["b", "c", "a"]) {
      cluster.delete(name);
      await cluster.settle();
    }
    const served = ["picky", ...others].filter((name) => cluster.addresses(name).length > 0);
    expect(served).toEqual(["picky", "w00", "w01"]);
    expect(cluster.addresses("picky")).toEqual(["10.0.0.3"]);
    cluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.100"] });
    await cluster.settle();
    expect(others.filter((name) => cluster.addresses(name).length === 0)).toEqual([]);
  });

  test("changes nothing over five restarts with two assigned and two pending Services", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.2"]);
    for (const name of ["a", "b", "c", "d"]) {
      cluster.service(name);
      await cluster.settle();
    }
    const before = addressesOf(cluster, "a", "b", "c", "d");
    const from = cluster.api.events.length;
    for (let at = 0; at < 5; at++) {
      cluster.restart();
      await cluster.settle();
    }
    expect(addressesOf(cluster, "a", "b", "c", "d")).toEqual(before);
    expect(cluster.api.events.slice(from)).toEqual([]);
  });

  test("adds no finalizers and leaves nothing behind when the type changes", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1/32"]);
    cluster.service("web");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    const all = ["services", "virtualips", "ippools"].flatMap((resource) => cluster.api.list(resource));
    expect(all.flatMap((one) => items(fields(one["metadata"])["finalizers"]))).toEqual([]);
    cluster.edit("web", { spec: { type: "ClusterIP" } });
    await cluster.settle();
    expect(cluster.found("web").conditions).toEqual([]);
    expect(cluster.vipTable()).toEqual([]);
  });

  test("assigns an address in two writes and emits no event on success", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.2"]);
    await cluster.settle();
    const from = cluster.api.events.length;
    cluster.service("web");
    await cluster.settle();
    // The first of the two Service writes is its creation.
    expect({ services: cluster.writes("services", from), vips: cluster.writes("virtualips", from) }).toEqual({
      services: 2,
      vips: 1,
    });
    expect(cluster.warnings).toEqual([]);
  });
});

describe("which Services Berth manages", () => {
  test("ignores another class and manages Berth's own", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.2"]);
    cluster.service("foreign", { loadBalancerClass: "example.com/lb" });
    cluster.service("own", { loadBalancerClass: "berth.dev/l2" });
    await cluster.settle();
    expect(addressesOf(cluster, "foreign", "own")).toEqual({ foreign: [], own: ["10.0.0.1"] });
    expect(cluster.found("foreign").conditions).toEqual([]);
    cluster.overwriteStatus("foreign", ["192.0.2.9"]);
    await cluster.settle();
    expect(cluster.addresses("foreign")).toEqual(["192.0.2.9"]);
  });

  test("allocateLoadBalancerNodePorts: false makes no difference", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.2"]);
    cluster.service("web", { allocateLoadBalancerNodePorts: false });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("adopts an address from another controller if it is in a Berth pool", async () => {
    const cluster = new TestCluster();
    cluster.service("migrated");
    cluster.overwriteStatus("migrated", ["10.0.0.7"]);
    cluster.service("young");
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    await cluster.settle();
    expect(addressesOf(cluster, "migrated", "young")).toEqual({ migrated: ["10.0.0.7"], young: ["10.0.0.1"] });
  });
});

describe("reverts writes by other clients", () => {
  async function served(): Promise<TestCluster> {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    cluster.service("web");
    await cluster.settle();
    return cluster;
  }
  const AS_IT_WAS = ["10.0.0.1 of first: default/web"];

  test("repairs a status that was overwritten or cleared", async () => {
    const cluster = await served();
    cluster.overwriteStatus("web", ["192.0.2.1"]);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    cluster.overwriteStatus("web", []);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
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
    const cluster = await served();
    cluster.service("other");
    await cluster.settle();
    cluster.editVip("10.0.0.1", { spec });
    await cluster.settle();
    expect(cluster.vipTable()).toEqual([...AS_IT_WAS, "10.0.0.2 of first: default/other"]);
    expect(cluster.vips()[0]?.l2.interfaces).toEqual([]);
    expect(addressesOf(cluster, "web", "other")).toEqual({ web: ["10.0.0.1"], other: ["10.0.0.2"] });
  });

  test("recreates a deleted VirtualIP with the same address, even if its pool is gone", async () => {
    const cluster = await served();
    cluster.editPool("first", { addresses: ["10.0.0.5-10.0.0.9"] });
    cluster.deleteVip("10.0.0.1");
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(AS_IT_WAS);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("deletes a hand-made VirtualIP that lists no Service", async () => {
    const cluster = await served();
    cluster.createVip("10.0.0.2", { address: "10.0.0.2", pool: "first", services: [] });
    await cluster.settle();
    cluster.service("next");
    await cluster.settle();
    expect(cluster.vipTable()).toEqual([...AS_IT_WAS, "10.0.0.2 of first: default/next"]);
  });

  test("immediately deletes a hand-made VirtualIP for a Service that does not exist", async () => {
    const cluster = await served();
    const ghost = { namespace: "default", name: "ghost", uid: "g", externalTrafficPolicy: "Cluster", ports: [] };
    cluster.createVip("10.0.0.2", { address: "10.0.0.2", pool: "first", services: [ghost] });
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(AS_IT_WAS);
  });
});

test("lets the VirtualIP decide between two Services with the same address, and warns the loser", async () => {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
  cluster.service("a");
  await cluster.settle();
  const { status } = JSON.parse(JSON.stringify(cluster.api.get("services", "default/a")));
  cluster.service("b");
  const path = "/api/v1/namespaces/default/services/b/status";
  cluster.api.call({ verb: "patch", path, body: { status }, patch: "merge" });
  await cluster.settle();
  expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.2"] });
  expect(cluster.warnings.map(({ reason, message }) => `${reason}: ${message}`)).toEqual([
    "AddressLost: 10.0.0.1 belongs to default/a according to its VirtualIP. This Service now has 10.0.0.2",
  ]);
});

describe("Berth's condition and events on a Service", () => {
  test("restores a removed condition and keeps the address", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    cluster.service("web");
    await cluster.settle();
    const path = "/api/v1/namespaces/default/services/web/status";
    cluster.api.call({ verb: "patch", path, body: { status: { conditions: null } }, patch: "merge" });
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.0.1 from IPPool first");
    cluster.api.call({ verb: "patch", path, body: { status: null }, patch: "merge" });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
  });

  test("preserves another controller's condition and finalizer", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    cluster.service("web");
    const foreign = { type: "example.com/Ready", status: "True", reason: "Ok", message: "", lastTransitionTime: "t" };
    const path = "/api/v1/namespaces/default/services/web";
    cluster.api.call({
      verb: "patch",
      path: `${path}/status`,
      body: { status: { conditions: [foreign] } },
      patch: "merge",
    });
    cluster.edit("web", { metadata: { finalizers: ["example.com/keep"] } });
    await cluster.settle();
    expect(cluster.found("web").conditions.map((one) => one.type)).toEqual([foreign.type, "berth.dev/AddressAssigned"]);
    cluster.edit("web", { spec: { type: "ClusterIP" } });
    await cluster.settle();
    expect(cluster.found("web").conditions.map((one) => one.type)).toEqual([foreign.type]);
    expect(cluster.found("web").meta.finalizers).toEqual(["example.com/keep"]);
  });

  test("does not repeat the same warning on every reconcile of a pending Service", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1/32"]);
    cluster.service("a");
    await cluster.settle();
    cluster.service("b");
    await cluster.settle();
    for (const touched of ["1", "2", "3"]) {
      cluster.edit("b", { metadata: { labels: { touched } } });
      await cluster.settle();
    }
    expect(cluster.warnings.map(({ reason }) => reason)).toEqual(["PoolExhausted"]);
  });
});
