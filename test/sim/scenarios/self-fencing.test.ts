/**
 * What a speaker must stop doing after a stall, a full socket buffer or an unresponsive main thread, and which queued
 * input it must not trust.
 */
import { describe, expect, test } from "@jest/globals";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, beginHandOver, FOR_LONG_MS, heldBy, runUntil, settledCluster } from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";

/** More frames than a socket buffer holds. */
const FLOOD = 300;

function expectNoOverlap(cluster: Cluster): void {
  expect(allViolations(cluster)).toEqual([]);
  expect(cluster.invariants.longestOverlapMs).toBe(0);
}

describe("a frozen holder that was replaced sends nothing when it resumes", () => {
  test("after a stall that is too short to force a read of the records", () => {
    const { cluster, holder } = settledCluster({ addresses: 4 });
    injectFault(cluster, "freeze", holder, 4_000);
    cluster.run(10_000);
    expectNoOverlap(cluster);
  });

  test("without API access, after a flood made its socket drop the new holder's announcements", () => {
    const { cluster, holder } = settledCluster();
    injectFault(cluster, "cut-off", holder, 8_000);
    injectFault(cluster, "freeze", holder, 4_000);
    for (const { worker } of cluster.processes.get(holder) ?? []) {
      for (let index = 0; index < FLOOD; index++) worker.onRequest(cluster.network, ADDRESS, () => {});
    }
    cluster.run(15_000);
    expectNoOverlap(cluster);
  });

  test("without API access, after its NIC was suspended too, so that it received no announcement", () => {
    const { cluster, holder } = settledCluster();
    cluster.network.off.add(holder);
    injectFault(cluster, "cut-off", holder, 10_000);
    injectFault(cluster, "freeze", holder, 8_000);
    cluster.timeline.after(8_000, () => cluster.network.off.delete(holder));
    cluster.run(20_000);
    expectNoOverlap(cluster);
  });

  test("although some of the five announcement rounds of its take-over are still due", () => {
    const { cluster, holder } = settledCluster({ addresses: 6 });
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(1_000);
    const newHolder = cluster.holder(ADDRESS) ?? "";
    injectFault(cluster, "freeze", newHolder, 3_000);
    cluster.run(12_000);
    expect(cluster.holder(ADDRESS)).not.toBe(newHolder);
    expectNoOverlap(cluster);
  });
});

describe("a speaker that reads its queued input one item at a time after a stall", () => {
  function freeze(cluster: Cluster, node: string, forMs: number): void {
    for (const process of cluster.processes.get(node) ?? []) process.resumesGradually = true;
    injectFault(cluster, "freeze", node, forMs);
  }

  test("does not trust a record that names it, since a later one may name another node", () => {
    const { cluster, holder } = settledCluster();
    const successor = beginHandOver(cluster, holder);
    freeze(cluster, successor, 3_000);
    cluster.run(15_000);
    expect(cluster.moves.map(({ node }) => node)).not.toContain(successor);
    expectNoOverlap(cluster);
  });

  test("does not trust a peer's leaving mark, since a new process may have taken the Lease", () => {
    const { cluster, holder, others } = settledCluster({ nodes: 2 });
    freeze(cluster, others[0] ?? "", 4_000);
    cluster.run(500);
    injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
    runUntil(cluster, () => cluster.api.leases.get(holder)?.leaving === true, 1_000);
    const next = cluster.start(holder);
    cluster.run(15_000);
    expect(cluster.api.leases.get(holder)?.instance).toBe(next.instance);
    expect(cluster.moves).toEqual([]);
    expectNoOverlap(cluster);
  });
});

test("when a partition heals, the worker withdraws by itself if its main thread is stalled", () => {
  const { cluster, holder } = settledCluster({ addresses: 4 });
  cluster.setApiUp(false);
  cluster.run(3_000);
  cluster.network.sides.set(holder, 1);
  cluster.run(2_000);
  for (const process of cluster.processes.get(holder) ?? []) process.stallMainThread();
  cluster.network.sides.clear();
  for (const address of heldBy(cluster, holder)) {
    const newHolder = cluster.invariants.announcingNodes(address).find((node) => node !== holder) ?? "";
    cluster.network.announce(newHolder, address, "request");
  }
  cluster.run(2_500);
  expect(cluster.invariants.longestOverlapMs).toBeLessThan(500);
  cluster.heal();
  cluster.run(20_000);
  expect(allViolations(cluster)).toEqual([]);
});

test("a holder that resumes at the end of its two-second grace period violates no invariant", () => {
  const { cluster, holder } = settledCluster();
  injectFault(cluster, "freeze", holder, 2_000);
  cluster.run(6_000);
  expect(cluster.invariants.violations).toEqual([]);
});

test("the only speaker reads its records after a long stall, and announces again in time", () => {
  const { cluster, holder } = settledCluster({ nodes: 1 });
  injectFault(cluster, "freeze", holder, FOR_LONG_MS);
  cluster.run(6_000);
  cluster.heal();
  cluster.run(4_000);
  expect(allViolations(cluster)).toEqual([]);
});
