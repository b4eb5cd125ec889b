/** A paused machine resumes without the API server. Its clocks show no gap, and all its state is stale. */
import { describe, expect, test } from "@jest/globals";
import { rendezvousOrder } from "../../../speaker/layer2/candidates/rendezvous.ts";
import { exhaustiveTest } from "../../long-test.ts";
import { IS_FULL } from "../../scale.ts";
import { injectFault } from "../faults.ts";
import { ADDRESS, allViolations, cachedNodes, FOR_LONG_MS, firstSeeds, runUntil, settledCluster } from "../fixtures.ts";
import type { Cluster } from "../world/cluster.ts";
import { nodeObject } from "../world/objects.ts";

const SEEDS = firstSeeds(IS_FULL ? 7 : 1);

describe("the holder died and was replaced while a standby node was paused", () => {
  test.each(SEEDS)(
    "the resumed first candidate sees that another node replies and does not take over (seed %i)",
    (seed) => {
      const { cluster, holder, others } = settledCluster({ seed, nodes: 4 });
      const [first = ""] = rendezvousOrder(ADDRESS, others);
      cluster.pause(first);
      cluster.run(5_000);
      injectFault(cluster, "power", holder, FOR_LONG_MS);
      cluster.run(15_000);
      const newHolder = cluster.holder(ADDRESS);
      expect([holder, first]).not.toContain(newHolder);
      cluster.setApiReachable(first, false);
      cluster.resume(first);
      cluster.run(5_000);
      expect(cluster.invariants.longestOverlapMs).toBe(0);
      expect(cluster.moves.map(({ node }) => node)).toEqual([newHolder]);
      cluster.setApiReachable(first, true);
      cluster.run(20_000);
      expect(cluster.holder(ADDRESS)).toBe(newHolder);
      expect(allViolations(cluster)).toEqual([]);
    },
  );
});

describe("a paused holder was replaced, and the new holder's process has changed since", () => {
  test.each(["crash-and-restart", "rolling-update"] as const)(
    "%s: the once-a-second probe finds the resumed node, which withdraws",
    (fault) => {
      for (const seed of firstSeeds(5)) {
        const { cluster, holder } = settledCluster({ seed });
        cluster.pause(holder);
        cluster.run(5_000);
        const newHolder = cluster.holder(ADDRESS) ?? "";
        injectFault(cluster, fault, newHolder, 0);
        cluster.run(15_000);
        cluster.setApiReachable(holder, false);
        cluster.resume(holder);
        cluster.run(5_000);
        // One probe interval plus a read that times out, with 2 % clock drift.
        expect(cluster.invariants.longestOverlapMs).toBeLessThanOrEqual(1_230);
        expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([newHolder]);
        cluster.setApiReachable(holder, true);
        cluster.run(20_000);
        expect(allViolations(cluster)).toEqual([]);
      }
    },
  );
});

/** Makes writes of the holder record fail and its reads take 1.9 s, until the returned function is called. */
function slowDownRecords({ api, timeline }: Cluster): () => void {
  const { call, compareAndSet } = api;
  const callAtOnce = call.bind(api) as typeof call;
  // The invariants allow a gap after a conflict only if the server counts as slow.
  api.slowMs = 1;
  api.compareAndSet = () => ({ kind: "unknown" });
  api.call = (node, verb, operation, reply) =>
    callAtOnce(node, verb, operation, (result, error) => {
      const isRecord = result instanceof Object && "vip" in result;
      timeline.after(isRecord ? 1_900 : 0, () => reply(result, error));
    });
  return () => Object.assign(api, { call, compareAndSet, slowMs: 0 });
}

test.each(SEEDS)(
  "if a frozen holder resumes and both nodes withdraw, one continues without waiting for its read (seed %i)",
  (seed) => {
    const { cluster, holder } = settledCluster({ seed });
    const announcing = () => cluster.invariants.announcingNodes(ADDRESS);
    cluster.setApiUp(false);
    injectFault(cluster, "freeze", holder, 6_000);
    cluster.run(8_000);
    const [newHolder = ""] = announcing();
    expect(newHolder).not.toBe(holder);
    const speedUpRecords = slowDownRecords(cluster);
    cluster.setApiUp(true);
    cluster.resetOutages();
    // The record still names the first holder, so its read makes it announce again.
    runUntil(cluster, () => announcing().includes(holder), 10_000, 0.1);
    // Each node sees the other announce, and neither read returns in time.
    cluster.network.announce(newHolder, ADDRESS, "request");
    runUntil(cluster, () => announcing().length === 0, 500);
    cluster.run(3_000);
    speedUpRecords();
    cluster.run(10_000);
    // The last of three candidates waits up to 350 ms and then probes for 300 ms, with 2 % clock drift.
    expect(cluster.invariants.longestGapMs).toBeLessThanOrEqual(665);
    expect(allViolations(cluster)).toEqual([]);
  },
);

