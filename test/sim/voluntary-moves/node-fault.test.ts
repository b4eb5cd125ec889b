/** Moves caused by a fault of the holder's node: the NetworkUnavailable condition, Cilium's taint, or a lost uplink. */
import { describe, expect, test } from "@jest/globals";
import { ADDRESS, allViolations, moveReasons, settledCluster } from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";
import { nodeObject, serviceAddress, virtualIP } from "../world/objects.ts";

describe("the holder's Node reports NetworkUnavailable", () => {
  test("nothing moves if it lasts 20 s, as when a network plugin starts", () => {
    const { cluster, holder } = settledCluster({ addresses: 5 });
    const moves = cluster.moves.length;
    cluster.api.putNode(holder, nodeObject({ networkUnavailable: true }));
    cluster.run(20_000);
    cluster.api.putNode(holder, nodeObject());
    cluster.run(60_000);
    expect(cluster.moves).toHaveLength(moves);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("the holder hands over after 30 s, and nothing moves back", () => {
    const { cluster, holder } = settledCluster({ addresses: 5 });
    const before = cluster.moves.length;
    cluster.api.putNode(holder, nodeObject({ networkUnavailable: true }));
    cluster.run(33_000);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    expect(new Set(moveReasons(cluster, before))).toEqual(new Set(["hand-over-network-unavailable"]));
    const moves = cluster.moves.length;
    cluster.api.putNode(holder, nodeObject());
    cluster.run(120_000);
    expect(cluster.moves).toHaveLength(moves);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("nothing moves if all Nodes report it within two seconds", () => {
    const { cluster } = settledCluster({ addresses: 5 });
    const moves = cluster.moves.length;
    for (const name of cluster.names) {
      cluster.api.putNode(name, nodeObject({ networkUnavailable: true }));
      cluster.run(900);
    }
    cluster.run(60_000);
    expect(cluster.moves).toHaveLength(moves);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });
});

describe("the holder's network agent is not ready", () => {
  test("the node gets no new address, and keeps its own through a restart of the agent", () => {
    const { cluster, holder } = settledCluster({ addresses: 5 });
    cluster.api.putNode(holder, nodeObject({ agentNotReady: true }));
    cluster.run(1_000);
    const added = Array.from({ length: 12 }, (_, index) => serviceAddress(20 + index));
    for (const address of added) cluster.api.putVip(virtualIP(address, 0));
    cluster.run(110_000);
    cluster.api.putNode(holder, nodeObject());
    cluster.run(60_000);
    expect(added.map((address) => cluster.holder(address))).not.toContain(holder);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("the holder hands over after two minutes", () => {
    const { cluster, holder } = settledCluster({ addresses: 5 });
    const before = cluster.moves.length;
    cluster.api.putNode(holder, nodeObject({ agentNotReady: true }));
    cluster.run(123_000);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    expect(new Set(moveReasons(cluster, before))).toEqual(new Set(["hand-over-agent-not-ready"]));
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });
});

/** Simulates a report from the node's uplink monitor. */
function setUplink(cluster: Cluster, node: string, lost: readonly string[]): void {
  for (const process of cluster.processes.get(node) ?? []) process.post({ type: "uplink", lost });
}

describe("the uplink check", () => {
  test("a holder whose gateway is unresponsive hands over without a gap, and nothing moves back", () => {
    const { cluster, holder } = settledCluster({ addresses: 5 });
    const before = cluster.moves.length;
    const held = [...cluster.api.vips.values()].filter((vip) => vip.holder?.node === holder).length;
    setUplink(cluster, holder, ["eth0"]);
    cluster.run(6_000);
    expect(moveReasons(cluster, before)).toEqual(Array(held).fill("hand-over-uplink-lost"));
    expect([...cluster.api.vips.values()].some((vip) => vip.holder?.node === holder)).toBe(false);
    const moves = cluster.moves.length;
    setUplink(cluster, holder, []);
    cluster.run(120_000);
    expect(cluster.moves).toHaveLength(moves);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("nothing moves when the router itself fails and all nodes notice within two seconds", () => {
    const { cluster } = settledCluster({ addresses: 5 });
    const moves = cluster.moves.length;
    for (const lost of [["eth0"], []]) {
      for (const name of cluster.names) {
        setUplink(cluster, name, lost);
        cluster.run(700);
      }
      cluster.run(60_000);
    }
    expect(cluster.moves).toHaveLength(moves);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("a node without an uplink takes over only if no other node is left", () => {
    const { cluster, holder, others } = settledCluster();
    const [first = "", second = ""] = others;
    setUplink(cluster, first, ["eth0"]);
    cluster.run(3_000);
    cluster.unplug(holder);
    cluster.run(1_000);
    expect(cluster.holder(ADDRESS)).toBe(second);
    cluster.unplug(second);
    cluster.run(15_000);
    expect(cluster.holder(ADDRESS)).toBe(first);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([first]);
  });
});
