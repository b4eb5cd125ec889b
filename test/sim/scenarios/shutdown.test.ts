/**
 * A node that shuts down marks its Lease as leaving. Its successors start on that mark, without waiting for the holder
 * records.
 */
import { describe, expect, test } from "@jest/globals";
import { exhaustiveTest } from "../../long-test.ts";
import { IS_FULL } from "../../scale.ts";
import { injectFault } from "../faults.ts";
import {
  ADDRESS,
  allViolations,
  clusterWithOneHolder,
  crossAnnouncements,
  FOR_LONG_MS,
  firstSeeds,
  heldBy,
  runUntil,
  settledCluster,
} from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

/** Writing this many records, 32 at a time, takes longer than a process has to exit. */
const SLOW_RECORDS = 300;
/** More than the hundred addresses that a successor takes over in one batch. */
const MULTIPLE_BATCHES = 250;

/** One node holds every address and shuts down. Its successors may see that up to 100 ms late. */
function shutDownWithManyAddresses({ addresses, slowMs }: { addresses: number; slowMs: number }): Cluster {
  const cluster = clusterWithOneHolder({ watchLagMsMax: 100, addresses });
  cluster.api.slowMs = slowMs;
  injectFault(cluster, "sigterm", "n1", FOR_LONG_MS);
  return cluster;
}

