/** Nodes with two interfaces on separate segments. A verdict on one segment must not affect the other. */
import { describe, expect, test } from "@jest/globals";
import { allViolations, heldBy, settledCluster } from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";
import type { SimNetwork } from "../world/network.ts";
import { segmentOf } from "../world/objects.ts";

/** Returns a converged cluster, a node that holds addresses on both segments, and the second segment. */
function twoSegments(): { readonly cluster: Cluster; readonly node: string; readonly network: SimNetwork } {
  const { cluster } = settledCluster({ addresses: 6, secondSegmentAddresses: 6 });
  const node = cluster.names.find((name) => [0, 1].every((segment) => heldOn(cluster, name, segment).length > 0));
  const network = cluster.networks.get("eth1");
  if (node === undefined || network === undefined) throw new Error("no node holds addresses on both segments");
  return { cluster, node, network };
}

function heldOn(cluster: Cluster, node: string, segment: number): readonly string[] {
  return heldBy(cluster, node).filter((address) => segmentOf(address) === segment);
}

/** Kills the switch port: the node keeps its carrier, but can neither send nor receive. */
function breakPort(network: SimNetwork, node: string): void {
  network.mute.add(node);
  network.deaf.add(node);
}

function holders(cluster: Cluster, addresses: readonly string[]): readonly (string | undefined)[] {
  return addresses.map((address) => cluster.holder(address));
}

describe("nodes with two interfaces", () => {
  test.each([
    ["it is unplugged", "cable", 1_000],
    ["its port is dead but has a carrier", "port", 500],
    ["its port is dead and the API server is slow", "slow", 500],
  ] as const)("only the addresses of a failed interface move: %s", (_, failure, gapMsMax) => {
    const { cluster, node, network } = twoSegments();
    const [onWorking, onFailed] = [heldOn(cluster, node, 0), heldOn(cluster, node, 1)];
    if (failure === "slow") cluster.api.slowMs = 2_000;
    if (failure === "cable") cluster.unplug(node, network);
    else breakPort(network, node);
    cluster.run(15_000);
    expect([onWorking, onFailed].map((addresses) => addresses.length > 0)).toEqual([true, true]);
    expect(holders(cluster, onFailed)).not.toContain(node);
    expect(Math.max(...onFailed.map((address) => cluster.invariants.gapMsOf(address)))).toBeLessThan(gapMsMax);
    // On the other interface nothing moved and there was no gap.
    expect(holders(cluster, onWorking)).toEqual(onWorking.map(() => node));
    expect(onWorking.map((address) => cluster.invariants.gapMsOf(address))).toEqual(onWorking.map(() => 0));
    expect(cluster.moves.filter(({ name }) => segmentOf(name) === 0)).toEqual([]);
    cluster.heal();
    cluster.run(15_000);
    expect(allViolations(cluster)).toEqual([]);
    expect(holders(cluster, onWorking)).toEqual(onWorking.map(() => node));
  });

  test("a node that is isolated on one interface takes over nothing there, although the other interface works", () => {
    const { cluster, node, network } = twoSegments();
    const other = cluster.names.find((name) => name !== node) ?? "";
    const before = [...cluster.api.vips.keys()].filter((address) => cluster.holder(address) !== other);
    const holdersBefore = holders(cluster, before);
    breakPort(network, other);
    cluster.run(15_000);
    expect(holders(cluster, before)).toEqual(holdersBefore);
    expect(before.map((address) => cluster.invariants.gapMsOf(address))).toEqual(before.map(() => 0));
    cluster.heal();
    cluster.run(15_000);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a dead node is detected on each segment separately", () => {
    const { cluster, node } = twoSegments();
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
