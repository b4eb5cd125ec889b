/** Nodes with two interfaces on separate segments. A verdict on one segment must not affect the other. */
import { describe, expect, test } from "@jest/globals";
import type { Cluster } from "../world/cluster.ts";
import { segmentOf } from "../world/objects.ts";
import { allViolations, settledCluster } from "./fixtures.ts";
import { breakPort, heldOn, twoSegments } from "./two-segments.ts";

function holders(cluster: Cluster, addresses: readonly string[]): readonly (string | undefined)[] {
  return addresses.map((address) => cluster.holder(address));
}

describe("nodes with two interfaces", () => {
  test.each([
    ["it is unplugged", "cable", 1_000],
    ["its port is dead but has a carrier", "port", 500],
    ["its port is dead and the API server is slow", "slow", 500],
  ] as const)("only the addresses of a failed interface move: %s", (_, how, gapMsMax) => {
    const { cluster, node, network } = twoSegments({});
    const [here, beside] = [heldOn(cluster, node, 0), heldOn(cluster, node, 1)];
    if (how === "slow") cluster.api.slowMs = 2_000;
    if (how === "cable") cluster.unplug(node, network);
    else breakPort(network, node);
    cluster.run(15_000);
    expect([here, beside].map((addresses) => addresses.length > 0)).toEqual([true, true]);
    expect(holders(cluster, beside)).not.toContain(node);
    expect(Math.max(...beside.map((address) => cluster.invariants.gapMsOf(address)))).toBeLessThan(gapMsMax);
    // On the other interface nothing moved and there was no gap.
    expect(holders(cluster, here)).toEqual(here.map(() => node));
    expect(here.map((address) => cluster.invariants.gapMsOf(address))).toEqual(here.map(() => 0));
    expect(cluster.moves.filter(({ name }) => segmentOf(name) === 0)).toEqual([]);
    cluster.heal();
    cluster.run(15_000);
    expect(allViolations(cluster)).toEqual([]);
    expect(holders(cluster, here)).toEqual(here.map(() => node));
  });

  test("a node that is isolated on one interface takes over nothing there, although the other interface works", () => {
    const { cluster, node, network } = twoSegments({});
    const other = cluster.names.find((name) => name !== node) ?? "";
    const before = [...cluster.api.vips.keys()].filter((address) => cluster.holder(address) !== other);
    const were = holders(cluster, before);
    breakPort(network, other);
    cluster.run(15_000);
    expect(holders(cluster, before)).toEqual(were);
    expect(before.map((address) => cluster.invariants.gapMsOf(address))).toEqual(before.map(() => 0));
    cluster.heal();
    cluster.run(15_000);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a dead node is detected on each segment separately", () => {
    const { cluster, node } = twoSegments({});
    cluster.kill(node);
    cluster.network.off.add(node);
    cluster.run(5_000);
    expect([...heldOn(cluster, node, 0), ...heldOn(cluster, node, 1)]).toEqual([]);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a cluster with one segment has no second interface", () => {
    expect([...settledCluster().cluster.networks.keys()]).toEqual(["eth0"]);
  });
});
