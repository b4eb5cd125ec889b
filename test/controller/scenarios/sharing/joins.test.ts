/**
 * Tests joining a shared address that another pool now contains. The new pool's rules apply, because the same write
 * moves the address to it.
 */

import { describe, expect, test } from "@jest/globals";
import type { JsonObject } from "../../../../lib/model/decode.ts";
import type { ServiceBodyOptions } from "../../../objects.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const KEY = { "berth.dev/sharing-key": "edge" };
const JOINER: ServiceBodyOptions = { annotations: KEY, ports: [81], labels: { expose: "private" } };
const PUBLIC = { serviceSelector: { matchLabels: { expose: "public" } } };

/**
 * `a` has 10.0.0.1 from `first`. The address moves to `second`, and `b`, which could join it, is reconciled before the
 * VirtualIP is updated.
 */
async function join(
  { first = {}, second = {} }: { readonly first?: JsonObject; readonly second?: JsonObject },
  options: ServiceBodyOptions = {},
): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.9"], first);
  cluster.pool("second", ["10.0.1.1/32"]);
  cluster.service("a", { annotations: KEY, labels: { expose: "public" } });
  await cluster.settle();
  expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/a"]);
  cluster.service("b", { ...JOINER, ...options });
  cluster.deliverWatchEvents();
  cluster.editPool("second", { addresses: ["10.0.0.1/32"], ...second });
  cluster.editPool("first", { addresses: ["10.0.0.8-10.0.0.9"] });
  await cluster.settle();
  return cluster;
}

describe("joining an address that another pool takes over", () => {
  test("succeeds when both pools allow it", async () => {
    expect((await join({})).vipTable()).toEqual(["10.0.0.1 of second: default/a, default/b"]);
  });

  const ALONE = ["10.0.0.1 of second: default/a", "10.0.0.8 of first: default/b"];
  test.each([
    { name: "the serviceSelector", second: PUBLIC },
    { name: "the namespaces", second: { namespaces: ["shop"] } },
    { name: "autoAssign", second: { autoAssign: false } },
  ])("is refused by $name of the new pool, even if the old pool allows it", async ({ second }) => {
    expect((await join({ second })).vipTable()).toEqual(ALONE);
  });

  test("is allowed by the new pool, even if the old pool refuses it", async () => {
    expect((await join({ first: PUBLIC })).vipTable()).toEqual(["10.0.0.1 of second: default/a, default/b"]);
  });

  test("follows the new pool's sharing setting across namespaces", async () => {
    const across = { sharing: "AcrossNamespaces" };
    const abroad = { namespace: "shop" };
    expect((await join({ first: across }, abroad)).vipTable()).toEqual([
      "10.0.0.1 of second: default/a",
      "10.0.0.8 of first: shop/b",
    ]);
    expect((await join({ second: across }, abroad)).vipTable()).toEqual(["10.0.0.1 of second: default/a, shop/b"]);
  });

  test("counts towards the new pool's quota, also for the other family in the same reconcile", async () => {
    const second = { quota: 1, sharing: "AcrossNamespaces", addresses: ["10.0.0.1/32", "fd99::1/128"] };
    const options = { namespace: "shop", families: ["IPv4", "IPv6"] } as const;
    expect((await join({ second }, options)).vipTable()).toEqual(["10.0.0.1 of second: default/a, shop/b"]);
  });

  test("with an address and a pool requested, succeeds only if the address ends up in that pool", async () => {
    const named = (pool: string) => ({ annotations: { ...KEY, "berth.dev/ips": "10.0.0.1", "berth.dev/pool": pool } });
    expect((await join({}, named("second"))).vipTable()).toEqual(["10.0.0.1 of second: default/a, default/b"]);
    // Requesting the old pool keeps the address in it, so the request is met.
    expect((await join({}, named("first"))).vipTable()).toEqual(["10.0.0.1 of first: default/a, default/b"]);
    expect((await join({ first: { ...PUBLIC } }, named("first"))).vipTable()).toEqual([
      "10.0.0.1 of second: default/a",
    ]);
  });

  test("with an address requested, succeeds despite autoAssign: false", async () => {
    const options = { annotations: { ...KEY, "berth.dev/ips": "10.0.0.1" } };
    const table = (await join({ second: { autoAssign: false } }, options)).vipTable();
    expect(table).toEqual(["10.0.0.1 of second: default/a, default/b"]);
  });
});

