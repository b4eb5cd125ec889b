/**
 * Scenarios with an API server that lags, stops delivering events, has concurrent writers, or is restored from a
 * backup.
 */
import { describe, expect, test } from "@jest/globals";
import { longTest } from "../../long-test.ts";
import { IS_FULL } from "../../scale.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, cachedNodes, FOR_LONG_MS, firstSeeds, settledCluster, vipOf } from "../fixtures.ts";
import { nodeObject } from "../world/objects.ts";

/** The holder dies and is replaced. The node then returns, and etcd is restored to before the move. */
function afterAMove() {
  const scenario = settledCluster({ addresses: 3, addresses6: 1 });
  const { cluster, holder } = scenario;
  const revision = cluster.api.revision;
  injectFault(cluster, "power", holder, 20_000);
  cluster.run(40_000);
  expect(cluster.holder(ADDRESS)).not.toBe(holder);
  return { ...scenario, revision };
}

test("a take-over is announced and recorded although a condition is written every few milliseconds", () => {
  const { cluster, holder } = settledCluster();
  cluster.unplug(holder);
  for (let ran = 0; ran < 1_000; ran += 5) {
    const vip = vipOf(cluster);
    const inPool = { type: "InPool", status: "True", reason: "InPool", message: `after ${ran} ms` } as const;
    const others = vip.conditions.filter(({ type }) => type !== inPool.type);
    const condition = { ...inPool, lastTransitionTime: "", observedGeneration: undefined };
    cluster.api.putVip({ ...vip, conditions: [...others, condition] });
    cluster.run(5);
  }
  // A compare on the resourceVersion would always fail, because the next condition is written before the request
  // arrives.
  expect(cluster.holder(ADDRESS)).not.toBe(holder);
  expect(cluster.moves).toHaveLength(1);
  expect(cluster.longestOutageMs).toBeLessThan(500);
  cluster.heal();
  cluster.run(5_000);
  expect(allViolations(cluster)).toEqual([]);
});

