/** Tests migration from MetalLB: its annotations work unchanged, and every Service keeps its address. */
import { describe, expect, test } from "@jest/globals";
import { POOL_SETTLE_MS } from "../../../../controller/ipam/pools/pool-settling.ts";
import { clearForeignHost, reportForeignHost } from "../foreign-host.ts";
import { addressesOf, TestCluster } from "../test-cluster.ts";

const KEY = "metallb.universe.tf/allow-shared-ip";

describe("keeps addresses that MetalLB assigned", () => {
  /** Creates two pairs of Services with the same key on two addresses, since their ports collide. */
  function shared(cluster: TestCluster): void {
    const annotations = { [KEY]: "edge" };
    cluster.service("c", { annotations, ports: [80] });
    cluster.service("a", { annotations, ports: [80] });
    cluster.service("b", { annotations: { "metallb.io/allow-shared-ip": "edge" }, ports: [81] });
    cluster.service("d", { annotations, ports: [81] });
    cluster.service("e");
    for (const [name, ips] of Object.entries(HAD)) cluster.overwriteStatus(name, ips);
  }
  const HAD = { a: ["10.0.0.2"], b: ["10.0.0.2"], c: ["10.0.0.1"], d: ["10.0.0.1"], e: ["10.0.0.3"] };

  test("keeps shared addresses when the pool already exists", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    shared(cluster);
    cluster.restart();
    await cluster.settle();
    expect(addressesOf(cluster, "a", "b", "c", "d", "e")).toEqual(HAD);
    expect(cluster.vipTable()).toHaveLength(3);
    // The same key is on two addresses.
    expect(cluster.warnings.map(({ reason }) => reason)).toEqual(Array(4).fill("NotShared"));
  });

  test("keeps shared addresses while there is no pool yet", async () => {
    const cluster = new TestCluster();
    shared(cluster);
    await cluster.settle();
    expect(addressesOf(cluster, "a", "b", "c", "d", "e")).toEqual(HAD);
    cluster.restart();
    await cluster.settle();
    expect(addressesOf(cluster, "a", "b", "c", "d", "e")).toEqual(HAD);
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    await cluster.settle();
    expect(addressesOf(cluster, "a", "b", "c", "d", "e")).toEqual(HAD);
    expect(cluster.vipTable()).toHaveLength(3);
  });

  test("leaves an address outside all pools in place until a replacement is available", async () => {
    const cluster = new TestCluster();
    cluster.service("web");
    cluster.overwriteStatus("web", ["10.0.9.9"]);
    cluster.pool("full", ["10.0.0.1/32"], { namespaces: ["other"] });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.9.9"]);
    expect(cluster.serviceCondition("web")).toMatch(/^PoolNotAllowed: /);
    cluster.pool("first", ["10.0.1.1/32"]);
    await cluster.settle(POOL_SETTLE_MS);
    expect(cluster.addresses("web")).toEqual(["10.0.1.1"]);
  });

  test("keeps an address shared across namespaces if the pool allows it, and otherwise suggests the setting", async () => {
    for (const sharing of ["AcrossNamespaces", "SameNamespace"]) {
      const cluster = new TestCluster();
      cluster.pool("first", ["10.0.0.1-10.0.0.9"], { sharing });
      cluster.service("a", { annotations: { [KEY]: "edge" } });
      cluster.service("b", { annotations: { [KEY]: "edge" }, ports: [81], namespace: "shop" });
      cluster.overwriteStatus("a", ["10.0.0.2"]);
      cluster.overwriteStatus("b", ["10.0.0.2"], "shop");
      cluster.restart();
      await cluster.settle();
      expect(cluster.addresses("a")).toEqual(["10.0.0.2"]);
      if (sharing === "AcrossNamespaces") {
        expect(cluster.addresses("b", "shop")).toEqual(["10.0.0.2"]);
        continue;
      }
      expect(cluster.addresses("b", "shop")).toEqual(["10.0.0.1"]);
      expect(cluster.warnings.map(({ message }) => message)).toEqual([
        '10.0.0.1 is assigned to this Service only: 10.0.0.2 is not shared: it is in use by default/a in another namespace, and IPPool "first" has spec.sharing: SameNamespace (set AcrossNamespaces to allow this)',
      ]);
    }
  });

  test("leaves an address with the older of two Services that have no sharing key", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    cluster.service("a");
    cluster.service("b", { ports: [81] });
    for (const name of ["b", "a"]) cluster.overwriteStatus(name, ["10.0.0.2"]);
    cluster.restart();
    await cluster.settle();
    expect(addressesOf(cluster, "a", "b")).toEqual({ a: ["10.0.0.2"], b: ["10.0.0.1"] });
  });
});

