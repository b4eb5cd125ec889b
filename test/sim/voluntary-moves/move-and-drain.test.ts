/** Moves that the user requests: moving an address to another node, and draining a node of its addresses. */
import { describe, expect, test } from "@jest/globals";
import { MOVE_TO_ANNOTATION } from "../../../lib/model/virtual-ip.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, EDGE, moveReasons, preferEdgeNodes, settledCluster, vipOf } from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";
import { endpointsOn, nodeObject, SERVICE } from "../world/objects.ts";

/** Sets the annotation that `kubectl berth move` writes. */
function requestMove(cluster: Cluster, node: string, epoch?: number): void {
  const vip = vipOf(cluster);
  const request = `${node}/${epoch ?? vip.holder.epoch}`;
  cluster.api.putVip({ ...vip, meta: { ...vip.meta, annotations: { [MOVE_TO_ANNOTATION]: request } } });
}

function prefer(cluster: Cluster, node: string): void {
  cluster.api.putNode(node, nodeObject({ labels: EDGE }));
  preferEdgeNodes(cluster);
}

describe("a requested move", () => {
  test("happens at once without a gap, and lasts although the pool prefers the previous holder", () => {
    const { cluster, holder, others } = settledCluster();
    prefer(cluster, holder);
    cluster.run(1_000);
    const before = cluster.moves.length;
    const to = others[1] ?? "";
    requestMove(cluster, to);
    cluster.run(1_500);
    expect(cluster.holder(ADDRESS)).toBe(to);
    cluster.run(120_000);
    expect(moveReasons(cluster, before)).toEqual(["hand-over-asked"]);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("gives way to the pool's preference when the target's speaker crashes", () => {
    const { cluster, holder, others } = settledCluster();
    prefer(cluster, holder);
    const to = others[1] ?? "";
    requestMove(cluster, to);
    cluster.run(3_000);
    expect(cluster.holder(ADDRESS)).toBe(to);
    injectFault(cluster, "crash", to, 500);
    cluster.run(60_000);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("no longer applies after the target node dies and the next candidate takes over", () => {
    const { cluster, others } = settledCluster();
    const to = others[1] ?? "";
    requestMove(cluster, to);
    cluster.run(3_000);
    const before = cluster.moves.length;
    injectFault(cluster, "power", to, 20_000);
    cluster.run(90_000);
    expect(cluster.holder(ADDRESS)).not.toBe(to);
    expect(moveReasons(cluster, before)).toEqual(["holder-unreachable"]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each([
    ["power", 0, 2_500],
    ["power", 500, 500],
    ["crash", 500, 3_000],
  ] as const)(
    "to a first-time holder that fails together with the API server (%s after %i ms) ends in a take-over",
    (fault, afterMs, gapMs) => {
      const { cluster, others } = settledCluster();
      const to = others[0] ?? "";
      requestMove(cluster, to);
      const isKnown = () =>
        [...cluster.processes.values()].flat().every(({ state }) => state.addresses.get(ADDRESS)?.record?.node === to);
      for (let ms = 0; ms < 1_000 && !isKnown(); ms++) cluster.run(1);
      cluster.run(afterMs);
      expect(cluster.holder(ADDRESS)).toBe(to);
      cluster.setApiUp(false);
      injectFault(cluster, fault, to, 60_000);
      cluster.run(15_000);
      expect(cluster.invariants.longestGapMs).toBeLessThan(gapMs);
      expect(cluster.invariants.violations).toEqual([]);
    },
  );

  test.each([
    ["to an ineligible node", "n9", undefined],
    ["for an outdated epoch", "n1", 0],
  ])("%s is ignored", (_, node, epoch) => {
    const { cluster, holder, others } = settledCluster();
    const before = cluster.moves.length;
    requestMove(cluster, node === "n1" && holder === "n1" ? (others[0] ?? "") : node, epoch);
    cluster.run(60_000);
    expect(moveReasons(cluster, before)).toEqual([]);
    expect(allViolations(cluster)).toEqual([]);
  });
});

describe("a drained node", () => {
  test("hands over at once without a gap, and gets nothing back even after a restart", () => {
    const { cluster, holder } = settledCluster({ addresses: 6 });
    const before = cluster.moves.length;
    cluster.api.putNode(holder, nodeObject({ drained: true }));
    cluster.run(1_500);
    expect(new Set(moveReasons(cluster, before))).toEqual(new Set(["hand-over-drained"]));
    expect(cluster.invariants.longestGapMs).toBe(0);
    injectFault(cluster, "power", holder, 20_000);
    cluster.run(60_000);
    expect([...cluster.api.vips.values()].filter((vip) => vip.holder?.node === holder)).toEqual([]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each([true, false])(
    "hands over at once even if all other nodes have the exclude label (it has the label too: %s)",
    (excluded) => {
      const { cluster, holder, others } = settledCluster();
      for (const node of others) cluster.api.putNode(node, nodeObject({ excluded: true }));
      cluster.run(1_000);
      cluster.api.putNode(holder, nodeObject({ excluded }));
      cluster.run(1_000);
      const before = cluster.moves.length;
      cluster.api.putNode(holder, nodeObject({ excluded, drained: true }));
      cluster.run(1_500);
      expect(others).toContain(cluster.holder(ADDRESS));
      cluster.run(60_000);
      expect(moveReasons(cluster, before)).toEqual(["hand-over-drained"]);
      expect(cluster.invariants.longestGapMs).toBe(0);
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  test("gives up an address that was moved to it, even if that had no endpoints during the drain", () => {
    const {
      cluster,
      others: [to = ""],
    } = settledCluster();
    requestMove(cluster, to);
    cluster.run(3_000);
    cluster.api.putEndpoints(SERVICE, endpointsOn([]));
    cluster.run(1_000);
    cluster.api.putNode(to, nodeObject({ drained: true }));
    cluster.run(1_000);
    expect(cluster.holder(ADDRESS)).toBe(to);
    cluster.api.putEndpoints(SERVICE, endpointsOn(cluster.names));
    cluster.run(35_000);
    expect(cluster.holder(ADDRESS)).not.toBe(to);
  });

  test("is refused as the target of a requested move", () => {
    const {
      cluster,
      holder,
      others: [to = ""],
    } = settledCluster();
    cluster.api.putNode(to, nodeObject({ drained: true }));
    cluster.run(1_000);
    requestMove(cluster, to);
    cluster.run(3_000);
    expect(cluster.holder(ADDRESS)).toBe(holder);
  });

  test("announces if all other nodes are out of service", () => {
    const { cluster, holder, others } = settledCluster();
    cluster.api.putNode(holder, nodeObject({ drained: true }));
    cluster.run(3_000);
    for (const node of others) cluster.api.putNode(node, nodeObject({ outOfService: true }));
    cluster.run(3_000);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    expect(allViolations(cluster)).toEqual([]);
  });
});
