import { describe, expect, test } from "@jest/globals";
import {
  buildAllocator,
  chooseAddresses,
  findPoolSpace,
  poolOf as homeOf,
  isFree,
  markFree,
  markUsed,
  type PoolOrder,
} from "../../../../controller/ipam/allocation/allocator.ts";
import { createBitSet } from "../../../../controller/ipam/allocation/bit-set.ts";
import { size } from "../../../../controller/ipam/pools/interval-set.ts";
import { compilePool } from "../../../../controller/ipam/pools/pool-config.ts";
import { activePools, isInvalid, type Pools, setPool } from "../../../../controller/ipam/pools/pools.ts";
import { collectReservedAddresses } from "../../../../controller/ipam/pools/reserved-addresses.ts";
import { type Family, formatIp, type Ip } from "../../../../lib/address/ip.ts";
import type { IPPool } from "../../../../lib/model/ip-pool.ts";
import { ip } from "../../../lib/address/text.ts";
import { poolOf } from "../../../objects.ts";
import { seededRandom } from "../../../seeded-random.ts";

function poolsOf(...all: readonly IPPool[]): Pools {
  return all.reduce((pools: Pools, pool) => setPool(pools, pool.meta.name, pool), new Map());
}

function allocatorOf(...all: readonly IPPool[]) {
  return buildAllocator(activePools(poolsOf(...all)), []);
}

/** Returns the indexes of the autoAssign pools, or of the named pool. */
function orderOf(allocator: ReturnType<typeof allocatorOf>, pool?: string): PoolOrder {
  const places = allocator.pools.flatMap((one, at) =>
    (pool === undefined ? one.autoAssign : one.name === pool) ? [at] : [],
  );
  const among = pool === undefined ? createBitSet(places, allocator.pools.length) : undefined;
  return { indexes: places, indexSet: among, isUserOrder: pool !== undefined };
}

const endless = () => Number.POSITIVE_INFINITY;

/** Allocates `count` addresses one after the other. */
function drain(
  allocator: ReturnType<typeof allocatorOf>,
  family: Family,
  count: number,
  pool?: string,
): readonly string[] {
  const given: string[] = [];
  for (let at = 0; at < count; at++) {
    const choice = chooseAddresses(allocator, orderOf(allocator, pool), [family], endless).get(family);
    given.push(choice === undefined ? "none" : formatIp(choice.ip));
    if (choice !== undefined) allocator = markUsed(allocator, choice.ip);
  }
  return given;
}

