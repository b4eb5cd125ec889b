/** Which nodes the speakers steer around with avoidDeadNodes. */
import { describe, expect, test } from "@jest/globals";
import { isDead } from "../../../speaker/avoided-nodes.ts";
import { nodesMonitoredBy } from "../../../speaker/layer2/node/probe-plan.ts";
import { IS_FULL } from "../../scale.ts";
import { injectFault } from "../faults.ts";
import { allViolations, FOR_LONG_MS, firstSeeds, heldBy, runUntil, settledCluster } from "../fixtures.ts";
import { describeRun, randomRun } from "../random/random-run.ts";
import type { Cluster, ClusterOptions } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

const SEEDS = firstSeeds(IS_FULL ? 2 : 1);

const settled = (options: Partial<ClusterOptions>) =>
  settledCluster({ avoidsDeadNodes: true, hosts: false, ...options });

/** The nodes that a node's speaker avoids. With `onlyConfirmed`, those whose pods' connections it would reset. */
function avoidedBy(cluster: Cluster, node: string, onlyConfirmed = false): readonly string[] {
  return (cluster.processes.get(node) ?? []).flatMap(({ state }) =>
    [...state.avoidedNodes]
      .filter(([, dead]) => isDead(dead) && !(onlyConfirmed && dead.state === "dead"))
      .map(([name]) => name),
  );
}

const confirmedBy = (cluster: Cluster, node: string) => avoidedBy(cluster, node, true);

/** Runs the cluster, and returns everything that `read` returned meanwhile. */
function seenDuring(cluster: Cluster, forMs: number, read: () => readonly string[]): readonly string[] {
  const seen = new Set<string>();
  for (let ms = 0; ms < forMs; ms += 50) {
    cluster.run(50);
    for (const one of read()) seen.add(one);
  }
  return [...seen].sort();
}

/** Eight nodes, so that some holders do not monitor the idle node. */
function withIdleNode(options: Partial<ClusterOptions>) {
  const { cluster } = settled({ nodes: 8, addresses: 7, ...options });
  const holders = cluster.names.filter((node) => heldBy(cluster, node).length > 0);
  return { cluster, holders, idle: cluster.names.find((node) => !holders.includes(node)) ?? "" };
}

