/** Tests Services that are changed quickly and in unexpected orders. */
import { describe, expect, test } from "@jest/globals";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const BOTH = ["IPv4", "IPv6"] as const;
const KEY = { "berth.dev/sharing-key": "edge" };

function createCluster(addresses: readonly string[] = ["10.0.0.1-10.0.0.9", "fd99::1-fd99::9"]): TestCluster {
  const made = new TestCluster();
  made.pool("first", addresses);
  return made;
}

/** Makes n1 the holder. A released address is not free until n1 has recorded its withdrawal. */
function hold(cluster: TestCluster, address: string): void {
  cluster.vipStatus(address, { holder: { node: "n1", epoch: 1 } });
}

function silence(cluster: TestCluster, address: string): void {
  cluster.vipStatus(address, { holder: { node: "", epoch: 2 } });
}

function leaseOf(cluster: TestCluster, node: string): void {
  cluster.node(node);
  cluster.speaker(node, []);
}

describe("changing the type", () => {
  test("keeps the address when the type changes to ClusterIP and back before a reconcile", async () => {
    const cluster = createCluster();
    cluster.service("web");
    await cluster.settle();
    cluster.service("next");
    cluster.edit("web", { spec: { type: "ClusterIP" } });
    cluster.edit("web", { spec: { type: "LoadBalancer" } });
    await cluster.settle();
    expect(addressesOf(cluster, "web", "next")).toEqual({ web: ["10.0.0.1"], next: ["10.0.0.2"] });
  });

  test("keeps the address and its holder when the type changes back during the release", async () => {
    const cluster = createCluster(["10.0.0.1-10.0.0.2"]);
    leaseOf(cluster, "n1");
    cluster.service("web");
    await cluster.settle();
    hold(cluster, "10.0.0.1");
    cluster.edit("web", { spec: { type: "ClusterIP" } });
    await cluster.settle(5_000);
    expect({ web: cluster.addresses("web"), vips: cluster.vipTable() }).toEqual({
      web: [],
      vips: ["10.0.0.1 of first: "],
    });
    cluster.edit("web", { spec: { type: "LoadBalancer" } });
    await cluster.settle(2_000);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    expect(cluster.vips()[0]?.holder?.node).toBe("n1");
  });
});

test("frees a replaced address at once if the watch delivers the holder's withdrawal before a write's response", async () => {
  const cluster = createCluster();
  leaseOf(cluster, "n1");
  cluster.service("web");
  await cluster.settle();
  hold(cluster, "10.0.0.1");
  cluster.annotate("web", { "berth.dev/ips": "10.0.0.2" });
  cluster.atWrite = async () => {
    // The API server applies the write, but its response is still on the way.
    cluster.process.proceed(0);
    if (cluster.vipTable().includes("10.0.0.1 of first: ")) {
      cluster.atWrite = undefined;
      silence(cluster, "10.0.0.1");
      cluster.deliverWatchEvents();
    }
    return "go on";
  };
  await cluster.settle(0);
  expect(cluster.vipTable()).toEqual(["10.0.0.2 of first: default/web"]);
});

describe("the only address of a deleted Service", () => {
  test.each([
    ["with an explicit address request", { "berth.dev/ips": "10.0.0.1" }],
    ["with a sharing key", KEY],
    ["with no request", {}],
  ] as const)("goes to another Service once its holder has withdrawn: %s", async (_, annotations) => {
    const cluster = createCluster(["10.0.0.1/32"]);
    leaseOf(cluster, "n1");
    cluster.service("web", { annotations });
    await cluster.settle();
    hold(cluster, "10.0.0.1");
    cluster.delete("web");
    await cluster.settle(1_000);
    cluster.service("next", { annotations });
    await cluster.settle(2_000);
    expect(cluster.addresses("next")).toEqual([]);
    cluster.restart();
    silence(cluster, "10.0.0.1");
    await cluster.settle();
    expect(cluster.addresses("next")).toEqual(["10.0.0.1"]);
    expect(cluster.vips().map((vip) => vip.services.map((one) => one.uid))).toEqual([[cluster.found("next").meta.uid]]);
  });

  test("goes to a sharing Service that is recreated immediately, and the old entry is removed", async () => {
    const cluster = createCluster();
    cluster.service("web", { annotations: KEY });
    await cluster.settle();
    cluster.service("beside", { annotations: KEY, ports: [81] });
    await cluster.settle();
    cluster.delete("web");
    cluster.service("web", { annotations: KEY });
    await cluster.settle();
    const uids = cluster.vips().map((vip) => vip.services.map((one) => one.uid));
    expect(uids.flat().sort()).toEqual(["web", "beside"].map((name) => cluster.found(name).meta.uid).sort());
    expect(cluster.addresses("beside")).toEqual(["10.0.0.1"]);
    expect(cluster.addresses("web")).toHaveLength(1);
  });
});