describe("allocatable addresses of a pool spec", () => {
  test.each([
    {
      name: "allocates every address of a range",
      pool: poolOf("a", ["10.0.0.5-10.0.0.7"]),
      given: ["10.0.0.5", "10.0.0.6", "10.0.0.7", "none"],
    },
    {
      name: "allocates the lowest address first, whatever the order of the ranges",
      pool: poolOf("a", ["10.0.0.9/32", "10.0.0.4/31"]),
      given: ["10.0.0.4", "10.0.0.5", "10.0.0.9", "none"],
    },
    {
      name: "skips excluded addresses",
      pool: poolOf("a", ["10.0.0.4/30"], { excluded: ["10.0.0.4-10.0.0.5"] }),
      given: ["10.0.0.6", "10.0.0.7", "none"],
    },
    {
      name: "skips .0 and .255 with avoidBuggyIPs",
      pool: poolOf("a", ["10.0.0.254-10.0.2.1"], { avoidBuggyIPs: true, excluded: ["10.0.1.2-10.0.1.253"] }),
      given: ["10.0.0.254", "10.0.1.1", "10.0.1.254", "10.0.2.1", "none"],
    },
    {
      name: "applies avoidBuggyIPs at both ends of a range",
      pool: poolOf("a", ["10.0.0.0-10.0.0.2", "10.0.0.254/31"], { avoidBuggyIPs: true }),
      given: ["10.0.0.1", "10.0.0.2", "10.0.0.254", "none"],
    },
  ])("$name", ({ pool, given }) => {
    expect(drain(allocatorOf(pool), 4, given.length)).toEqual(given);
  });

  test("counts and allocates from a /64 without enumerating it", () => {
    const allocator = allocatorOf(poolOf("a", ["fd99::/64"], { excluded: ["fd99::/120"] }));
    expect(drain(allocatorOf(poolOf("a", ["fd99::/64"])), 6, 1)).toEqual(["fd99::1"]);
    expect(drain(allocatorOf(poolOf("a", ["fd98:0:0:1::-fd98:0:0:1::2"])), 6, 3)).toEqual([
      "fd98:0:0:1::1",
      "fd98:0:0:1::2",
      "none",
    ]);
    expect(drain(allocator, 6, 2)).toEqual(["fd99::100", "fd99::101"]);
    expect(size(findPoolSpace(allocator, "a")?.free[6])).toBe((1n << 64n) - 256n);
  });

  test.each([
    {
      name: "text",
      pool: poolOf("a", ["10.0.0.0/24", "lan"]),
      problems: [
        [
          "InvalidRange",
          'spec.addresses[1]: "lan" is not an IP address: use a range such as 10.0.0.200-10.0.0.220 or a CIDR such as 10.0.0.16/28',
        ],
      ],
    },
    {
      name: "IPv6 order",
      pool: poolOf("a", ["fd99::9-fd99::1"]),
      problems: [["InvalidRange", "swap the two addresses"]],
    },
    {
      name: "unusable",
      pool: poolOf("a", ["200.0.0.0-240.0.0.0"]),
      problems: [["UnusableAddresses", "contains multicast addresses"]],
    },
    {
      name: "an invalid exclusion",
      pool: poolOf("a", ["10.0.0.0/24"], { excluded: ["10.0.0.1.2"] }),
      problems: [["InvalidRange", "spec.excluded[0]"]],
    },
    {
      name: "several problems, reporting all of them",
      pool: poolOf("a", ["x", "y"]),
      problems: [
        ["InvalidRange", "[0]"],
        ["InvalidRange", "[1]"],
      ],
    },
    {
      name: "a range too large for avoidBuggyIPs",
      pool: poolOf("a", ["64.0.0.0/7"], { avoidBuggyIPs: true }),
      problems: [["TooLarge", "more IPv4 addresses than a /8"]],
    },
  ])("rejects $name", ({ pool, problems }) => {
    const compiled = compilePool("a", pool);
    expect(compiled.config).toBeUndefined();
    expect(compiled.problems).toEqual(
      problems.map(([reason, message]) => ({ reason, message: expect.stringContaining(message ?? "") })),
    );
  });

  test("reports harmless oddities and still allocates", () => {
    const twice = compilePool("a", poolOf("a", ["10.0.0.0/24", "10.0.0.9/32"]));
    expect(twice.problems).toEqual([
      {
        reason: "Duplicate",
        message: expect.stringContaining("10.0.0.9-10.0.0.9 overlaps 10.0.0.0-10.0.0.255"),
      },
    ]);
    expect(size(twice.config?.allocatable[4])).toBe(256n);
    expect(compilePool("a", poolOf("a", ["10.0.0.0/24"], { excluded: ["10.0.0.0/16"] })).problems[0]?.reason).toBe(
      "Empty",
    );
  });
});

describe("several pools", () => {
  test("allocates from the first pool by name, whatever the order of arrival", () => {
    const [a, b] = [poolOf("a", ["10.0.0.1/32"]), poolOf("b", ["10.0.0.0/32"])];
    expect(drain(allocatorOf(b, a), 4, 3)).toEqual(["10.0.0.1", "10.0.0.0", "none"]);
  });

  test("allocates from a pool with autoAssign: false only on request", () => {
    const allocator = allocatorOf(poolOf("a", ["10.0.0.1/32"], { autoAssign: false }), poolOf("b", ["10.0.0.2/32"]));
    expect(drain(allocator, 4, 2)).toEqual(["10.0.0.2", "none"]);
    expect(drain(allocator, 4, 2, "a")).toEqual(["10.0.0.1", "none"]);
    expect(drain(allocator, 4, 1, "missing")).toEqual(["none"]);
  });

  test("prefers one dual-stack pool to two single-family pools", () => {
    const allocator = allocatorOf(poolOf("a", ["10.0.0.1/32"]), poolOf("b", ["10.0.1.1/32", "fd99::1/128"]));
    const both = chooseAddresses(allocator, orderOf(allocator), [4, 6], endless);
    expect([...both.values()].map((choice) => choice.pool.name)).toEqual(["b", "b"]);
    const less = markUsed(allocator, ip("10.0.1.1"));
    const split = chooseAddresses(less, orderOf(less), [4, 6], endless);
    expect([...split].map(([family, choice]) => `${family} ${choice.pool.name}`)).toEqual(["4 a", "6 b"]);
  });

  test("assigns an overlap to the first pool by name and reports it on the other", () => {
    const [first, second] = activePools(poolsOf(poolOf("b", ["10.0.0.8/29"]), poolOf("a", ["10.0.0.10-10.0.0.11"])));
    expect(first?.problems).toEqual([
      {
        reason: "OverlapWon",
        message: '10.0.0.10-10.0.0.11 is also in IPPool "b". This pool takes precedence',
      },
    ]);
    expect(second?.problems).toEqual([
      {
        reason: "Overlap",
        message: expect.stringContaining('10.0.0.10-10.0.0.11 is also in IPPool "a", which takes precedence'),
      },
    ]);
    const allocator = allocatorOf(poolOf("b", ["10.0.0.8/29"]), poolOf("a", ["10.0.0.10-10.0.0.11"]));
    expect(homeOf(allocator, ip("10.0.0.10"))?.name).toBe("a");
    expect(homeOf(allocator, ip("10.0.0.12"))?.name).toBe("b");
    expect(drain(allocator, 4, 9)).toHaveLength(new Set(drain(allocator, 4, 9)).size);
  });

  test("keeps the last valid spec after an invalid edit, but not for a recreated pool", () => {
    const good = poolOf("a", ["10.0.0.1/32"]);
    const edited = setPool(poolsOf(good), "a", poolOf("a", ["lan"], { generation: 2 }));
    expect(edited.get("a")?.effectiveConfig?.text).toBe("10.0.0.1-10.0.0.1");
    expect([...edited.values()].map(isInvalid)).toEqual([true]);
    const another = setPool(edited, "a", poolOf("a", ["lan"], { generation: 1, uid: "other" }));
    expect(another.get("a")?.effectiveConfig).toBeUndefined();
    expect(activePools(another)).toEqual([]);
  });

  test("does not allocate an address in use until it is freed", () => {
    const used = buildAllocator(activePools(poolsOf(poolOf("a", ["10.0.0.0/30"]))), [
      ip("10.0.0.0"),
      ip("10.0.0.2"),
      ip("192.0.2.1"),
    ]);
    expect(drain(used, 4, 3)).toEqual(["10.0.0.1", "10.0.0.3", "none"]);
    expect(isFree(used, ip("10.0.0.2"))).toBe(false);
    expect(drain(markFree(used, ip("10.0.0.0")), 4, 1)).toEqual(["10.0.0.0"]);
    expect(isFree(markFree(used, ip("192.0.2.1")), ip("192.0.2.1"))).toBe(false);
  });
});

