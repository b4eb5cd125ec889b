import { describe, expect, test } from "@jest/globals";
import { createAllocations, setPools, setVip } from "../../../controller/ipam/allocation/allocations.ts";
import { activePools, type Pools, setPool } from "../../../controller/ipam/pools/pools.ts";
import { planPoolStatus } from "../../../controller/pool-status/status.ts";
import { fields, type JsonObject } from "../../../lib/model/decode.ts";
import { type IPPool, parseIPPool } from "../../../lib/model/ip-pool.ts";
import { readCrd, schemaOf, violations } from "../../crds/schema.ts";
import { must, poolOf, serviceOf, vipOf } from "../../objects.ts";

describe("pool status", () => {
  const NOW = "2026-03-01T00:00:00.000Z";
  const web = serviceOf("web");

  function statusOf(name: string, all: readonly IPPool[], before?: Pools) {
    const allocations = createAllocations();
    const pools = all.reduce((map: Pools, pool) => setPool(map, pool.meta.name, pool), before ?? new Map());
    setPools(allocations, activePools(pools));
    setVip(allocations, "10.0.0.1", vipOf("10.0.0.1", web, { pool: name }));
    setVip(allocations, "10.0.0.2", vipOf("10.0.0.2", web, { pool: "other" }));
    const entry = pools.get(name);
    if (entry === undefined) throw new Error("no such pool");
    return planPoolStatus(entry, allocations, Date.parse(NOW));
  }

  const conditionOf = (apply: unknown) => JSON.parse(JSON.stringify(apply)).status.conditions[0];

  test("counts addresses and conforms to the schema", () => {
    const { apply, warning } = statusOf("first", [
      poolOf("first", ["10.0.0.0/29", "fd99::/64"], { excluded: ["10.0.0.7/32"] }),
    ]);
    expect(apply).toMatchObject({
      metadata: { name: "first", uid: "pool-first" },
      status: {
        addresses: "10.0.0.0/29,fd99::/64",
        totalIPv4: 7,
        assignedIPv4: 1,
        availableIPv4: 5,
        totalIPv6: Number.MAX_SAFE_INTEGER,
        assignedIPv6: 0,
        availableIPv6: Number.MAX_SAFE_INTEGER,
      },
    });
    expect(conditionOf(apply)).toMatchObject({
      type: "Ready",
      status: "True",
      reason: "Valid",
      lastTransitionTime: NOW,
    });
    expect(warning).toBeUndefined();
    const status = schemaOf(readCrd("ippool.yaml")).properties?.["status"];
    expect(status && violations(status, fields(apply)["status"])).toEqual([]);
  });

  const poolWith = (spec: JsonObject, annotations: JsonObject = {}, status: JsonObject = {}) =>
    must(
      parseIPPool({
        metadata: { name: "first", generation: 1, annotations },
        spec: { addresses: ["10.0.0.0/29"], ...spec },
        status,
      }),
    );

  test.each([
    ["Layer2", {}],
    ["BGP", { bgp: {} }],
    ["Layer2AndBGP", { bgp: {}, l2: {} }],
    ["AllocateOnly", { bgp: { peers: [] } }],
  ])("names the mode %s", (reason, spec) => {
    const { apply } = statusOf("first", [poolWith(spec)]);
    expect(fields(fields(apply)["status"])["conditions"]).toContainEqual(
      expect.objectContaining({ type: "Mode", reason }),
    );
  });

  test.each([
    ["NullBlock", {}, { "kubectl.kubernetes.io/last-applied-configuration": '{"spec":{"bgp":null}}' }, '"bgp: {}"'],
    ["InterfaceRegex", { l2: { interfaces: ["^eth.+"] } }, {}, '"^eth.+"'],
  ])("warns once with %s, and leaves the pool Ready", (reason, spec, annotations, text) => {
    const { apply, warning } = statusOf("first", [poolWith(spec, annotations)]);
    expect(conditionOf(apply)).toMatchObject({ status: "True", message: expect.stringContaining(text) });
    expect(warning).toMatchObject({ reason, message: expect.stringContaining(text) });
    const written = poolWith(spec, annotations, fields(fields(apply)["status"]));
    expect(statusOf("first", [written])).toMatchObject({ apply: undefined, warning: undefined });
  });

  test("lists every problem and says that the last valid addresses stay in effect", () => {
    const good = poolOf("first", ["10.0.0.0/29"]);
    const bad = poolOf("first", ["lan", "fd99::9-fd99::1"], { generation: 2 });
    const { apply, warning } = statusOf("first", [bad], setPool(new Map(), "first", good));
    const condition = conditionOf(apply);
    expect(condition).toMatchObject({ status: "False", reason: "InvalidRange", observedGeneration: 2 });
    for (const text of ['"lan"', "swap the two addresses", "remain in effect: 10.0.0.0-10.0.0.7"])
      expect(condition.message).toContain(text);
    expect(warning?.reason).toBe("InvalidRange");
    expect(apply).toMatchObject({ status: { totalIPv4: 8 } });
  });

  test.each([
    {
      name: "reports an overlap on the pool that loses it",
      pools: [poolOf("first", ["10.0.0.0/29"]), poolOf("a", ["10.0.0.4/32"])],
      of: "first",
      ready: "False",
      reason: "Overlap",
      text: 'IPPool "a"',
    },
    {
      name: "reports an overlap on the pool that wins it",
      pools: [poolOf("first", ["10.0.0.0/29"]), poolOf("a", ["10.0.0.4/32"])],
      of: "a",
      ready: "True",
      reason: "Valid",
      text: 'is also in IPPool "first". This pool takes precedence',
    },
    {
      name: "reports a harmless duplicate range",
      pools: [poolOf("first", ["10.0.0.0/29", "10.0.0.1/32"])],
      of: "first",
      ready: "True",
      reason: "Valid",
      text: "overlaps",
    },
    {
      name: "reports a pool with no addresses left",
      pools: [poolOf("first", ["10.0.0.0/29"], { excluded: ["10.0.0.0/24"] })],
      of: "first",
      ready: "False",
      reason: "Empty",
      text: "every address",
    },
  ])("$name", ({ pools, of, ready, reason, text }) => {
    const condition = conditionOf(statusOf(of, pools).apply);
    expect(condition).toMatchObject({ status: ready, reason, message: expect.stringContaining(text) });
  });
});
