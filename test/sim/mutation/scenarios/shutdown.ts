/**
 * Scenarios in which a node shuts down: with hundreds of addresses, with a slow API server, and with frames in flight
 * when a successor starts.
 */
import { injectFault } from "../../random/faults.ts";
import { ADDRESS, allViolations, clusterWithOneHolder, FOR_LONG_MS, settledCluster } from "../../scenarios/fixtures.ts";
import type { Cluster } from "../../world/cluster.ts";
import type { Mutation } from "../mutation.ts";
import { type MutationScenario, violationUnless } from "./common.ts";

/** One node holds every address and shuts down. Its successors may see that up to 100 ms late. */
export function shutDownWithManyAddresses(options: {
  readonly mutation?: Mutation;
  readonly addresses: number;
  readonly slowMs: number;
}): Cluster {
  const cluster = clusterWithOneHolder({ seed: 7, watchLagMsMax: 100, ...options });
  cluster.api.slowMs = options.slowMs;
  injectFault(cluster, "sigterm", "n1", FOR_LONG_MS);
  return cluster;
}

export function shutdownWithSlowApi(mutation: Mutation, addresses = 300): readonly string[] {
  const cluster = shutDownWithManyAddresses({ mutation, addresses, slowMs: 2_000 });
  cluster.run(12_000);
  const isGone = !cluster.isUp("n1");
  cluster.run(25_000);
  const { longestGapMs, longestOverlapMs } = cluster.invariants;
  return [
    ...allViolations(cluster),
    ...violationUnless(isGone, "the speaker has not exited"),
    ...violationUnless(longestGapMs === 0, `unannounced for ${Math.round(longestGapMs)} ms of a planned move`),
    ...violationUnless(longestOverlapMs < 1_000, `overlap of ${Math.round(longestOverlapMs)} ms`),
  ];
}

/**
 * The same with few addresses. A third node that saw the first candidate announce must give it time to write the
 * record.
 */
export const defersToFirstCandidate: MutationScenario = (mutation) =>
  [10, 30].flatMap((addresses) => {
    const cluster = shutDownWithManyAddresses({ mutation, addresses, slowMs: 2_000 });
    cluster.run(37_000);
    const { longestOverlapMs } = cluster.invariants;
    return [
      ...allViolations(cluster),
      ...violationUnless(longestOverlapMs < 100, `overlap of ${Math.round(longestOverlapMs)} ms`),
    ];
  });

/**
 * The first candidate for some addresses has just died, unnoticed. The other nodes see the leaving mark, detect the
 * death and take over while the old holder still announces. The old holder must let them write the records, since it
 * would name the dead node.
 */
export const shutdownAsPeerDies: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation, nodes: 4, addresses: 12 });
  const { api, invariants } = cluster;
  const held = [...api.vips.values()].filter((vip) => vip.holder?.node === holder).map(({ address }) => address);
  let written = 0;
  const compareAndSet = api.compareAndSet.bind(api);
  api.compareAndSet = (name, uid, fromEpoch, resourceVersion, to, by) => {
    if (by === holder) written += 1;
    return compareAndSet(name, uid, fromEpoch, resourceVersion, to, by);
  };
  injectFault(cluster, "power", others[0] ?? "", FOR_LONG_MS);
  cluster.run(50);
  injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
  cluster.run(12_000);
  const gap = Math.max(...held.map((address) => invariants.gapMsOf(address)));
  return [
    ...allViolations(cluster),
    ...violationUnless(written === 0, `${written} records written by the node that is shutting down`),
    ...violationUnless(gap === 0, `unannounced for ${Math.round(gap)} ms of a planned move`),
  ];
};

/** Runs until a successor starts to announce, and sends an announcement from the old holder at that moment. */
export function crossAnnouncements(cluster: Cluster, holder: string): readonly string[] {
  const { invariants, network } = cluster;
  for (let ran = 0; ran < 5_000 && invariants.announcingNodes(ADDRESS).length < 2; ran += 0.1) cluster.run(0.1);
  if (invariants.announcingNodes(ADDRESS).length < 2) return ["no successor started"];
  network.announce(holder, ADDRESS, "request");
  return [];
}

/**
 * The two nodes' announcements cross. The old holder must stop and the successor must continue, even if its record
 * write times out.
 */
export const shutdownWithCrossingAnnouncements: MutationScenario = (mutation) => {
  return [0, 3_000].flatMap((awayMs) => {
    const { cluster, holder } = settledCluster({ mutation });
    injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
    const violations = crossAnnouncements(cluster, holder);
    if (awayMs > 0) injectFault(cluster, "api-down", holder, awayMs);
    cluster.run(20_000);
    const gap = cluster.invariants.longestGapMs;
    return [
      ...violations,
      ...allViolations(cluster),
      ...violationUnless(gap === 0, `unannounced for ${Math.round(gap)} ms`),
    ];
  });
};
