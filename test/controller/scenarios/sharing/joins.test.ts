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
  wish: ServiceBodyOptions = {},
): Promise<TestCluster> {
  const scene = new TestCluster();
  scene.pool("first", ["10.0.0.1-10.0.0.9"], first);
  scene.pool("second", ["10.0.1.1/32"]);
  scene.service("a", { annotations: KEY, labels: { expose: "public" } });
  await scene.settle();
  expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/a"]);
  scene.service("b", { ...JOINER, ...wish });
  scene.deliverWatchEvents();
  scene.editPool("second", { addresses: ["10.0.0.1/32"], ...second });
  scene.editPool("first", { addresses: ["10.0.0.8-10.0.0.9"] });
  await scene.settle();
  return scene;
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
    const wish = { namespace: "shop", families: ["IPv4", "IPv6"] } as const;
    expect((await join({ second }, wish)).vipTable()).toEqual(["10.0.0.1 of second: default/a, shop/b"]);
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
    const wish = { annotations: { ...KEY, "berth.dev/ips": "10.0.0.1" } };
    const table = (await join({ second: { autoAssign: false } }, wish)).vipTable();
    expect(table).toEqual(["10.0.0.1 of second: default/a, default/b"]);
  });
});

describe("an address that is no longer in its pool", () => {
  test.each([
    ["excluded", { excluded: ["10.0.0.1/32"] }],
    ["removed from the range", { addresses: ["10.0.0.2-10.0.0.9"] }],
  ])("%s: current Services keep it, and others join only by requesting it", async (_, edit) => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    scene.service("a", { annotations: KEY });
    await scene.settle();
    scene.editPool("first", edit);
    await scene.settle();
    scene.service("b", { annotations: KEY, ports: [81] });
    await scene.settle();
    expect(scene.warnings.map(({ message }) => message)).toEqual([
      expect.stringContaining('10.0.0.1 is no longer in IPPool "first"'),
      '10.0.0.2 is assigned to this Service only: 10.0.0.1 is not shared: it is no longer in IPPool "first", so only Services that request it explicitly (berth.dev/ips) can share it',
    ]);
    // The next Service shares with b.
    scene.service("c", { annotations: { ...KEY, "berth.dev/pool": "first" }, ports: [82] });
    scene.service("d", { annotations: { ...KEY, "berth.dev/ips": "10.0.0.1" }, ports: [83] });
    await scene.settle();
    const table = ["10.0.0.1 of first: default/a, default/d", "10.0.0.2 of first: default/b, default/c"];
    expect(scene.vipTable()).toEqual(table);
    scene.restart();
    await scene.settle();
    expect(scene.vipTable()).toEqual(table);
  });

  test("returns to all Services that shared it when its VirtualIP is lost", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9"]);
    for (const [at, name] of ["a", "b"].entries()) scene.service(name, { annotations: KEY, ports: [80 + at] });
    await scene.settle();
    scene.editPool("first", { excluded: ["10.0.0.1/32"] });
    await scene.settle();
    scene.deleteVip("10.0.0.1");
    await scene.settle();
    expect(addressesOf(scene, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.1"] });
    expect(scene.vips().map(({ services }) => services.length)).toEqual([2]);
  });
});

test("counts a taken-over address in the new pool immediately, for the Service's other family", async () => {
  const scene = new TestCluster();
  const families = ["IPv4", "IPv6"] as const;
  scene.pool("first", ["10.0.0.1/32"]);
  scene.service("a", { families });
  await scene.settle();
  scene.pool("second", ["10.0.0.1/32", "fd99::1/128"], { quota: 1 });
  scene.deletePool("first");
  scene.restart();
  await scene.settle();
  expect(scene.vipTable()).toEqual(["10.0.0.1 of second: default/a"]);
  expect(scene.serviceCondition("a")).toMatch(/^PartlyAssigned: 10.0.0.1 from IPPool second; .* quota of 1 /);
});

describe("a join counts towards the quota as soon as it is planned", () => {
  const QUOTA = { quota: 1, sharing: "AcrossNamespaces" };

  /** `default/a` has 10.0.0.1. `shop/joins` is about to be added to its VirtualIP while `shop/draws` is reconciled. */
  async function joining(
    before: (scene: TestCluster) => void,
    last: (scene: TestCluster) => "done" | "go on",
  ): Promise<TestCluster> {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1-10.0.0.9"], QUOTA);
    scene.service("a", { annotations: KEY });
    await scene.settle();
    scene.service("joins", { annotations: KEY, ports: [81], namespace: "shop" });
    let held = 0;
    scene.atWrite = async () => {
      held += 1;
      if (held === 1) scene.service("draws", { namespace: "shop" });
      if (held === 10) before(scene);
      // Let the other Service's status write through.
      scene.process.proceed(1);
      if (held < 20) return "done";
      scene.atWrite = undefined;
      return last(scene);
    };
    await scene.settle();
    expect(held).toBe(20);
    return scene;
  }

  test("keeps another Service in the namespace from exceeding the quota", async () => {
    const scene = await joining(
      () => {},
      () => "go on",
    );
    expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/a, shop/joins"]);
    expect(scene.serviceCondition("draws", "shop")).toMatch(/^QuotaExceeded: /);
  });

  test("assigns the other Service an address automatically if the join fails", async () => {
    const scene = await joining(
      (now) => now.delete("joins", "shop"),
      (now) => {
        now.process.cut();
        return "done";
      },
    );
    expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/a", "10.0.0.2 of first: shop/draws"]);
  });
});
