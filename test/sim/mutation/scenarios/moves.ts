/** Mutation scenarios for take-overs and hand-overs. */
import { injectFault } from "../../random/faults.ts";
import {
  ADDRESS,
  allViolations,
  cachedNodes,
  clusterWithOneHolder,
  FOR_LONG_MS,
  settledCluster,
} from "../../scenarios/fixtures.ts";
import type { Cluster } from "../../world/cluster.ts";
import { endpointsOn, nodeObject, SERVICE } from "../../world/objects.ts";
import { describeMoves, type MutationScenario, nothingMoved, violationUnless } from "./common.ts";
import { crossAnnouncements } from "./shutdown.ts";

const MINUTE_MS = 60_000;
export const EDGE = { edge: "yes" };

/** Makes every VirtualIP prefer the nodes with the EDGE label. */
export function preferEdgeNodes(cluster: Cluster): void {
  const selector = { matchLabels: EDGE, matchExpressions: [] };
  for (const vip of cluster.api.vips.values()) {
    cluster.api.putVip({ ...vip, l2: { ...vip.l2, preferred: [{ weight: 10, selector }] } });
  }
}

export function gapBelow(cluster: Cluster, limitMs: number): readonly string[] {
  const gap = cluster.invariants.longestGapMs;
  return violationUnless(gap < limitMs, `unannounced for ${Math.round(gap)} ms`);
}

export function overlapBelow(cluster: Cluster, limitMs: number): readonly string[] {
  const { longestOverlapMs } = cluster.invariants;
  return violationUnless(longestOverlapMs < limitMs, `overlap of ${Math.round(longestOverlapMs)} ms`);
}

/** The successor's worker freezes before it announces. After a second the next candidate must have the address. */
export const unresponsiveSuccessor: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation });
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  for (let ran = 0; ran < 3_000 && cluster.holder(ADDRESS) === holder; ran += 1) cluster.run(1);
  const first = cluster.holder(ADDRESS) ?? "";
  for (const process of cluster.processes.get(first) ?? []) process.worker.freeze();
  cluster.run(2_500);
  const [second = ""] = others.filter((node) => node !== first);
  const [answers] = cluster.invariants.announcingNodes(ADDRESS);
  return [
    ...violationUnless(
      cluster.holder(ADDRESS) === second,
      `the record names ${cluster.holder(ADDRESS)}, not ${second}`,
    ),
    ...violationUnless(answers === second, `announced by ${answers}`),
    ...gapBelow(cluster, 150),
  ];
};

/**
 * The holder has no API access until its Node is NotReady. The newly recorded holder must not wait for it to stop
 * announcing.
 */
export const cutOffForLong: MutationScenario = (mutation) => {
  return [2, 4].flatMap((seed) => {
    const { cluster, holder } = settledCluster({ mutation, seed });
    cluster.setApiReachable(holder, false);
    cluster.run(MINUTE_MS);
    return [
      ...allViolations(cluster),
      ...violationUnless(cluster.holder(ADDRESS) !== holder, `${holder} is not replaced`),
    ];
  });
};

/** A preferred node comes and goes every minute. */
export const preferredNodeFlaps: MutationScenario = (mutation) => {
  const { cluster, others } = settledCluster({ mutation });
  const [preferred = ""] = others;
  preferEdgeNodes(cluster);
  cluster.api.putNode(preferred, nodeObject({ labels: EDGE }));
  for (let minute = 0; minute < 10; minute++) {
    cluster.run(45_000);
    injectFault(cluster, "unplug", preferred, 15_000);
    cluster.run(15_000);
  }
  const chosen = cluster.moves.filter(({ reason }) => reason === "hand-over-preferred").length;
  return violationUnless(chosen > 0 && chosen <= 2, `${chosen} voluntary moves`);
};

/** A node is preferred for only ten seconds at a time. */
export const brieflyPreferred: MutationScenario = (mutation) => {
  const { cluster, others } = settledCluster({ mutation });
  preferEdgeNodes(cluster);
  for (let turn = 0; turn < 4; turn++) {
    for (const labels of [EDGE, {}]) {
      cluster.api.putNode(others[0] ?? "", nodeObject({ labels }));
      cluster.run(10_000);
    }
  }
  return nothingMoved(cluster);
};

