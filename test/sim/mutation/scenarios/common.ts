/**
 * Short scenarios for the mutation tests, and their shared helpers. A scenario returns its violations: none without a
 * mutation, and at least one when its rule is broken.
 */
import { injectFault } from "../../random/faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, settledCluster } from "../../scenarios/fixtures.ts";
import { Cluster } from "../../world/cluster.ts";
import { nodeObject } from "../../world/objects.ts";
import type { Mutation } from "../mutation.ts";

export type MutationScenario = (mutation: Mutation) => readonly string[];

/** Returns the message as a violation if the condition is false. */
export function violationUnless(condition: boolean, message: string): readonly string[] {
  return condition ? [] : [message];
}

export function describeMoves(cluster: Cluster): string {
  return cluster.moves.map(({ node, name, reason }) => `${name} to ${node}: ${reason}`).join(", ");
}

export function nothingMoved(cluster: Cluster): readonly string[] {
  return violationUnless(cluster.moves.length === 0, `moved: ${describeMoves(cluster)}`);
}

export const handOver: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 4 });
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  cluster.run(8_000);
  const gap = cluster.invariants.longestGapMs;
  return [
    ...allViolations(cluster),
    ...violationUnless(gap === 0, `unannounced for ${Math.round(gap)} ms of a hand-over`),
  ];
};

/** Nodes that cannot reach each other take over at the same time, so only the API server can decide between them. */
export const simultaneousTakeOver: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation, nodes: 5, addresses: 12 });
  for (const left of others)
    for (const right of others) if (left !== right) cluster.network.blocked.add(`${left}>${right}`);
  cluster.api.cutOff.add(holder);
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(20_000);
  return cluster.invariants.violations;
};

export const splitWithoutApi: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 4 });
  cluster.setApiUp(false);
  cluster.run(10_000);
  cluster.network.sides.set(holder, 1);
  cluster.run(10_000);
  cluster.network.sides.clear();
  cluster.run(10_000);
  return cluster.invariants.violations;
};

/** The holder's main thread is stalled when a partition heals and the other side's new holder announces. */
export const stalledWhenPartitionHeals: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 4 });
  cluster.setApiUp(false);
  cluster.run(3_000);
  cluster.network.sides.set(holder, 1);
  cluster.run(2_000);
  for (const process of cluster.processes.get(holder) ?? []) process.stallMainThread();
  cluster.network.sides.clear();
  cluster.run(2_500);
  const both = cluster.invariants.longestOverlapMs;
  cluster.heal();
  cluster.run(20_000);
  return [...allViolations(cluster), ...violationUnless(both < 500, `overlap of ${Math.round(both)} ms`)];
};

export const deadPortOnStandby: MutationScenario = (mutation) => {
  const { cluster, others } = settledCluster({ mutation });
  injectFault(cluster, "dead-port", others[0] ?? "", 10_000);
  cluster.run(15_000);
  return [...nothingMoved(cluster), ...allViolations(cluster)];
};

export const oneAddressUnresponsive: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, nodes: 2, addresses: 12 });
  cluster.network.unanswered.add(`${holder} ${ADDRESS}`);
  cluster.run(10_000);
  const moved = cluster.moves.map(({ name }) => name);
  return violationUnless(
    moved.length === 1 && moved[0] === ADDRESS,
    `expected only ${ADDRESS} to move: ${describeMoves(cluster)}`,
  );
};

export const containerRestart: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 4 });
  injectFault(cluster, "crash-and-restart", holder, 0);
  cluster.run(15_000);
  const away = cluster.moves.filter(({ reason }) => reason !== "same-node-restart");
  return [...violationUnless(away.length === 0, `moved away: ${describeMoves(cluster)}`), ...allViolations(cluster)];
};

/** An overloaded holder replies more and more slowly. */
export const slowReplies: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  for (const lateMs of [40, 100, 250, 600]) {
    cluster.network.replyDelaysMs.set(holder, lateMs);
    cluster.run(5_000);
  }
  return nothingMoved(cluster);
};

/** The workers of all nodes except the holder get the CPU only briefly, every 60 ms. */
export const starvedWatchers: MutationScenario = (mutation) => {
  const { cluster, others } = settledCluster({ mutation, addresses: 12 });
  const workers = others.flatMap((node) => (cluster.processes.get(node) ?? []).map((process) => process.worker));
  for (let turn = 0; turn < 100; turn++) {
    for (const worker of workers) {
      worker.thaw();
      worker.freeze();
    }
    cluster.run(60);
  }
  for (const worker of workers) worker.thaw();
  cluster.run(3_000);
  return nothingMoved(cluster);
};

/**
 * Each address of a dead node is taken over by exactly one node, even when frames are delayed by as much as the nodes'
 * verdicts differ in time.
 */
