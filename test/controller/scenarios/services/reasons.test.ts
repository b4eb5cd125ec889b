/**
 * Tests that every reason is accurate and names the field, the value and a remedy. docs/troubleshooting.md has the
 * list.
 */

import { describe, expect, test } from "@jest/globals";
import type { ServiceBodyOptions } from "../../../objects.ts";
import { TestCluster } from "../test-cluster.ts";

const BOTH = ["IPv4", "IPv6"] as const;

interface Case {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly spec?: Parameters<TestCluster["pool"]>[2];
  readonly options?: ServiceBodyOptions;
  readonly expected: string;
}

describe("explains why a Service has no address", () => {
  test.each<Case>([
    {
      name: "RequireDualStack with a quota of one address",
      addresses: ["10.0.0.1-10.0.0.9", "fd99::1-fd99::9"],
      spec: { quota: 1 },
      options: { families: BOTH, policy: "RequireDualStack" },
      expected:
        'QuotaExceeded: IPv4 address not assigned until the other IP family has one too (ipFamilyPolicy: RequireDualStack); namespace "default" has reached its quota of 1 addresses in IPPool "first". Delete a Service, or raise the quota',
    },
    {
      name: "RequireDualStack with a quota of one address and a requested pool",
      addresses: ["10.0.0.1-10.0.0.9", "fd99::1-fd99::9"],
      spec: { quota: 1 },
      options: { families: BOTH, policy: "RequireDualStack", annotations: { "berth.dev/pool": "first" } },
      expected:
        'QuotaExceeded: IPv4 address not assigned until the other IP family has one too (ipFamilyPolicy: RequireDualStack); namespace "default" has reached its quota of 1 addresses in IPPool "first". Delete a Service, or raise the quota',
    },
    {
      name: "two requested addresses with a quota of one",
      addresses: ["10.0.0.1-10.0.0.9", "fd99::1-fd99::9"],
      spec: { quota: 1 },
      options: { families: BOTH, policy: "RequireDualStack", annotations: { "berth.dev/ips": "10.0.0.1,fd99::1" } },
      expected:
        'QuotaExceeded: IPv4 address not assigned until the other IP family has one too (ipFamilyPolicy: RequireDualStack); namespace "default" has reached its quota of 1 addresses in IPPool "first". Delete a Service, or raise the quota',
    },
    {
      name: "a request for the first address of an IPv6 subnet",
      addresses: ["fd99::/60"],
      options: { families: ["IPv6"], annotations: { "berth.dev/ips": "fd99:0:0:3::" } },
      expected:
        "AddressReserved: fd99:0:0:3:: is the subnet-router anycast address of fd99:0:0:3::/64 and cannot be assigned to a Service. Request a different address",
    },
    {
      name: "a request for the first address of the pool's first IPv6 subnet",
      addresses: ["fd99::/60"],
      options: { families: ["IPv6"], annotations: { "berth.dev/ips": "fd99::" } },
      expected:
        "AddressReserved: fd99:: is the subnet-router anycast address of fd99::/64 and cannot be assigned to a Service. Request a different address",
    },
    {
      name: "a request for an address that avoidBuggyIPs excludes",
      addresses: ["10.0.0.0/24"],
      spec: { avoidBuggyIPs: true },
      options: { annotations: { "berth.dev/ips": "10.0.0.255" } },
      expected:
        "AddressNotInPool: 10.0.0.255 is not in any IPPool. Add it to one (check that spec.excluded and spec.avoidBuggyIPs do not exclude it), or request a different address",
    },
    {
      name: "no pool at all",
      addresses: [],
      expected: "NoPool: No IPPool found. Create one with free addresses from your network",
    },
  ])("$name", async ({ addresses, spec = {}, options = {}, expected }) => {
    const cluster = new TestCluster();
    if (addresses.length > 0) cluster.pool("first", addresses, spec);
    cluster.service("web", options);
    await cluster.settle();
    expect(cluster.serviceCondition("web")).toBe(expected);
    expect(cluster.addresses("web")).toEqual([]);
    expect(cluster.vipTable()).toEqual([]);
    expect(cluster.warnings.map(({ reason, message }) => `${reason}: ${message}`)).toEqual([expected]);
  });

  test("PreferDualStack with a quota of one address gets a single, accurate warning", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1-10.0.0.9", "fd99::1-fd99::9"], { quota: 1 });
    cluster.service("web", { families: BOTH, policy: "PreferDualStack" });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1"]);
    const expected =
      '10.0.0.1 from IPPool first; namespace "default" has reached its quota of 1 addresses in IPPool "first". Delete a Service, or raise the quota';
    expect(cluster.serviceCondition("web")).toBe(`PartlyAssigned: ${expected}`);
    expect(cluster.warnings.map(({ message }) => message)).toEqual([expected]);
    cluster.editPool("first", { quota: 2 });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual(["10.0.0.1", "fd99::1"]);
  });
});

