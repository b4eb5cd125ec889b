/**
 * Nodes with the label exclude-from-external-load-balancers are used as a last resort, because installers set it on
 * every control plane node.
 */
import { describe, expect, test } from "@jest/globals";
import type { NodeObjectInfo } from "../../../speaker/eligibility/node.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, moveReasons, settledCluster } from "../fixtures.ts";
import { Cluster } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

function label(cluster: Cluster, nodes: readonly string[], changes: Partial<NodeObjectInfo> = {}): void {
  for (const node of nodes) cluster.api.putNode(node, nodeObject({ excluded: true, ...changes }));
}

/** Every node has the label. */
function controlPlanes(nodes: number): Cluster {
  const cluster = new Cluster({ nodes, addresses: 4 });
  label(cluster, cluster.names);
  cluster.run(6_000);
  return cluster;
}

describe("every node has the label", () => {
  test.each([1, 3])("every address is announced (nodes: %i)", (nodes) => {
    const cluster = controlPlanes(nodes);
    expect([...cluster.api.vips.values()].filter((vip) => (vip.holder?.node ?? "") === "")).toEqual([]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("another node takes over as usual when the holder dies", () => {
    const cluster = controlPlanes(3);
    cluster.invariants.resetGaps();
    injectFault(cluster, "power", cluster.holder(ADDRESS) ?? "", FOR_LONG_MS);
    cluster.run(5_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a node that loses the label for only ten seconds at a time gets nothing", () => {
    const { cluster, holder, others } = settledCluster();
    label(cluster, [...others, holder]);
    cluster.run(10_000);
    const moves = cluster.moves.length;
    const standby = cluster.names.find((node) => node !== cluster.holder(ADDRESS)) ?? "";
    for (const excluded of [false, true, false, true]) {
      label(cluster, [standby], { excluded });
      cluster.run(10_000);
    }
    expect(cluster.moves).toHaveLength(moves);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("nothing moves when all nodes get the label at once", () => {
    const { cluster } = settledCluster({ addresses: 5 });
    label(cluster, cluster.names);
    cluster.run(10_000);
    const moves = cluster.moves.length;
    cluster.run(120_000);
    expect(cluster.moves).toHaveLength(moves);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });
});

describe("some nodes have the label", () => {
  test.each([
    ["a healthy node", {}],
    ["an unlabelled NotReady node rather than a labelled Ready one", { ready: false }],
  ])("a holder that gets the label hands over at once, without a gap, to %s", (_, changes) => {
    const { cluster, holder, others } = settledCluster();
    const [free = "", labelled = ""] = others;
    cluster.api.putNode(free, nodeObject(changes));
    label(cluster, [labelled]);
    cluster.run(1_000);
    const before = cluster.moves.length;
    label(cluster, [holder]);
    cluster.run(1_500);
    expect(moveReasons(cluster, before)).toEqual(["hand-over-not-candidate"]);
    expect(cluster.holder(ADDRESS)).toBe(free);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a labelled node takes over from the last unlabelled one within 500 ms, and hands back 30 s after it returns", () => {
    const { cluster, holder, others } = settledCluster();
    label(cluster, others);
    cluster.run(5_000);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    const before = cluster.moves.length;
    injectFault(cluster, "power", holder, 20_000);
    cluster.run(15_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(others).toContain(cluster.holder(ADDRESS));
    cluster.run(15_000);
    cluster.invariants.resetGaps();
    cluster.run(15_000);
    expect(others).toContain(cluster.holder(ADDRESS));
    cluster.run(25_000);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    expect(moveReasons(cluster, before)).toEqual(["holder-unreachable", "hand-over-preferred"]);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a node fault on the only unlabelled node moves nothing to the labelled ones", () => {
    const { cluster, holder, others } = settledCluster();
    label(cluster, others);
    for (const process of cluster.processes.get(holder) ?? []) process.post({ type: "uplink", lost: ["eth0"] });
    const moves = cluster.moves.length;
    cluster.run(60_000);
    expect(cluster.moves).toHaveLength(moves);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("the only unlabelled node hands over to a labelled one without a gap when it shuts down", () => {
    const { cluster, holder, others } = settledCluster();
    label(cluster, others);
    cluster.run(1_000);
    injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
    cluster.run(5_000);
    expect(others).toContain(cluster.holder(ADDRESS));
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a rolling update of a labelled holder moves nothing", () => {
    const cluster = controlPlanes(3);
    const moves = cluster.moves.length;
    injectFault(cluster, "rolling-update", cluster.holder(ADDRESS) ?? "", 0);
    cluster.run(20_000);
    expect(cluster.moves).toHaveLength(moves);
    expect(allViolations(cluster)).toEqual([]);
  });
});