export const singleTakeOver: MutationScenario = (mutation) =>
  [2, 3, 7].flatMap((seed) => {
    const { cluster, holder } = settledCluster({ mutation, seed, nodes: 7, addresses: 28 });
    cluster.network.delayMsMax = 15;
    const lost = [...cluster.api.vips.values()].filter((vip) => vip.holder?.node === holder).length;
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(3_000);
    return violationUnless(
      cluster.moves.length === lost,
      `${lost} addresses were lost, moved: ${describeMoves(cluster)}`,
    );
  });

/**
 * The holder freezes for longer than its grace period, but too briefly for the fence to force a read of the records.
 */
export const frozen: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 4 });
  injectFault(cluster, "freeze", holder, 4_000);
  cluster.run(10_000);
  return [
    ...allViolations(cluster),
    ...violationUnless(
      cluster.invariants.longestOverlapMs === 0,
      `overlap of ${Math.round(cluster.invariants.longestOverlapMs)} ms`,
    ),
  ];
};

/** One node is shutting down while another hands over its addresses. None may go to the node that is shutting down. */
export const handOverDuringShutdown: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation, addresses: 24 });
  const [leaving = ""] = others;
  injectFault(cluster, "sigterm", leaving, 30_000);
  cluster.run(250);
  cluster.moves.length = 0;
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  cluster.run(15_000);
  const violations = cluster.moves.filter(({ node }) => node === leaving);
  return [
    ...violationUnless(violations.length === 0, `handed to the node that is shutting down: ${describeMoves(cluster)}`),
    ...allViolations(cluster),
  ];
};

export const holderReturns: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 4 });
  injectFault(cluster, "power", holder, 5_000);
  cluster.run(4_000);
  cluster.moves.length = 0;
  cluster.run(40_000);
  return [...nothingMoved(cluster), ...allViolations(cluster)];
};

/** The nodes can never reach each other, and the API server is down. */
export const privateVlan: MutationScenario = (mutation) => {
  const cluster = new Cluster({ seed: 7, nodes: 3, addresses: 3, mutation });
  cluster.network.isolated = true;
  cluster.run(12_000);
  cluster.moves.length = 0;
  cluster.setApiUp(false);
  cluster.run(20_000);
  return nothingMoved(cluster);
};

export const cutOff: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  injectFault(cluster, "cut-off", holder, 30_000);
  cluster.run(30_000);
  return nothingMoved(cluster);
};

export const threeDeaths: MutationScenario = (mutation) => {
  // More than half of the segment must still be alive for the third take-over.
  const { cluster } = settledCluster({ mutation, nodes: 7 });
  for (let death = 0; death < 3; death++) {
    injectFault(cluster, "power", cluster.holder(ADDRESS) ?? "", FOR_LONG_MS);
    cluster.run(3_000);
  }
  // At the third death, dead nodes may rank first, and each adds 100 ms (540 ms in the worst of sixty seeds).
  const outage = cluster.longestOutageMs;
  return [...allViolations(cluster), ...violationUnless(outage < 600, `client outage of ${Math.round(outage)} ms`)];
};

/**
 * An unresponsive speaker gets its address under a new record just before it would be replaced. The address is not
 * probed in the record's first second, so no reply ends the verdict.
 */
export const newRecordDuringGrace: MutationScenario = (mutation) => {
  const violations: string[] = [];
  for (let afterMs = 1_900; afterMs <= 2_100; afterMs += 50) {
    const { cluster, holder } = settledCluster({ mutation, seed: afterMs });
    cluster.network.unanswered.add(`${holder} ${ADDRESS}`);
    cluster.run(afterMs);
    cluster.network.unanswered.clear();
    const vip = cluster.api.vips.get(ADDRESS);
    if (vip?.holder === undefined) throw new Error("the address is missing");
    cluster.api.putVip({ ...vip, holder: { ...vip.holder, epoch: vip.holder.epoch + 1, reason: "taken-back" } });
    cluster.run(8_000);
    violations.push(...nothingMoved(cluster));
  }
  return violations;
};

export const pausedWithoutApi: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 4 });
  injectFault(cluster, "pause", holder, 15_000);
  cluster.run(12_000);
  cluster.setApiUp(false);
  cluster.run(15_000);
  return cluster.invariants.violations;
};

export const deadNode: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 3, addresses6: 3 });
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(4_000);
  const outage = cluster.longestOutageMs;
  return [
    ...cluster.invariants.violations,
    ...violationUnless(outage < 500, `client outage of ${Math.round(outage)} ms`),
  ];
};

export const deleted: MutationScenario = (mutation) => {
  const { cluster } = settledCluster({ mutation });
  const vip = cluster.api.vips.get(ADDRESS);
  if (vip === undefined) return ["the address is missing"];
  cluster.api.putVip({ ...vip, meta: { ...vip.meta, deletionTimestamp: "2026-01-01T00:00:00Z" } });
  cluster.run(2_000);
  const { node } = cluster.api.vips.get(ADDRESS)?.holder ?? {};
  return [...cluster.invariants.violations, ...violationUnless(node === "", `not released: ${node}`)];
};