test("a stalled main thread that reads a verdict and the new holder's announcement together takes over nothing", () => {
  // For one of these timings, the verdict comes before the worker fences itself (3 s) and the announcement after.
  for (let beforeMs = 2_700; beforeMs <= 3_100; beforeMs += 50) {
    const { cluster, holder, others } = settledCluster();
    const [first = "", second = ""] = rendezvousOrder(ADDRESS, others);
    const [process] = cluster.processes.get(first) ?? [];
    cluster.setApiUp(false);
    process?.stallMainThread();
    cluster.run(beforeMs);
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(4_000);
    process?.thaw();
    cluster.run(8_000);
    expect(cluster.moves.map(({ node }) => node)).toEqual([second]);
    expect(cluster.invariants.violations).toEqual([]);
  }
});

test("a machine paused during a main thread stall announces again once the main thread resumes", () => {
  const { cluster, holder } = settledCluster({ nodes: 1 });
  const [process] = cluster.processes.get(holder) ?? [];
  process?.stallMainThread();
  cluster.run(4_000);
  cluster.pause(holder);
  cluster.run(500);
  cluster.resume(holder);
  cluster.run(10_000);
  process?.thaw();
  cluster.run(30_000);
  expect(allViolations(cluster)).toEqual([]);
});

test.each(SEEDS)(
  "a paused holder withdraws 100 addresses in time although the API server is slow (seed %i)",
  (seed) => {
    const { cluster, holder } = settledCluster({ seed, nodes: 2, addresses: 100 });
    cluster.api.slowMs = 2_000;
    injectFault(cluster, "pause", holder, 1_500);
    cluster.run(4_500);
    expect(cluster.moves).not.toEqual([]);
    expect(cluster.invariants.violations).toEqual([]);
  },
);

exhaustiveTest("among 30 nodes, a paused holder that resumes without the API server withdraws within the bound", () => {
  for (const pauseMs of [5_000, 6_500]) {
    const { cluster, holder } = settledCluster({ nodes: 30, hosts: false });
    injectFault(cluster, "pause", holder, pauseMs);
    cluster.setApiReachable(holder, false);
    cluster.run(pauseMs + 2_000);
    expect(cluster.invariants.announcingNodes(ADDRESS)).not.toContain(holder);
    expect(cluster.invariants.violations).toEqual([]);
  }
});

test.each(SEEDS)("a holder that hung for five seconds can be a successor again soon afterwards (seed %i)", (seed) => {
  const { cluster, holder, others } = settledCluster({ seed, nodes: 2, addresses: 8 });
  injectFault(cluster, "freeze", holder, 5_000);
  cluster.run(8_000);
  expect(others).toContain(cluster.holder(ADDRESS));
  cluster.resetOutages();
  for (const node of others) cluster.api.putNode(node, nodeObject({ drained: true }));
  cluster.run(1_000);
  expect(cluster.holder(ADDRESS)).toBe(holder);
  expect(cluster.invariants.longestGapMs).toBe(0);
  expect(allViolations(cluster)).toEqual([]);
});

test("a paused holder resumes without the API server after its successor's speaker ended: clients return to it", () => {
  const { cluster, holder } = settledCluster();
  cluster.pause(holder);
  cluster.run(5_000);
  const newHolder = cluster.holder(ADDRESS) ?? "";
  expect(cachedNodes(cluster)).toEqual([newHolder]);
  cluster.setApiUp(false);
  cluster.kill(newHolder);
  cluster.resume(holder);
  cluster.run(15_000);
  expect(cluster.invariants.announcingNodes(ADDRESS)).toEqual([holder]);
  expect(cachedNodes(cluster)).toEqual([holder]);
});
