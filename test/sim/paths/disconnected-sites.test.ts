/**
 * Two disconnected sites that share a subnet, and networks in which no node can reach another: what a node may conclude
 * about a holder that it has never reached.
 */
import { describe, expect, test } from "@jest/globals";
import { rendezvousOrder } from "../../../speaker/layer2/candidates/rendezvous.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, EDGE, FOR_LONG_MS, firstSeeds, preferEdgeNodes } from "../fixtures.ts";
import { Cluster, type ClusterOptions } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

/** A cluster that is partitioned from the start into the given sides. */
function sites(sides: Readonly<Record<string, number>>, seed = 1): Cluster {
  const cluster = new Cluster({ seed, nodes: Object.keys(sides).length, addresses: 1, gateway: false });
  for (const [node, side] of Object.entries(sides)) cluster.network.sides.set(node, side);
  cluster.run(20_000);
  return cluster;
}

/** The cluster from the first seed that makes this node the holder. */
function sitesWithHolder(node: string, sides: Readonly<Record<string, number>>): Cluster {
  for (let seed = 1; seed < 40; seed++) {
    const cluster = sites(sides, seed);
    if (cluster.holder(ADDRESS) === node) return cluster;
  }
  throw new Error(`no seed gives the address to ${node}`);
}

/** Four nodes at two sites: the holder with one peer, and the two others. */
function twoSites(): { readonly cluster: Cluster; readonly holder: string; readonly peer: string } {
  const all = ["n1", "n2", "n3", "n4"];
  const [holder = "", , , peer = ""] = rendezvousOrder(ADDRESS, all);
  const sides = Object.fromEntries(all.map((node) => [node, node === holder || node === peer ? 0 : 1]));
  return { cluster: sitesWithHolder(holder, sides), holder, peer };
}

describe("nodes that have never reached each other", () => {
  test("nodes that reach each other publish the same segment name in their Leases", () => {
    const cluster = sites({ n1: 0, n2: 0, n3: 1, n4: 1 });
    const names = [...cluster.api.leases.values()].map((lease) => `${lease.node} ${lease.nodeInfo.segments["eth0"]}`);
    expect(names.sort()).toEqual(["n1 n1", "n2 n1", "n3 n3", "n4 n3"]);
  });

  test("a holder without API access is left to the node at its site, which still gets its replies", () => {
    const { cluster, holder, peer } = twoSites();
    cluster.setApiReachable(holder, false);
    cluster.run(35_000);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    // Once its Node is NotReady, the peer at its site takes over, and the holder sees the announcement.
    cluster.run(25_000);
    expect(cluster.holder(ADDRESS)).toBe(peer);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([peer]);
  });

  test("the other site takes over on Lease expiry if no node is left at the holder's site", () => {
    const { cluster, holder, peer } = twoSites();
    cluster.kill(peer);
    cluster.kill(holder);
    cluster.run(25_000);
    expect([holder, peer]).not.toContain(cluster.holder(ADDRESS));
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([cluster.holder(ADDRESS)]);
    expect(cluster.moves.at(-1)?.reason).toBe("holder-lease-expired");
  });

  test("in a private VLAN, candidates take over in order on Lease expiry", () => {
    const cluster = sites({ n1: 1, n2: 2, n3: 3 });
    const holder = cluster.holder(ADDRESS) ?? "";
    cluster.kill(holder);
    cluster.run(25_000);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([cluster.holder(ADDRESS)]);
    expect(cluster.moves.at(-1)?.reason).toBe("holder-lease-expired");
  });
});

test("in a private VLAN, a dead holder is replaced only when its Lease expires", () => {
  const cluster = new Cluster({ nodes: 3, addresses: 1 });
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
    const cluster = privateVlan({ nodes: 3, addresses: 6 });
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
