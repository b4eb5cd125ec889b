/** Tests addresses that are in a pool but are reserved, permanently or for a time. */
import { describe, expect, test } from "@jest/globals";
import { awaitedNodes } from "../../../../controller/ipam/pools/reserved-addresses.ts";
import { TestCluster } from "../test-cluster.ts";

describe("reserved addresses", () => {
  test("skips Node addresses and the ends of the speakers' subnets, and lists them in the pool's status", async () => {
    const cluster = new TestCluster();
    cluster.node("n1", "10.0.0.1", "fd99::11", "n1.example");
    cluster.speaker("n2", ["10.0.0.0/29", "fd99::/64"], "10.0.0.2");
    cluster.pool("first", ["10.0.0.0/29", "fd99::-fd99::11"]);
    for (const name of ["a", "b", "c", "d", "e"]) cluster.service(name);
    await cluster.settle();
    expect(cluster.vipTable().map((line) => line.split(" ")[0])).toEqual([
      "10.0.0.3",
      "10.0.0.4",
      "10.0.0.5",
      "10.0.0.6",
    ]);
    const condition = cluster.poolCondition("first");
    expect(condition).toMatch(/^True Valid: Not allocatable: /);
    for (const text of [
      "10.0.0.0 (the network address of subnet 10.0.0.0/29)",
      "10.0.0.1 (an address of node n1)",
      "10.0.0.2 (an address of node n2)",
      "10.0.0.7 (the broadcast address of subnet 10.0.0.0/29)",
      "fd99::11 (an address of node n1)",
    ])
      expect(condition).toContain(text);
    expect(cluster.poolStatus("first")).toMatchObject({ totalIPv4: 4, assignedIPv4: 4, availableIPv4: 0 });
  });

  test("skips the first address of each IPv6 /64, listing a few and counting many", async () => {
    const cluster = new TestCluster();
    cluster.speaker("n1", ["fd98:0:0:1::/64"]);
    cluster.pool("one", ["fd99::/64"]);
    cluster.pool("two", ["fd98::/63"]);
    cluster.pool("many", ["fd97::/56", "fd96::/64"]);
    cluster.pool("none", ["fd95::1-fd95::ffff"]);
    cluster.pool("excluded", ["fd94::/64"], { excluded: ["fd94::/128"] });
    await cluster.settle();
    const conditions = ["one", "two", "many", "none", "excluded"].map((name) => cluster.poolCondition(name));
    expect(conditions).toEqual([
      "True Valid: Not allocatable: fd99:: (the subnet-router anycast address of fd99::/64)",
      "True Valid: Not allocatable: fd98:: (the subnet-router anycast address of fd98::/64), fd98:0:0:1:: (the subnet-router anycast address of fd98:0:0:1::/64)",
      "True Valid: Not allocatable: the first address of each of 257 IPv6 subnets (the subnet-router anycast address of a /64)",
      "True Valid: All addresses in the spec are allocatable",
      "True Valid: All addresses in the spec are allocatable",
    ]);
  });

  test("lists the first 16 reserved addresses and counts the rest", async () => {
    const cluster = new TestCluster();
    for (let at = 1; at <= 20; at++) cluster.node(`n${at}`, `10.0.0.${at}`);
    cluster.pool("first", ["10.0.0.1-10.0.0.50"]);
    await cluster.settle();
    expect(cluster.poolCondition("first")).toMatch(/, 10.0.0.16 \(an address of node n16\) and 4 more$/);
  });

  test("refuses an explicit request for a reserved address", async () => {
    const cluster = new TestCluster();
    cluster.node("n1", "10.0.0.1");
    cluster.pool("first", ["10.0.0.0/29"]);
    cluster.service("web", { annotations: { "berth.dev/ips": "10.0.0.1" } });
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toBe(
      "AddressReserved: 10.0.0.1 is an address of node n1 and cannot be assigned to a Service. Request a different address. To expose a Service on a node's own address, use type NodePort",
    );
  });

  test("names the node if its address is requested and in no pool", async () => {
    const cluster = new TestCluster();
    cluster.node("n1", "10.0.0.1");
    cluster.pool("first", ["10.0.0.64/29"]);
    cluster.service("web", { loadBalancerIP: "10.0.0.1" });
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toMatch(/^AddressNotInPool: 10.0.0.1 is an address of node n1 .*NodePort$/);
  });

  test("keeps an assigned address that a new Node also has, and reports it on the pool", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.0/29"]);
    cluster.service("web");
    await cluster.settle();
    cluster.node("n9", "10.0.0.0");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.0"]);
    expect(cluster.poolCondition("first")).toMatch(
      /^False ReservedAddressInUse: 10.0.0.0 \(assigned to default\/web\) is an address of node n9/,
    );
    cluster.annotate("web", { "berth.dev/renumber": "1" });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    expect(cluster.poolCondition("first")).toMatch(/^True Valid/);
  });
});

