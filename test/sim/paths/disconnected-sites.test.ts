/**
 * Two disconnected sites that share a subnet, and networks in which no node can reach another: what a node may conclude
 * about a holder that it has never reached.
 */
import { describe, expect, test } from "@jest/globals";
import { injectFault } from "../random/faults.ts";
import { ADDRESS, allViolations, EDGE, FOR_LONG_MS, firstSeeds, preferEdgeNodes } from "../scenarios/fixtures.ts";
import { Cluster, type ClusterOptions } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

/** A cluster that is partitioned from the start into the given sides. */
function sites(sides: Readonly<Record<string, number>>, seed: number): Cluster {
  const cluster = new Cluster({ seed, nodes: Object.keys(sides).length, addresses: 1, gateway: false });
  for (const [node, side] of Object.entries(sides)) cluster.network.sides.set(node, side);
  cluster.run(20_000);
  return cluster;
}

/** The cluster from the first seed that makes this node the holder. */
function heldBy(node: string, sides: Readonly<Record<string, number>>): Cluster {
  for (let seed = 1; seed < 40; seed++) {
    const cluster = sites(sides, seed);
    if (cluster.holder(ADDRESS) === node) return cluster;
  }
  throw new Error(`no seed gives the address to ${node}`);
}

function holderOf(sides: Readonly<Record<string, number>>): { readonly cluster: Cluster; readonly holder: string } {
  const cluster = sites(sides, 5);
  return { cluster, holder: cluster.holder(ADDRESS) ?? "" };
}

describe("nodes that have never reached each other", () => {
  test("nodes that reach each other publish the same segment name in their Leases", () => {
    const cluster = sites({ n1: 0, n2: 0, n3: 1, n4: 1 }, 5);
    const names = [...cluster.api.leases.values()].map((lease) => `${lease.node} ${lease.nodeInfo.segments["eth0"]}`);
    expect(names.sort()).toEqual(["n1 n1", "n2 n1", "n3 n3", "n4 n3"]);
  });

  test("a holder without API access is left to the node at its site, which still gets its replies", () => {
    const all = ["n1", "n2", "n3", "n4"];
    const { holder } = holderOf({ n1: 0, n2: 0, n3: 0, n4: 0 });
    const beside = all.find((node) => node !== holder) ?? "";
    // The two other nodes are at another site.
    const sides = Object.fromEntries(all.map((node) => [node, node === holder || node === beside ? 0 : 1]));
    const cluster = heldBy(holder, sides);
    cluster.setApiReachable(holder, false);
    cluster.run(35_000);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    // Once its Node is NotReady, the peer at its site takes over, and the holder sees the announcement.
    cluster.run(25_000);
    expect(cluster.holder(ADDRESS)).toBe(beside);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([beside]);
  });

  test("the other site takes over on Lease expiry if no node is left at the holder's site", () => {
    const all = ["n1", "n2", "n3", "n4"];
    const { holder } = holderOf({ n1: 0, n2: 0, n3: 0, n4: 0 });
    const beside = all.find((node) => node !== holder) ?? "";
    const sides = Object.fromEntries(all.map((node) => [node, node === holder || node === beside ? 0 : 1]));
    const cluster = heldBy(holder, sides);
    cluster.kill(beside);
    cluster.kill(holder);
    cluster.run(25_000);
    expect([holder, beside]).not.toContain(cluster.holder(ADDRESS));
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([cluster.holder(ADDRESS)]);
    expect(cluster.moves.at(-1)?.reason).toBe("holder-lease-expired");
  });

  test("in a private VLAN, candidates take over in order on Lease expiry", () => {
    const cluster = sites({ n1: 1, n2: 2, n3: 3 }, 5);
    const holder = cluster.holder(ADDRESS) ?? "";
    cluster.kill(holder);
    cluster.run(25_000);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([cluster.holder(ADDRESS)]);
    expect(cluster.moves.at(-1)?.reason).toBe("holder-lease-expired");
  });
});

test("in a private VLAN, a dead holder is replaced only when its Lease expires", () => {
  const cluster = new Cluster({ seed: 7, nodes: 3, addresses: 1 });
  cluster.network.isolated = true;
  cluster.run(5_000);
  const holder = cluster.holder(ADDRESS) ?? "";
  cluster.kill(holder);
  // The Lease was renewed at most 3.6 s earlier, and expires after 10 s.
  cluster.run(6_000);
  expect(cluster.holder(ADDRESS)).toBe(holder);
  cluster.run(9_000);
  expect(cluster.holder(ADDRESS)).not.toBe(holder);
  expect(cluster.moves.at(-1)?.reason).toBe("holder-lease-expired");
  expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([cluster.holder(ADDRESS)]);
});

describe("in a private VLAN with a router", () => {
  function privateVlan(options: ClusterOptions): Cluster {
    const cluster = new Cluster(options);
    cluster.network.isolated = true;
    cluster.run(12_000);
    cluster.moves.length = 0;
    return cluster;
  }

  test("nothing moves during or after an API outage, in which no Lease can be renewed", () => {
    const cluster = privateVlan({ seed: 7, nodes: 3, addresses: 6 });
    injectFault(cluster, "api-down", "n1", 60_000);
    cluster.run(90_000);
    expect(cluster.moves).toEqual([]);
  });

  test.each(firstSeeds(4))("a dead holder's address goes straight to the preferred node (seed %i)", (seed) => {
    const cluster = privateVlan({ seed, nodes: 4, addresses: 1 });
    const holder = cluster.holder(ADDRESS) ?? "";
    const preferred = cluster.names.find((node) => node !== holder) ?? "";
    preferEdgeNodes(cluster);
    cluster.api.putNode(preferred, nodeObject({ labels: EDGE }));
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(60_000);
    expect(cluster.moves.map(({ node }) => node)).toEqual([preferred]);
    expect(allViolations(cluster)).toEqual([]);
  });
});
