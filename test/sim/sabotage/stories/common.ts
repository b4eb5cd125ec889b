/**
 * Short scenarios for the mutation tests, and their shared helpers. A scenario returns its violations: none without a
 * mutation, and at least one when its rule is broken.
 */
import { begin } from "../../random/faults.ts";
import { ADDRESS, FOR_LONG_MS, settled, unsound } from "../../stories/story.ts";
import { Cluster } from "../../world/cluster.ts";
import { nodeObject } from "../../world/objects.ts";
import type { Sabotage } from "../sabotage.ts";

export type SabotageStory = (sabotage: Sabotage) => readonly string[];

/** Returns the message as a violation if the condition is false. */
export function expected(holds: boolean, what: string): readonly string[] {
  return holds ? [] : [what];
}

export function told(cluster: Cluster): string {
  return cluster.moves.map(({ node, name, reason }) => `${name} to ${node}: ${reason}`).join(", ");
}

export function nothingMoved(cluster: Cluster): readonly string[] {
  return expected(cluster.moves.length === 0, `moved: ${told(cluster)}`);
}

export const handOver: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, addresses: 4 });
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  cluster.run(8_000);
  const gap = cluster.invariants.longestGapMs;
  return [...unsound(cluster), ...expected(gap === 0, `unannounced for ${Math.round(gap)} ms of a hand-over`)];
};

/** Nodes that cannot reach each other take over at the same time, so only the API server can decide between them. */
export const twoTakers: SabotageStory = (sabotage) => {
  const { cluster, holder, others } = settled({ sabotage, nodes: 5, addresses: 12 });
  for (const left of others)
    for (const right of others) if (left !== right) cluster.wire.blocked.add(`${left}>${right}`);
  cluster.api.cut.add(holder);
  begin(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(20_000);
  return cluster.invariants.violations;
};

export const splitWithoutApi: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, addresses: 4 });
  cluster.setApi(false);
  cluster.run(10_000);
  cluster.wire.sides.set(holder, 1);
  cluster.run(10_000);
  cluster.wire.sides.clear();
  cluster.run(10_000);
  return cluster.invariants.violations;
};

/** The holder's main thread is stalled when a partition heals and the other side's new holder announces. */
export const stuckAtHealing: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, addresses: 4 });
  cluster.setApi(false);
  cluster.run(3_000);
  cluster.wire.sides.set(holder, 1);
  cluster.run(2_000);
  for (const process of cluster.processes.get(holder) ?? []) process.stick();
  cluster.wire.sides.clear();
  cluster.run(2_500);
  const both = cluster.invariants.longestMs;
  cluster.heal();
  cluster.run(20_000);
  return [...unsound(cluster), ...expected(both < 500, `overlap of ${Math.round(both)} ms`)];
};

export const deadPortBeside: SabotageStory = (sabotage) => {
  const { cluster, others } = settled({ sabotage });
  begin(cluster, "dead-port", others[0] ?? "", 10_000);
  cluster.run(15_000);
  return [...nothingMoved(cluster), ...unsound(cluster)];
};

export const oneAddressSilent: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, nodes: 2, addresses: 12 });
  cluster.wire.unanswered.add(`${holder} ${ADDRESS}`);
  cluster.run(10_000);
  const moved = cluster.moves.map(({ name }) => name);
  return expected(moved.length === 1 && moved[0] === ADDRESS, `expected only ${ADDRESS} to move: ${told(cluster)}`);
};

export const restartAtHome: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, addresses: 4 });
  begin(cluster, "crash-and-restart", holder, 0);
  cluster.run(15_000);
  const away = cluster.moves.filter(({ reason }) => reason !== "same-node-restart");
  return [...expected(away.length === 0, `moved away: ${told(cluster)}`), ...unsound(cluster)];
};

/** An overloaded holder replies more and more slowly. */
export const slowAnswers: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage });
  for (const lateMs of [40, 100, 250, 600]) {
    cluster.wire.slowAnswersMs.set(holder, lateMs);
    cluster.run(5_000);
  }
  return nothingMoved(cluster);
};

/** The workers of all nodes except the holder get the CPU only briefly, every 60 ms. */
export const starvedWatchers: SabotageStory = (sabotage) => {
  const { cluster, others } = settled({ sabotage, addresses: 12 });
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
export const oneTaker: SabotageStory = (sabotage) =>
  [2, 3, 7].flatMap((seed) => {
    const { cluster, holder } = settled({ sabotage, seed, nodes: 7, addresses: 28 });
    cluster.wire.delayMsMax = 15;
    const lost = [...cluster.api.vips.values()].filter((vip) => vip.holder?.node === holder).length;
    begin(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(3_000);
    return expected(cluster.moves.length === lost, `${lost} addresses were lost, moved: ${told(cluster)}`);
  });

/**
 * The holder freezes for longer than its grace period, but too briefly for the fence to force a read of the records.
 */
export const frozen: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, addresses: 4 });
  begin(cluster, "freeze", holder, 4_000);
  cluster.run(10_000);
  return [
    ...unsound(cluster),
    ...expected(cluster.invariants.longestMs === 0, `overlap of ${Math.round(cluster.invariants.longestMs)} ms`),
  ];
};

