/** Voluntary moves towards a node that the pool prefers. They must not cause gaps or flapping, or delay a failover. */
import { describe, expect, test } from "@jest/globals";
import type { L2Rules } from "../../../lib/model/selector.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, EDGE, moveReasons, settledCluster } from "../fixtures.ts";
import { Cluster } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

const SELECTOR = { matchLabels: EDGE, matchExpressions: [] };

/** Simulates a pool edit, whose L2 settings the controller copies into each VirtualIP. */
function editPool(cluster: Cluster, changes: Partial<L2Rules>, isInPool = (_address: string): boolean => true): void {
  const { api } = cluster;
  for (const vip of api.vips.values()) if (isInPool(vip.address)) api.putVip({ ...vip, l2: { ...vip.l2, ...changes } });
}

const PREFER_EDGE: Partial<L2Rules> = { preferred: [{ weight: 10, selector: SELECTOR }] };

describe("the pool prefers a node", () => {
  test("new addresses go to the preferred node", () => {
    const cluster = new Cluster({ nodes: 3, addresses: 10 });
    editPool(cluster, PREFER_EDGE);
    cluster.api.putNode("n2", nodeObject({ labels: EDGE }));
    cluster.run(5_000);
    expect([...cluster.api.vips.values()].map((vip) => vip.holder?.node)).toEqual(Array(10).fill("n2"));
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a new preference hands addresses over after 30 s without a gap, and they stay when the label is removed", () => {
    const { cluster, others } = settledCluster({ addresses: 20 });
    const [preferred = ""] = others;
    const before = cluster.moves.length;
    cluster.api.putNode(preferred, nodeObject({ labels: EDGE }));
    cluster.run(60_000);
    expect(moveReasons(cluster, before)).toEqual([]);
    editPool(cluster, PREFER_EDGE);
    cluster.run(29_000);
    expect(moveReasons(cluster, before)).toEqual([]);
    cluster.run(5_000);
    expect(new Set(moveReasons(cluster, before))).toEqual(new Set(["hand-over-preferred"]));
    expect([...cluster.api.vips.values()].every((vip) => vip.holder?.node === preferred)).toBe(true);
    expect(cluster.invariants.longestGapMs).toBe(0);
    const moves = cluster.moves.length;
    cluster.api.putNode(preferred, nodeObject());
    cluster.run(120_000);
    expect(cluster.moves).toHaveLength(moves);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("the larger sum of weights wins", () => {
    const { cluster, others } = settledCluster();
    const [first = "", second = ""] = others;
    const rack = { matchLabels: { rack: "a" }, matchExpressions: [] };
    editPool(cluster, {
      preferred: [
        { weight: 10, selector: SELECTOR },
        { weight: 5, selector: rack },
      ],
    });
    cluster.api.putNode(first, nodeObject({ labels: EDGE }));
    cluster.api.putNode(second, nodeObject({ labels: { ...EDGE, rack: "a" } }));
    cluster.run(40_000);
    expect(cluster.holder(ADDRESS)).toBe(second);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("with two pools, only the address of the pool with the preference moves", () => {
    const { cluster, holder } = settledCluster({ addresses: 2 });
    const other = "10.0.0.101";
    const before = cluster.holder(other);
    const preferred = cluster.names.find((name) => name !== holder && name !== before) ?? "";
    cluster.api.putNode(preferred, nodeObject({ labels: EDGE }));
    editPool(cluster, PREFER_EDGE, (address) => address === ADDRESS);
    cluster.run(60_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([preferred]);
    expect(cluster.invariants.announcingNodes(other)).toEqual([before]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("with two equally preferred nodes, one of them holds the address", () => {
    const { cluster, others } = settledCluster();
    const [first = "", second = ""] = others;
    const rack = { matchLabels: { rack: "a" }, matchExpressions: [] };
    cluster.api.putNode(first, nodeObject({ labels: EDGE }));
    cluster.api.putNode(second, nodeObject({ labels: { rack: "a" } }));
    editPool(cluster, {
      preferred: [
        { weight: 10, selector: SELECTOR },
        { weight: 10, selector: rack },
      ],
    });
    cluster.run(40_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toHaveLength(1);
    expect(others).toContain(cluster.holder(ADDRESS));
    // The weights are equal, so the address does not move back and forth.
    const moves = cluster.moves.length;
    cluster.run(300_000);
    expect(cluster.moves).toHaveLength(moves);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a preferred node that dies is replaced at once, and gets the address back after the back-off", () => {
    const { cluster, others } = settledCluster();
    const [preferred = ""] = others;
    editPool(cluster, PREFER_EDGE);
    cluster.api.putNode(preferred, nodeObject({ labels: EDGE }));
    cluster.run(35_000);
    expect(cluster.holder(ADDRESS)).toBe(preferred);
    injectFault(cluster, "unplug", preferred, 10_000);
    cluster.run(1_000);
    expect(cluster.holder(ADDRESS)).not.toBe(preferred);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    cluster.run(9_000);
    cluster.invariants.resetGaps();
    // The back-off is 60 s, because this is the second voluntary move.
    cluster.run(58_000);
    expect(cluster.holder(ADDRESS)).not.toBe(preferred);
    cluster.run(10_000);
    expect(cluster.holder(ADDRESS)).toBe(preferred);
    expect(cluster.moves.at(-1)?.reason).toBe("hand-over-preferred");
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a failed hand-over to the preferred node is retried later without any further event", () => {
    const { cluster, others } = settledCluster();
    const [preferred = ""] = others;
    const before = cluster.moves.length;
    editPool(cluster, PREFER_EDGE);
    cluster.api.putNode(preferred, nodeObject({ labels: EDGE }));
    cluster.run(29_500);
    // Its worker is frozen during the one second of the hand-over.
    for (const process of cluster.processes.get(preferred) ?? []) process.worker.freeze();
    cluster.run(2_500);
    for (const process of cluster.processes.get(preferred) ?? []) process.worker.thaw();
    expect(cluster.holder(ADDRESS)).not.toBe(preferred);
    // It is skipped for 30 s. Then comes a back-off of 60 s, because this is the second voluntary move.
    cluster.run(95_000);
    expect(moveReasons(cluster, before)).toEqual(["hand-over-preferred", "taken-back", "hand-over-preferred"]);
    expect(cluster.holder(ADDRESS)).toBe(preferred);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each([
    ["the exclude label", { excluded: true }, 2_000, 65_000],
    ["NetworkUnavailable", { networkUnavailable: true }, 40_000, 300_000],
  ])(
    "a preferred node with %s hands the address over, and gets it back when that ends",
    (_, change, withinMs, backMs) => {
      const { cluster, others } = settledCluster();
      const [preferred = ""] = others;
      editPool(cluster, PREFER_EDGE);
      cluster.api.putNode(preferred, nodeObject({ labels: EDGE }));
      cluster.run(35_000);
      expect(cluster.holder(ADDRESS)).toBe(preferred);
      cluster.api.putNode(preferred, nodeObject({ labels: EDGE, ...change }));
      cluster.run(withinMs);
      expect(cluster.holder(ADDRESS)).not.toBe(preferred);
      cluster.api.putNode(preferred, nodeObject({ labels: EDGE }));
      cluster.run(backMs);
      expect(cluster.holder(ADDRESS)).toBe(preferred);
      expect(cluster.invariants.longestGapMs).toBe(0);
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  test("a preferred node outside the nodeSelector gets nothing", () => {
    const { cluster, holder, others } = settledCluster();
    const [outside = "", inside = ""] = others;
    const selected = { zone: "a" };
    cluster.api.putNode(outside, nodeObject({ labels: EDGE }));
    cluster.api.putNode(inside, nodeObject({ labels: selected }));
    cluster.api.putNode(holder, nodeObject({ labels: selected }));
    cluster.run(1_000);
    editPool(cluster, { ...PREFER_EDGE, nodeSelector: { matchLabels: selected, matchExpressions: [] } });
    cluster.run(60_000);
    // No selected node is preferred, so the default order applies and nothing moves.
    expect(cluster.holder(ADDRESS)).toBe(holder);
    cluster.api.putNode(inside, nodeObject({ labels: { ...selected, ...EDGE } }));
    cluster.run(35_000);
    expect(cluster.holder(ADDRESS)).toBe(inside);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a node that is preferred for only ten seconds at a time gets nothing", () => {
    const { cluster, others } = settledCluster();
    editPool(cluster, PREFER_EDGE);
    const before = cluster.moves.length;
    for (let round = 0; round < 4; round++) {
      for (const labels of [EDGE, {}]) {
        cluster.api.putNode(others[0] ?? "", nodeObject({ labels }));
        cluster.run(10_000);
      }
    }
    expect(cluster.moves).toHaveLength(before);
  });

  test("a preferred node that comes and goes every minute gets the address back at most twice", () => {
    const { cluster, others } = settledCluster();
    const [preferred = ""] = others;
    editPool(cluster, PREFER_EDGE);
    cluster.api.putNode(preferred, nodeObject({ labels: EDGE }));
    const before = cluster.moves.length;
    for (let minute = 0; minute < 20; minute++) {
      cluster.run(45_000);
      injectFault(cluster, "unplug", preferred, 15_000);
      cluster.run(15_000);
    }
    const chosen = moveReasons(cluster, before).filter((reason) => reason === "hand-over-preferred");
    expect(chosen.length).toBeGreaterThan(0);
    expect(chosen.length).toBeLessThanOrEqual(2);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(cluster.invariants.violations).toEqual([]);
  });

  test("during an API outage, a voluntary move waits but a failover does not", () => {
    const { cluster, holder, others } = settledCluster();
    const [preferred = ""] = others;
    cluster.api.putNode(preferred, nodeObject({ labels: EDGE }));
    editPool(cluster, PREFER_EDGE);
    cluster.run(20_000);
    cluster.setApiUp(false);
    cluster.run(60_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([holder]);
    cluster.unplug(holder);
    cluster.run(1_000);
    // The candidate order includes the preference, so the preferred node takes over.
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([preferred]);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    cluster.heal();
    cluster.run(20_000);
    expect(cluster.holder(ADDRESS)).toBe(preferred);
    expect(allViolations(cluster)).toEqual([]);
  });
});

describe("a pool without any eligible node", () => {
  test.each([
    ["interfaces that no node has", { interfaces: ["bond*"] }, "InterfaceNotFound"],
    ["a selector that matches no node", { nodeSelector: SELECTOR }, "NoNodeSelected"],
  ] as const)("%s: withdraws the address, reports the reason, and announces again once fixed", (_, change, reason) => {
    const { cluster } = settledCluster();
    const { l2 } = cluster.api.vips.get(ADDRESS) ?? { l2: undefined };
    editPool(cluster, change);
    cluster.run(5_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([]);
    expect(cluster.api.vips.get(ADDRESS)?.conditions).toMatchObject([{ type: "Announced", status: "False", reason }]);
    editPool(cluster, l2 ?? {});
    cluster.run(5_000);
    expect(allViolations(cluster)).toEqual([]);
    expect(cluster.api.vips.get(ADDRESS)?.conditions).toMatchObject([{ type: "Announced", status: "True" }]);
  });

  test("withdraws while the selector matches no node, then follows the label from node to node", () => {
    const { cluster } = settledCluster();
    editPool(cluster, { nodeSelector: SELECTOR });
    cluster.run(5_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([]);
    for (const name of cluster.names) {
      // The new label comes first: with no node selected, the holder would rightly withdraw.
      cluster.api.putNode(name, nodeObject({ labels: EDGE }));
      for (const other of cluster.names) if (other !== name) cluster.api.putNode(other, nodeObject());
      cluster.run(5_000);
      expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([name]);
      expect(allViolations(cluster)).toEqual([]);
    }
  });
});