describe("requests", () => {
  test("reuses an address that is still being released when the request is reverted", async () => {
    const cluster = createCluster();
    leaseOf(cluster, "n1");
    cluster.service("web", { annotations: { "berth.dev/ips": "10.0.0.1" } });
    await cluster.settle();
    hold(cluster, "10.0.0.1");
    cluster.annotate("web", { "berth.dev/ips": "10.0.0.2" });
    await cluster.settle(1_000);
    cluster.annotate("web", { "berth.dev/ips": "10.0.0.1" });
    await cluster.settle(1_000);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    expect(cluster.vipTable()).toEqual(["10.0.0.1 of first: default/web"]);
  });

  test("lets two Services swap addresses by way of a third address", async () => {
    const cluster = createCluster();
    cluster.service("a", { annotations: { "berth.dev/ips": "10.0.0.1" } });
    cluster.service("b", { annotations: { "berth.dev/ips": "10.0.0.2" } });
    await cluster.settle();
    cluster.annotate("b", { "berth.dev/ips": "10.0.0.1" });
    cluster.annotate("a", { "berth.dev/ips": "10.0.0.2" });
    await cluster.settle();
    expect(cluster.serviceCondition("b")).toContain("default/a is waiting for this Service's address 10.0.0.2");
    // A Service that drops its request no longer blocks the swap.
    cluster.annotate("a", { "berth.dev/ips": "10.0.0.1" });
    await cluster.settle();
    expect(cluster.serviceCondition("b")).toContain("10.0.0.1 is in use by default/a");
    expect(cluster.serviceCondition("b")).not.toContain("is waiting for");
    cluster.annotate("a", { "berth.dev/ips": "10.0.0.2" });
    await cluster.settle();
    expect(cluster.serviceCondition("b")).toContain("default/a is waiting for this Service's address 10.0.0.2");
    cluster.annotate("a", { "berth.dev/ips": "10.0.0.3" });
    await cluster.settle();
    cluster.annotate("a", { "berth.dev/ips": "10.0.0.2" });
    await cluster.settle();
    expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.2"], b: ["10.0.0.1"] });
  });

  test("while one of two requested addresses is in use, assigns the other with PreferDualStack and neither with RequireDualStack", async () => {
    for (const policy of ["RequireDualStack", "PreferDualStack"] as const) {
      const cluster = createCluster();
      cluster.service("other", { annotations: { "berth.dev/ips": "10.0.0.5" } });
      await cluster.settle();
      const annotations = { "berth.dev/ips": "10.0.0.5,fd99::5" };
      cluster.service("web", { families: BOTH, policy, annotations });
      await cluster.settle();
      expect(cluster.addresses("web")).toEqual(policy === "PreferDualStack" ? ["fd99::5"] : []);
      expect(cluster.serviceCondition("web")).toContain("10.0.0.5 is in use by default/other");
      cluster.delete("other");
      await cluster.settle();
      expect(cluster.addresses("web")).toEqual(["10.0.0.5", "fd99::5"]);
    }
  });
});

describe("a request for both families by a Service that already has an address", () => {
  test("immediately assigns the requested address of a newly added family", async () => {
    const cluster = createCluster();
    cluster.service("web");
    cluster.service("other", { annotations: { "berth.dev/ips": "10.0.0.5" } });
    await cluster.settle();
    const [had = ""] = cluster.addresses("web");
    cluster.edit("web", { spec: { ipFamilies: BOTH, ipFamilyPolicy: "PreferDualStack" } });
    cluster.annotate("web", { "berth.dev/ips": "10.0.0.5,fd99::5" });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual([had, "fd99::5"]);
  });
});