describe("pools that arrive one by one", () => {
  const HAD = { a: ["10.0.0.7"], b: ["10.0.1.53"], c: ["10.0.2.9"] };
  const BOTH = ["10.0.0.7", "fd99::7"];

  /** A controller that has been running without pools for a long time. */
  async function withoutPools(): Promise<TestCluster> {
    const cluster = new TestCluster();
    for (const [name, ips] of Object.entries(HAD)) {
      cluster.service(name);
      cluster.overwriteStatus(name, ips);
    }
    await cluster.settle(10 * POOL_SETTLE_MS);
    return cluster;
  }

  async function addPool(cluster: TestCluster, subnet: number): Promise<void> {
    cluster.pool(`pool-${subnet}`, [`10.0.${subnet}.1-10.0.${subnet}.99`]);
    await cluster.settle(POOL_SETTLE_MS - 1);
  }

  test("renumber no Service, and each address is adopted as soon as its pool exists", async () => {
    const cluster = await withoutPools();
    for (const subnet of [0, 1, 2]) {
      await addPool(cluster, subnet);
      expect(addressesOf(cluster, "a", "b", "c")).toEqual(HAD);
      expect(cluster.vipTable()).toHaveLength(subnet + 1);
    }
  });

  test("renumber no Service if the controller restarts in between", async () => {
    const cluster = await withoutPools();
    await addPool(cluster, 0);
    cluster.restart();
    await cluster.settle(POOL_SETTLE_MS - 1);
    await addPool(cluster, 1);
    expect(cluster.serviceCondition("b")).toBe("Assigned: 10.0.1.53 from IPPool pool-1");
  });

  test("renumber no Service if an edit of an older pool comes first", async () => {
    const cluster = await withoutPools();
    cluster.pool("old", ["10.0.9.1-10.0.9.9"], { autoAssign: false });
    await cluster.settle(10 * POOL_SETTLE_MS);
    cluster.editPool("old", { autoAssign: true });
    await cluster.settle(POOL_SETTLE_MS - 1);
    await addPool(cluster, 1);
    expect(cluster.serviceCondition("b")).toBe("Assigned: 10.0.1.53 from IPPool pool-1");
  });

  test.each([
    ["PreferDualStack", {}],
    ["RequireDualStack", {}],
    ["PreferDualStack", { "berth.dev/ips": "not-an-address" }],
  ] as const)("leave a %s Service with annotations %j both addresses", async (policy, annotations) => {
    const cluster = new TestCluster();
    cluster.service("web", { families: ["IPv4", "IPv6"], policy, annotations });
    cluster.overwriteStatus("web", BOTH);
    await addPool(cluster, 0);
    expect(cluster.addresses("web")).toEqual(BOTH);
    cluster.pool("six", ["fd99::1-fd99::f"]);
    await cluster.settle(1);
    expect(cluster.addresses("web")).toEqual(BOTH);
    expect(cluster.vipTable()).toHaveLength(2);
  });

  test("do not delay a Service that has no address to lose", async () => {
    const cluster = await withoutPools();
    cluster.node("n1", "10.0.5.1");
    for (const name of ["new", "k3s"]) cluster.service(name);
    cluster.overwriteStatus("k3s", ["10.0.5.1"]);
    cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
    await cluster.settle(0);
    for (const name of ["new", "k3s"]) expect(cluster.serviceCondition(name)).toMatch(/^Assigned: 10.0.0./);
  });

  test("do not take its address from a Service whose status and condition were overwritten", async () => {
    const cluster = new TestCluster();
    cluster.service("web");
    await addPool(cluster, 0);
    const status = { conditions: null, loadBalancer: { ingress: [{ ip: "10.0.9.9" }] } };
    const path = "/api/v1/namespaces/default/services/web/status";
    cluster.api.call({ verb: "patch", path, body: { status }, patch: "merge" });
    await addPool(cluster, 1);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("delay, with a warning, the replacement of an address whose pool never comes", async () => {
    const cluster = await withoutPools();
    await addPool(cluster, 0);
    expect(cluster.warnings.filter(({ meta }) => meta.name === "b").at(-1)).toMatchObject({
      reason: "AddressNotInPool",
      message: expect.stringContaining("10.0.1.53, which is in no IPPool"),
    });
    await cluster.settle(1);
    expect(addressesOf(cluster, "b", "c")).toEqual({ b: ["10.0.0.1"], c: ["10.0.0.2"] });
  });
});

test("reports a host that replies for an adopted address, such as a leftover MetalLB speaker, and keeps the address", async () => {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
  for (const name of ["old", "new"]) cluster.service(name);
  cluster.overwriteStatus("old", ["10.0.0.5"]);
  cluster.restart();
  await cluster.settle();
  for (const ip of ["10.0.0.5", "10.0.0.1"]) reportForeignHost(cluster, ip);
  await cluster.settle();
  expect(cluster.addresses("old")).toEqual(["10.0.0.5"]);
  expect(cluster.serviceCondition("old")).toMatch(
    /^AddressConflict: 10.0.0.5 from IPPool first; .* and is not announced\. /,
  );
  // This address has never been used, under Berth or before.
  expect(cluster.addresses("new")).toEqual(["10.0.0.2"]);
  clearForeignHost(cluster, "10.0.0.5");
  await cluster.settle();
  expect(cluster.serviceCondition("old")).toBe("Assigned: 10.0.0.5 from IPPool first");
});

describe("node addresses that k3s ServiceLB writes into every Service", () => {
  test("are not adopted, and the Service gets a new address", async () => {
    const cluster = new TestCluster();
    cluster.node("n1", "10.0.0.1", "fd99::11");
    cluster.node("n2", "10.0.0.2");
    cluster.pool("first", ["10.0.0.0/29", "fd99::11-fd99::12"]);
    cluster.service("web", { families: ["IPv4", "IPv6"] });
    cluster.service("named", { annotations: { "berth.dev/ips": "10.0.0.2" } });
    for (const name of ["web", "named"]) cluster.overwriteStatus(name, ["10.0.0.1", "10.0.0.2", "fd99::11"]);
    cluster.restart();
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.3", "fd99::12"]);
    expect(cluster.serviceCondition("named")).toMatch(
      /^AddressReserved: 10.0.0.2 is an address of node n2 and cannot be assigned/,
    );
    expect(cluster.vipTable()).toEqual(["10.0.0.3 of first: default/web", "fd99::12 of first: default/web"]);
    expect(cluster.poolCondition("first")).toMatch(/^True Valid: /);
  });

  test("stay in the status, unannounced, while no other address is available", async () => {
    const cluster = new TestCluster();
    cluster.node("n1", "10.0.0.1");
    cluster.pool("first", ["10.0.0.1/32"]);
    cluster.service("web");
    cluster.overwriteStatus("web", ["10.0.0.1"]);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    expect(cluster.serviceCondition("web")).not.toMatch(/^Assigned/);
    expect(cluster.vipTable()).toEqual([]);
    cluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.2"] });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.2"]);
  });

  test("adopts reserved addresses that are subnet ends or that another load balancer put on an interface", async () => {
    const cluster = new TestCluster();
    cluster.speaker("n1", ["10.0.0.0/24"], "10.0.0.11", ["10.0.0.11", "10.0.0.50"]);
    cluster.pool("first", ["10.0.0.0/24"]);
    const had = { end: ["10.0.0.255"], bound: ["10.0.0.50"] };
    for (const [name, ips] of Object.entries(had)) {
      cluster.service(name);
      cluster.overwriteStatus(name, ips);
    }
    cluster.restart();
    await cluster.settle();
    expect(addressesOf(cluster, "end", "bound")).toEqual(had);
    expect(cluster.poolCondition("first")).toMatch(/^False ReservedAddressInUse: /);
  });
});

