/** Tests addresses that are in a pool but are reserved, permanently or for a time. */
import { describe, expect, test } from "@jest/globals";
import { awaitedNodes } from "../../../../controller/ipam/pools/reserved-addresses.ts";
import { TestCluster } from "../test-cluster.ts";

describe("reserved addresses", () => {
  test("skips Node addresses and the ends of the speakers' subnets, and lists them in the pool's status", async () => {
    const scene = new TestCluster();
    scene.node("n1", "10.0.0.1", "fd99::11", "n1.example");
    scene.speaker("n2", ["10.0.0.0/29", "fd99::/64"], "10.0.0.2");
    scene.pool("first", ["10.0.0.0/29", "fd99::-fd99::11"]);
    for (const name of ["a", "b", "c", "d", "e"]) scene.service(name);
    await scene.settle();
    expect(scene.vipTable().map((line) => line.split(" ")[0])).toEqual([
      "10.0.0.3",
      "10.0.0.4",
      "10.0.0.5",
      "10.0.0.6",
    ]);
    const says = scene.poolCondition("first");
    expect(says).toMatch(/^True Valid: Not allocatable: /);
    for (const text of [
      "10.0.0.0 (the network address of subnet 10.0.0.0/29)",
      "10.0.0.1 (an address of node n1)",
      "10.0.0.2 (an address of node n2)",
      "10.0.0.7 (the broadcast address of subnet 10.0.0.0/29)",
      "fd99::11 (an address of node n1)",
    ])
      expect(says).toContain(text);
    expect(scene.poolStatus("first")).toMatchObject({ totalIPv4: 4, assignedIPv4: 4, availableIPv4: 0 });
  });

  test("skips the first address of each IPv6 /64, listing a few and counting many", async () => {
    const scene = new TestCluster();
    scene.speaker("n1", ["fd98:0:0:1::/64"]);
    scene.pool("one", ["fd99::/64"]);
    scene.pool("two", ["fd98::/63"]);
    scene.pool("many", ["fd97::/56", "fd96::/64"]);
    scene.pool("none", ["fd95::1-fd95::ffff"]);
    scene.pool("excluded", ["fd94::/64"], { excluded: ["fd94::/128"] });
    await scene.settle();
    const said = ["one", "two", "many", "none", "excluded"].map((name) => scene.poolCondition(name));
    expect(said).toEqual([
      "True Valid: Not allocatable: fd99:: (the subnet-router anycast address of fd99::/64)",
      "True Valid: Not allocatable: fd98:: (the subnet-router anycast address of fd98::/64), fd98:0:0:1:: (the subnet-router anycast address of fd98:0:0:1::/64)",
      "True Valid: Not allocatable: the first address of each of 257 IPv6 subnets (the subnet-router anycast address of a /64)",
      "True Valid: All addresses in the spec are allocatable",
      "True Valid: All addresses in the spec are allocatable",
    ]);
  });

  test("lists the first 16 reserved addresses and counts the rest", async () => {
    const scene = new TestCluster();
    for (let at = 1; at <= 20; at++) scene.node(`n${at}`, `10.0.0.${at}`);
    scene.pool("first", ["10.0.0.1-10.0.0.50"]);
    await scene.settle();
    expect(scene.poolCondition("first")).toMatch(/, 10.0.0.16 \(an address of node n16\) and 4 more$/);
  });

  test("refuses an explicit request for a reserved address", async () => {
    const scene = new TestCluster();
    scene.node("n1", "10.0.0.1");
    scene.pool("first", ["10.0.0.0/29"]);
    scene.service("web", { annotations: { "berth.dev/ips": "10.0.0.1" } });
    await scene.settle();
    expect(scene.serviceCondition("web")).toBe(
      "AddressReserved: 10.0.0.1 is an address of node n1 and cannot be assigned to a Service. Request a different address. To expose a Service on a node's own address, use type NodePort",
    );
  });

  test("keeps an assigned address that a new Node also has, and reports it on the pool", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.0/29"]);
    scene.service("web");
    await scene.settle();
    scene.node("n9", "10.0.0.0");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.0"]);
    expect(scene.poolCondition("first")).toMatch(
      /^False ReservedAddressInUse: 10.0.0.0 \(assigned to default\/web\) is an address of node n9/,
    );
    scene.annotate("web", { "berth.dev/renumber": "1" });
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
    expect(scene.poolCondition("first")).toMatch(/^True Valid/);
  });
});

