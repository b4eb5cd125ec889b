/** A holder finds that a peer announces its address, or that the record is no longer the one that it knows. */
import { describe, expect, test } from "@jest/globals";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, settledCluster, vipOf } from "../fixtures.ts";
import { macOf } from "../world/objects.ts";

test("a holder leaves no gap when a peer announces in error and a quick read confirms the record", () => {
  const { cluster, holder, others } = settledCluster();
  for (const { worker } of cluster.processes.get(holder) ?? []) {
    worker.onAnnouncement(cluster.network, ADDRESS, macOf(others[0] ?? ""));
  }
  cluster.run(3_000);
  expect(cluster.invariants.longestGapMs).toBe(0);
  expect(allViolations(cluster)).toEqual([]);
});

describe("a partition with an announcer on each side heals without the API server", () => {
  function partitioned() {
    const { cluster, holder } = settledCluster();
    cluster.setApiUp(false);
    cluster.network.sides.set(holder, 1);
    cluster.run(5_000);
    const announcers = cluster.invariants.announcingNodes(ADDRESS);
    expect(announcers).toHaveLength(2);
    return { cluster, holder, newHolder: announcers.find((node) => node !== holder) ?? "" };
  }

  // The new holder's main thread is busy, so its worker replies a little longer. If the recorded holder probed
  // immediately, it would get one of those last replies and leave the address unannounced for two seconds.
  test("if both withdraw at the same moment, one resumes within 700 ms", () => {
    const { cluster, holder, newHolder } = partitioned();
    cluster.resetOutages();
    cluster.network.sides.clear();
    for (const node of [holder, newHolder]) cluster.network.announce(node, ADDRESS, "request");
    const busy = cluster.processes.get(newHolder) ?? [];
    for (const process of busy) process.stallMainThread();
    cluster.run(40);
    for (const process of busy) process.thaw();
    cluster.run(5_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(700);
    cluster.setApiUp(true);
    cluster.run(20_000);
    expect(allViolations(cluster)).toEqual([]);
  });

  test("if the recorded holder withdraws, it resumes within three seconds when the new holder dies", () => {
    const { cluster, newHolder } = partitioned();
    cluster.network.sides.clear();
    cluster.network.announce(newHolder, ADDRESS, "request");
    cluster.run(3_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([newHolder]);
    cluster.resetOutages();
    injectFault(cluster, "power", newHolder, FOR_LONG_MS);
    cluster.run(10_000);
    expect(cluster.invariants.longestGapMs).toBeLessThan(3_000);
  });
});

test("a node whose Lease was deleted during a partition still counts as a peer when the partition heals", () => {
  const { cluster, holder, others } = settledCluster({ nodes: 2 });
  const [other = ""] = others;
  cluster.setApiReachable(other, false);
  cluster.network.sides.set(holder, 1);
  cluster.run(9_000);
  expect(cluster.invariants.announcingNodes(ADDRESS)).toContain(other);
  cluster.api.deleteLease(other);
  cluster.run(3_000);
  cluster.network.sides.clear();
  cluster.run(6_000);
  expect(cluster.invariants.longestOverlapMs).toBeLessThan(500);
  expect(cluster.invariants.violations).toEqual([]);
});

test("a restarted speaker does not announce what peers without API access took over, although the records name it", () => {
  const { cluster, holder, others } = settledCluster({ addresses: 4 });
  for (const other of others) cluster.setApiReachable(other, false);
  const pod = cluster.podOf(holder);
  cluster.kill(holder);
  cluster.run(3_000);
  cluster.start(holder, pod);
  cluster.run(3_000);
  expect(cluster.invariants.longestOverlapMs).toBe(0);
  expect(cluster.invariants.violations).toEqual([]);
});

test("the holder withdraws without a read when it finds that the VirtualIP has a new UID", () => {
  const { cluster, holder } = settledCluster();
  const vip = vipOf(cluster);
  cluster.api.slowMs = 2_000;
  // As if it had been recreated between two lists, so that no speaker sees the deletion.
  cluster.api.putVip({ ...vip, holder: undefined, meta: { ...vip.meta, uid: "another" } });
  cluster.run(150);
  expect(cluster.invariants.announcingNodes(ADDRESS)).not.toContain(holder);
  cluster.run(20_000);
  expect(allViolations(cluster)).toEqual([]);
});
