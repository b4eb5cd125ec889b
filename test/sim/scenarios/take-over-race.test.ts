/** Two candidates take over the same address before either is recorded. */
import { expect, test } from "@jest/globals";
import { rendezvousOrder } from "../../../speaker/layer2/candidates/rendezvous.ts";
import { longTest } from "../../long-test.ts";
import { IS_FULL } from "../../scale.ts";
import { injectFault } from "../faults.ts";
import {
  ADDRESS,
  allViolations,
  clusterWithOneHolder,
  FOR_LONG_MS,
  firstSeeds,
  heldBy,
  settledCluster,
} from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";

/** The other nodes, in the order in which they take over ADDRESS. */
function successorsOf(cluster: Cluster, holder: string): readonly string[] {
  return rendezvousOrder(ADDRESS, cluster.names).filter((node) => node !== holder);
}

// The first candidate's announcements are rate-limited, so the second candidate, 100 ms later, has not seen them all.
longTest.each(firstSeeds(3))(
  "with 200 addresses and API calls of two seconds, one of the two nodes keeps announcing (seed %i)",
  (seed) => {
    const cluster = clusterWithOneHolder({ seed, addresses: 200 });
    cluster.api.slowMs = 2_000;
    injectFault(cluster, "power", "n1", FOR_LONG_MS);
    cluster.run(20_000);
    // Make sure that the race actually happened.
    expect(cluster.moves.length).toBeGreaterThan(200);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(cluster.invariants.longestOverlapMs).toBeLessThan(250);
    expect(allViolations(cluster)).toEqual([]);
  },
);

test("if the failed holder announces between the new holder's rounds, a third node without API access trusts the last announcer", () => {
  const { cluster, holder } = settledCluster();
  const { network } = cluster;
  const [newHolder = "", third = ""] = successorsOf(cluster, holder);
  cluster.setApiReachable(third, false);
  network.deaf.add(holder);
  network.mute.add(holder);
  cluster.run(500);
  expect(cluster.moves).toMatchObject([{ node: newHolder, reason: "holder-unreachable" }]);
  // The old holder can send again, but still not receive. The new holder confirms its record and announces again.
  network.mute.delete(holder);
  network.announce(holder, ADDRESS, "request");
  network.announce(holder, ADDRESS, "reply");
  cluster.run(200);
  expect(cluster.processes.get(third)?.[0]?.state.addresses.get(ADDRESS)?.lastAnnouncer?.node).toBe(newHolder);
  // The verdict on the old holder remains, and is reported again within a second.
  cluster.run(4_000);
  expect(cluster.moves).toHaveLength(1);
  expect(cluster.invariants.longestOverlapMs).toBe(0);
  cluster.heal();
  cluster.run(10_000);
  expect(allViolations(cluster)).toEqual([]);
});

test.each(firstSeeds(6))(
  "a node without API access that took over an address recorded for another withdraws within a second of seeing it (seed %i)",
  (seed) => {
    const { cluster, holder } = settledCluster({ seed });
    const { network } = cluster;
    const [newHolder = "", recorded = ""] = successorsOf(cluster, holder);
    cluster.setApiReachable(newHolder, false);
    cluster.run(13_000);
    network.mute.add(recorded);
    cluster.run(2_000);
    cluster.unplug(holder);
    cluster.run(400);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([recorded, newHolder].sort());
    expect(cluster.holder(ADDRESS)).toBe(recorded);
    network.mute.delete(recorded);
    cluster.run(400);
    // Both nodes announce their addresses to the returning node, which restarts their rounds.
    cluster.plug(holder);
    cluster.run(2_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([recorded]);
    expect(allViolations(cluster)).toEqual([]);
  },
);

test.each(firstSeeds(IS_FULL ? 10 : 1))(
  "an unrecorded holder withdraws when a node that it cannot reach is recorded (seed %i)",
  (seed) => {
    const { cluster, holder } = settledCluster({ seed, nodes: 5 });
    const [first = "", second = ""] = successorsOf(cluster, holder);
    cluster.network.blocked.add(`${first}>${second}`);
    cluster.network.blocked.add(`${second}>${first}`);
    // The first candidate's write is lost, and will time out only after the record has arrived by watch.
    cluster.setApiReachable(first, false);
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(900);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([first, second].sort());
    expect(cluster.holder(ADDRESS)).toBe(second);
    cluster.setApiReachable(first, true);
    cluster.run(10);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([second]);
    expect(cluster.invariants.violations).toEqual([]);
  },
);

test("the API server decides between nodes that cannot reach each other and take over at the same time", () => {
  const { cluster, holder, others } = settledCluster({ nodes: 5, addresses: 12 });
  for (const from of others) for (const to of others) cluster.network.blocked.add(`${from}>${to}`);
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(20_000);
  expect(cluster.invariants.violations).toEqual([]);
});

test.each(firstSeeds(IS_FULL ? 7 : 1))(
  "each address is taken over once, even if frames are delayed by as much as the verdicts differ in time (seed %i)",
  (seed) => {
    const { cluster, holder } = settledCluster({ seed, nodes: 7, addresses: 28 });
    cluster.network.delayMsMax = 15;
    const lost = heldBy(cluster, holder);
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(3_000);
    expect(cluster.moves).toHaveLength(lost.length);
  },
);

test.each([0, 1])(
  "an announcement is trusted only briefly if its sender dies before it is recorded (standby %i)",
  (index) => {
    const { cluster, holder, others } = settledCluster();
    const newHolder = others[index] ?? "";
    cluster.api.cutOff.add(newHolder);
    cluster.kill(holder);
    cluster.run(3_000);
    cluster.kill(newHolder);
    cluster.heal();
    cluster.run(9_000);
    expect(cluster.invariants.violations).toEqual([]);
  },
);