/** The holder's node gets the exclude label, as before maintenance. */
export const holderExcluded: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  cluster.api.putNode(holder, nodeObject({ excluded: true }));
  cluster.run(2_000);
  return [
    ...allViolations(cluster),
    ...violationUnless(cluster.holder(ADDRESS) !== holder, `${holder} still holds the address`),
  ];
};

/** Every node has the exclude label, and one of them loses it for ten seconds at a time. */
export const labelComesAndGoes: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation });
  for (const node of [...others, holder]) cluster.api.putNode(node, nodeObject({ excluded: true }));
  cluster.run(10_000);
  const before = cluster.moves.length;
  const free = cluster.names.find((node) => node !== cluster.holder(ADDRESS)) ?? "";
  for (const excluded of [false, true, false, true]) {
    cluster.api.putNode(free, nodeObject({ excluded }));
    cluster.run(10_000);
  }
  return [...allViolations(cluster), ...violationUnless(cluster.moves.length === before, describeMoves(cluster))];
};

/**
 * Two nodes start before either sees the other's announcement, and the API server takes seconds to decide. Only some
 * seeds produce that race, so a range is run.
 */
export const bothStartAnnouncing: MutationScenario = (mutation) => {
  return Array.from({ length: 30 }, (_, index) => index + 1).flatMap((seed) => {
    const cluster = clusterWithOneHolder({ mutation, seed, addresses: 200 });
    cluster.api.slowMs = 2_000;
    injectFault(cluster, "power", "n1", FOR_LONG_MS);
    cluster.run(12_000);
    return [...gapBelow(cluster, 500), ...overlapBelow(cluster, 250)];
  });
};

/** A node dies while API calls take seconds. */
export const diesWithSlowApi: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 20 });
  cluster.api.slowMs = 2_000;
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(6_000);
  return gapBelow(cluster, 500);
};

/**
 * etcd is restored to before a move, and the API server restarts. The recorded holder must continue with an epoch above
 * all earlier ones.
 */
export const etcdRestored: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  const { revision } = cluster.api;
  injectFault(cluster, "power", holder, 20_000);
  cluster.run(40_000);
  const epoch = cluster.api.vips.get(ADDRESS)?.holder?.epoch ?? 0;
  cluster.api.rollBack(revision, true);
  cluster.run(12_000);
  const after = cluster.api.vips.get(ADDRESS)?.holder?.epoch ?? 0;
  return [
    ...allViolations(cluster),
    ...violationUnless(after > epoch, `epoch ${after} is not above the earlier epoch ${epoch}`),
  ];
};

/** etcd is restored by less than one renewal, so no resourceVersion reveals it. The recorded holder then probes. */
export const etcdRestoredUnnoticed: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, seed: 1 });
  cluster.kill(holder);
  for (let ran = 0; ran < 10_000 && cluster.holder(ADDRESS) === holder; ran += 10) cluster.run(10);
  const before = Number(cluster.api.leases.get(cluster.holder(ADDRESS) ?? "")?.meta.resourceVersion);
  cluster.run(20);
  cluster.api.rollBack(before, false);
  cluster.start(holder);
  cluster.run(30_000);
  return allViolations(cluster);
};

/** The holder's watches stop delivering events, while its API calls still work. */
export const stalledWatches: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  cluster.api.stallWatches(holder);
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  cluster.run(9_000);
  return [
    ...allViolations(cluster),
    ...violationUnless(cluster.holder(ADDRESS) !== holder, `${holder} missed its exclusion`),
  ];
};

/**
 * The VirtualIP is recreated for another tenant between two lists, so no speaker sees the deletion. Reads take seconds,
 * so the previous holder must withdraw without reading first.
 */
export const recreatedVirtualIP: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  const vip = cluster.api.vips.get(ADDRESS);
  if (vip === undefined) return ["the address is missing"];
  cluster.api.slowMs = 2_000;
  cluster.api.putVip({ ...vip, holder: undefined, meta: { ...vip.meta, uid: "another" } });
  cluster.run(150);
  const answers = cluster.invariants.announcingNodes(ADDRESS).includes(holder);
  cluster.run(20_000);
  return [...violationUnless(!answers, `${holder} announces another tenant's address`), ...allViolations(cluster)];
};