describe("skipping full pools", () => {
  test("chooses the same address as a linear search, for any usage and access rules", () => {
    const random = seededRandom(7);
    const draw = (limit: number) => Math.floor(random() * limit);
    const pools = Array.from({ length: 40 }, (_, at) => {
      const ranges = [
        [`10.0.${at}.0/31`],
        [`fd99:${at}::1-fd99:${at}::2`],
        [`10.0.${at}.0/31`, `fd99:${at}::1-fd99:${at}::2`],
      ];
      return poolOf(`p${String(at).padStart(2, "0")}`, ranges[draw(3)] ?? []);
    });
    let allocator = allocatorOf(...pools);
    const taken: Ip[] = [];
    for (let round = 0; round < 800; round++) {
      const places = allocator.pools.flatMap((_, at) => (random() < 0.6 ? [at] : []));
      const among = createBitSet(places, allocator.pools.length);
      const families = [[4], [6], [4, 6], [6, 4]][draw(4)] as readonly Family[];
      const slow = chooseAddresses(
        allocator,
        { indexes: places, indexSet: undefined, isUserOrder: false },
        families,
        endless,
      );
      const fast = chooseAddresses(allocator, { indexes: [], indexSet: among, isUserOrder: false }, families, endless);
      expect([...fast]).toEqual([...slow]);
      for (const { ip: given } of fast.values()) {
        allocator = markUsed(allocator, given);
        taken.push(given);
      }
      const back = random() < 0.6 ? taken.splice(draw(taken.length), 1)[0] : undefined;
      if (back !== undefined) allocator = markFree(allocator, back);
    }
    expect(taken.length).toBeGreaterThan(10);
  });
});

describe("reserved addresses", () => {
  test("reserves Node addresses and the ends of subnets, except on two-address links", () => {
    const found = collectReservedAddresses(
      [{ name: "n1", addresses: ["10.0.0.1", "n1.example", "fd99::11"] }],
      [
        {
          node: "n2",
          subnets: ["10.0.0.0/24", "10.9.0.0/31", "10.9.0.9/32", "fd99::/64", "fd98::/127"],
          addresses: ["10.0.0.2"],
        },
        { node: "n1", subnets: ["10.0.0.0/24", "rubbish"], addresses: ["10.0.0.1"] },
      ],
    );
    expect(found.map(({ ip: address, description }) => `${formatIp(address)} ${description}`)).toEqual([
      "10.0.0.0 the network address of subnet 10.0.0.0/24",
      "10.0.0.1 an address of node n1",
      "10.0.0.2 an address of node n2",
      "10.0.0.255 the broadcast address of subnet 10.0.0.0/24",
      "fd99:: the subnet-router anycast address of fd99::/64",
      "fd99::11 an address of node n1",
    ]);
    const own = found.filter((one) => one.isNodeAddress === true);
    expect(own.map(({ ip: address }) => formatIp(address))).toEqual(["10.0.0.1", "fd99::11"]);
  });
});
