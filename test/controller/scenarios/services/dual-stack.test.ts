/** Tests dual-stack Services. */
import { describe, expect, test } from "@jest/globals";
import { reportForeignHost } from "../foreign-host.ts";
import { TestCluster } from "../test-cluster.ts";

const BOTH = ["IPv4", "IPv6"] as const;
const SIX_FIRST = ["IPv6", "IPv4"] as const;

describe("PreferDualStack", () => {
  test("prefers a dual-stack pool to single-family pools", async () => {
    const createCluster = new TestCluster();
    createCluster.pool("a-four", ["10.0.0.1/32"]);
    createCluster.pool("b-six", ["fd99::1/128"]);
    createCluster.pool("c-both", ["10.0.1.1/32", "fd99::1:1/128"]);
    createCluster.service("web", { families: BOTH });
    await createCluster.settle();
    expect(createCluster.addresses("web")).toEqual(["10.0.1.1", "fd99::1:1"]);
  });

  test("assigns IPv4 from an IPv4-only pool and explains the missing family", async () => {
    const createCluster = new TestCluster();
    createCluster.pool("four", ["10.0.0.1/32"]);
    createCluster.service("web", { families: BOTH });
    await createCluster.settle();
    expect(createCluster.addresses("web")).toEqual(["10.0.0.1"]);
    expect(createCluster.serviceCondition("web")).toMatch(
      /^PartlyAssigned: 10.0.0.1 from IPPool four; No IPPool .* has IPv6 addresses/,
    );
  });

  test("assigns one address from each of two single-family pools, in the order of ipFamilies", async () => {
    const createCluster = new TestCluster();
    createCluster.pool("four", ["10.0.0.1-10.0.0.9"]);
    createCluster.pool("six", ["fd99::1-fd99::9"]);
    createCluster.service("four-first", { families: BOTH });
    createCluster.service("six-first", { families: SIX_FIRST });
    await createCluster.settle();
    expect(createCluster.addresses("four-first")).toEqual(["10.0.0.1", "fd99::1"]);
    expect(createCluster.addresses("six-first")).toEqual(["fd99::2", "10.0.0.2"]);
  });

  test("prefers the Service's first family when it can have only one address", async () => {
    const createCluster = new TestCluster();
    createCluster.pool("first", ["10.0.0.1-10.0.0.9", "fd99::1-fd99::9"], { quota: 1 });
    createCluster.service("web", { namespace: "six", families: SIX_FIRST });
    createCluster.service("web", { namespace: "four", families: BOTH });
    await createCluster.settle();
    expect([createCluster.addresses("web", "six"), createCluster.addresses("web", "four")]).toEqual([
      ["fd99::1"],
      ["10.0.0.1"],
    ]);
    for (const namespace of ["six", "four"])
      expect(createCluster.serviceCondition("web", namespace)).toMatch(/^PartlyAssigned: .* quota/);
    createCluster.restart();
    createCluster.editPool("first", { quota: 2 });
    await createCluster.settle();
    expect([createCluster.addresses("web", "six"), createCluster.addresses("web", "four")]).toEqual([
      ["fd99::1", "10.0.0.2"],
      ["10.0.0.1", "fd99::2"],
    ]);
  });

  test("adds the second address and keeps the first when the pool gains a family", async () => {
    const createCluster = new TestCluster();
    createCluster.pool("first", ["10.0.0.5-10.0.0.9"]);
    createCluster.service("web", { families: BOTH });
    await createCluster.settle();
    createCluster.editPool("first", { addresses: ["10.0.0.1-10.0.0.9", "fd99::1-fd99::9"] });
    await createCluster.settle();
    expect(createCluster.addresses("web")).toEqual(["10.0.0.5", "fd99::1"]);
    expect(createCluster.serviceCondition("web")).toBe(
      "Assigned: 10.0.0.5 from IPPool first, fd99::1 from IPPool first",
    );
  });

  test("takes only the missing family from a new dual-stack pool", async () => {
    const createCluster = new TestCluster();
    createCluster.pool("first", ["10.0.0.5-10.0.0.9"]);
    createCluster.service("web", { families: BOTH });
    await createCluster.settle();
    createCluster.pool("both", ["10.0.1.1/32", "fd99::1/128"], { priority: 1 });
    await createCluster.settle();
    expect(createCluster.addresses("web")).toEqual(["10.0.0.5", "fd99::1"]);
  });

  test("keeps and reports an address when its pool loses that family, even if another pool has both", async () => {
    const createCluster = new TestCluster();
    createCluster.pool("a", ["10.0.0.1/32", "fd99::1/128"]);
    createCluster.pool("b", ["10.0.1.1/32", "fd99::1:1/128"]);
    createCluster.service("web", { families: BOTH });
    await createCluster.settle();
    createCluster.editPool("a", { addresses: ["10.0.0.1/32"] });
    await createCluster.settle();
    expect(createCluster.addresses("web")).toEqual(["10.0.0.1", "fd99::1"]);
    expect(createCluster.poolCondition("a", "Retained")).toMatch(/^True OutsideSpec: fd99::1 \(default\/web\)/);
  });
});