describe("accepts requests in the forms that MetalLB accepts", () => {
  test.each([
    ["spaces and a different order", { "metallb.io/loadBalancerIPs": " fd99::A ,10.0.0.7 " }, ["10.0.0.7", "fd99::a"]],
    [
      "upper case and leading zeroes in IPv6",
      { "metallb.universe.tf/loadBalancerIPs": "FD99:0:0:0::000B" },
      ["10.0.0.1", "fd99::b"],
    ],
    [
      "the old and the new annotation with equivalent values",
      { "metallb.universe.tf/loadBalancerIPs": "FD99::0b,10.0.0.8", "metallb.io/loadBalancerIPs": "10.0.0.8, fd99::b" },
      ["10.0.0.8", "fd99::b"],
    ],
    ["an IPv4-mapped IPv6 address", { "metallb.io/loadBalancerIPs": "::ffff:10.0.0.9" }, ["10.0.0.9", "fd99::1"]],
    [
      "empty annotations",
      { "metallb.io/loadBalancerIPs": "", "metallb.io/address-pool": " " },
      ["10.0.0.1", "fd99::1"],
    ],
  ] as const)("%s", async (_, annotations, ips) => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9", "fd99::1-fd99::f"]);
    cluster.service("web", { families: ["IPv4", "IPv6"], annotations });
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toMatch(/^Assigned/);
    expect(cluster.addresses("web")).toEqual(ips);
  });

  test.each([
    [{ "metallb.io/loadBalancerIPs": "," }, /^BadRequest: annotation metallb.io\/loadBalancerIPs: "," contains no/],
    [{ "metallb.io/loadBalancerIPs": "10.0.0.0/24" }, /metallb.io\/loadBalancerIPs: "10.0.0.0\/24" is not an IP/],
    [{ "metallb.io/loadBalancerIPs": "010.0.0.1" }, /metallb.io\/loadBalancerIPs: "010.0.0.1" is not an IP/],
    [
      { "metallb.io/loadBalancerIPs": "fe80::1" },
      /fe80::1 is a link-local address and cannot be assigned to a Service/,
    ],
    [
      { [KEY]: "x".repeat(300) },
      /^BadRequest: annotation metallb.universe.tf\/allow-shared-ip must be no more than 253/,
    ],
    [
      { [KEY]: "x", "metallb.io/allow-shared-ip": "y" },
      /allow-shared-ip sets sharing key "y", but .* sets "x"\. Remove one/,
    ],
  ])("rejects %j", async (annotations, expected) => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9", "fd99::1-fd99::f"]);
    cluster.service("web", { families: ["IPv4", "IPv6"], annotations: annotations as Record<string, string> });
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toMatch(expected);
    expect(cluster.addresses("web")).toEqual([]);
  });
});

test("preserves the new controller's status when a Service moves to another class", async () => {
  const cluster = new TestCluster();
  cluster.pool("first", ["10.0.0.1-10.0.0.9"]);
  cluster.service("web");
  await cluster.settle();
  cluster.edit("web", { spec: { type: "ClusterIP" } });
  cluster.edit("web", { spec: { type: "LoadBalancer", loadBalancerClass: "example.com/cloud" } });
  // The new class's controller writes before Berth does.
  cluster.overwriteStatus("web", ["203.0.113.7"]);
  await cluster.settle();
  expect(cluster.addresses("web")).toEqual(["203.0.113.7"]);
  expect(cluster.serviceCondition("web")).toBe("");
  expect(cluster.vipTable()).toEqual([]);
});
