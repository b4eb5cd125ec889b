import { describe, expect, test } from "@jest/globals";
import { createAllocations, setPools } from "../../../../controller/ipam/allocation/allocations.ts";
import { intersection } from "../../../../controller/ipam/allocation/bit-set.ts";
import { activePools, type Pools, setPool } from "../../../../controller/ipam/pools/pools.ts";
import { poolOrderFor } from "../../../../controller/ipam/rules/pool-rules.ts";
import { type IPPool, parseIPPool } from "../../../../lib/model/ip-pool.ts";
import { matchesSelector } from "../../../../lib/model/selector.ts";
import { must, serviceOf } from "../../../objects.ts";
import { seededRandom } from "../../../seeded-random.ts";

describe("selecting pools by Service labels", () => {
  const NAMES = ["team", "tier", "zone"];
  const OPERATORS = ["In", "NotIn", "Exists", "DoesNotExist"];

  /** Uses every kind of selector, and Services with labels that no selector refers to. */
  test("returns the pools whose selector matches, however many label sets there are", () => {
    const random = seededRandom(3);
    const pick = <T>(all: readonly T[]): T => must(all[Math.floor(random() * all.length)]);
    const pools = Array.from({ length: 50 }, (_, at): IPPool => {
      const operator = pick(OPERATORS);
      const values = operator.endsWith("In") ? [pick(["a", "b"])] : [];
      const matchLabels = random() < 0.5 ? { [pick(NAMES)]: pick(["a", "b"]) } : {};
      const serviceSelector = { matchLabels, matchExpressions: [{ key: pick(NAMES), operator, values }] };
      const spec = { addresses: [`10.0.${at}.0/31`], ...(random() < 0.7 ? { serviceSelector } : {}) };
      const name = `p${at}`;
      return must(parseIPPool({ metadata: { name, uid: name, generation: 1, resourceVersion: "1" }, spec }));
    });
    const allocations = createAllocations();
    const known = pools.reduce((all: Pools, pool) => setPool(all, pool.meta.name, pool), new Map());
    setPools(allocations, activePools(known));
    const context = { allocations: allocations, namespaceLabels: () => undefined };
    for (let round = 0; round < 1_000; round++) {
      const labels: Record<string, string> = { "app.kubernetes.io/name": `web-${round}` };
      for (const name of NAMES) if (random() < 0.6) labels[name] = pick(["a", "b", `c${Math.floor(random() * 99)}`]);
      const { indexSet } = poolOrderFor(context, serviceOf("web", { labels }), undefined);
      const found = [...intersection(must(indexSet), must(indexSet))].map(
        (at) => allocations.allocator.pools[at]?.name,
      );
      const all = allocations.allocator.pools.filter(({ access }) => matchesSelector(access.serviceSelector, labels));
      expect(found).toEqual(all.map(({ name }) => name));
    }
  });

  test("ignores labels that no selector refers to, and does not cache them", () => {
    const allocations = createAllocations();
    const pool = must(parseIPPool({ metadata: { name: "p", uid: "p" }, spec: { addresses: ["10.0.0.0/31"] } }));
    setPools(allocations, activePools(setPool(new Map(), "p", pool)));
    const context = { allocations: allocations, namespaceLabels: () => undefined };
    const orderOf = (name: string) => poolOrderFor(context, serviceOf("web", { labels: { name } }), undefined);
    expect(orderOf("a")).toBe(orderOf("b"));
  });
});
