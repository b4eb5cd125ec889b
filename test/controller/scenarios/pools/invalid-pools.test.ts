/** Tests pools with an invalid spec. The last valid spec stays in effect, even across leader changes. */
import { describe, expect, test } from "@jest/globals";
import { readCrd, schemaOf, violations } from "../../../crds/schema.ts";
import { TestCluster } from "../test-cluster.ts";

/** A reversed range that the API server accepts, because its validation cannot compare IPv6 addresses. */
const BACKWARDS = "fd99::9-fd99::1";
const GOOD = { addresses: ["10.0.0.1-10.0.0.9"], autoAssign: true };

async function broken(): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.pool("first", GOOD.addresses, { autoAssign: true });
  cluster.service("a");
  await cluster.settle();
  expect(cluster.poolStatus("first")).not.toHaveProperty("lastValidSpec");
  cluster.editPool("first", { addresses: [BACKWARDS], autoAssign: false });
  await cluster.settle();
  return cluster;
}

function writeStatus(cluster: TestCluster, lastValidSpec: object): void {
  const path = "/apis/berth.dev/v1alpha1/ippools/first/status";
  cluster.api.call({ verb: "patch", path, body: { status: { lastValidSpec: { ...lastValidSpec } } }, patch: "merge" });
}

describe("a pool that was once valid", () => {
  test("allocates from the last valid spec after a restart", async () => {
    const cluster = await broken();
    expect(cluster.poolStatus("first")).toMatchObject({ lastValidSpec: GOOD });
    cluster.restart();
    cluster.service("b");
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/a", "10.0.0.2 of first: default/b"]);
    expect(cluster.poolCondition("first")).toMatch(
      /^False InvalidRange: .* Until this is fixed, the last valid addresses remain in effect: 10.0.0.1-10.0.0.9$/,
    );
    expect(cluster.vipCondition("10.0.0.1")).toBe("");
    const status = schemaOf(readCrd("ippool.yaml")).properties?.["status"];
    expect(status && violations(status, cluster.poolStatus("first"))).toEqual([]);
  });

  test("stores the last valid spec once and keeps it through restarts and further invalid edits", async () => {
    const cluster = await broken();
    for (let round = 0; round < 3; round++) {
      cluster.restart();
      await cluster.settle();
    }
    const from = cluster.api.events.length;
    cluster.restart();
    await cluster.settle();
    expect(cluster.writes("ippools", from)).toBe(0);
    cluster.editPool("first", { addresses: [BACKWARDS, "fd99::2-fd99::1"] });
    cluster.restart();
    await cluster.settle();
    expect(cluster.poolStatus("first")).toMatchObject({ lastValidSpec: GOOD, totalIPv4: 9 });
  });

  test("drops the stored spec when the pool is fixed, and falls back to the fixed spec next time", async () => {
    const cluster = await broken();
    cluster.restart();
    cluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.3"], autoAssign: true });
    await cluster.settle();
    expect(cluster.poolCondition("first")).toMatch(/^True Valid/);
    expect(cluster.poolStatus("first")).not.toHaveProperty("lastValidSpec");
    cluster.editPool("first", { addresses: [BACKWARDS] });
    await cluster.settle();
    cluster.restart();
    await cluster.settle();
    expect(cluster.poolStatus("first")).toMatchObject({
      lastValidSpec: { addresses: ["10.0.0.1-10.0.0.3"] },
      totalIPv4: 3,
    });
  });

  test("stores the last valid spec in the same write that sets Ready to False", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", GOOD.addresses);
    await cluster.settle();
    const from = cluster.api.events.length;
    cluster.editPool("first", { addresses: [BACKWARDS] });
    await cluster.settle();
    // The user's edit and one write by Berth.
    expect(cluster.writes("ippools", from)).toBe(2);
    expect(cluster.poolCondition("first")).toMatch(/^False InvalidRange/);
    expect(cluster.poolStatus("first")).toMatchObject({ lastValidSpec: { addresses: GOOD.addresses } });
  });
});

describe("a pool that was never valid", () => {
  test("has nothing to fall back to, before and after a restart", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", [BACKWARDS]);
    cluster.service("a");
    await cluster.settle();
    cluster.restart();
    await cluster.settle();
    expect(cluster.serviceCondition("a")).toMatch(/^PoolNotReady: IPPool "first" cannot be used: spec.addresses\[0\]/);
    expect(cluster.poolStatus("first")).not.toHaveProperty("lastValidSpec");
  });

  test("does not inherit the spec of an earlier pool with the same name", async () => {
    const cluster = await broken();
    cluster.delete("a");
    await cluster.settle();
    cluster.deletePool("first");
    cluster.pool("first", [BACKWARDS]);
    cluster.service("b");
    await cluster.settle();
    expect(cluster.serviceCondition("b")).toMatch(/^PoolNotReady/);
  });
});

describe("a last valid spec written by another client", () => {
  test.each([
    ["no addresses", { autoAssign: true }],
    ["an invalid selector", { ...GOOD, serviceSelector: { matchExpressions: [{ key: "a", operator: "Is" }] } }],
    ["invalid addresses", { addresses: ["10.0.0.9-10.0.0.1"] }],
  ])("is ignored if it has %s", async (_, spec) => {
    const cluster = new TestCluster();
    cluster.pool("first", [BACKWARDS]);
    writeStatus(cluster, spec);
    cluster.service("a");
    await cluster.settle();
    cluster.restart();
    await cluster.settle();
    expect(cluster.serviceCondition("a")).toMatch(/^PoolNotReady/);
  });

  test("is removed when the current spec is valid", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", GOOD.addresses);
    await cluster.settle();
    writeStatus(cluster, { addresses: ["10.9.9.0/24"] });
    cluster.service("a");
    await cluster.settle();
    expect(cluster.addresses("a")).toEqual(["10.0.0.1"]);
    expect(cluster.poolStatus("first")).not.toHaveProperty("lastValidSpec");
  });

  test("is corrected to the spec in effect while the current spec is invalid", async () => {
    const cluster = await broken();
    writeStatus(cluster, { addresses: ["10.9.9.0/24"] });
    await cluster.settle();
    expect(cluster.poolStatus("first")).toMatchObject({ lastValidSpec: GOOD });
  });
});