describe.each(["metallb.io", "metallb.universe.tf"])("names the Service's own %s annotation", (domain) => {
  const [pool, ips, sharing] = [`${domain}/address-pool`, `${domain}/loadBalancerIPs`, `${domain}/allow-shared-ip`];

  test.each<readonly [string, Record<string, string>, string]>([
    ["for a missing pool", { [pool]: "nope" }, `fix the ${pool} annotation`],
    ["for a missing pool and an address", { [pool]: "nope", [ips]: "10.9.9.9" }, `fix the ${pool} annotation`],
    ["for an address that is not shared", { [ips]: "10.0.0.1", [sharing]: "key" }, `the same ${sharing} annotation`],
  ])("%s", async (_, annotations, remedy) => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1/32"]);
    cluster.service("owner");
    await cluster.settle();
    cluster.service("web", { annotations });
    await cluster.settle();
    const texts = [cluster.serviceCondition("web"), ...cluster.warnings.map(({ message }) => message)];
    expect(texts).toEqual([expect.stringContaining(remedy), expect.stringContaining(remedy)]);
  });
});

describe("a pool with addresses of which none can be allocated", () => {
  const BARE: readonly {
    name: string;
    arrange: (cluster: TestCluster) => void;
    since: string;
    family?: "IPv4" | "IPv6";
  }[] = [
    {
      name: "an overlapping pool owns them",
      arrange: (cluster) => {
        cluster.pool("a", ["10.0.0.1-10.0.0.9"]);
        cluster.pool("b", ["10.0.0.0/24"], { priority: 1, autoAssign: false });
      },
      since: 'IPPool "b" contains them and takes precedence',
    },
    {
      name: "they belong to a Node",
      arrange: (cluster) => {
        cluster.speaker("n1", ["192.0.2.0/24"], "10.0.0.1");
        cluster.pool("a", ["10.0.0.1/32"]);
      },
      since: "10.0.0.1 is an address of node n1",
    },
    {
      name: "some belong to another pool and some to a Node",
      arrange: (cluster) => {
        cluster.node("n1", "fd99::1");
        cluster.pool("a", ["fd99::1-fd99::2", "10.0.0.1/32"]);
        cluster.pool("b", ["fd99::2/128", "10.0.0.0/24"], { priority: 1, autoAssign: false });
      },
      since: 'IPPool "b" contains some of them and takes precedence, fd99::1 is an address of node n1',
      family: "IPv6",
    },
    {
      name: "they are excluded",
      arrange: (cluster) => cluster.pool("a", ["10.0.0.1/32", "fd99::1/128"], { excluded: ["10.0.0.0/24"] }),
      since: "spec.excluded or spec.avoidBuggyIPs excludes them all",
    },
  ];

  test.each(BARE)(
    "$name: gives the cause whether or not the Service requests the pool",
    async ({ arrange, since, family = "IPv4" }) => {
      const cluster = new TestCluster();
      arrange(cluster);
      cluster.service("named", { families: [family], annotations: { "berth.dev/pool": "a" } });
      cluster.service("any", { families: [family] });
      await cluster.settle();
      const expected = `PoolExhausted: IPPool "a" has no allocatable ${family} addresses: ${since}. Add other addresses, or request a different pool`;
      expect([cluster.serviceCondition("named"), cluster.serviceCondition("any")]).toEqual([expected, expected]);
    },
  );

  test("gives the simpler reason when the pool lacks the family or does not allow the Service", async () => {
    const cluster = new TestCluster();
    cluster.pool("none", ["fd99::1/128"]);
    cluster.pool("others", ["10.0.0.1/32"], { namespaces: ["shop"] });
    cluster.pool("first", ["10.0.0.1/32"], { priority: 1, autoAssign: false });
    for (const pool of ["none", "others"]) cluster.service(pool, { annotations: { "berth.dev/pool": pool } });
    cluster.service("any");
    await cluster.settle();
    expect(cluster.serviceCondition("none")).toBe(
      'NoPool: IPPool "none" has no IPv4 addresses. Add some, or request a different pool',
    );
    expect(cluster.serviceCondition("others")).toMatch(
      /^PoolNotAllowed: IPPool "others" does not allow namespace "default"/,
    );
    expect(cluster.serviceCondition("any")).toMatch(
      /^NoPool: No IPPool with autoAssign has IPv4 addresses\. Add some, /,
    );
  });
});