describe("epochs that go backwards", () => {
  test("reconnecting to a server that lags by three seconds makes no holder withdraw", () => {
    const { cluster } = settledCluster({ addresses: 5 });
    for (const node of cluster.names) {
      cluster.api.putNode(node, nodeObject({ labels: { some: "change" } }));
    }
    cluster.api.laggingMs = 3_000;
    cluster.setApiUp(false);
    cluster.run(2_000);
    cluster.setApiUp(true);
    cluster.run(30_000);
    expect(cluster.moves).toEqual([]);
    expect(cluster.longestOutageMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("after etcd is restored to before a move, the record wins and one node announces within seconds", () => {
    const { cluster, revision } = afterAMove();
    const epoch = cluster.api.vips.get(ADDRESS)?.holder?.epoch ?? 0;
    cluster.api.rollBack(revision, true);
    cluster.run(12_000);
    expect(allViolations(cluster)).toEqual([]);
    // Above every earlier epoch, so that a node that is paused now cannot trust an older record later.
    expect(cluster.api.vips.get(ADDRESS)?.holder?.epoch).toBeGreaterThan(epoch);
    expect(cachedNodes(cluster)).toEqual([cluster.holder(ADDRESS)]);
  });

  test.each(firstSeeds(2))(
    "a restore at the start of a one-minute API outage is detected when the server returns (seed %i)",
    (seed) => {
      const { cluster, holder } = settledCluster({ seed, nodes: 2 });
      const { revision } = cluster.api;
      injectFault(cluster, "crash-and-restart", holder, 500);
      cluster.run(15_000);
      expect(cluster.api.vips.get(ADDRESS)?.holder?.epoch).toBe(2);
      cluster.api.rollBack(revision, false);
      cluster.setApiUp(false);
      cluster.run(70_000);
      cluster.setApiUp(true);
      cluster.run(20_000);
      // It reads a record of its previous instance, probes as at startup, and writes an epoch above all that it has
      // seen.
      expect(cluster.holder(ADDRESS)).toBe(holder);
      expect(cluster.api.vips.get(ADDRESS)?.holder?.epoch).toBe(3);
      expect(allViolations(cluster)).toEqual([]);
    },
  );

  test("after a restore that no resourceVersion reveals, a node that is probed reads the record and withdraws", () => {
    const { cluster, holder } = settledCluster();
    cluster.kill(holder);
    // Restore to between two renewals of the new holder, so that its Lease keeps the same revision.
    for (let ran = 0; ran < 10_000 && cluster.holder(ADDRESS) === holder; ran += 10) cluster.run(10);
    const newHolder = cluster.holder(ADDRESS) ?? "";
    const lease = cluster.api.leases.get(newHolder);
    cluster.run(20);
    expect(cluster.api.leases.get(newHolder)).toBe(lease);
    cluster.api.rollBack(Number(lease?.meta.resourceVersion), false);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    cluster.start(holder);
    cluster.run(30_000);
    expect(allViolations(cluster)).toEqual([]);
    expect(cluster.api.vips.get(ADDRESS)?.holder?.epoch).toBeGreaterThan(1);
  });
});

describe("watches that stay open but deliver nothing", () => {
  test("if connections survive a restore, the next renewal detects it and triggers a relist", () => {
    const { cluster, revision } = afterAMove();
    cluster.api.rollBack(revision, false);
    // A renewal comes every 3 s ± 20 %, followed by a list, a read, a probe and a write.
    cluster.run(7_000);
    expect(allViolations(cluster)).toEqual([]);
  });

  test.each([
    ["keeps", false],
    ["forgets", true],
  ])("connections are closed when a Lease renewal times out, and a router %s them", (_, isForgotten) => {
    const { cluster, holder } = settledCluster();
    injectFault(cluster, "cut-off", holder, 8_000);
    if (isForgotten) cluster.api.loseConnections(holder);
    cluster.run(100);
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(8_000);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    cluster.run(6_000);
    expect(cluster.moves.map(({ reason }) => reason)).toEqual(["hand-over-not-candidate"]);
    expect(cluster.longestOutageMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });
});

test("if calls work but watches are half-open, the undelivered renewal triggers a relist", () => {
  const { cluster, holder } = settledCluster();
  cluster.api.stallWatches(holder);
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  // A renewal within 3.6 s, 3 s for the watch to fail to deliver it, then lists and a hand-over.
  cluster.run(9_000);
  expect(cluster.moves.map(({ reason }) => reason)).toEqual(["hand-over-not-candidate"]);
  expect(cluster.longestOutageMs).toBe(0);
  expect(allViolations(cluster)).toEqual([]);
});

test.each(firstSeeds(IS_FULL ? 12 : 1))(
  "a restore is detected even if the next renewals get the same resourceVersions again (seed %i)",
  (seed) => {
    const { cluster, holder } = settledCluster({ seed, nodes: 2 });
    const renewed = () => cluster.names.map((node) => Number(cluster.api.leases.get(node)?.meta.resourceVersion));
    // The nodes renewed one right after the other, and nothing was written since.
    const isBetween = () => renewed().every((version) => version > cluster.api.revision - 2);
    for (let ran = 0; ran < 60_000 && !isBetween(); ran += 5) cluster.run(5);
    const versions = renewed();
    const before = cluster.api.revision - 2;
    expect([...versions].sort()).toEqual([before + 1, before + 2]);
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(300);
    expect(cluster.holder(ADDRESS)).not.toBe(holder);
    cluster.api.rollBack(before, false);
    expect(cluster.holder(ADDRESS)).toBe(holder);
    cluster.run(7_000);
    expect(allViolations(cluster)).toEqual([]);
  },
);

describe("clocks and Lease ages", () => {
  longTest("nothing moves when wall clocks jump by an hour and monotonic clocks drift by 2 %", () => {
    const { cluster } = settledCluster({ addresses: 6, nodes: 5 });
    for (const node of cluster.names) injectFault(cluster, "clock-jump", node, 0);
    cluster.run(120_000);
    expect(cluster.moves).toEqual([]);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("no node is declared failed after a one-minute API outage, although every Lease looks old", () => {
    const { cluster, holder } = settledCluster({ addresses: 6, nodes: 5 });
    injectFault(cluster, "api-down", holder, 60_000);
    cluster.run(90_000);
    expect(cluster.moves).toEqual([]);
    expect(cluster.longestOutageMs).toBe(0);
    expect(allViolations(cluster)).toEqual([]);
  });
});

test("if the main thread hangs, the worker stops replying after three seconds and another node takes over", () => {
  const { cluster, holder } = settledCluster({ addresses: 3 });
  injectFault(cluster, "stuck-main", holder, 60_000);
  cluster.run(3_600);
  expect(cluster.invariants.announcingNodes(ADDRESS)).not.toContain(holder);
  cluster.run(70_000);
  expect(cluster.holder(ADDRESS)).not.toBe(holder);
  expect(cluster.invariants.longestOverlapMs).toBe(0);
  expect(allViolations(cluster)).toEqual([]);
});

test("without the API server, the new holder announces to the resumed machine and ignores its replies in flight", () => {
  const { cluster, holder } = settledCluster({ addresses: 4 });
  cluster.setApiUp(false);
  cluster.run(10_000);
  cluster.network.delayMsMax = 15;
  injectFault(cluster, "pause", holder, 4_000);
  cluster.run(20_000);
  for (const address of cluster.api.vips.keys()) {
    expect(cachedNodes(cluster, address)).toEqual(cluster.invariants.announcingNodes(address));
  }
  cluster.network.delayMsMax = 0;
  injectFault(cluster, "api-down", holder, 1);
  cluster.run(FOR_LONG_MS / 50);
  expect(allViolations(cluster)).toEqual([]);
});

test("a standby whose watches are stalled reads the record again after its write is rejected", () => {
  const { cluster, holder, others } = settledCluster({ nodes: 2, addresses: 12 });
  const vip = vipOf(cluster);
  cluster.api.stallWatches(others[0] ?? "");
  cluster.api.putVip({ ...vip, holder: { ...vip.holder, epoch: vip.holder.epoch + 1, reason: "taken-back" } });
  cluster.run(10);
  cluster.network.unanswered.add(`${holder} ${ADDRESS}`);
  cluster.run(10_000);
  expect(cluster.invariants.longestGapMs).toBeLessThan(5_500);
});

test("a single node without a router keeps announcing through a two-minute API outage", () => {
  const { cluster, holder } = settledCluster({ nodes: 1, addresses: 3, gateway: false });
  injectFault(cluster, "api-down", holder, 120_000);
  cluster.run(150_000);
  expect(cluster.invariants.longestGapMs).toBe(0);
  expect(allViolations(cluster)).toEqual([]);
});
