/** A node takes over or is handed hundreds of addresses at once. */
import { expect, test } from "@jest/globals";
import { IS_FULL } from "../../scale.ts";
import { injectFault } from "../faults.ts";
import {
  allViolations,
  clusterWithOneHolder,
  EDGE,
  FOR_LONG_MS,
  firstSeeds,
  heldBy,
  preferEdgeNodes,
  recordAnnouncements,
} from "../fixtures.ts";
import { Cluster } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

// The node sees each record up to 700 ms late. Announcing all addresses together would take another half second, and
// the last hand-overs would time out.
test("a preferred node that returns is handed no more addresses at once than it can announce in time", () => {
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

test("a node that takes over hundreds of addresses sends 1,000 announcements a second, after a burst of ten", () => {
  const cluster = new Cluster({ nodes: 2, addresses: 500, hosts: false });
  cluster.run(12_000);
  const lost = heldBy(cluster, "n1").length;
  cluster.moves.length = 0;
  const sent = recordAnnouncements(cluster);
  injectFault(cluster, "power", "n1", FOR_LONG_MS);
  cluster.run(10_000);
  const within100Ms = sent.map((first, index) => sent.findLastIndex(({ atMs }) => atMs < first.atMs + 100) + 1 - index);
  expect(Math.max(...within100Ms)).toBeLessThanOrEqual(111);
  expect(lost).toBeGreaterThan(100);
  expect(cluster.moves).toHaveLength(lost);
});

// The new process may inherit addresses whose new records its watch has not delivered yet. It announces them until its
// hand-over times out, since it missed the successor's announcements, and then takes them back.
test.each(firstSeeds(IS_FULL ? 20 : 1))(
  "if a new process registers after the leaving mark, addresses that were not taken over yet stay (seed %i)",
  (seed) => {
    const cluster = clusterWithOneHolder({ seed, addresses: 220 });
    cluster.api.putNode("n3", nodeObject({ outOfService: true }));
    cluster.run(1_000);
    const epochs = new Map([...cluster.api.vips].map(([name, vip]) => [name, vip.holder?.epoch]));
    injectFault(cluster, "sigterm", "n1", FOR_LONG_MS);
    const lease = () => cluster.api.leases.get("n1");
    for (let ran = 0; ran < 1_000 && lease()?.leaving !== true; ran += 5) cluster.run(5);
    expect(lease()).toMatchObject({ leaving: true, nextInstance: "" });
    const next = cluster.start("n1");
    cluster.run(4_000);
    expect(lease()).toMatchObject({ leaving: false, instance: next.instance });
    expect(cluster.processes.get("n1")).toEqual([next]);
    // The other node has started at most its first batch. The second would have followed 100 ms later.
    const taken = new Set(cluster.moves.filter(({ node }) => node === "n2").map(({ name }) => name));
    expect(taken.size).toBeLessThanOrEqual(200);
    const kept = [...cluster.api.vips].filter(([name, { holder }]) => holder?.epoch === epochs.get(name));
    expect(kept.length).toBeGreaterThanOrEqual(20);
    expect(cluster.invariants.longestGapMs).toBeLessThan(2);
    expect(allViolations(cluster)).toEqual([]);
  },
);