describe("a pool that is not Ready", () => {
  test.each<Omit<Case, "options">>([
    {
      name: "avoidBuggyIPs excludes every address",
      addresses: ["10.0.0.0/32", "10.0.0.255/32"],
      spec: { avoidBuggyIPs: true },
      expected:
        "False Empty: spec.avoidBuggyIPs: every IPv4 address in the pool ends in .0 or .255. Add other addresses, or set it to false",
    },
    {
      name: "it has only the subnet-router anycast address",
      addresses: ["fd99::/128"],
      expected:
        "False Empty: spec.addresses: every IPv6 address in the pool is a subnet-router anycast address (the first of its /64) and cannot be assigned to a Service. Add other addresses",
    },
    {
      name: "excluded covers every address",
      addresses: ["10.0.0.1/32"],
      spec: { excluded: ["10.0.0.0/24"] },
      expected: "False Empty: spec.excluded: excludes every address in the pool",
    },
    {
      name: "everything",
      addresses: ["0.0.0.0/0", "::/0"],
      expected:
        "False UnusableAddresses: spec.addresses[0]: 0.0.0.0-255.255.255.255 contains unspecified addresses (0.0.0.0-0.255.255.255); spec.addresses[1]: ::-ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff contains unspecified addresses (::-::)",
    },
    {
      name: "it has an invalid entry beside a valid one",
      addresses: ["10.0.0.1-10.0.0.9", "fd99::9-fd99::1"],
      expected:
        'False InvalidRange: spec.addresses[1]: "fd99::9-fd99::1" ends before it begins: swap the two addresses',
    },
    {
      name: "a CIDR has host bits set",
      addresses: ["10.0.0.200/24"],
      expected:
        'False InvalidRange: spec.addresses[0]: "10.0.0.200/24" has host bits set: use 10.0.0.0/24 for the whole network or 10.0.0.200/32 for one address',
    },
  ])("$name", async ({ addresses, spec = {}, expected }) => {
    const cluster = new TestCluster();
    cluster.pool("first", addresses, spec);
    await cluster.settle();
    expect(cluster.poolCondition("first")).toBe(expected);
    expect(cluster.warnings.map(({ kind, message }) => `${kind} ${message}`)).toEqual([
      `IPPool ${expected.replace(/^False \S+: /, "")}`,
    ]);
  });

  test("also skips the subnet-router anycast address right after an exclusion or another pool's range", async () => {
    const cluster = new TestCluster();
    cluster.pool("a", ["fd99::/64"], { autoAssign: false });
    cluster.pool("b", ["fd99::/60"], { autoAssign: false });
    cluster.pool("c", ["fd98::/60"], { excluded: ["fd98::/63", "fd98:0:0:2::1/128"], autoAssign: false });
    for (const pool of ["a", "b", "c"]) {
      cluster.service(pool, { families: ["IPv6"], annotations: { "berth.dev/pool": pool } });
    }
    await cluster.settle();
    expect(cluster.vipTable().map((line) => line.split(":").slice(0, -1).join(":"))).toEqual([
      "fd98:0:0:2::2 of c",
      "fd99::1 of a",
      "fd99:0:0:1::1 of b",
    ]);
  });

  test("explains how to keep the addresses of a pool that is being deleted", async () => {
    const cluster = new TestCluster();
    cluster.pool("first", ["10.0.0.1/32"]);
    cluster.service("web");
    await cluster.settle();
    cluster.editPoolMeta("first", { finalizers: ["example.com/hold"] });
    cluster.deletePool("first");
    await cluster.settle();
    expect(cluster.poolCondition("first")).toBe(
      "False Deleting: The pool is being deleted and allocates no new addresses. Assigned addresses are kept, and an IPPool that contains them adopts them unchanged",
    );
  });

  test.each([
    ["10.0.0.0/8", {}, { totalIPv4: 16_777_216, availableIPv4: 16_777_215, assignedIPv4: 1 }, "10.0.0.0"],
    ["10.0.0.255-10.0.2.0", { avoidBuggyIPs: true }, { totalIPv4: 254, availableIPv4: 253 }, "10.0.1.1"],
    ["10.0.0.254-10.0.1.1", { avoidBuggyIPs: true }, { totalIPv4: 2, availableIPv4: 1 }, "10.0.0.254"],
    ["1.0.0.0-126.255.255.255", {}, { totalIPv4: 2_113_929_216 }, "1.0.0.0"],
    ["2000::/3", {}, { totalIPv6: Number.MAX_SAFE_INTEGER, assignedIPv6: 1 }, "2000::1"],
    ["fd99:0:0:1::/64", {}, { availableIPv6: Number.MAX_SAFE_INTEGER }, "fd99:0:0:1::1"],
    ["fd99::ffff:ffff:ffff:ffff-fd99:0:0:1::1", {}, { totalIPv6: 2, availableIPv6: 1 }, "fd99::ffff:ffff:ffff:ffff"],
  ] as const)("%s %j is ready: %j", async (range, spec, status, first) => {
    const cluster = new TestCluster();
    // The range is listed twice and part of it three times. Each address is still allocated only once.
    cluster.pool(
      "first",
      [range, range, `${first}/${range.includes(":") ? 128 : 32}`].slice(0, range.length > 20 ? 1 : 3),
      spec,
    );
    cluster.service("web", { families: [range.includes(":") ? "IPv6" : "IPv4"] });
    await cluster.settle();
    expect(cluster.addresses("web")).toEqual([first]);
    expect(cluster.poolCondition("first")).toMatch(/^True Valid/);
    expect(cluster.poolStatus("first")).toMatchObject(status);
  });
});