/** With externalTrafficPolicy Local, the endpoints on a NotReady node are about to be removed. */
export const notReadyWithLocal: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation });
  for (const vip of cluster.api.vips.values()) {
    const services = vip.services.map((service) => ({ ...service, externalTrafficPolicy: "Local" as const }));
    cluster.api.putVip({ ...vip, services });
  }
  cluster.run(500);
  cluster.api.putNode(holder, nodeObject({ ready: false }));
  cluster.run(250);
  cluster.api.putEndpoints(SERVICE, endpointsOn(others));
  cluster.run(5_000);
  return [
    ...allViolations(cluster),
    ...gapBelow(cluster, 1),
    ...violationUnless(cluster.moves.length === 1, describeMoves(cluster)),
  ];
};

/**
 * The holder dies during a partition, on the side of the router and the clients, which therefore miss the new holder's
 * announcements.
 */
export const routerIsBack: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation });
  for (const node of others) cluster.network.sides.set(node, 1);
  cluster.run(500);
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(15_000);
  cluster.network.sides.clear();
  cluster.run(4_000);
  const caches = cachedNodes(cluster).join(" and ");
  return violationUnless(caches === cluster.holder(ADDRESS), `the hosts send to ${caches}`);
};

/** All nodes lose the router, and each notices at a different time. */
export const uplinkLostToAll: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation });
  for (const node of [holder, ...others]) {
    for (const process of cluster.processes.get(node) ?? []) process.post({ type: "uplink", lost: ["eth0"] });
    cluster.run(1_000);
  }
  cluster.run(2 * MINUTE_MS);
  return [...nothingMoved(cluster), ...allViolations(cluster)];
};

/** The only pod of a Service restarts. The address is withdrawn meanwhile, and then announced by the same holder. */
export const onlyPodRestarts: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  cluster.api.putEndpoints(SERVICE, endpointsOn([]));
  cluster.run(1_000);
  const answers = cluster.invariants.announcingNodes(ADDRESS);
  cluster.run(5_000);
  cluster.api.putEndpoints(SERVICE, endpointsOn([holder]));
  cluster.run(1_000);
  return [
    ...violationUnless(answers.length === 0, `${answers} announces a Service without endpoints`),
    ...nothingMoved(cluster),
    ...allViolations(cluster),
  ];
};

/**
 * Announcements cross during a hand-over. The previous holder must stop, and the new holder must continue without
 * waiting for the slow API server.
 */
export const handOverWithCrossingAnnouncements: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  cluster.api.slowMs = 2_000;
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  const violations = crossAnnouncements(cluster, holder);
  cluster.run(12_000);
  return [...violations, ...allViolations(cluster), ...gapBelow(cluster, 1)];
};

/**
 * The only successor is briefly unplugged just as the record names it. The previous holder must announce until it is
 * back.
 */
export const successorFlickers: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation, nodes: 2 });
  const [other = ""] = others;
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  for (let ran = 0; ran < 3_000 && cluster.holder(ADDRESS) === holder; ran += 1) cluster.run(1);
  injectFault(cluster, "unplug", other, 200);
  cluster.run(12_000);
  return [
    ...allViolations(cluster),
    ...gapBelow(cluster, 1),
    ...violationUnless(cluster.holder(ADDRESS) === other && cluster.moves.length === 1, describeMoves(cluster)),
  ];
};

/**
 * A partition with an announcer on each side heals while the API server is down. Both see the other at the same moment
 * and withdraw. The new holder's main thread is busy, so its worker replies a little longer. If the recorded holder
 * probed immediately, it would get one of those last replies and leave the address unannounced for two seconds.
 */
export const bothWithdraw: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  const { invariants, network } = cluster;
  cluster.setApiUp(false);
  network.sides.set(holder, 1);
  cluster.run(5_000);
  const both = invariants.announcingNodes(ADDRESS);
  cluster.resetOutages();
  network.sides.clear();
  for (const node of both) network.announce(node, ADDRESS, "request");
  const busy = both.filter((node) => node !== holder).flatMap((node) => cluster.processes.get(node) ?? []);
  for (const process of busy) process.stallMainThread();
  cluster.run(40);
  for (const process of busy) process.thaw();
  cluster.run(5_000);
  const violations = [...violationUnless(both.length === 2, `announced by ${both}`), ...gapBelow(cluster, 700)];
  cluster.setApiUp(true);
  cluster.run(20_000);
  return [...violations, ...allViolations(cluster)];
};
