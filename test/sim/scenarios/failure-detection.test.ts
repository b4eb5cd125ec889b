/** The failure sequences that the failure detector exists for. */
import { describe, expect, test } from "@jest/globals";
import { exhaustiveTest, longTest } from "../../long-test.ts";
import { injectFault } from "../faults.ts";
import {
  ADDRESS,
  allViolations,
  FOR_LONG_MS,
  firstSeeds,
  measureProbeRate,
  recordAnnouncements,
  settledCluster,
} from "../fixtures.ts";
import { macOf } from "../world/objects.ts";

describe("a node that dies", () => {
  test.each(firstSeeds(8))("is detected and replaced within half a second (seed %i)", (seed) => {
    const { cluster, holder } = settledCluster({ seed, addresses: 6 });
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(3_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(new Set(cluster.moves.map(({ reason }) => reason))).toEqual(new Set(["holder-unreachable"]));
    expect(allViolations(cluster)).toEqual([]);
  });

  test("is replaced by the second candidate 100 ms later if the first candidate dies too", () => {
    const { cluster, holder, others } = settledCluster({ nodes: 5, addresses: 10 });
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    injectFault(cluster, "power", others[0] ?? "", FOR_LONG_MS);
    cluster.run(5_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(900);
    expect(allViolations(cluster)).toEqual([]);
  });

  exhaustiveTest(
    "is replaced within two seconds in a cluster with 500 addresses, despite the limit on concurrent writes",
    () => {
      const { cluster, holder } = settledCluster({ addresses: 500 });
      injectFault(cluster, "power", holder, FOR_LONG_MS);
      cluster.run(6_000);
      expect(cluster.invariants.longestGapMs).toBeLessThan(2_000);
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  test("is replaced just as fast after two earlier failovers of its address", () => {
    // More than half of the segment must still be alive for the third take-over.
    const { cluster } = settledCluster({ nodes: 7 });
    for (let death = 0; death < 3; death++) {
      injectFault(cluster, "power", cluster.holder(ADDRESS) ?? "", FOR_LONG_MS);
      cluster.run(3_000);
    }
    // At the third death, dead nodes may rank first, and each adds 100 ms (540 ms in the worst of sixty seeds).
    expect(cluster.longestOutageMs).toBeLessThan(600);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("must also miss a Lease renewal if there are two nodes and no gateway", () => {
    const { cluster, holder } = settledCluster({ nodes: 2, gateway: false });
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(9_000);
    expect(cluster.invariants.longestGapMs).toBeGreaterThan(900);
    expect(cluster.invariants.longestGapMs).toBeLessThan(7_500);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("is replaced with the gateway as witness if there are two nodes", () => {
    const { cluster, holder } = settledCluster({ nodes: 2 });
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(3_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("is replaced during an API outage, and the take-over is recorded afterwards", () => {
    const { cluster, holder } = settledCluster({ addresses: 4 });
    cluster.setApiUp(false);
    cluster.run(8_000);
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(5_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    cluster.setApiUp(true);
    cluster.run(15_000);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("is replaced without waiting for the record when API calls take two seconds", () => {
    const { cluster, holder } = settledCluster({ addresses: 20 });
    cluster.api.slowMs = 2_000;
    injectFault(cluster, "power", holder, 8_000);
    cluster.run(3_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    cluster.run(30_000);
    cluster.api.slowMs = 0;
    cluster.run(20_000);
    expect(allViolations(cluster)).toEqual([]);
  });
});

describe("an isolated node takes over nothing", () => {
  test.each(["dead-port", "mute"] as const)("%s on a node without addresses moves nothing", (fault) => {
    const { cluster, others } = settledCluster({ addresses: 1 });
    injectFault(cluster, fault, others[0] ?? "", 30_000);
    cluster.run(40_000);
    expect(cluster.moves).toEqual([]);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("the other nodes take over when the holder's port dies with its carrier up", () => {
    const { cluster, holder } = settledCluster();
    injectFault(cluster, "dead-port", holder, 20_000);
    cluster.run(2_000);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    expect(cluster.moves.map(({ reason }) => reason)).toEqual(["holder-unreachable"]);
    cluster.run(30_000);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("in a partition with API access, only the side with more than half of the hosts takes over", () => {
    const { cluster, holder, others } = settledCluster({ nodes: 5, addresses: 5 });
    // The holder and one other node are on one side, three nodes and the gateway on the other.
    cluster.network.sides.set(holder, 1);
    cluster.network.sides.set(others[0] ?? "", 1);
    cluster.run(3_000);
    const newHolders = new Set(cluster.moves.map(({ node }) => node));
    expect(newHolders.has(holder) || newHolders.has(others[0] ?? "")).toBe(false);
    expect(newHolders.size).toBeGreaterThan(0);
    cluster.heal();
    cluster.run(20_000);
    expect(allViolations(cluster)).toEqual([]);
  });
});

describe("an unresponsive speaker on a live node", () => {
  test("keeps its address if it restarts within two seconds", () => {
    const { cluster, holder } = settledCluster();
    injectFault(cluster, "crash-and-restart", holder, 0);
    cluster.run(20_000);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    expect(cluster.moves.map(({ reason }) => reason)).toEqual(["same-node-restart"]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("is replaced after two seconds if it stays down", () => {
    const { cluster, holder } = settledCluster();
    injectFault(cluster, "crash", holder, FOR_LONG_MS);
    cluster.run(5_000);
    expect(cluster.moves.map(({ reason }) => reason)).toEqual(["holder-speaker-silent"]);
    expect(cluster.invariants.longestGapMs).toBeLessThan(3_000);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("is replaced in time if its replacement pod finds the Lease of a pod that no longer exists", () => {
    const { cluster, holder } = settledCluster();
    cluster.run(5_000);
    cluster.kill(holder);
    cluster.heal();
    cluster.run(30_000);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each([1_000, 5_000, 60_000])(
    "does not reply for an address that was taken over while it was frozen for %i ms",
    (durationMs) => {
      const { cluster, holder } = settledCluster({ addresses: 5 });
      injectFault(cluster, "freeze", holder, durationMs);
      cluster.run(durationMs + 10_000);
      expect(cluster.invariants.longestOverlapMs).toBeLessThanOrEqual(150);
      if (durationMs === 1_000) expect(cluster.moves).toEqual([]);
      expect(allViolations(cluster)).toEqual([]);
    },
  );
});

describe("the holder's addresses are announced while it is frozen for a second", () => {
  const announced = (mac: string, withApi: boolean) => {
    const { cluster, holder, others } = settledCluster();
    cluster.setApiUp(withApi);
    injectFault(cluster, "freeze", holder, 1_000);
    cluster.run(500);
    const worker = [...cluster.network.workers].find(({ node }) => node === holder);
    worker?.onAnnouncement(cluster.network, ADDRESS, mac === "" ? macOf(others[0] ?? "") : mac);
    const sent = recordAnnouncements(cluster);
    cluster.run(500);
    cluster.invariants.resetGaps();
    cluster.run(3_000);
    return { cluster, holder, defended: new Set(sent.map(({ node }) => node)) };
  };

  test.each([
    ["with the API", true],
    ["without the API", false],
  ])("by a foreign host: the holder keeps announcing and reports it, %s", (_, withApi) => {
    const { cluster, holder, defended } = announced("02:00:00:00:00:ee", withApi);
    expect(cluster.invariants.longestGapMs).toBe(0);
    expect(cluster.moves).toEqual([]);
    expect(defended).toEqual(new Set([holder]));
    cluster.setApiUp(true);
    cluster.run(20_000);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("by a peer, in error: the holder withdraws until a read confirms its record", () => {
    const { cluster, holder } = announced("", true);
    expect(cluster.invariants.longestGapMs).toBeGreaterThan(0);
    expect(cluster.invariants.longestGapMs).toBeLessThan(500);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    cluster.run(20_000);
    expect(allViolations(cluster)).toEqual([]);
  });
});

test.each(firstSeeds(3))(
  "with API calls of three seconds, a holder that withdrew resumes within a second if no other node has the address (seed %i)",
  (seed) => {
    const { cluster, holder, others } = settledCluster({ seed });
    cluster.api.slowMs = 3_000;
    // With frame loss, a peer occasionally announces in error and then withdraws again.
    cluster.network.loss = 0.001;
    const worker = [...cluster.network.workers].find(({ node }) => node === holder);
    worker?.onAnnouncement(cluster.network, ADDRESS, macOf(others[0] ?? ""));
    cluster.run(20_000);
    expect(cluster.invariants.longestGapMs).toBeGreaterThan(0);
    expect(cluster.invariants.longestGapMs).toBeLessThan(700);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    expect(allViolations(cluster)).toEqual([]);
  },
);

describe("a paused machine whose clocks show no gap", () => {
  test.each([
    ["with the API", false, 150],
    // The new holder's next probe within half a second, then 200 ms for a read that times out, with 2 % clock drift.
    ["when neither it nor the new holder has API access", true, 1_230],
  ])("learns that it has lost its addresses, %s", (_, withoutApi, withinMs) => {
    const { cluster, holder } = settledCluster({ addresses: 4 });
    injectFault(cluster, "pause", holder, 15_000);
    cluster.run(12_000);
    if (withoutApi) cluster.setApiUp(false);
    cluster.run(10_000);
    expect(cluster.invariants.longestOverlapMs).toBeLessThanOrEqual(withinMs);
    cluster.setApiUp(true);
    cluster.run(20_000);
    expect(allViolations(cluster)).toEqual([]);
  });
});

test("when a partition heals during an API outage, one of the two holders withdraws at once", () => {
  const { cluster, holder } = settledCluster({ addresses: 4 });
  cluster.setApiUp(false);
  cluster.run(10_000);
  cluster.network.sides.set(holder, 1);
  cluster.run(10_000);
  cluster.network.sides.clear();
  cluster.run(10_000);
  expect(cluster.invariants.longestOverlapMs).toBeLessThan(1_000);
  for (const vip of cluster.api.vips.values()) expect(cluster.invariants.announcingNodes(vip.address)).toHaveLength(1);
  cluster.setApiUp(true);
  cluster.run(20_000);
  expect(allViolations(cluster)).toEqual([]);
});

longTest("20 % frame loss moves nothing in five minutes", () => {
  const { cluster } = settledCluster({ addresses: 6 });
  cluster.network.loss = 0.2;
  cluster.run(300_000);
  expect(cluster.moves).toEqual([]);
  expect(allViolations(cluster)).toEqual([]);
});

exhaustiveTest("with nine nodes, each sends and receives about thirty probes a second", () => {
  const { cluster } = settledCluster({ nodes: 9, addresses: 60, drift: 0 });
  const rate = measureProbeRate(cluster, 60_000);
  expect(rate).toBeGreaterThan(25);
  // Thirty for monitoring, plus three keepalives for the eight peers and the gateway.
  expect(rate).toBeLessThanOrEqual(33.5);
  expect(cluster.moves).toEqual([]);
});
