/** Tests pools with an invalid spec. The last valid spec stays in effect, even across leader changes. */
import { describe, expect, test } from "@jest/globals";
import { readCrd, schemaOf, violations } from "../../../crds/schema.ts";
import { TestCluster } from "../test-cluster.ts";

/** A reversed range that the API server accepts, because its validation cannot compare IPv6 addresses. */
const BACKWARDS = "fd99::9-fd99::1";
const GOOD = { addresses: ["10.0.0.1-10.0.0.9"], autoAssign: true };

async function broken(): Promise<TestCluster> {
  const scene = new TestCluster();
  scene.pool("first", GOOD.addresses, { autoAssign: true });
  scene.service("a");
  await scene.settle();
  expect(scene.poolStatus("first")).not.toHaveProperty("lastValidSpec");
  scene.editPool("first", { addresses: [BACKWARDS], autoAssign: false });
  await scene.settle();
  return scene;
}

function writeStatus(scene: TestCluster, lastValidSpec: object): void {
  const path = "/apis/berth.dev/v1alpha1/ippools/first/status";
  scene.api.call({ verb: "patch", path, body: { status: { lastValidSpec: { ...lastValidSpec } } }, patch: "merge" });
}

describe("a pool that was once valid", () => {
  test("allocates from the last valid spec after a restart", async () => {
    const scene = await broken();
    expect(scene.poolStatus("first")).toMatchObject({ lastValidSpec: GOOD });
    scene.restart();
    scene.service("b");
    await scene.settle();
    expect(scene.vipTable()).toEqual(["10.0.0.1 of first: default/a", "10.0.0.2 of first: default/b"]);
    expect(scene.poolCondition("first")).toMatch(
      /^False InvalidRange: .* Until this is fixed, the last valid addresses remain in effect: 10.0.0.1-10.0.0.9$/,
    );
    expect(scene.vipCondition("10.0.0.1")).toBe("");
    const status = schemaOf(readCrd("ippool.yaml")).properties?.["status"];
    expect(status && violations(status, scene.poolStatus("first"))).toEqual([]);
  });

  test("stores the last valid spec once and keeps it through restarts and further invalid edits", async () => {
    const scene = await broken();
    for (let round = 0; round < 3; round++) {
      scene.restart();
      await scene.settle();
    }
    const from = scene.api.events.length;
    scene.restart();
    await scene.settle();
    expect(scene.writes("ippools", from)).toBe(0);
    scene.editPool("first", { addresses: [BACKWARDS, "fd99::2-fd99::1"] });
    scene.restart();
    await scene.settle();
    expect(scene.poolStatus("first")).toMatchObject({ lastValidSpec: GOOD, totalIPv4: 9 });
  });

  test("drops the stored spec when the pool is fixed, and falls back to the fixed spec next time", async () => {
    const scene = await broken();
    scene.restart();
    scene.editPool("first", { addresses: ["10.0.0.1-10.0.0.3"], autoAssign: true });
    await scene.settle();
    expect(scene.poolCondition("first")).toMatch(/^True Valid/);
    expect(scene.poolStatus("first")).not.toHaveProperty("lastValidSpec");
    scene.editPool("first", { addresses: [BACKWARDS] });
    await scene.settle();
    scene.restart();
    await scene.settle();
    expect(scene.poolStatus("first")).toMatchObject({
      lastValidSpec: { addresses: ["10.0.0.1-10.0.0.3"] },
      totalIPv4: 3,
    });
  });

  test("stores the last valid spec in the same write that sets Ready to False", async () => {
    const scene = new TestCluster();
    scene.pool("first", GOOD.addresses);
    await scene.settle();
    const from = scene.api.events.length;
    scene.editPool("first", { addresses: [BACKWARDS] });
    await scene.settle();
    // The user's edit and one write by Berth.
    expect(scene.writes("ippools", from)).toBe(2);
    expect(scene.poolCondition("first")).toMatch(/^False InvalidRange/);
    expect(scene.poolStatus("first")).toMatchObject({ lastValidSpec: { addresses: GOOD.addresses } });
  });
});

describe("a pool that was never valid", () => {
  test("has nothing to fall back to, before and after a restart", async () => {
    const scene = new TestCluster();
    scene.pool("first", [BACKWARDS]);
    scene.service("a");
    await scene.settle();
    scene.restart();
    await scene.settle();
    expect(scene.serviceCondition("a")).toMatch(/^PoolNotReady: IPPool "first" cannot be used: spec.addresses\[0\]/);
    expect(scene.poolStatus("first")).not.toHaveProperty("lastValidSpec");
  });

  test("does not inherit the spec of an earlier pool with the same name", async () => {
    const scene = await broken();
    scene.delete("a");
    await scene.settle();
    scene.deletePool("first");
    scene.pool("first", [BACKWARDS]);
    scene.service("b");
    await scene.settle();
    expect(scene.serviceCondition("b")).toMatch(/^PoolNotReady/);
  });
});

describe("a last valid spec written by another client", () => {
  test.each([
    ["no addresses", { autoAssign: true }],
    ["an invalid selector", { ...GOOD, serviceSelector: { matchExpressions: [{ key: "a", operator: "Is" }] } }],
    ["invalid addresses", { addresses: ["10.0.0.9-10.0.0.1"] }],
  ])("is ignored if it has %s", async (_, spec) => {
    const scene = new TestCluster();
    scene.pool("first", [BACKWARDS]);
    writeStatus(scene, spec);
    scene.service("a");
    await scene.settle();
    scene.restart();
    await scene.settle();
    expect(scene.serviceCondition("a")).toMatch(/^PoolNotReady/);
  });

  test("is removed when the current spec is valid", async () => {
    const scene = new TestCluster();
    scene.pool("first", GOOD.addresses);
    await scene.settle();
    writeStatus(scene, { addresses: ["10.9.9.0/24"] });
    scene.service("a");
    await scene.settle();
    expect(scene.addresses("a")).toEqual(["10.0.0.1"]);
    expect(scene.poolStatus("first")).not.toHaveProperty("lastValidSpec");
  });

  test("is corrected to the spec in effect while the current spec is invalid", async () => {
    const scene = await broken();
    writeStatus(scene, { addresses: ["10.9.9.0/24"] });
    await scene.settle();
    expect(scene.poolStatus("first")).toMatchObject({ lastValidSpec: GOOD });
  });
});