describe("sharing", () => {
  test("keeps the address of a Service that removes its key, and lets no other Service join", async () => {
    const cluster = createCluster();
    cluster.service("a", { annotations: KEY });
    await cluster.settle();
    cluster.service("b", { annotations: KEY, ports: [81] });
    await cluster.settle();
    cluster.annotate("a", { "berth.dev/sharing-key": null });
    await cluster.settle();
    cluster.restart();
    await cluster.settle();
    expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.1"], b: ["10.0.0.1"] });
    expect(cluster.serviceCondition("b")).toBe(
      "SharingConflict: 10.0.0.1 from IPPool first (shared); 10.0.0.1 is shared with default/a, which has no berth.dev/sharing-key annotation. Make the Services compatible, or move one to a different address",
    );
    cluster.service("c", { annotations: KEY, ports: [82] });
    await cluster.settle();
    expect(cluster.addresses("c")).toEqual(["10.0.0.2"]);
    cluster.annotate("a", { "berth.dev/renumber": "alone" });
    await cluster.settle();
    expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.3"], b: ["10.0.0.1"] });
    expect(cluster.serviceCondition("b")).toBe("Assigned: 10.0.0.1 from IPPool first");
  });

  test("handles a key that is changed and changed back", async () => {
    const cluster = createCluster();
    cluster.service("a", { annotations: KEY });
    await cluster.settle();
    cluster.service("b", { annotations: KEY, ports: [81] });
    await cluster.settle();
    cluster.annotate("b", { "berth.dev/sharing-key": "else" });
    await cluster.settle();
    for (const name of ["a", "b"]) expect(cluster.serviceCondition(name)).toMatch(/^SharingConflict: .* sharing key/);
    cluster.annotate("b", KEY);
    await cluster.settle();
    for (const name of ["a", "b"]) expect(cluster.serviceCondition(name)).toBe("Assigned: 10.0.0.1 from IPPool first");
  });
});

describe("families", () => {
  test("switches from two families to one and back, across a controller crash", async () => {
    const cluster = createCluster();
    cluster.service("web");
    await cluster.settle();
    for (const policy of ["PreferDualStack", "RequireDualStack"]) {
      cluster.edit("web", { spec: { ipFamilies: BOTH, ipFamilyPolicy: policy } });
      cluster.restart();
      await cluster.settle();
      expect(cluster.addresses("web")).toEqual(["10.0.0.1", "fd99::1"]);
      cluster.edit("web", { spec: { ipFamilies: ["IPv4"], ipFamilyPolicy: "SingleStack" } });
      await cluster.settle();
      expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
      expect(cluster.vipTable()).toHaveLength(1);
    }
  });
});

test("keeps addresses, allocates none and reports why after an invalid pool edit while no controller ran", async () => {
  const cluster = createCluster(["10.0.0.1-10.0.0.9"]);
  cluster.service("web");
  await cluster.settle();
  cluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.9", "fd99::9-fd99::1"] });
  cluster.service("before");
  await cluster.settle();
  expect(cluster.addresses("before")).toEqual(["10.0.0.2"]);
  expect(cluster.poolCondition("first")).toContain(
    "Until this is fixed, the last valid addresses remain in effect: 10.0.0.1-10.0.0.9",
  );
  cluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.9"] });
  await cluster.settle();
  // Only the next controller process sees this edit.
  cluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.9", "fd99::9-fd99::1"] });
  cluster.restart();
  cluster.service("after");
  await cluster.settle();
  expect(addressesOf(cluster, "web", "before", "after")).toEqual({
    web: ["10.0.0.1"],
    before: ["10.0.0.2"],
    after: [],
  });
  expect(cluster.serviceCondition("after")).toBe(
    'PoolNotReady: IPPool "first" cannot be used: spec.addresses[1]: "fd99::9-fd99::1" ends before it begins: swap the two addresses',
  );
  cluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.9"] });
  await cluster.settle();
  expect(cluster.addresses("after")).toEqual(["10.0.0.3"]);
});