describe("a list of pools in the annotation", () => {
  function createCluster(): TestCluster {
    const made = new TestCluster();
    made.pool("both", ["10.0.2.1/32", "fd99::2:1/128"], { priority: 1 });
    made.pool("v4", ["10.0.0.1/32"]);
    made.pool("v6", ["fd99::1-fd99::2"]);
    return made;
  }

  test.each([
    { list: "v4,v6,both", gets: ["10.0.0.1", "fd99::1"] },
    { list: "v6, v4, both", gets: ["10.0.0.1", "fd99::1"] },
    { list: "v4,both,v6", gets: ["10.0.0.1", "fd99::2:1"] },
    { list: "both,v4,v6", gets: ["10.0.2.1", "fd99::2:1"] },
  ])("$list: allocates each family from the first listed pool that has it", async ({ list, gets }) => {
    for (const policy of ["PreferDualStack", "RequireDualStack"] as const) {
      const cluster = createCluster();
      cluster.service("web", { families: BOTH, policy, annotations: { "berth.dev/pool": list } });
      await cluster.settle();
      expect(cluster.addresses("web")).toEqual(gets);
    }
  });

  test("falls back to the last pool for a family that the others have run out of", async () => {
    const cluster = createCluster();
    for (const name of ["a", "b"]) {
      cluster.service(name, { families: BOTH, annotations: { "berth.dev/pool": "v4,v6,both" } });
      await cluster.settle();
    }
    expect(cluster.addresses("b")).toEqual(["10.0.2.1", "fd99::2"]);
  });
});

describe("RequireDualStack", () => {
  test("allocates both families from one pool or from two", async () => {
    const createCluster = new TestCluster();
    createCluster.pool("both", ["10.0.0.1/32", "fd99::1/128"]);
    createCluster.pool("four", ["10.0.1.1/32"]);
    createCluster.pool("six", ["fd99::1:1/128"]);
    createCluster.service("a", { families: BOTH, policy: "RequireDualStack" });
    await createCluster.settle();
    createCluster.service("b", { families: SIX_FIRST, policy: "RequireDualStack" });
    await createCluster.settle();
    expect(createCluster.addresses("a")).toEqual(["10.0.0.1", "fd99::1"]);
    expect(createCluster.addresses("b")).toEqual(["fd99::1:1", "10.0.1.1"]);
  });

  test("assigns nothing until both families are available", async () => {
    const createCluster = new TestCluster();
    createCluster.pool("first", ["10.0.0.1/32"]);
    createCluster.service("web", { families: BOTH, policy: "RequireDualStack" });
    await createCluster.settle();
    expect(createCluster.addresses("web")).toEqual([]);
    expect(createCluster.serviceCondition("web")).toMatch(
      /^NoPool: IPv4 address not assigned until the other IP family has one too/,
    );
    expect(createCluster.vipTable()).toEqual([]);
    createCluster.pool("six", ["fd99::1/128"]);
    await createCluster.settle();
    expect(createCluster.addresses("web")).toEqual(["10.0.0.1", "fd99::1"]);
  });

  test("has 1, 0 and 1 addresses as the policy goes Prefer, Require, Prefer on a single-family pool", async () => {
    const createCluster = new TestCluster();
    createCluster.pool("first", ["10.0.0.1/32"]);
    createCluster.service("web", { families: BOTH });
    await createCluster.settle();
    const seen = [createCluster.addresses("web").length];
    for (const ipFamilyPolicy of ["RequireDualStack", "PreferDualStack"]) {
      createCluster.edit("web", { spec: { ipFamilyPolicy } });
      await createCluster.settle();
      seen.push(createCluster.addresses("web").length);
    }
    expect(seen).toEqual([1, 0, 1]);
  });

  test("keeps both addresses when the policy changes or the pool loses a family", async () => {
    const createCluster = new TestCluster();
    createCluster.pool("first", ["10.0.0.1/32", "fd99::1/128"]);
    createCluster.service("web", { families: BOTH });
    await createCluster.settle();
    createCluster.editPool("first", { addresses: ["10.0.0.1/32"] });
    createCluster.edit("web", { spec: { ipFamilyPolicy: "RequireDualStack" } });
    await createCluster.settle();
    expect(createCluster.addresses("web")).toEqual(["10.0.0.1", "fd99::1"]);
  });
});

