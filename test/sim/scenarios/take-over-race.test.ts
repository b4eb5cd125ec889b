/**
 * The first candidate's announcements are rate-limited, so the second candidate, 100 ms later, has not seen them all.
 * Both then announce without a record.
 */

import { expect, test } from "@jest/globals";
import { orderCandidates } from "../../../speaker/layer2/candidates/order.ts";
import { longTest } from "../../long-test.ts";
import { injectFault } from "../random/faults.ts";
import { ADDRESS, allViolations, clusterWithOneHolder, FOR_LONG_MS, settledCluster } from "./fixtures.ts";

longTest.each([1, 2, 3])(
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
  const placement = cluster.processes.get(holder)?.[0]?.state.placements.get(ADDRESS);
  const order = placement === undefined ? [] : orderCandidates(placement);
  const [newHolder = "", third = ""] = order.map(({ node }) => node).filter((node) => node !== holder);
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

test.each([1, 2, 3, 5, 6])(
  "a node without API access that took over an address recorded for another withdraws within a second of seeing it (seed %i)",
  (seed) => {
    const { cluster, holder } = settledCluster({ seed });
    const { network } = cluster;
    const placement = cluster.processes.get(holder)?.[0]?.state.placements.get(ADDRESS);
    const order = placement === undefined ? [] : orderCandidates(placement);
    const [newHolder = "", named = ""] = order.map(({ node }) => node).filter((node) => node !== holder);
    cluster.setApiReachable(newHolder, false);
    cluster.run(13_000);
    network.mute.add(named);
    cluster.run(2_000);
    cluster.unplug(holder);
    cluster.run(400);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([named, newHolder].sort());
    expect(cluster.holder(ADDRESS)).toBe(named);
    network.mute.delete(named);
    cluster.run(400);
    // Both nodes announce their addresses to the returning node, which restarts their rounds.
    cluster.plug(holder);
    cluster.run(2_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([named]);
    expect(allViolations(cluster)).toEqual([]);
  },
);
