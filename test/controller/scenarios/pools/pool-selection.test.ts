/** Tests which pools a Service may use, in which order, and within which quota. */
import { describe, expect, test } from "@jest/globals";
import { addressesOf, TestCluster } from "../test-cluster.ts";

describe("pool selection", () => {
  test("orders pools by ascending priority, then by name, with unset priority last", async () => {
    const cluster = new TestCluster();
    cluster.pool("a-none", ["10.0.3.1/32"]);
    cluster.pool("b-twenty", ["10.0.2.1/32"], { priority: 20 });
    cluster.pool("z-ten", ["10.0.1.2/32"], { priority: 10 });
    cluster.pool("y-ten", ["10.0.1.1/32"], { priority: 10 });
    for (const name of ["s1", "s2", "s3", "s4"]) {
      cluster.service(name);
      await cluster.settle();
    }
    expect(addressesOf(cluster, "s1", "s2", "s3", "s4")).toEqual({
      s1: ["10.0.1.1"],
      s2: ["10.0.1.2"],
      s3: ["10.0.2.1"],
      s4: ["10.0.3.1"],
    });
  });

  test("applies priorities only among the pools that allow the namespace", async () => {
    const cluster = new TestCluster();
    cluster.pool("none", ["10.0.3.1-10.0.3.9"], { namespaces: ["shop"] });
    cluster.pool("twenty", ["10.0.2.1/32"], { namespaces: ["shop"], priority: 20 });
    cluster.pool("ten", ["10.0.1.1/32"], { namespaces: ["shop"], priority: 10 });
    for (const name of ["s1", "s2", "s3"]) {
      cluster.service(name, { namespace: "shop" });
      await cluster.settle();
    }
    cluster.service("other");
    await cluster.settle();
    expect(["s1", "s2", "s3"].map((name) => cluster.addresses(name, "shop"))).toEqual([
      ["10.0.1.1"],
      ["10.0.2.1"],
      ["10.0.3.1"],
    ]);
    expect(cluster.serviceCondition("other")).toMatch(
      /^PoolNotAllowed: IPPool "ten" does not allow namespace "default"/,
    );
  });

  test("prefers a restricted pool to an unrestricted one of the same priority", async () => {
    const cluster = new TestCluster();
    cluster.pool("a-all", ["10.0.1.1/32"]);
    cluster.pool("b-shop", ["10.0.2.1/32"], { namespaces: ["shop"] });
    cluster.service("web", { namespace: "shop" });
    cluster.service("web");
    await cluster.settle();
    expect(cluster.addresses("web", "shop")).toEqual(["10.0.2.1"]);
    expect(cluster.addresses("web")).toEqual(["10.0.1.1"]);
  });

  test("allows a namespace that matches either namespaces or namespaceSelector", async () => {
    const cluster = new TestCluster();
    cluster.namespace("by-label", { team: "edge" });
    cluster.namespace("by-name", {});
    cluster.namespace("neither", { team: "core" });
    cluster.pool("edge", ["10.0.1.0/28"], {
      namespaces: ["by-name"],
      namespaceSelector: { matchLabels: { team: "edge" } },
    });
    for (const namespace of ["by-label", "by-name", "neither"]) cluster.service("web", { namespace });
    await cluster.settle();
    expect(cluster.addresses("web", "by-label")).toHaveLength(1);
    expect(cluster.addresses("web", "by-name")).toHaveLength(1);
    expect(cluster.serviceCondition("web", "neither")).toMatch(/^PoolNotAllowed/);
  });

  test("matches serviceSelector against the Service's labels", async () => {
    const cluster = new TestCluster();
    cluster.pool("public", ["10.0.1.0/28"], { serviceSelector: { matchLabels: { expose: "public" } } });
    cluster.service("yes", { labels: { expose: "public" } });
    cluster.service("no", { labels: { expose: "private" } });
    await cluster.settle();
    expect(cluster.addresses("yes")).toEqual(["10.0.1.0"]);
    expect(cluster.serviceCondition("no")).toMatch(/^PoolNotAllowed: .*serviceSelector/);
    cluster.edit("no", { metadata: { labels: { expose: "public" } } });
    await cluster.settle();
    expect(cluster.addresses("no")).toEqual(["10.0.1.1"]);
  });

  test("gives each address the l2 rules of the pool that its serviceSelector chose", async () => {
    const cluster = new TestCluster();
    const weight = { weight: 10, selector: { matchLabels: { edge: "yes" } } };
    cluster.pool("public", ["10.0.1.0/28"], {
      serviceSelector: { matchLabels: { expose: "public" } },
      l2: { preferred: [weight] },
    });
    cluster.pool("private", ["10.0.2.0/28"], { serviceSelector: { matchLabels: { expose: "private" } } });
    cluster.service("shop", { labels: { expose: "public" } });
    cluster.service("desk", { labels: { expose: "private" } });
    await cluster.settle();
    const rules = cluster.vips().map(({ address, l2 }) => [address, l2.preferred.map((one) => one.weight)]);
    expect(Object.fromEntries(rules)).toEqual({ "10.0.1.0": [10], "10.0.2.0": [] });
  });

  test("matches an In expression on any of its values", async () => {
    const cluster = new TestCluster();
    const expression = { key: "expose", operator: "In", values: ["public", "partner"] };
    cluster.pool("shown", ["10.0.1.0/28"], { serviceSelector: { matchExpressions: [expression] } });
    for (const expose of ["public", "partner", "private"]) cluster.service(expose, { labels: { expose } });
    cluster.service("none");
    await cluster.settle();
    expect(["public", "partner", "private", "none"].map((name) => cluster.addresses(name).length)).toEqual([
      1, 1, 0, 0,
    ]);
    expect(cluster.serviceCondition("private")).toMatch(/^PoolNotAllowed: .*serviceSelector/);
  });

  test("requires both the namespace rule and the Service rule to match", async () => {
    const cluster = new TestCluster();
    cluster.pool("both", ["10.0.1.0/28"], {
      namespaces: ["shop"],
      serviceSelector: { matchLabels: { expose: "public" } },
    });
    cluster.service("web", { namespace: "shop", labels: { expose: "public" } });
    cluster.service("plain", { namespace: "shop" });
    cluster.service("web", { labels: { expose: "public" } });
    await cluster.settle();
    expect(cluster.addresses("web", "shop")).toEqual(["10.0.1.0"]);
    expect(cluster.serviceCondition("plain", "shop")).toMatch(/serviceSelector/);
    expect(cluster.serviceCondition("web")).toMatch(/does not allow namespace "default"/);
  });

  test("uses the preferred pool for new Services after a namespace is relabelled, and keeps existing addresses", async () => {
    const cluster = new TestCluster();
    cluster.namespace("shop", { tier: "low" });
    cluster.pool("low", ["10.0.2.0/28"], { priority: 20, namespaceSelector: { matchLabels: { tier: "low" } } });
    cluster.pool("high", ["10.0.1.0/28"], { priority: 10, namespaceSelector: { matchLabels: { tier: "high" } } });
    cluster.service("first", { namespace: "shop" });
    await cluster.settle();
    cluster.relabelNamespace("shop", { tier: "high" });
    cluster.service("second", { namespace: "shop" });
    await cluster.settle();
    expect(cluster.addresses("first", "shop")).toEqual(["10.0.2.0"]);
    expect(cluster.addresses("second", "shop")).toEqual(["10.0.1.0"]);
  });

  test("keeps the address of a Service that loses the required label, even across a restart", async () => {
    const cluster = new TestCluster();
    cluster.pool("public", ["10.0.1.0/28"], {
      priority: 1,
      serviceSelector: { matchLabels: { expose: "public" } },
    });
    cluster.pool("rest", ["10.0.2.0/28"]);
    cluster.service("web", { labels: { expose: "public" } });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.1.0"]);
    const from = cluster.api.events.length;
    cluster.edit("web", { metadata: { labels: { expose: "private" } } });
    await cluster.settle();
    cluster.edit("web", { metadata: { labels: { expose: null } } });
    await cluster.settle();
    cluster.restart();
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.1.0 of public: default/web"]);
    expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.1.0 from IPPool public");
    // Only the user's two writes, and none by Berth.
    expect(cluster.api.events.slice(from)).toHaveLength(2);
    cluster.annotate("web", { "berth.dev/renumber": "1" });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.2.0"]);
  });

  test("applies access rules, but not autoAssign, to a Service that requests the pool or an address", async () => {
    const cluster = new TestCluster();
    cluster.pool("shop", ["10.0.1.0/28"], { namespaces: ["shop"], autoAssign: false });
    cluster.service("by-pool", { annotations: { "berth.dev/pool": "shop" } });
    cluster.service("by-address", { annotations: { "berth.dev/ips": "10.0.1.5" } });
    cluster.service("allowed", { namespace: "shop", annotations: { "berth.dev/pool": "shop" } });
    cluster.service("unasked", { namespace: "shop" });
    await cluster.settle();
    expect(cluster.serviceCondition("by-pool")).toMatch(/^PoolNotAllowed/);
    expect(cluster.serviceCondition("by-address")).toMatch(/^PoolNotAllowed/);
    expect(cluster.addresses("allowed", "shop")).toEqual(["10.0.1.0"]);
    expect(cluster.serviceCondition("unasked", "shop")).toMatch(/^NoPool: No IPPool with autoAssign/);
  });

  test("limits a namespace to its quota until one of its addresses is released", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.0/28"], { quota: 2 });
    for (const name of ["a", "b", "c"]) cluster.service(name);
    cluster.service("d", { namespace: "shop" });
    await cluster.settle();
    expect(cluster.vipTable()).toHaveLength(3);
    const waiting = ["a", "b", "c"].filter((name) => cluster.addresses(name).length === 0);
    expect(waiting).toHaveLength(1);
    expect(cluster.serviceCondition(waiting[0] ?? "")).toMatch(
      /^QuotaExceeded: namespace "default" has reached its quota of 2 addresses/,
    );
    expect(cluster.addresses("d", "shop")).toHaveLength(1);
    cluster.delete(["a", "b", "c"].find((name) => name !== waiting[0]) ?? "");
    await cluster.settle();
    expect(cluster.addresses(waiting[0] ?? "")).toHaveLength(1);
  });

  test("lets a Service change address within the pool when the quota is used up", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.0/28"], { quota: 1 });
    cluster.service("web");
    await cluster.settle();
    cluster.annotate("web", { "berth.dev/ips": "10.0.0.9" });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.9"]);
    expect(cluster.vipTable()).toEqual(["10.0.0.9 of first: default/web"]);
  });
});