describe("additional node addresses that the Node object does not list", () => {
  test("are skipped in both families, and the pool's status names their node", async () => {
    const cluster = new TestCluster();
    cluster.node("n1", "10.0.0.1");
    cluster.speaker("n1", ["10.0.0.0/24"], "10.0.0.1", ["10.0.0.1", "10.0.0.2", "fd99::1"]);
    cluster.pool("first", ["10.0.0.1-10.0.0.3", "fd99::1-fd99::2"]);
    cluster.service("a", { families: ["IPv4", "IPv6"] });
    cluster.service("b", { annotations: { "berth.dev/ips": "10.0.0.2" } });
    await cluster.settle();
    expect(cluster.addresses("a")).toEqual(["10.0.0.3", "fd99::2"]);
    expect(cluster.serviceCondition("b")).toBe(
      "AddressReserved: 10.0.0.2 is an address of node n1 and cannot be assigned to a Service. Request a different address",
    );
    expect(cluster.poolCondition("first")).toBe(
      "True Valid: Not allocatable: 10.0.0.1 (an address of node n1), 10.0.0.2 (an address of node n1), fd99::1 (an address of node n1)",
    );
  });

  /** Sets up a pool whose only address is on n1 and may move to n2. */
  async function keepalived(): Promise<TestCluster> {
    const cluster = new TestCluster();
    cluster.speaker("n1", ["10.0.0.0/24"], "10.0.0.11", ["10.0.0.11", "10.0.0.1"]);
    cluster.speaker("n2", ["10.0.0.0/24"], "10.0.0.12", ["10.0.0.12"]);
    cluster.pool("first", ["10.0.0.1/32"]);
    cluster.service("web");
    await cluster.settle();
    return cluster;
  }

  test("stay reserved while they move between nodes, as with keepalived, and are allocated once removed", async () => {
    const cluster = await keepalived();
    expect(cluster.addresses("web")).toEqual([]);
    cluster.speaker("n2", ["10.0.0.0/24"], "10.0.0.12", ["10.0.0.12", "10.0.0.1"]);
    cluster.speaker("n1", ["10.0.0.0/24"], "10.0.0.11", ["10.0.0.11"]);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual([]);
    expect(cluster.poolCondition("first")).toBe(
      "False Empty: The pool has no allocatable addresses. Add addresses that no node or router uses; Not allocatable: 10.0.0.1 (an address of node n2)",
    );
    cluster.speaker("n2", ["10.0.0.0/24"], "10.0.0.12", ["10.0.0.12"]);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("stay reserved for ten seconds after removal, since they may be moving to another node", async () => {
    const cluster = await keepalived();
    // n1 has lost the address, and n2 reports it three seconds later.
    cluster.speaker("n1", ["10.0.0.0/24"], "10.0.0.11", ["10.0.0.11"]);
    await cluster.settle(3_000);
    expect(cluster.addresses("web")).toEqual([]);
    cluster.speaker("n2", ["10.0.0.0/24"], "10.0.0.12", ["10.0.0.12", "10.0.0.1"]);
    await cluster.settle(60_000);
    expect(cluster.addresses("web")).toEqual([]);
    expect(cluster.poolCondition("first")).toBe(
      "False Empty: The pool has no allocatable addresses. Add addresses that no node or router uses; Not allocatable: 10.0.0.1 (an address of node n2)",
    );
    // Now the address is removed permanently.
    cluster.speaker("n2", ["10.0.0.0/24"], "10.0.0.12", ["10.0.0.12"]);
    await cluster.settle(9_000);
    expect(cluster.addresses("web")).toEqual([]);
    await cluster.settle(1_000);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("the same delay applies to an address removed from a Node object, but not when the Node is deleted", async () => {
    for (const [left, has] of [
      ["10.0.0.9", []],
      [undefined, ["10.0.0.1"]],
    ] as const) {
      const cluster = new TestCluster();
      cluster.node("n1", "10.0.0.1");
      cluster.speaker("n1", ["10.0.0.0/24"]);
      cluster.pool("first", ["10.0.0.1/32"]);
      cluster.service("web");
      await cluster.settle();
      if (left === undefined) cluster.deleteNode("n1");
      else cluster.node("n1", left);
      await cluster.settle(5_000);
      expect(cluster.addresses("web")).toEqual(has);
    }
  });

  test("stay with a Service that already has them, and the pool reports it", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1/32"]);
    cluster.service("web");
    await cluster.settle();
    cluster.speaker("n1", ["10.0.0.0/24"], "10.0.0.11", ["10.0.0.11", "10.0.0.1"]);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    expect(cluster.poolCondition("first")).toMatch(
      /^False ReservedAddressInUse: 10.0.0.1 \(assigned to default\/web\) is an address of node n1/,
    );
  });
});

describe("a deleted Node", () => {
  test("frees its addresses and subnet ends even though its speaker's Lease remains", async () => {
    const cluster = new TestCluster();
    cluster.speaker("n5", ["10.0.0.0/29"], "10.0.0.5");
    cluster.pool("first", ["10.0.0.0/29"]);
    cluster.service("web", { annotations: { "berth.dev/ips": "10.0.0.5" } });
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toMatch(/^AddressReserved: 10.0.0.5 is an address of node n5/);
    cluster.deleteNode("n5");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.5"]);
    expect(cluster.poolCondition("first")).toBe("True Valid: All addresses in the spec are allocatable");
    expect(cluster.poolStatus("first")).toMatchObject({ totalIPv4: 8 });
    // A node that rejoins under the same name counts again. Addresses assigned in the meantime are kept.
    cluster.node("n5");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.5"]);
    expect(cluster.poolCondition("first")).toMatch(
      /^False ReservedAddressInUse: 10.0.0.5 \(assigned to default\/web\) is an address of node n5/,
    );
  });

  test("has its Lease ignored by a controller that starts later", async () => {
    const cluster = new TestCluster();
    cluster.speaker("n5", ["10.0.0.0/29"], "10.0.0.5");
    cluster.deleteNode("n5");
    cluster.pool("first", ["10.0.0.0/29"]);
    cluster.service("web");
    await cluster.settle();
    cluster.restart();
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.0"]);
  });

  test("makes likely subnet ends reserved again if it was the last to report subnets", async () => {
    const cluster = new TestCluster({ withoutSpeaker: true });
    cluster.speaker("n5", ["172.16.0.0/16"]);
    cluster.pool("first", ["10.0.0.0/29"]);
    await cluster.settle();
    expect(cluster.poolCondition("first")).toBe("True Valid: All addresses in the spec are allocatable");
    cluster.deleteNode("n5");
    cluster.service("web");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
  });
});

describe("before any speaker has reported its subnets", () => {
  test("withholds likely network and broadcast addresses until the subnets are known", async () => {
    const cluster = new TestCluster({ withoutSpeaker: true });
    cluster.pool("first", ["10.0.0.252/30", "10.0.0.9-10.0.0.9"]);
    for (const name of ["a", "b", "c", "d"]) cluster.service(name);
    await cluster.settle();
    expect(cluster.vipTable().map((line) => line.split(" ")[0])).toEqual(["10.0.0.253", "10.0.0.254", "10.0.0.9"]);
    expect(cluster.poolCondition("first")).toBe(
      "True Valid: Not allocatable: 10.0.0.252 (possibly the network address of a subnet (no speaker has reported its subnets yet)), 10.0.0.255 (possibly the broadcast address of a subnet (no speaker has reported its subnets yet))",
    );
    expect(cluster.addresses("d")).toEqual([]);
    cluster.restart();
    cluster.speaker("n1", ["10.0.0.0/24"]);
    await cluster.settle();
    expect(cluster.addresses("d")).toEqual(["10.0.0.252"]);
    expect(cluster.poolCondition("first")).toBe(
      "True Valid: Not allocatable: 10.0.0.255 (the broadcast address of subnet 10.0.0.0/24)",
    );
  });

  test("allocates all of a range that contains no likely subnet end", async () => {
    const cluster = new TestCluster({ withoutSpeaker: true });
    cluster.pool("first", ["10.0.0.1-10.0.0.4", "10.0.1.0/31", "10.0.1.4-10.0.1.6"], { excluded: ["10.0.1.4/32"] });
    await cluster.settle();
    expect(cluster.poolCondition("first")).toBe("True Valid: All addresses in the spec are allocatable");
    expect(cluster.poolStatus("first")).toMatchObject({ availableIPv4: 8 });
  });

  test("assigns a likely subnet end that is requested or was already held, and warns only once it is confirmed", async () => {
    const cluster = new TestCluster({ withoutSpeaker: true });
    cluster.pool("first", ["10.0.0.240/28"]);
    cluster.service("last", { annotations: { "berth.dev/ips": "10.0.0.255" } });
    cluster.service("first", { annotations: { "berth.dev/ips": "10.0.0.240" } });
    await cluster.settle();
    expect([cluster.addresses("first"), cluster.addresses("last")]).toEqual([["10.0.0.240"], ["10.0.0.255"]]);
    expect(cluster.poolCondition("first")).toMatch(/^True Valid: /);
    cluster.speaker("n1", ["10.0.0.0/24"]);
    await cluster.settle();
    expect([cluster.addresses("first"), cluster.addresses("last")]).toEqual([["10.0.0.240"], ["10.0.0.255"]]);
    expect(cluster.poolCondition("first")).toMatch(
      /^False ReservedAddressInUse: 10.0.0.255 \(assigned to default\/last\) is the broadcast address of subnet 10.0.0.0\/24\. /,
    );
  });

  test("allocates a likely subnet end outside all subnets once every speaker has reported", async () => {
    const cluster = new TestCluster({ withoutSpeaker: true });
    cluster.pool("first", ["10.0.0.0/28"]);
    cluster.speaker("n1", ["172.16.0.0/16"]);
    cluster.service("web");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.0"]);
  });
});

describe("while one Node's speaker has not reported its subnets", () => {
  test("withholds likely ends of that Node's subnet and uses what other speakers reported", async () => {
    const cluster = new TestCluster({ withoutSpeaker: true });
    cluster.speaker("n1", ["172.16.0.0/16"]);
    cluster.node("n2", "10.0.0.3");
    cluster.pool("first", ["10.0.0.0/29", "172.16.0.8/30"]);
    cluster.service("web");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    const why = "of a subnet (the speaker on node n2 has not reported its subnets yet)";
    expect(cluster.poolCondition("first")).toBe(
      `True Valid: Not allocatable: 10.0.0.3 (an address of node n2), 10.0.0.0 (possibly the network address ${why}), 10.0.0.7 (possibly the broadcast address ${why})`,
    );
    cluster.node("n3");
    await cluster.settle();
    expect(cluster.poolCondition("first")).toContain("(the speakers on 2 nodes, including n2, have not reported");
    cluster.speaker("n2", ["10.0.0.0/24"], "10.0.0.3");
    cluster.speaker("n3", ["10.0.0.0/24"]);
    await cluster.settle();
    expect(cluster.poolCondition("first")).toBe(
      "True Valid: Not allocatable: 10.0.0.0 (the network address of subnet 10.0.0.0/24), 10.0.0.3 (an address of node n2)",
    );
  });

  test("stops withholding addresses after ten minutes, and a new leader does not start again", async () => {
    const cluster = new TestCluster();
    cluster.node("no-speaker");
    cluster.pool("first", ["10.0.0.0/30"]);
    await cluster.settle(590_000);
    expect(cluster.poolStatus("first")).toMatchObject({ availableIPv4: 2 });
    await cluster.settle();
    expect(cluster.poolStatus("first")).toMatchObject({ availableIPv4: 4 });
    cluster.restart();
    await cluster.settle();
    expect(cluster.poolStatus("first")).toMatchObject({ availableIPv4: 4 });
  });

  test("counts those minutes from the first speaker's start if the Node is older", () => {
    const nodes = [{ name: "old", creationTimestamp: "2020-01-01T00:00:00Z" }];
    const leases = ["2026-01-01T00:05:00Z", "2026-01-01T00:00:00Z"].map((creationTimestamp) => ({ creationTimestamp }));
    const awaitedAt = (time: string) => awaitedNodes(nodes, leases, Date.parse(`2026-01-01T${time}Z`)).length;
    expect([awaitedAt("00:09:59"), awaitedAt("00:10:00")]).toEqual([1, 0]);
  });

  test("stops withholding addresses when that Node is deleted", async () => {
    const cluster = new TestCluster();
    cluster.node("other-system");
    cluster.pool("first", ["10.0.0.0/30"]);
    await cluster.settle();
    expect(cluster.poolStatus("first")).toMatchObject({ availableIPv4: 2 });
    cluster.deleteNode("other-system");
    await cluster.settle();
    expect(cluster.poolStatus("first")).toMatchObject({ availableIPv4: 4 });
    expect(cluster.poolCondition("first")).toBe("True Valid: All addresses in the spec are allocatable");
  });
});