describe("a node shuts down", () => {
  exhaustiveTest(
    "hundreds of addresses move without a gap and the process exits in time, although API calls take two seconds",
    () => {
      const cluster = shutDownWithManyAddresses({ addresses: SLOW_RECORDS, slowMs: 2_000 });
      cluster.run(12_000);
      expect(cluster.isUp("n1")).toBe(false);
      cluster.run(25_000);
      expect(cluster.invariants.longestGapMs).toBe(0);
      expect(cluster.invariants.longestOverlapMs).toBeLessThan(1_000);
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  test.each([10, 30])(
    "a third node that saw the successor announce %i addresses waits for its slow writes",
    (addresses) => {
      const cluster = shutDownWithManyAddresses({ addresses, slowMs: 2_000 });
      cluster.run(37_000);
      expect(cluster.invariants.longestOverlapMs).toBeLessThan(100);
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  // The other nodes see the leaving mark, detect the death and take over while the old holder still announces.
  test("just after a successor has died, it writes no record, since that would name the dead node", () => {
    const { cluster, holder, others } = settledCluster({ nodes: 4, addresses: 12 });
    const held = heldBy(cluster, holder);
    const writers = new Set<string>();
    const compareAndSet = cluster.api.compareAndSet.bind(cluster.api);
    cluster.api.compareAndSet = (name, uid, fromEpoch, resourceVersion, to, by) => {
      writers.add(by);
      return compareAndSet(name, uid, fromEpoch, resourceVersion, to, by);
    };
    injectFault(cluster, "power", others[0] ?? "", FOR_LONG_MS);
    cluster.run(50);
    injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
    cluster.run(12_000);
    expect(writers).not.toContain(holder);
    expect(held.map((address) => cluster.invariants.gapMsOf(address))).toEqual(held.map(() => 0));
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each([0, 3_000])(
    "the successor continues if the announcements cross and the API server is down for %i ms",
    (downMs) => {
      const { cluster, holder } = settledCluster();
      injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
      crossAnnouncements(cluster, holder);
      if (downMs > 0) injectFault(cluster, "api-down", holder, downMs);
      cluster.run(20_000);
      expect(cluster.invariants.longestGapMs).toBe(0);
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  test("without any successor, it announces until its process exits, although the API server is slow", () => {
    const { cluster, holder } = settledCluster({ nodes: 1 });
    cluster.api.slowMs = 2_000;
    injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
    runUntil(cluster, () => cluster.invariants.announcingNodes(ADDRESS).length === 0, 11_000, 10);
    expect(cluster.isUp(holder)).toBe(false);
  });

  test.each(IS_FULL ? [20, MULTIPLE_BATCHES] : [20])(
    "%i addresses move once each, without a gap and with an overlap of under a second",
    (addresses) => {
      const cluster = shutDownWithManyAddresses({ addresses, slowMs: 0 });
      cluster.run(6_000);
      expect(cluster.isUp("n1")).toBe(false);
      expect(cluster.invariants.longestGapMs).toBe(0);
      expect(cluster.invariants.longestOverlapMs).toBeLessThan(1_000);
      expect(cluster.moves.map(({ name }) => name).sort()).toEqual([...cluster.api.vips.keys()].sort());
      expect(new Set(cluster.moves.map(({ reason }) => reason))).toEqual(new Set(["hand-over-shutdown"]));
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  test("each address moves back once when the successor shuts down later", () => {
    const cluster = shutDownWithManyAddresses({ addresses: 20, slowMs: 0 });
    cluster.run(6_000);
    // Otherwise the third node would take them.
    cluster.api.putNode("n3", nodeObject({ outOfService: true }));
    cluster.start("n1");
    cluster.run(20_000);
    cluster.moves.length = 0;
    injectFault(cluster, "sigterm", "n2", FOR_LONG_MS);
    cluster.run(6_000);
    expect(cluster.moves.map(({ reason }) => reason)).toEqual(cluster.moves.map(() => "hand-over-shutdown"));
    expect(new Set(cluster.moves.map(({ name }) => name)).size).toBe(cluster.moves.length);
    expect([...cluster.api.vips.values()].map(({ holder }) => holder?.node)).toEqual(Array(20).fill("n1"));
    expect(allViolations(cluster)).toEqual([]);
  });
});

// A reply is in flight at that moment in about one seed in ten.
test.each(firstSeeds(IS_FULL ? 40 : 1))(
  "a successor ignores a reply in flight from the node that shuts down, although API calls take two seconds (seed %i)",
  (seed) => {
    const { cluster, holder } = settledCluster({ seed });
    cluster.api.slowMs = 2_000;
    injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
    cluster.run(6_000);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  },
);

/** One of two nodes shuts down. The other's process has just died, which its Lease does not show yet. */
function shutDownWithDeadSuccessor(seed: number) {
  const { cluster, holder, others } = settledCluster({ seed, nodes: 2 });
  const [other = ""] = others;
  const pod = cluster.podOf(other);
  cluster.kill(other);
  cluster.run(500);
  injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
  return { cluster, holder, other, pod };
}

describe("the only successor is not running", () => {
  test.each(firstSeeds(5))(
    "the node that shuts down takes the address back and keeps it until the successor's Lease expires (seed %i)",
    (seed) => {
      const { cluster, holder } = shutDownWithDeadSuccessor(seed);
      cluster.run(4_000);
      expect(cluster.moves.map(({ node, reason }) => `${node} ${reason}`)).toEqual([`${holder} taken-back`]);
      // The gap between the hand-over timeout and the response to the record write.
      expect(cluster.invariants.longestGapMs).toBeLessThan(50);
      expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([holder]);
      // At most ten seconds after the signal, plus a release.
      cluster.run(6_500);
      expect(cluster.isUp(holder)).toBe(false);
      expect(cluster.invariants.violations).toEqual([]);
    },
  );

  test.each(firstSeeds(5))("the successor's next process takes over as soon as it starts (seed %i)", (seed) => {
    const { cluster, holder, other, pod } = shutDownWithDeadSuccessor(seed);
    cluster.run(3_000);
    cluster.start(other, pod);
    cluster.run(2_500);
    expect(cluster.holder(ADDRESS)).toBe(other);
    expect(cluster.isUp(holder)).toBe(false);
    expect(cluster.invariants.longestGapMs).toBeLessThan(50);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("if the successor runs but its announcement is lost, the old holder exits after a second and takes nothing back", () => {
    const { cluster, holder, others } = settledCluster({ nodes: 2 });
    cluster.network.blocked.add(`${others[0]}>${holder}`);
    injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
    cluster.run(4_000);
    expect(cluster.isUp(holder)).toBe(false);
    expect(cluster.moves.map(({ node, reason }) => `${node} ${reason}`)).toEqual([`${others[0]} hand-over-shutdown`]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("without any successor, the process exits at once", () => {
    const { cluster, holder } = settledCluster({ nodes: 1 });
    injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
    cluster.run(500);
    expect(cluster.isUp(holder)).toBe(false);
  });
});