describe("an address that is no longer in its pool", () => {
  test.each([
    ["excluded", { excluded: ["10.0.0.1/32"] }],
    ["removed from the range", { addresses: ["10.0.0.2-10.0.0.9"] }],
  ])("%s: current Services keep it, and others join only by requesting it", async (_, edit) => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    cluster.service("a", { annotations: KEY });
    await cluster.settle();
    cluster.editPool("first", edit);
    await cluster.settle();
    cluster.service("b", { annotations: KEY, ports: [81] });
    await cluster.settle();
    expect(cluster.warnings.map(({ message }) => message)).toEqual([
      expect.stringContaining('10.0.0.1 is no longer in IPPool "first"'),
      '10.0.0.2 is assigned to this Service only: 10.0.0.1 is not shared: it is no longer in IPPool "first", so only Services that request it explicitly (berth.dev/ips) can share it',
    ]);
    // The next Service shares with b.
    cluster.service("c", { annotations: { ...KEY, "berth.dev/pool": "first" }, ports: [82] });
    cluster.service("d", { annotations: { ...KEY, "berth.dev/ips": "10.0.0.1" }, ports: [83] });
    await cluster.settle();
    const table = ["10.0.0.1 of first: default/a, default/d", "10.0.0.2 of first: default/b, default/c"];
    expect(cluster.vipTable()).toEqual(table);
    cluster.restart();
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(table);
  });

  test("returns to all Services that shared it when its VirtualIP is lost", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    for (const [at, name] of ["a", "b"].entries()) cluster.service(name, { annotations: KEY, ports: [80 + at] });
    await cluster.settle();
    cluster.editPool("first", { excluded: ["10.0.0.1/32"] });
    await cluster.settle();
    cluster.deleteVip("10.0.0.1");
    await cluster.settle();
    expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.1"] });
    expect(cluster.vips().map(({ services }) => services.length)).toEqual([2]);
  });
});

test("counts a taken-over address in the new pool immediately, for the Service's other family", async () => {
  const cluster = new TestCluster();
  const families = ["IPv4", "IPv6"] as const;
  cluster.pool("first", ["10.0.0.1/32"]);
  cluster.service("a", { families });
  await cluster.settle();
  cluster.pool("second", ["10.0.0.1/32", "fd99::1/128"], { quota: 1 });
  cluster.deletePool("first");
  cluster.restart();
  await cluster.settle();
  expect(cluster.vipTable()).toEqual(["10.0.0.1 of second: default/a"]);
  expect(cluster.serviceCondition("a")).toMatch(/^PartlyAssigned: 10.0.0.1 from IPPool second; .* quota of 1 /);
});

describe("a join counts towards the quota as soon as it is planned", () => {
  const QUOTA = { quota: 1, sharing: "AcrossNamespaces" };

  /** `default/a` has 10.0.0.1. `shop/joins` is about to be added to its VirtualIP while `shop/draws` is reconciled. */
  async function joining(
    before: (cluster: TestCluster) => void,
    last: (cluster: TestCluster) => "done" | "go on",
  ): Promise<TestCluster> {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"], QUOTA);
    cluster.service("a", { annotations: KEY });
    await cluster.settle();
    cluster.service("joins", { annotations: KEY, ports: [81], namespace: "shop" });
    let held = 0;
    cluster.atWrite = async () => {
      held += 1;
      if (held === 1) cluster.service("draws", { namespace: "shop" });
      if (held === 10) before(cluster);
      // Let the other Service's status write through.
      cluster.process.proceed(1);
      if (held < 20) return "done";
      cluster.atWrite = undefined;
      return last(cluster);
    };
    await cluster.settle();
    expect(held).toBe(20);
    return cluster;
  }

  test("keeps another Service in the namespace from exceeding the quota", async () => {
    const cluster = await joining(
      () => {},
      () => "go on",
    );
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/a, shop/joins"]);
    expect(cluster.serviceCondition("draws", "shop")).toMatch(/^QuotaExceeded: /);
  });

  test("assigns the other Service an address automatically if the join fails", async () => {
    const cluster = await joining(
      (now) => now.delete("joins", "shop"),
      (now) => {
        now.process.cut();
        return "done";
      },
    );
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/a", "10.0.0.2 of first: shop/draws"]);
  });
});