/** One node is shutting down while another hands over its addresses. None may go to the node that is shutting down. */
export const twoLeave: SabotageStory = (sabotage) => {
  const { cluster, holder, others } = settled({ sabotage, addresses: 24 });
  const [leaving = ""] = others;
  begin(cluster, "sigterm", leaving, 30_000);
  cluster.run(250);
  cluster.moves.length = 0;
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  cluster.run(15_000);
  const wrong = cluster.moves.filter(({ node }) => node === leaving);
  return [
    ...expected(wrong.length === 0, `handed to the node that is shutting down: ${told(cluster)}`),
    ...unsound(cluster),
  ];
};

export const returns: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, addresses: 4 });
  begin(cluster, "power", holder, 5_000);
  cluster.run(4_000);
  cluster.moves.length = 0;
  cluster.run(40_000);
  return [...nothingMoved(cluster), ...unsound(cluster)];
};

/** The nodes can never reach each other, and the API server is down. */
export const privateVlan: SabotageStory = (sabotage) => {
  const cluster = new Cluster({ seed: 7, nodes: 3, addresses: 3, sabotage });
  cluster.wire.isolated = true;
  cluster.run(12_000);
  cluster.moves.length = 0;
  cluster.setApi(false);
  cluster.run(20_000);
  return nothingMoved(cluster);
};

export const cutOff: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage });
  begin(cluster, "cut-off", holder, 30_000);
  cluster.run(30_000);
  return nothingMoved(cluster);
};

export const threeDeaths: SabotageStory = (sabotage) => {
  // More than half of the segment must still be alive for the third take-over.
  const { cluster } = settled({ sabotage, nodes: 7 });
  for (let death = 0; death < 3; death++) {
    begin(cluster, "power", cluster.holder(ADDRESS) ?? "", FOR_LONG_MS);
    cluster.run(3_000);
  }
  // At the third death, dead nodes may rank first, and each adds 100 ms (540 ms in the worst of sixty seeds).
  const outage = cluster.longestOutageMs;
  return [...unsound(cluster), ...expected(outage < 600, `client outage of ${Math.round(outage)} ms`)];
};

/**
 * An unresponsive speaker gets its address under a new record just before it would be replaced. The address is not
 * probed in the record's first second, so no reply ends the verdict.
 */
export const backInTime: SabotageStory = (sabotage) => {
  const wrong: string[] = [];
  for (let afterMs = 1_900; afterMs <= 2_100; afterMs += 50) {
    const { cluster, holder } = settled({ sabotage, seed: afterMs });
    cluster.wire.unanswered.add(`${holder} ${ADDRESS}`);
    cluster.run(afterMs);
    cluster.wire.unanswered.clear();
    const vip = cluster.api.vips.get(ADDRESS);
    if (vip?.holder === undefined) throw new Error("the address is missing");
    cluster.api.putVip({ ...vip, holder: { ...vip.holder, epoch: vip.holder.epoch + 1, reason: "taken-back" } });
    cluster.run(8_000);
    wrong.push(...nothingMoved(cluster));
  }
  return wrong;
};

export const pausedWithoutApi: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, addresses: 4 });
  begin(cluster, "pause", holder, 15_000);
  cluster.run(12_000);
  cluster.setApi(false);
  cluster.run(15_000);
  return cluster.invariants.violations;
};

export const deadNode: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, addresses: 3, addresses6: 3 });
  begin(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(4_000);
  const outage = cluster.longestOutageMs;
  return [...cluster.invariants.violations, ...expected(outage < 500, `client outage of ${Math.round(outage)} ms`)];
};

export const deleted: SabotageStory = (sabotage) => {
  const { cluster } = settled({ sabotage });
  const vip = cluster.api.vips.get(ADDRESS);
  if (vip === undefined) return ["the address is missing"];
  cluster.api.putVip({ ...vip, meta: { ...vip.meta, deletionTimestamp: "2026-01-01T00:00:00Z" } });
  cluster.run(2_000);
  const { node } = cluster.api.vips.get(ADDRESS)?.holder ?? {};
  return [...cluster.invariants.violations, ...expected(node === "", `not released: ${node}`)];
};
