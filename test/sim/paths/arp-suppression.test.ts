/** A switch or access point that replies to broadcast requests on behalf of the last announcer (EVPN, proxy ARP). */
import { describe, expect, test } from "@jest/globals";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, firstSeeds } from "../fixtures.ts";
import { Cluster } from "../world/cluster.ts";
import { macOf } from "../world/objects.ts";

function withSuppression(seed: number) {
  const cluster = new Cluster({ seed, nodes: 3, addresses: 1 });
  cluster.network.suppressing = new Map();
  cluster.run(12_000);
  const holder = cluster.holder(ADDRESS) ?? "";
  expect(cluster.network.suppressing.get(ADDRESS)).toBe(macOf(holder));
  cluster.invariants.resetGaps();
  cluster.moves.length = 0;
  return { cluster, holder };
}

describe("a switch replies on behalf of the holder", () => {
  test.each(firstSeeds(5))(
    "a dead holder is replaced when its Lease expires, despite the switch's replies (seed %i)",
    (seed) => {
      const { cluster, holder } = withSuppression(seed);
      injectFault(cluster, "power", holder, 60_000);
      cluster.run(20_000);
      expect(cluster.invariants.longestGapMs).toBeLessThan(13_000);
      expect(cluster.moves.map(({ reason }) => reason)).toEqual(["holder-lease-expired"]);
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  test.each(firstSeeds(5))(
    "a new process that waits on the dead holder's node does not renew the Lease (seed %i)",
    (seed) => {
      const { cluster, holder } = withSuppression(seed);
      cluster.kill(holder);
      cluster.run(6_000);
      // The Lease names another pod, which the new process cannot know to be dead, so it registers as the next
      // instance.
      cluster.start(holder);
      cluster.run(14_000);
      expect(cluster.invariants.longestGapMs).toBeLessThan(13_000);
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  test("a holder without API access that replied when its Lease expired is probed again, and replaced when it dies", () => {
    const { cluster, holder } = withSuppression(1);
    cluster.setApiReachable(holder, false);
    cluster.run(16_000);
    cluster.resetOutages();
    injectFault(cluster, "power", holder, 60_000);
    cluster.run(15_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(6_000);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each(firstSeeds(5))("nothing moves when the holder loses only API access (seed %i)", (seed) => {
    const { cluster, holder } = withSuppression(seed);
    cluster.network.loss = 0.1;
    cluster.setApiReachable(holder, false);
    cluster.run(35_000);
    expect(cluster.moves).toEqual([]);
    cluster.network.loss = 0;
    cluster.setApiReachable(holder, true);
    cluster.run(10_000);
    expect(allViolations(cluster)).toEqual([]);
  });
});