describe("adding and removing families", () => {
  test("adds and releases a second family without changing the first", async () => {
    const createCluster = new TestCluster();
    createCluster.pool("first", ["10.0.0.4-10.0.0.9", "fd99::4-fd99::9"]);
    createCluster.service("web");
    await createCluster.settle();
    createCluster.edit("web", { spec: { ipFamilies: ["IPv4", "IPv6"], ipFamilyPolicy: "PreferDualStack" } });
    await createCluster.settle();
    expect(createCluster.addresses("web")).toEqual(["10.0.0.4", "fd99::4"]);
    createCluster.edit("web", { spec: { ipFamilies: ["IPv4"], ipFamilyPolicy: "SingleStack" } });
    await createCluster.settle();
    expect(createCluster.addresses("web")).toEqual(["10.0.0.4"]);
    expect(createCluster.vipTable()).toEqual(["10.0.0.4 of first: default/web"]);
  });
});

describe("a request for two addresses", () => {
  const ASKED = { "berth.dev/ips": "10.0.1.3,fd99::1:3" };
  /**
   * Gives `web` an address of each family from the first pool, and `other` one of the addresses that `web` will
   * request.
   */
  async function served(taken: string): Promise<TestCluster> {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.3", "fd99::1-fd99::3"]);
    cluster.pool("second", ["10.0.1.1-10.0.1.3", "fd99::1:1-fd99::1:3"], { autoAssign: false });
    cluster.service("web", { families: BOTH });
    await cluster.settle();
    cluster.service("other", {
      families: [taken.includes(":") ? "IPv6" : "IPv4"],
      annotations: { "berth.dev/ips": taken },
    });
    await cluster.settle();
    return cluster;
  }

  test.each([
    {
      taken: "10.0.1.3",
      expected: /10.0.1.3 is in use by default\/other; .*; fd99::1 is kept until 10.0.1.3 is also available$/,
    },
    {
      taken: "fd99::1:3",
      expected: /; 10.0.0.1 is kept until fd99::1:3 is also available; fd99::1:3 is in use by default\/other/,
    },
  ])("changes neither address while $taken is in use, and both once it is free", async ({ taken, expected }) => {
    const cluster = await served(taken);
    const from = cluster.api.events.length;
    cluster.annotate("web", ASKED);
    await cluster.settle();
    cluster.restart();
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", "fd99::1"]);
    expect(cluster.serviceCondition("web")).toMatch(
      /^RequestNotMet: 10.0.0.1 from IPPool first, fd99::1 from IPPool first; /,
    );
    expect(cluster.serviceCondition("web")).toMatch(expected);
    expect(cluster.vipTable()).toHaveLength(3);
    cluster.delete("other");
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toBe("Assigned: 10.0.1.3 from IPPool second, fd99::1:3 from IPPool second");
    expect(cluster.vipTable()).toHaveLength(2);
    // The status never mixed a new address with an old one.
    const seen = cluster.api.events.slice(from).flatMap(({ key, object }) => {
      const { status } = JSON.parse(JSON.stringify(object ?? {}));
      const ips = (status?.loadBalancer?.ingress ?? []).map((entry: { ip: string }) => entry.ip);
      return key === "default/web" ? [ips.join()] : [];
    });
    expect([...new Set(seen)]).toEqual(["10.0.0.1,fd99::1", "10.0.1.3,fd99::1:3"]);
  });

  test("keeps the published addresses if the change was interrupted and the other address is now in use", async () => {
    const cluster = await served("fd99::1:3");
    const { namespace, name, uid } = cluster.found("web").meta;
    const ports = [{ name: "p80-tcp", protocol: "TCP", port: 80 }];
    const entry = { namespace, name, uid, externalTrafficPolicy: "Cluster", ports };
    cluster.createVip("10.0.1.3", { address: "10.0.1.3", pool: "second", services: [entry] });
    cluster.annotate("web", ASKED);
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", "fd99::1"]);
    expect(cluster.vipTable().filter((line) => line.startsWith("10."))).toEqual(["10.0.0.1 of first: default/web"]);
    cluster.delete("other");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.1.3", "fd99::1:3"]);
  });

  test("does not keep a Service on an address that a foreign host uses", async () => {
    const cluster = await served("10.0.1.3");
    cluster.annotate("web", { "berth.dev/ips": "10.0.1.3" });
    reportForeignHost(cluster, "fd99::1");
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", "fd99::2"]);
  });

  test("gives a new Service the available address meanwhile, and applies a pool list to each family separately", async () => {
    const cluster = await served("10.0.1.3");
    cluster.service("new", { families: BOTH, annotations: ASKED });
    cluster.editPool("second", { addresses: ["10.0.1.3/32", "fd99::1:1-fd99::1:3"] });
    cluster.annotate("web", { "berth.dev/pool": "second" });
    await cluster.settle();
    expect(cluster.addresses("new")).toEqual(["fd99::1:3"]);
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", "fd99::1:1"]);
  });
});