describe("additional node addresses that the Node object does not list", () => {
  test("are skipped in both families, and the pool's status names their node", async () => {
    const scene = new TestCluster();
    scene.node("n1", "10.0.0.1");
    scene.speaker("n1", ["10.0.0.0/24"], "10.0.0.1", ["10.0.0.1", "10.0.0.2", "fd99::1"]);
    scene.pool("first", ["10.0.0.1-10.0.0.3", "fd99::1-fd99::2"]);
    scene.service("a", { families: ["IPv4", "IPv6"] });
    scene.service("b", { annotations: { "berth.dev/ips": "10.0.0.2" } });
    await scene.settle();
    expect(scene.addresses("a")).toEqual(["10.0.0.3", "fd99::2"]);
    expect(scene.serviceCondition("b")).toBe(
      "AddressReserved: 10.0.0.2 is an address of node n1 and cannot be assigned to a Service. Request a different address",
    );
    expect(scene.poolCondition("first")).toBe(
      "True Valid: Not allocatable: 10.0.0.1 (an address of node n1), 10.0.0.2 (an address of node n1), fd99::1 (an address of node n1)",
    );
  });

  /** Sets up a pool whose only address is on n1 and may move to n2. */
  async function keepalived(): Promise<TestCluster> {
    const scene = new TestCluster();
    scene.speaker("n1", ["10.0.0.0/24"], "10.0.0.11", ["10.0.0.11", "10.0.0.1"]);
    scene.speaker("n2", ["10.0.0.0/24"], "10.0.0.12", ["10.0.0.12"]);
    scene.pool("first", ["10.0.0.1/32"]);
    scene.service("web");
    await scene.settle();
    return scene;
  }

  test("stay reserved while they move between nodes, as with keepalived, and are allocated once removed", async () => {
    const scene = await keepalived();
    expect(scene.addresses("web")).toEqual([]);
    scene.speaker("n2", ["10.0.0.0/24"], "10.0.0.12", ["10.0.0.12", "10.0.0.1"]);
    scene.speaker("n1", ["10.0.0.0/24"], "10.0.0.11", ["10.0.0.11"]);
    await scene.settle();
    expect(scene.addresses("web")).toEqual([]);
    expect(scene.poolCondition("first")).toBe(
      "False Empty: The pool has no allocatable addresses. Add addresses that no node or router uses; Not allocatable: 10.0.0.1 (an address of node n2)",
    );
    scene.speaker("n2", ["10.0.0.0/24"], "10.0.0.12", ["10.0.0.12"]);
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("stay reserved for ten seconds after removal, since they may be moving to another node", async () => {
    const scene = await keepalived();
    // n1 has lost the address, and n2 reports it three seconds later.
    scene.speaker("n1", ["10.0.0.0/24"], "10.0.0.11", ["10.0.0.11"]);
    await scene.settle(3_000);
    expect(scene.addresses("web")).toEqual([]);
    scene.speaker("n2", ["10.0.0.0/24"], "10.0.0.12", ["10.0.0.12", "10.0.0.1"]);
    await scene.settle(60_000);
    expect(scene.addresses("web")).toEqual([]);
    expect(scene.poolCondition("first")).toBe(
      "False Empty: The pool has no allocatable addresses. Add addresses that no node or router uses; Not allocatable: 10.0.0.1 (an address of node n2)",
    );
    // Now the address is removed permanently.
    scene.speaker("n2", ["10.0.0.0/24"], "10.0.0.12", ["10.0.0.12"]);
    await scene.settle(9_000);
    expect(scene.addresses("web")).toEqual([]);
    await scene.settle(1_000);
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
  });

  test("the same delay applies to an address removed from a Node object, but not when the Node is deleted", async () => {
    for (const [left, has] of [
      ["10.0.0.9", []],
      [undefined, ["10.0.0.1"]],
    ] as const) {
      const scene = new TestCluster();
      scene.node("n1", "10.0.0.1");
      scene.speaker("n1", ["10.0.0.0/24"]);
      scene.pool("first", ["10.0.0.1/32"]);
      scene.service("web");
      await scene.settle();
      if (left === undefined) scene.deleteNode("n1");
      else scene.node("n1", left);
      await scene.settle(5_000);
      expect(scene.addresses("web")).toEqual(has);
    }
  });

  test("stay with a Service that already has them, and the pool reports it", async () => {
    const scene = new TestCluster();
    scene.pool("first", ["10.0.0.1/32"]);
    scene.service("web");
    await scene.settle();
    scene.speaker("n1", ["10.0.0.0/24"], "10.0.0.11", ["10.0.0.11", "10.0.0.1"]);
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
    expect(scene.poolCondition("first")).toMatch(
      /^False ReservedAddressInUse: 10.0.0.1 \(assigned to default\/web\) is an address of node n1/,
    );
  });
});

describe("a deleted Node", () => {
  test("frees its addresses and subnet ends even though its speaker's Lease remains", async () => {
    const scene = new TestCluster();
    scene.speaker("n5", ["10.0.0.0/29"], "10.0.0.5");
    scene.pool("first", ["10.0.0.0/29"]);
    scene.service("web", { annotations: { "berth.dev/ips": "10.0.0.5" } });
    await scene.settle();
    expect(scene.serviceCondition("web")).toMatch(/^AddressReserved: 10.0.0.5 is an address of node n5/);
    scene.deleteNode("n5");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.5"]);
    expect(scene.poolCondition("first")).toBe("True Valid: All addresses in the spec are allocatable");
    expect(scene.poolStatus("first")).toMatchObject({ totalIPv4: 8 });
    // A node that rejoins under the same name counts again. Addresses assigned in the meantime are kept.
    scene.node("n5");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.5"]);
    expect(scene.poolCondition("first")).toMatch(
      /^False ReservedAddressInUse: 10.0.0.5 \(assigned to default\/web\) is an address of node n5/,
    );
  });

  test("has its Lease ignored by a controller that starts later", async () => {
    const scene = new TestCluster();
    scene.speaker("n5", ["10.0.0.0/29"], "10.0.0.5");
    scene.deleteNode("n5");
    scene.pool("first", ["10.0.0.0/29"]);
    scene.service("web");
    await scene.settle();
    scene.restart();
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.0"]);
  });

  test("makes likely subnet ends reserved again if it was the last to report subnets", async () => {
    const scene = new TestCluster({ isBlind: true });
    scene.speaker("n5", ["172.16.0.0/16"]);
    scene.pool("first", ["10.0.0.0/29"]);
    await scene.settle();
    expect(scene.poolCondition("first")).toBe("True Valid: All addresses in the spec are allocatable");
    scene.deleteNode("n5");
    scene.service("web");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
  });
});

describe("before any speaker has reported its subnets", () => {
  test("withholds likely network and broadcast addresses until the subnets are known", async () => {
    const scene = new TestCluster({ isBlind: true });
    scene.pool("first", ["10.0.0.252/30", "10.0.0.9-10.0.0.9"]);
    for (const name of ["a", "b", "c", "d"]) scene.service(name);
    await scene.settle();
    expect(scene.vipTable().map((line) => line.split(" ")[0])).toEqual(["10.0.0.253", "10.0.0.254", "10.0.0.9"]);
    expect(scene.poolCondition("first")).toBe(
      "True Valid: Not allocatable: 10.0.0.252 (possibly the network address of a subnet (no speaker has reported its subnets yet)), 10.0.0.255 (possibly the broadcast address of a subnet (no speaker has reported its subnets yet))",
    );
    expect(scene.addresses("d")).toEqual([]);
    scene.restart();
    scene.speaker("n1", ["10.0.0.0/24"]);
    await scene.settle();
    expect(scene.addresses("d")).toEqual(["10.0.0.252"]);
    expect(scene.poolCondition("first")).toBe(
      "True Valid: Not allocatable: 10.0.0.255 (the broadcast address of subnet 10.0.0.0/24)",
    );
  });

  test("allocates all of a range that contains no likely subnet end", async () => {
    const scene = new TestCluster({ isBlind: true });
    scene.pool("first", ["10.0.0.1-10.0.0.4", "10.0.1.0/31", "10.0.1.4-10.0.1.6"], { excluded: ["10.0.1.4/32"] });
    await scene.settle();
    expect(scene.poolCondition("first")).toBe("True Valid: All addresses in the spec are allocatable");
    expect(scene.poolStatus("first")).toMatchObject({ availableIPv4: 8 });
  });

  test("assigns a likely subnet end that is requested or was already held, and warns only once it is confirmed", async () => {
    const scene = new TestCluster({ isBlind: true });
    scene.pool("first", ["10.0.0.240/28"]);
    scene.service("last", { annotations: { "berth.dev/ips": "10.0.0.255" } });
    scene.service("first", { annotations: { "berth.dev/ips": "10.0.0.240" } });
    await scene.settle();
    expect([scene.addresses("first"), scene.addresses("last")]).toEqual([["10.0.0.240"], ["10.0.0.255"]]);
    expect(scene.poolCondition("first")).toMatch(/^True Valid: /);
    scene.speaker("n1", ["10.0.0.0/24"]);
    await scene.settle();
    expect([scene.addresses("first"), scene.addresses("last")]).toEqual([["10.0.0.240"], ["10.0.0.255"]]);
    expect(scene.poolCondition("first")).toMatch(
      /^False ReservedAddressInUse: 10.0.0.255 \(assigned to default\/last\) is the broadcast address of subnet 10.0.0.0\/24\. /,
    );
  });

  test("allocates a likely subnet end outside all subnets once every speaker has reported", async () => {
    const scene = new TestCluster({ isBlind: true });
    scene.pool("first", ["10.0.0.0/28"]);
    scene.speaker("n1", ["172.16.0.0/16"]);
    scene.service("web");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.0"]);
  });
});

describe("while one Node's speaker has not reported its subnets", () => {
  test("withholds likely ends of that Node's subnet and uses what other speakers reported", async () => {
    const scene = new TestCluster({ isBlind: true });
    scene.speaker("n1", ["172.16.0.0/16"]);
    scene.node("n2", "10.0.0.3");
    scene.pool("first", ["10.0.0.0/29", "172.16.0.8/30"]);
    scene.service("web");
    await scene.settle();
    expect(scene.addresses("web")).toEqual(["10.0.0.1"]);
    const why = "of a subnet (the speaker on node n2 has not reported its subnets yet)";
    expect(scene.poolCondition("first")).toBe(
      `True Valid: Not allocatable: 10.0.0.3 (an address of node n2), 10.0.0.0 (possibly the network address ${why}), 10.0.0.7 (possibly the broadcast address ${why})`,
    );
    scene.node("n3");
    await scene.settle();
    expect(scene.poolCondition("first")).toContain("(the speakers on 2 nodes, including n2, have not reported");
    scene.speaker("n2", ["10.0.0.0/24"], "10.0.0.3");
    scene.speaker("n3", ["10.0.0.0/24"]);
    await scene.settle();
    expect(scene.poolCondition("first")).toBe(
      "True Valid: Not allocatable: 10.0.0.0 (the network address of subnet 10.0.0.0/24), 10.0.0.3 (an address of node n2)",
    );
  });

  test("stops withholding addresses after ten minutes, and a new leader does not start again", async () => {
    const scene = new TestCluster();
    scene.node("no-speaker");
    scene.pool("first", ["10.0.0.0/30"]);
    await scene.settle(590_000);
    expect(scene.poolStatus("first")).toMatchObject({ availableIPv4: 2 });
    await scene.settle();
    expect(scene.poolStatus("first")).toMatchObject({ availableIPv4: 4 });
    scene.restart();
    await scene.settle();
    expect(scene.poolStatus("first")).toMatchObject({ availableIPv4: 4 });
  });

  test("counts those minutes from the first speaker's start if the Node is older", () => {
    const nodes = [{ name: "old", creationTimestamp: "2020-01-01T00:00:00Z" }];
    const leases = ["2026-01-01T00:05:00Z", "2026-01-01T00:00:00Z"].map((creationTimestamp) => ({ creationTimestamp }));
    const awaitedAt = (time: string) => awaitedNodes(nodes, leases, Date.parse(`2026-01-01T${time}Z`)).length;
    expect([awaitedAt("00:09:59"), awaitedAt("00:10:00")]).toEqual([1, 0]);
  });

  test("stops withholding addresses when that Node is deleted", async () => {
    const scene = new TestCluster();
    scene.node("other-system");
    scene.pool("first", ["10.0.0.0/30"]);
    await scene.settle();
    expect(scene.poolStatus("first")).toMatchObject({ availableIPv4: 2 });
    scene.deleteNode("other-system");
    await scene.settle();
    expect(scene.poolStatus("first")).toMatchObject({ availableIPv4: 4 });
    expect(scene.poolCondition("first")).toBe("True Valid: All addresses in the spec are allocatable");
  });
});