describe.each(SEEDS)("seed %i", (seed) => {
  test.each([
    ["down", false],
    ["up", true],
  ])("every holder avoids a dead node that holds nothing until it returns, with the API server %s", (_, isApiUp) => {
    const { cluster, holders, idle } = withIdleNode({ seed });
    const avoided = () => holders.map((node) => avoidedBy(cluster, node).join());
    expect(holders.length).toBeGreaterThan(3);
    cluster.setApiUp(isApiUp);
    cluster.setApiReachable(idle, false);
    injectFault(cluster, "power", idle, 50_000);
    cluster.run(2_000);
    expect(avoided()).toEqual(holders.map(() => idle));
    expect(seenDuring(cluster, 1_300, () => holders.flatMap((node) => confirmedBy(cluster, node)))).toEqual([]);
    const confirming = () => holders.filter((node) => confirmedBy(cluster, node).includes(idle));
    // A client retransmits after 6.6 s, and its connection must be reset then.
    expect(seenDuring(cluster, 2_700, confirming)).toEqual(holders);
    // With the API server up, the Lease expires and the Node turns NotReady. At the end, the node replies again.
    expect(seenDuring(cluster, 49_000, avoided)).toEqual([idle]);
    cluster.heal();
    cluster.run(20_000);
    expect(cluster.names.flatMap((node) => avoidedBy(cluster, node))).toEqual([]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("the successor avoids a holder that died with the API server", () => {
    const { cluster, holder } = settled({ seed, nodes: 6 });
    cluster.setApiUp(false);
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(2_000);
    expect(cluster.moves.map(({ node }) => avoidedBy(cluster, node))).toEqual([[holder]]);
  });

  test("every holder avoids a node that dies right after its speaker released its Lease", () => {
    const { cluster, holders, idle } = withIdleNode({ seed });
    injectFault(cluster, "sigterm", idle, FOR_LONG_MS);
    runUntil(cluster, () => cluster.api.leases.get(idle)?.instance === "", 5_000);
    injectFault(cluster, "power", idle, FOR_LONG_MS);
    cluster.run(2_500);
    expect(holders.map((node) => avoidedBy(cluster, node))).toEqual(holders.map(() => [idle]));
  });

  test("a node that gets its first address later learns of a dead node from the repeated alarms", () => {
    const { cluster, holder, others } = settled({ seed, nodes: 8 });
    const [dead = ""] = others;
    const successor =
      others.find(
        (node) =>
          !nodesMonitoredBy(
            node,
            cluster.names.filter((name) => name !== node),
          ).has(dead) && node !== dead,
      ) ?? "";
    injectFault(cluster, "power", dead, FOR_LONG_MS);
    cluster.run(3_000);
    expect(avoidedBy(cluster, successor)).toEqual([]);
    for (const node of [holder, ...others])
      if (node !== successor && node !== dead) cluster.api.putNode(node, nodeObject({ outOfService: true }));
    runUntil(cluster, () => cluster.moves.some(({ node }) => node === successor), 15_000, 50);
    cluster.run(2_000);
    expect(avoidedBy(cluster, successor)).toEqual([dead]);
  });

  test("stopping only the speaker gives no verdict that its node is gone", () => {
    const { cluster, holder } = settled({ seed });
    injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
    const verdicts = () =>
      [...cluster.processes.values()]
        .flat()
        .flatMap(({ state }) => [...state.verdicts.values()].map(({ kind }) => kind));
    expect(seenDuring(cluster, 20_000, verdicts)).not.toContain("gone");
    expect(cluster.api.leases.get(holder)?.instance).toBe("");
  });

  test.each(["dead-port", "unplug", "partition"] as const)("a node that is isolated by %s avoids none", (fault) => {
    const { cluster, holder } = settled({ seed, nodes: 5, addresses: 5 });
    cluster.setApiReachable(holder, false);
    injectFault(cluster, fault, holder, 15_000);
    expect(seenDuring(cluster, 20_000, () => avoidedBy(cluster, holder))).toEqual([]);
  });

  test("frame loss and stalls confirm no node, even without the API server", () => {
    const { cluster, holder } = settled({ seed, nodes: 6, addresses: 4 });
    cluster.setApiUp(false);
    injectFault(cluster, "lossy", holder, FOR_LONG_MS);
    for (const node of cluster.names) injectFault(cluster, "stalls", node, FOR_LONG_MS);
    expect(seenDuring(cluster, 30_000, () => cluster.names.flatMap((node) => confirmedBy(cluster, node)))).toEqual([]);
  });

  test("a node that renews its Lease through another network is never confirmed", () => {
    const { cluster, holders, idle } = withIdleNode({ seed });
    injectFault(cluster, "dead-port", idle, FOR_LONG_MS);
    const confirmed = () => holders.flatMap((node) => confirmedBy(cluster, node));
    expect(seenDuring(cluster, 15_000, confirmed)).toEqual([]);
    expect(holders.flatMap((node) => avoidedBy(cluster, node))).toEqual([]);
  });

  test("a short outage ends without the API server", () => {
    const { cluster, holder, others } = settled({ seed });
    const [other = ""] = others;
    cluster.setApiUp(false);
    injectFault(cluster, "dead-port", other, 2_000);
    cluster.run(2_000);
    expect(avoidedBy(cluster, holder)).toEqual([other]);
    cluster.run(1_000);
    expect(avoidedBy(cluster, holder)).toEqual([]);
  });

  test("the minority of a partition confirms no node once the others reply again", () => {
    const { cluster } = settled({ seed, nodes: 5, addresses: 10 });
    const minority = ["n1", "n2"];
    cluster.setApiUp(false);
    for (const node of minority) injectFault(cluster, "partition", node, 12_000);
    cluster.run(13_000);
    expect(cluster.processes.get("n1")?.[0]?.state.deadNodes.size).toBe(3);
    // The others renew their Leases one by one, so for a moment fewer than half seem dead.
    cluster.setApiUp(true);
    expect(seenDuring(cluster, 10_000, () => minority.flatMap((node) => confirmedBy(cluster, node)))).toEqual([]);
  });

  test("a node without a speaker is confirmed only once it replies on neither of two networks", () => {
    const { cluster, holders, idle } = withIdleNode({ seed, addresses: 5, secondSegmentAddresses: 2 });
    const confirming = () => holders.filter((node) => confirmedBy(cluster, node).includes(idle));
    cluster.kill(idle);
    cluster.unplug(idle);
    expect(seenDuring(cluster, 15_000, confirming)).toEqual([]);
    for (const network of cluster.networks.values()) cluster.unplug(idle, network);
    expect(seenDuring(cluster, 10_000, confirming)).toEqual(holders);
  });

  test("the election keeps its guarantees under random faults", () => {
    const run = randomRun({ seed, nodes: 3, addresses: 2, faults: 8, avoidsDeadNodes: true });
    expect(run.violations.length === 0 ? "" : describeRun(run)).toBe("");
  });
});

describe.each(SEEDS)("with all, seed %i", (seed) => {
  /** The nodes that would reset connections to ClusterIPs. */
  const resetting = (cluster: Cluster) =>
    cluster.names.filter((node) =>
      cluster.processes
        .get(node)
        ?.some(({ state }) => state.avoidedNodes.values().some((one) => one.state === "long-dead")),
    );

  test.each([true, false])("every node avoids a dead one, and resets only after 30 s (API up: %s)", (isApiUp) => {
    const { cluster, idle } = withIdleNode({ seed, addresses: 1, avoidsDeadNodes: "all" });
    const alive = cluster.names.filter((node) => node !== idle);
    cluster.setApiUp(isApiUp);
    injectFault(cluster, "power", idle, FOR_LONG_MS);
    cluster.run(2_000);
    expect(alive.map((node) => avoidedBy(cluster, node))).toEqual(alive.map(() => [idle]));
    expect(seenDuring(cluster, 28_000, () => resetting(cluster))).toEqual([]);
    expect(seenDuring(cluster, 6_000, () => resetting(cluster))).toEqual(alive);
  });

  test.each([4, 8])("two even partitions of %i nodes, for 20 s each, reset no connection to a ClusterIP", (nodes) => {
    const { cluster } = settled({ seed, nodes, avoidsDeadNodes: "all" });
    cluster.setApiUp(false);
    for (let round = 0; round < 2; round++) {
      for (const node of cluster.names.slice(nodes / 2)) injectFault(cluster, "partition", node, 20_000);
      expect(seenDuring(cluster, 35_000, () => resetting(cluster))).toEqual([]);
    }
  });
});
