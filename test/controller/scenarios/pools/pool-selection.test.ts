/** Tests which pools a Service may use, in which order, and within which quota. */
import { describe, expect, test } from "@jest/globals";
import { addressesOf, TestCluster } from "../test-cluster.ts";

describe("pool selection", () => {
  test("orders pools by ascending priority, then by name, with unset priority last", async () => {
    const scene = new TestCluster();
    scene.pool("a-none", ["10.0.3.1/32"]);
    scene.pool("b-twenty", ["10.0.2.1/32"], { priority: 20 });
    scene.pool("z-ten", ["10.0.1.2/32"], { priority: 10 });
    scene.pool("y-ten", ["10.0.1.1/32"], { priority: 10 });
    for (const name of ["s1", "s2", "s3", "s4"]) {
      scene.service(name);
      await scene.settle();
    }
    expect(addressesOf(scene, "s1", "s2", "s3", "s4")).toEqual({
      s1: ["10.0.1.1"],
      s2: ["10.0.1.2"],
      s3: ["10.0.2.1"],
      s4: ["10.0.3.1"],
    });
  });

  test("applies priorities only among the pools that allow the namespace", async () => {
    const scene = new TestCluster();
    scene.pool("none", ["10.0.3.1-10.0.3.9"], { namespaces: ["shop"] });
    scene.pool("twenty", ["10.0.2.1/32"], { namespaces: ["shop"], priority: 20 });
    scene.pool("ten", ["10.0.1.1/32"], { namespaces: ["shop"], priority: 10 });
    for (const name of ["s1", "s2", "s3"]) {
      scene.service(name, { namespace: "shop" });
      await scene.settle();
    }
    scene.service("other");
    await scene.settle();
    expect(["s1", "s2", "s3"].map((name) => scene.addresses(name, "shop"))).toEqual([
      ["10.0.1.1"],
      ["10.0.2.1"],
      ["10.0.3.1"],
    ]);
    expect(scene.serviceCondition("other")).toMatch(/^PoolNotAllowed: IPPool "ten" does not allow namespace "default"/);
  });

  test("prefers a restricted pool to an unrestricted one of the same priority", async () => {
    const scene = new TestCluster();
    scene.pool("a-all", ["10.0.1.1/32"]);
    scene.pool("b-shop", ["10.0.2.1/32"], { namespaces: ["shop"] });
    scene.service("web", { namespace: "shop" });
    scene.service("web");
    await scene.settle();
    expect(scene.addresses("web", "shop")).toEqual(["10.0.2.1"]);
    expect(scene.addresses("web")).toEqual(["10.0.1.1"]);
  });

  test("allows a namespace that matches either namespaces or namespaceSelector", async () => {
    const scene = new TestCluster();
    scene.namespace("by-label", { team: "edge" });
    scene.namespace("by-name", {});
    scene.namespace("neither", { team: "core" });
    scene.pool("edge", ["10.0.1.0/28"], {
      namespaces: ["by-name"],
      namespaceSelector: { matchLabels: { team: "edge" } },
    });
    for (const namespace of ["by-label", "by-name", "neither"]) scene.service("web", { namespace });
    await scene.settle();
    expect(scene.addresses("web", "by-label")).toHaveLength(1);
    expect(scene.addresses("web", "by-name")).toHaveLength(1);
    expect(scene.serviceCondition("web", "neither")).toMatch(/^PoolNotAllowed/);
  });

  test("matches serviceSelector against the Service's labels", async () => {
    const scene = new TestCluster();
    scene.pool("public", ["10.0.1.0/28"], { serviceSelector: { matchLabels: { expose: "public" } } });
    scene.service("yes", { labels: { expose: "public" } });
    scene.service("no", { labels: { expose: "private" } });
    await scene.settle();
    expect(scene.addresses("yes")).toEqual(["10.0.1.0"]);
    expect(scene.serviceCondition("no")).toMatch(/^PoolNotAllowed: .*serviceSelector/);
    scene.edit("no", { metadata: { labels: { expose: "public" } } });
    await scene.settle();
    expect(scene.addresses("no")).toEqual(["10.0.1.1"]);
  });

  test("gives each address the l2 rules of the pool that its serviceSelector chose", async () => {
    const scene = new TestCluster();
    const weight = { weight: 10, selector: { matchLabels: { edge: "yes" } } };
    scene.pool("public", ["10.0.1.0/28"], {
      serviceSelector: { matchLabels: { expose: "public" } },
      l2: { preferred: [weight] },
    });
    scene.pool("private", ["10.0.2.0/28"], { serviceSelector: { matchLabels: { expose: "private" } } });
    scene.service("shop", { labels: { expose: "public" } });
    scene.service("desk", { labels: { expose: "private" } });
    await scene.settle();
    const rules = scene.vips().map(({ address, l2 }) => [address, l2.preferred.map((one) => one.weight)]);
    expect(Object.fromEntries(rules)).toEqual({ "10.0.1.0": [10], "10.0.2.0": [] });
  });

  test("matches an In expression on any of its values", async () => {
    const scene = new TestCluster();
    const expression = { key: "expose", operator: "In", values: ["public", "partner"] };
    scene.pool("shown", ["10.0.1.0/28"], { serviceSelector: { matchExpressions: [expression] } });
    for (const expose of ["public", "partner", "private"]) scene.service(expose, { labels: { expose } });
    scene.service("none");
    await scene.settle();
    expect(["public", "partner", "private", "none"].map((name) => scene.addresses(name).length)).toEqual([1, 1, 0, 0]);
    expect(scene.serviceCondition("private")).toMatch(/^PoolNotAllowed: .*serviceSelector/);
  });

  test("requires both the namespace rule and the Service rule to match", async () => {
    const scene = new TestCluster();
    scene.pool("both", ["10.0.1.0/28"], {
      namespaces: ["shop"],
      serviceSelector: { matchLabels: { expose: "public" } },
    });
    scene.service("web", { namespace: "shop", labels: { expose: "public" } });
    scene.service("plain", { namespace: "shop" });
    scene.service("web", { labels: { expose: "public" } });
    await scene.settle();
    expect(scene.addresses("web", "shop")).toEqual(["10.0.1.0"]);
    expect(scene.serviceCondition("plain", "shop")).toMatch(/serviceSelector/);
    expect(scene.serviceCondition("web")).toMatch(/does not allow namespace "default"/);
  });

  test("uses the preferred pool for new Services after a namespace is relabelled, and keeps existing addresses", async () => {
    const scene = new TestCluster();
    scene.namespace("shop", { tier: "low" });
    scene.pool("low", ["10.0.2.0/28"], { priority: 20, namespaceSelector: { matchLabels: { tier: "low" } } });
    scene.pool("high", ["10.0.1.0/28"], { priority: 10, namespaceSelector: { matchLabels: { tier: "high" } } });
    scene.service("first", { namespace: "shop" });
    await scene.settle();
    scene.relabelNamespace("shop", { tier: "high" });
    scene.service("second", { namespace: "shop" });
    await scene.settle();
    expect(scene.addresses("first", "shop")).toEqual(["10.0.2.0"]);
    expect(scene.addresses("second", "shop")).toEqual(["10.0.1.0"]);
  });

  test("keeps the address of a Service that loses the required label, even across a restart", async () => {
    const scene = new TestCluster();
    scene.pool("public", ["10.0.1.0/28"], {
      priority: 1,
      serviceSelector: { matchLabels: { expose: "public" } },
    });
    scene.pool("rest", ["10.0.2.0/28"]);
    scene.service("web", { labels: { expose: "public" } });
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.1.0"]);
    const from = scene.api.events.length;
    scene.edit("web", { metadata: { labels: { expose: "private" } } });
    await scene.settle();
    scene.edit("web", { metadata: { labels: { expose: null } } });
    await scene.settle();
    scene.restart();
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.1.0 of public: default/web"]);
    expect(scene.serviceCondition("web")).toBe("Assigned: 10.0.1.0 from IPPool public");
    // Only the user's two writes, and none by Berth.
    expect(scene.api.events.slice(from)).toHaveLength(2);
    scene.annotate("web", { "berth.dev/renumber": "1" });
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.2.0"]);
  });

  test("applies access rules, but not autoAssign, to a Service that requests the pool or an address", async () => {
    const scene = new TestCluster();
    scene.pool("shop", ["10.0.1.0/28"], { namespaces: ["shop"], autoAssign: false });
    scene.service("by-pool", { annotations: { "berth.dev/pool": "shop" } });
    scene.service("by-address", { annotations: { "berth.dev/ips": "10.0.1.5" } });
    scene.service("allowed", { namespace: "shop", annotations: { "berth.dev/pool": "shop" } });
    scene.service("unasked", { namespace: "shop" });
    await scene.settle();
    expect(scene.serviceCondition("by-pool")).toMatch(/^PoolNotAllowed/);
    expect(scene.serviceCondition("by-address")).toMatch(/^PoolNotAllowed/);
    expect(scene.addresses("allowed", "shop")).toEqual(["10.0.1.0"]);
    expect(scene.serviceCondition("unasked", "shop")).toMatch(/^NoPool: No IPPool with autoAssign/);
  });

  test("limits a namespace to its quota until one of its addresses is released", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.0/28"], { quota: 2 });
    for (const name of ["a", "b", "c"]) scene.service(name);
    scene.service("d", { namespace: "shop" });
    await scene.settle();
    expect(scene.vipTable()).toHaveLength(3);
    const waiting = ["a", "b", "c"].filter((name) => scene.addresses(name).length === 0);
    expect(waiting).toHaveLength(1);
    expect(scene.serviceCondition(waiting[0] ?? "")).toMatch(
      /^QuotaExceeded: namespace "default" has reached its quota of 2 addresses/,
    );
    expect(scene.addresses("d", "shop")).toHaveLength(1);
    scene.delete(["a", "b", "c"].find((name) => name !== waiting[0]) ?? "");
    await scene.settle();
    expect(scene.addresses(waiting[0] ?? "")).toHaveLength(1);
  });

  test("lets a Service change address within the pool when the quota is used up", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.0/28"], { quota: 1 });
    scene.service("web");
    await scene.settle();
    scene.annotate("web", { "berth.dev/ips": "10.0.0.9" });
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.9"]);
    expect(scene.vipTable()).toEqual(["10.0.0.9 of first: default/web"]);
  });
});
