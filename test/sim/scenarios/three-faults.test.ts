/**
 * The combinations of faults that break a guarantee, in the order of "Three faults at once" in docs/limits.md. Each
 * scenario checks that the violation occurs, and bounds it. If one no longer occurs, remove it from that page.
 */
import { describe, expect } from "@jest/globals";
import { rendezvousOrder } from "../../../speaker/layer2/candidates/rendezvous.ts";
import { longTest } from "../../long-test.ts";
import { IS_FULL } from "../../scale.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, cachedNodes, firstSeeds, runUntil, settledCluster } from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

const announcing = (cluster: Cluster) => cluster.invariants.announcingNodes(ADDRESS);

/** The cluster has converged, and has violated this invariant and no other. */
function expectOnlyViolation(cluster: Cluster, invariant: "overlap" | "stale cache" | "recovery"): void {
  expect(cluster.invariants.convergenceErrors()).toEqual([]);
  expect(cachedNodes(cluster)).toEqual(announcing(cluster));
  expect([...new Set(cluster.invariants.violations.map((message) => message.split(": ")[1]))]).toEqual([invariant]);
}

/** Only a client with an open connection keeps the hung node's MAC, and only while that node forwards its traffic. */
function expectStaleCache(cluster: Cluster, holder: string, hung: string): void {
  cluster.resetOutages();
  cluster.run(60_000);
  expect(announcing(cluster)).toEqual([holder]);
  const caches = Object.fromEntries(cluster.hosts.map((host) => [host.name, host.nodeOf(ADDRESS)]));
  expect(caches).toEqual({ tcp: hung, udp: holder });
  // The other client loses one packet when it resolves the address again.
  expect(cluster.longestOutageMs).toBeLessThanOrEqual(20);
  cluster.retire(hung);
  cluster.run(45_000);
  // The entry stays reachable for 30 s, and the client's kernel then waits 5 s and probes for 3 s.
  expect(cluster.longestOutageMs).toBeLessThanOrEqual(38_200);
  expectOnlyViolation(cluster, "stale cache");
}

describe.each(firstSeeds(IS_FULL ? 3 : 1))("seed %i", (seed) => {
  longTest("a resumed node takes over from a restarted speaker whose old leaving mark it still has", () => {
    const { cluster, holder, others } = settledCluster({ seed });
    const [interim = "", paused = ""] = rendezvousOrder(ADDRESS, others);
    const [process] = cluster.processes.get(paused) ?? [];
    injectFault(cluster, "sigterm", holder, 5_000);
    runUntil(cluster, () => cluster.api.leases.get(holder)?.leaving === true, 1_000, 0.1);
    cluster.api.stallWatches(paused, ["leases"]);
    runUntil(cluster, () => process?.state.peers.get(holder)?.speaker?.leaving === true, 1_000);
    cluster.pause(paused);
    cluster.run(55_000);
    cluster.api.putNode(interim, nodeObject({ outOfService: true }));
    cluster.run(5_000);
    expect(announcing(cluster)).toEqual([holder]);
    const resumedMs = cluster.timeline.now;
    cluster.resume(paused);
    cluster.run(30_000);
    const moves = cluster.moves.filter(({ atMs }) => atMs >= resumedMs);
    expect(moves[0]).toMatchObject({ node: paused, reason: "hand-over-shutdown" });
    // The next renewal is due within 3 s, and the watch counts as dead if it has not delivered that 3 s later.
    expect(Math.max(...moves.map(({ atMs }) => atMs)) - resumedMs).toBeLessThanOrEqual(6_000 + 1_200);
    expect(cluster.invariants.longestOverlapMs).toBeLessThanOrEqual(1_200);
    expect(allViolations(cluster)).toEqual([]);
  });

  longTest("a hung node keeps its clients if it replaced a paused holder during an API outage", () => {
    const { cluster, holder, others } = settledCluster({ seed, nodes: 2 });
    const [other = ""] = others;
    cluster.setApiUp(false);
    cluster.pause(holder);
    runUntil(cluster, () => cachedNodes(cluster).join() === other, 1_000);
    for (const process of cluster.processes.get(other) ?? []) process.stallMainThread();
    cluster.run(8_000);
    cluster.resume(holder);
    cluster.run(20_000);
    cluster.setApiUp(true);
    expectStaleCache(cluster, holder, other);
  });

  longTest("a hung node keeps its clients if it replaced a paused holder, and an etcd restore undid that", () => {
    const { cluster, holder } = settledCluster({ seed });
    const backup = cluster.api.revision;
    cluster.pause(holder);
    cluster.run(5_000);
    const [newHolder = ""] = announcing(cluster);
    for (const process of cluster.processes.get(newHolder) ?? []) process.freeze();
    cluster.api.rollBack(backup, true);
    cluster.resume(holder);
    expectStaleCache(cluster, holder, newHolder);
  });

  longTest("a paused holder whose Lease an etcd restore removed announces until the API server is back", () => {
    const { cluster, holder, others } = settledCluster({ seed });
    cluster.pause(holder);
    // The new speakers have never seen the holder's Lease, so they do not know its MAC.
    for (const node of others) cluster.kill(node);
    cluster.api.rollBack(cluster.api.store.revisionAt(0), true);
    for (const node of others) cluster.start(node);
    cluster.run(20_000);
    const [newHolder = ""] = announcing(cluster);
    cluster.setApiUp(false);
    cluster.resume(holder);
    cluster.run(10_000);
    expect(announcing(cluster)).toEqual([holder, newHolder].sort());
    cluster.setApiUp(true);
    cluster.run(30_000);
    // The outage, and then a call that times out and one renewal interval.
    expect(cluster.invariants.longestOverlapMs).toBeLessThanOrEqual(10_000 + 2_000 + 3_000);
    expect(announcing(cluster)).toEqual([newHolder]);
    expectOnlyViolation(cluster, "overlap");
  });

  longTest(
    "a rebooted holder's address waits for its Lease if one candidate lacks the API server and one a path",
    () => {
      const { cluster, holder: first, others } = settledCluster({ seed, leaseSeconds: 60 });
      const [holder = "", cutOff = ""] = rendezvousOrder(ADDRESS, others);
      cluster.setApiReachable(cutOff, false);
      cluster.run(20_000);
      cluster.network.blocked.add(`${first}>${holder}`);
      cluster.run(10_000);
      expect(announcing(cluster)).toEqual([holder]);
      injectFault(cluster, "power", holder, 2_000);
      const rebootMs = cluster.timeline.now;
      cluster.run(10_000);
      // The node that stood in reads the record and withdraws. The holder's new speaker waits for the old Lease.
      cluster.setApiReachable(cutOff, true);
      cluster.run(35_000);
      cluster.heal();
      runUntil(cluster, () => announcing(cluster).length > 0, 60_000, 100);
      // The Lease, one candidate's turn and three probes, with 2 % clock drift.
      expect(cluster.timeline.now - rebootMs).toBeLessThanOrEqual(1.02 * (60_000 + 1_000 + 300));
      cluster.run(15_000);
      expectOnlyViolation(cluster, "recovery");
    },
  );
});
