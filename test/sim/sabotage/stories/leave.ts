/**
 * Scenarios in which a node shuts down: with hundreds of addresses, with a slow API server, and with frames in flight
 * when a successor starts.
 */
import { begin } from "../../random/faults.ts";
import { ADDRESS, allOnFirst, FOR_LONG_MS, settled, unsound } from "../../stories/story.ts";
import type { Cluster } from "../../world/cluster.ts";
import type { Sabotage } from "../sabotage.ts";
import { expected, type SabotageStory } from "./common.ts";

/** One node holds every address and shuts down. Its successors may see that up to 100 ms late. */
export function manyLeave(options: {
  readonly sabotage?: Sabotage;
  readonly addresses: number;
  readonly slowMs: number;
}): Cluster {
  const cluster = allOnFirst({ seed: 7, watchLagMsMax: 100, ...options });
  cluster.api.slowMs = options.slowMs;
  begin(cluster, "sigterm", "n1", FOR_LONG_MS);
  return cluster;
}

export function leftWithSlowApi(sabotage: Sabotage, addresses = 300): readonly string[] {
  const cluster = manyLeave({ sabotage, addresses, slowMs: 2_000 });
  cluster.run(12_000);
  const isGone = !cluster.isUp("n1");
  cluster.run(25_000);
  const { longestGapMs, longestMs } = cluster.invariants;
  return [
    ...unsound(cluster),
    ...expected(isGone, "the speaker has not exited"),
    ...expected(longestGapMs === 0, `unannounced for ${Math.round(longestGapMs)} ms of a planned move`),
    ...expected(longestMs < 1_000, `overlap of ${Math.round(longestMs)} ms`),
  ];
}

/**
 * The same with few addresses. A third node that saw the first candidate announce must give it time to write the
 * record.
 */
export const leftToTheFirst: SabotageStory = (sabotage) =>
  [10, 30].flatMap((addresses) => {
    const cluster = manyLeave({ sabotage, addresses, slowMs: 2_000 });
    cluster.run(37_000);
    const { longestMs } = cluster.invariants;
    return [...unsound(cluster), ...expected(longestMs < 100, `overlap of ${Math.round(longestMs)} ms`)];
  });

/**
 * The first candidate for some addresses has just died, unnoticed. The other nodes see the leaving mark, detect the
 * death and take over while the old holder still announces. The old holder must let them write the records, since it
 * would name the dead node.
 */
export const leavesAsAnotherDies: SabotageStory = (sabotage) => {
  const { cluster, holder, others } = settled({ sabotage, nodes: 4, addresses: 12 });
  const { api, invariants } = cluster;
  const held = [...api.vips.values()].filter((vip) => vip.holder?.node === holder).map(({ address }) => address);
  let written = 0;
  const compareAndSet = api.compareAndSet.bind(api);
  api.compareAndSet = (name, uid, fromEpoch, resourceVersion, to, by) => {
    if (by === holder) written += 1;
    return compareAndSet(name, uid, fromEpoch, resourceVersion, to, by);
  };
  begin(cluster, "power", others[0] ?? "", FOR_LONG_MS);
  cluster.run(50);
  begin(cluster, "sigterm", holder, FOR_LONG_MS);
  cluster.run(12_000);
  const gap = Math.max(...held.map((address) => invariants.gapMsOf(address)));
  return [
    ...unsound(cluster),
    ...expected(written === 0, `${written} records written by the node that is shutting down`),
    ...expected(gap === 0, `unannounced for ${Math.round(gap)} ms of a planned move`),
  ];
};

/** Runs until a successor starts to announce, and sends an announcement from the old holder at that moment. */
export function roundAsItBegins(cluster: Cluster, holder: string): readonly string[] {
  const { invariants, wire } = cluster;
  for (let ran = 0; ran < 5_000 && invariants.answering(ADDRESS).length < 2; ran += 0.1) cluster.run(0.1);
  if (invariants.answering(ADDRESS).length < 2) return ["no successor started"];
  wire.announce(holder, ADDRESS, "request");
  return [];
}

/**
 * The two nodes' announcements cross. The old holder must stop and the successor must continue, even if its record
 * write times out.
 */
export const leavesInARound: SabotageStory = (sabotage) => {
  return [0, 3_000].flatMap((awayMs) => {
    const { cluster, holder } = settled({ sabotage });
    begin(cluster, "sigterm", holder, FOR_LONG_MS);
    const wrong = roundAsItBegins(cluster, holder);
    if (awayMs > 0) begin(cluster, "api-down", holder, awayMs);
    cluster.run(20_000);
    const gap = cluster.invariants.longestGapMs;
    return [...wrong, ...unsound(cluster), ...expected(gap === 0, `unannounced for ${Math.round(gap)} ms`)];
  });
};
