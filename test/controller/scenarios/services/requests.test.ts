/** Tests requests for addresses and pools, and what happens to the current address meanwhile. */
import { describe, expect, test } from "@jest/globals";
import { TestCluster } from "../test-cluster.ts";

/** Creates two pools of three addresses each. The second allocates only on request. */
function createCluster(): TestCluster {
  const made = new TestCluster();
  made.pool("first", ["10.0.0.1-10.0.0.3", "fd99::1-fd99::3"]);
  made.pool("second", ["10.0.1.1-10.0.1.3", "fd99::1:1-fd99::1:3"], { autoAssign: false });
  return made;
}

describe("requesting an address", () => {
  test.each([
    { by: "berth.dev/ips", options: { annotations: { "berth.dev/ips": "10.0.1.2" } } },
    { by: "metallb.io/loadBalancerIPs", options: { annotations: { "metallb.io/loadBalancerIPs": "10.0.1.2" } } },
    {
      by: "metallb.universe.tf/loadBalancerIPs",
      options: { annotations: { "metallb.universe.tf/loadBalancerIPs": "10.0.1.2" } },
    },
    { by: "spec.loadBalancerIP", options: { loadBalancerIP: "10.0.1.2" } },
    {
      by: "the field and an annotation that say the same",
      options: { loadBalancerIP: "10.0.1.2", annotations: { "metallb.io/loadBalancerIPs": "10.0.1.2" } },
    },
  ])("assigns the address requested by $by", async ({ options }) => {
    const cluster = createCluster();
    cluster.service("web", options);
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.1.2 of second: default/web"]);
    expect(cluster.addresses("web")).toEqual(["10.0.1.2"]);
  });

  test("assigns one address per family, in the Service's family order", async () => {
    const cluster = createCluster();
    cluster.service("web", {
      families: ["IPv6", "IPv4"],
      annotations: { "metallb.io/loadBalancerIPs": "10.0.0.3,fd99::1:2" },
    });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["fd99::1:2", "10.0.0.3"]);
  });

  test.each([
    { annotations: { "berth.dev/ips": "10.0.0.3/32" } },
    { annotations: { "berth.dev/ips": '["10.0.0.3"]\n' } },
    { annotations: { "metallb.universe.tf/loadBalancerIPs": '"10.0.0.3"' } },
    { loadBalancerIP: " 10.0.0.3" },
  ])("accepts the notation %j", async (options) => {
    const cluster = createCluster();
    cluster.service("web", options);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.3"]);
  });

  test.each([
    { loadBalancerIP: "0.0.0.0" },
    { annotations: { "metallb.io/loadBalancerIPs": "0.0.0.0, ::" } },
    { loadBalancerIP: "0.0.0.0", annotations: { "berth.dev/ips": "10.0.0.1" } },
  ])("treats 0.0.0.0 as any address, as kube-vip does: %j", async (options) => {
    const cluster = createCluster();
    cluster.service("web", options);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("uses the pools of a JSON list in order", async () => {
    const cluster = createCluster();
    cluster.service("web", { annotations: { "berth.dev/pool": '["second", "first"]' } });
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toContain("from IPPool second");
  });

  test.each([
    {
      name: "two addresses of the same family",
      options: { annotations: { "berth.dev/ips": "10.0.0.1,10.0.0.2" } },
      expected:
        "BadRequest: both 10.0.0.1 and 10.0.0.2 are requested (berth.dev/ips). Request at most one address per IP family",
    },
    {
      name: "a field and an annotation that disagree",
      options: { loadBalancerIP: "10.0.0.1", annotations: { "metallb.io/loadBalancerIPs": "10.0.0.2" } },
      expected:
        "BadRequest: both 10.0.0.2 and 10.0.0.1 are requested (metallb.io/loadBalancerIPs and spec.loadBalancerIP). Request at most one address per IP family",
    },
    {
      name: "a family that the Service does not have",
      options: { annotations: { "berth.dev/ips": "fd99::1" } },
      expected:
        "BadRequest: fd99::1 is requested (berth.dev/ips), but spec.ipFamilies does not include IPv6. Add it, or request a different address",
    },
    {
      name: "a value that is not an address",
      options: { annotations: { "berth.dev/ips": "lan" } },
      expected: 'BadRequest: annotation berth.dev/ips: "lan" is not an IP address: use an address such as 10.0.0.200',
    },
    {
      name: "an address in no pool",
      options: { annotations: { "berth.dev/ips": "192.0.2.1" } },
      expected:
        "AddressNotInPool: 192.0.2.1 is not in any IPPool. Add it to one (check that spec.excluded and spec.avoidBuggyIPs do not exclude it), or request a different address",
    },
    {
      name: "an address outside the requested pool",
      options: { annotations: { "berth.dev/ips": "10.0.0.1", "berth.dev/pool": "second" } },
      expected:
        'AddressNotInPool: 10.0.0.1 belongs to IPPool "first", not to the requested second. Request either the address or the pool',
    },
  ])("rejects $name", async ({ options, expected }) => {
    const cluster = createCluster();
    cluster.service("web", options);
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toBe(expected);
    expect(cluster.addresses("web")).toEqual([]);
    expect(cluster.vipTable()).toEqual([]);
    expect(cluster.warnings.map(({ reason }) => reason)).toEqual([expected.split(":")[0]]);
  });
});

describe("requesting a pool", () => {
  test.each(["berth.dev/pool", "metallb.io/address-pool", "metallb.universe.tf/address-pool"])(
    "allocates from the pool requested by %s",
    async (by) => {
      const cluster = createCluster();
      cluster.service("before");
      cluster.service("web", { annotations: { [by]: "second" } });
      await cluster.settle();
      expect(cluster.addresses("web")).toEqual(["10.0.1.1"]);
      expect(cluster.addresses("before")).toEqual(["10.0.0.1"]);
    },
  );

  test.each([
    ["IPv4", true, "10.0.1.1"],
    ["IPv4", false, "10.0.1.1"],
    ["IPv6", true, "fd99::1:1"],
    ["IPv6", false, "fd99::1:1"],
  ] as const)(
    "%s, autoAssign %s: assigns %s, names the pool in the condition and leaves the earlier Service unchanged",
    async (family, autoAssign, address) => {
      const cluster = createCluster();
      cluster.editPool("second", { autoAssign });
      cluster.service("before", { families: [family] });
      await cluster.settle();
      const had = cluster.addresses("before");
      expect(had).toEqual([family === "IPv4" ? "10.0.0.1" : "fd99::1"]);
      cluster.service("web", { families: [family], annotations: { "berth.dev/pool": "second" } });
      await cluster.settle();
      expect(cluster.addresses("web")).toEqual([address]);
      expect(cluster.serviceCondition("web")).toBe(`Assigned: ${address} from IPPool second`);
      expect(cluster.addresses("before")).toEqual(had);
    },
  );

  test("uses the first listed pool that has a free address", async () => {
    const cluster = createCluster();
    cluster.pool("third", ["10.0.2.1/32"], { priority: 1 });
    for (const name of ["a", "b", "c"]) cluster.service(name, { annotations: { "berth.dev/pool": "third, second" } });
    await cluster.settle();
    expect(["a", "b", "c"].map((name) => cluster.addresses(name)[0])).toEqual(["10.0.2.1", "10.0.1.1", "10.0.1.2"]);
  });

  test("names every listed pool when all are full", async () => {
    const cluster = new TestCluster();
    cluster.pool("a", ["10.0.0.1/32"], { autoAssign: false });
    cluster.service("x", { annotations: { "berth.dev/pool": "a" } });
    await cluster.settle();
    cluster.service("y", { annotations: { "berth.dev/pool": "a,b" } });
    await cluster.settle();
    expect(cluster.serviceCondition("y")).toBe(
      'PoolExhausted: IPPool "a" has no free IPv4 addresses. Add addresses or delete a Service; IPPool "b" not found. Create it, or fix the berth.dev/pool annotation',
    );
  });

  test("rejects two annotations that disagree", async () => {
    const cluster = createCluster();
    cluster.service("web", { annotations: { "berth.dev/pool": "first", "metallb.io/address-pool": "second" } });
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toBe(
      'BadRequest: annotation berth.dev/pool requests pool "first", but metallb.io/address-pool requests "second". Remove one',
    );
  });
});

describe("changing a request", () => {
  test("assigns the new address before releasing the old one, leaving no gap", async () => {
    const cluster = createCluster();
    cluster.service("web");
    await cluster.settle();
    const from = cluster.api.events.length;
    cluster.annotate("web", { "berth.dev/ips": "10.0.1.3" });
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.1.3 of second: default/web"]);
    const seen = cluster.api.events.slice(from).flatMap(({ resource, object }) => {
      const { status } = JSON.parse(JSON.stringify(object ?? {}));
      return resource === "services" ? [status?.loadBalancer?.ingress?.[0]?.ip] : [];
    });
    expect(new Set(seen)).toEqual(new Set(["10.0.0.1", "10.0.1.3"]));
  });

  test.each([
    {
      name: "an address in use",
      annotations: { "berth.dev/ips": "10.0.0.2" },
      expected: "10.0.0.2 is in use by default/other",
    },
    {
      name: "a pool that does not exist",
      annotations: { "berth.dev/pool": "none" },
      expected: 'IPPool "none" not found',
    },
    { name: "nonsense", annotations: { "berth.dev/ips": "soon" }, expected: "is not an IP address" },
  ])(
    "keeps the current address and gives the reason when the request is for $name",
    async ({ annotations, expected }) => {
      const cluster = createCluster();
      cluster.service("web");
      await cluster.settle();
      cluster.service("other");
      await cluster.settle();
      cluster.annotate("web", annotations);
      await cluster.settle();
      expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
      expect(cluster.serviceCondition("web")).toMatch(/^RequestNotMet: 10.0.0.1 from IPPool first; /);
      expect(cluster.serviceCondition("web")).toContain(expected);
      cluster.annotate("web", { "berth.dev/ips": null, "berth.dev/pool": null });
      await cluster.settle();
      expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.0.1 from IPPool first");
    },
  );

  test("keeps the old address until the requested pool has a free one", async () => {
    const cluster = createCluster();
    cluster.editPool("second", { addresses: ["10.0.1.1/32"] });
    cluster.service("web");
    cluster.service("other", { annotations: { "berth.dev/pool": "second" } });
    await cluster.settle();
    const from = cluster.api.events.length;
    cluster.annotate("web", { "berth.dev/pool": "second" });
    await cluster.settle();
    cluster.restart();
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    expect(cluster.serviceCondition("web")).toMatch(
      /^RequestNotMet: 10.0.0.1 from IPPool first; IPPool "second" has no free IPv4 addresses/,
    );
    cluster.delete("other");
    await cluster.settle();
    expect(cluster.vipTable()).toEqual(["10.0.1.1 of second: default/web"]);
    const seen = cluster.api.events.slice(from).flatMap(({ key, object }) => {
      const { status } = JSON.parse(JSON.stringify(object ?? {}));
      return key === "default/web" ? [status?.loadBalancer?.ingress?.[0]?.ip] : [];
    });
    expect([...new Set(seen)]).toEqual(["10.0.0.1", "10.0.1.1"]);
  });

  test("fulfils the request as soon as possible", async () => {
    const cluster = createCluster();
    cluster.service("other", { annotations: { "berth.dev/ips": "10.0.0.2" } });
    cluster.service("web");
    await cluster.settle();
    cluster.annotate("web", { "berth.dev/ips": "10.0.0.2" });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    cluster.delete("other");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.2"]);
  });
});
