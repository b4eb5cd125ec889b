/** A node takes over or is handed hundreds of addresses at once. */
import { expect } from "@jest/globals";
import { longTest } from "../../long-test.ts";
import { injectFault } from "../faults.ts";
import { allViolations, EDGE, FOR_LONG_MS, heldBy, preferEdgeNodes, recordAnnouncements } from "../fixtures.ts";
import { Cluster } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

// The node sees each record up to 700 ms late. Announcing all addresses together would take another half second, and
// the last hand-overs would time out.
longTest("a preferred node that returns is handed no more addresses at once than it can announce in time", () => {
  const cluster = new Cluster({ nodes: 2, addresses: 500, hosts: false, latencyMsMax: 3, watchLagMsMax: 700 });
  preferEdgeNodes(cluster);
  cluster.api.putNode("n2", nodeObject({ labels: EDGE }));
  cluster.kill("n2");
  cluster.run(20_000);
  cluster.resetOutages();
  cluster.moves.length = 0;
  cluster.start("n2");
  cluster.run(50_000);
  expect(cluster.moves.map(({ node }) => node)).toEqual(Array(500).fill("n2"));
  expect(cluster.invariants.longestGapMs).toBe(0);
  expect(allViolations(cluster)).toEqual([]);
});

longTest(
  "a node that takes over hundreds of addresses sends 1,000 announcements a second, after a burst of ten",
  () => {
    const cluster = new Cluster({ nodes: 2, addresses: 500, hosts: false });
    cluster.run(12_000);
    const lost = heldBy(cluster, "n1").length;
    cluster.moves.length = 0;
    const sent = recordAnnouncements(cluster);
    injectFault(cluster, "power", "n1", FOR_LONG_MS);
    cluster.run(10_000);
    const within100Ms = sent.map(
      (first, index) => sent.findLastIndex(({ atMs }) => atMs < first.atMs + 100) + 1 - index,
    );
    expect(Math.max(...within100Ms)).toBeLessThanOrEqual(111);
    expect(lost).toBeGreaterThan(100);
    expect(cluster.moves).toHaveLength(lost);
  },
);
