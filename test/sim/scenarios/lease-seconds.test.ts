/** With a long `leaseSeconds`, only what waits for a Lease becomes slower. */
import { expect, test } from "@jest/globals";
import { isDead } from "../../../speaker/avoided-nodes.ts";
import { exhaustiveTest, longTest } from "../../long-test.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, firstSeeds, runUntil, settledCluster } from "../fixtures.ts";
import { randomRun } from "../random/random-run.ts";

const leaseSeconds = 40;

longTest("rolling updates that raise and lower the setting move no address and expire no Lease", () => {
  for (const seed of firstSeeds(3)) {
    const { cluster } = settledCluster({ seed, addresses: 4 });
    for (const next of [60, 10]) {
      cluster.leaseSeconds = next;
      for (const node of cluster.names) {
        injectFault(cluster, "rolling-update", node, FOR_LONG_MS);
        for (let second = 0; second < 30; second++) {
          cluster.run(1_000);
          const peers = [...cluster.processes.values()].flat().flatMap(({ state }) => [...state.peers.values()]);
          expect(peers.filter(({ lease }) => lease !== "fresh")).toEqual([]);
        }
        expect(cluster.api.leases.get(node)?.leaseSeconds).toBe(next);
      }
    }
    expect([cluster.moves, cluster.longestOutageMs, allViolations(cluster)]).toEqual([[], 0, []]);
  }
});

test.each<[number, boolean]>([
  [3, true],
  [3, false],
  [2, true],
  [2, false],
])("after a power loss among %i nodes (API up: %s), failover and steering do not wait", (nodes, isApiUp) => {
  const { cluster, holder, others } = settledCluster({ nodes, leaseSeconds, avoidsDeadNodes: true });
  cluster.setApiUp(isApiUp);
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(1_000);
  const [successor = ""] = cluster.invariants.announcingNodes(ADDRESS);
  expect(others).toContain(successor);
  expect(isDead(cluster.processes.get(successor)?.[0]?.state.deadNodes.get(holder))).toBe(true);
});

test("two nodes without a gateway fail over once the holder has missed a renewal", () => {
  const { cluster, holder } = settledCluster({ nodes: 2, gateway: false, leaseSeconds });
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  runUntil(cluster, () => cluster.holder(ADDRESS) !== holder, 17_000, 100);
  expect(allViolations(cluster)).toEqual([]);
});

exhaustiveTest("random faults violate no invariant", () => {
  for (const seed of firstSeeds(20))
    expect(randomRun({ seed, nodes: 3, addresses: 2, faults: 8, leaseSeconds }).violations).toEqual([]);
});
