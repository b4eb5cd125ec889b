/** Mutation scenarios for retries, back-offs and timeouts. */
import { injectFault } from "../../random/faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, settledCluster } from "../../scenarios/fixtures.ts";
import { Cluster } from "../../world/cluster.ts";
import { macOf, nodeObject } from "../../world/objects.ts";
import { describeMoves, type MutationScenario, violationUnless } from "./common.ts";
import { EDGE, gapBelow, overlapBelow, preferEdgeNodes } from "./moves.ts";

/** Slightly above the probe rate measured with twelve nodes and 20 % frame loss. */
const MAX_PROBES_PER_SECOND = 110;

/** Frames from the holder to one other node are permanently blocked. */
export const oneWayPath: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation, seed: 1, addresses: 3 });
  cluster.network.blocked.add(`${holder}>${others[0]}`);
  cluster.run(30_000);
  return cluster.invariants.violations;
};

/** Another node is recorded as holder, but its announcements do not arrive, so only the record shows the change. */
export const recordedWithoutAnnouncement: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation });
  const { api, network } = cluster;
  const { meta, holder: record } = api.vips.get(ADDRESS) ?? {};
  const [node = ""] = others;
  const [{ instance } = { instance: "" }] = cluster.processes.get(node) ?? [];
  if (meta === undefined || record === undefined) return ["the address has no holder"];
  const { epoch } = record;
  const named = {
    ...record,
    node,
    instance,
    mac: macOf(node),
    from: "",
    epoch: epoch + 1,
    reason: "holder-unreachable",
  };
  network.sides.set(holder, 1);
  api.compareAndSet(meta.name, meta.uid, epoch, "", named, node);
  cluster.run(200);
  return cluster.invariants.violations;
};

/**
 * No node can reach another, the holder dies, and one survivor is preferred. Because candidates take turns, the address
 * must go straight to that node.
 */
export const rankOrderAfterLeaseExpiry: MutationScenario = (mutation) =>
  [1, 2, 3, 4].flatMap((seed) => {
    const cluster = new Cluster({ mutation, seed, nodes: 4, addresses: 1 });
    cluster.network.isolated = true;
    cluster.run(12_000);
    cluster.moves.length = 0;
    const holder = cluster.holder(ADDRESS) ?? "";
    const [preferred = ""] = cluster.names.filter((node) => node !== holder);
    preferEdgeNodes(cluster);
    cluster.api.putNode(preferred, nodeObject({ labels: EDGE }));
    injectFault(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(60_000);
    const isOnce = cluster.moves.length === 1 && cluster.holder(ADDRESS) === preferred;
    return [
      ...allViolations(cluster),
      ...violationUnless(isOnce, `not to ${preferred} at once: ${describeMoves(cluster)}`),
    ];
  });

/**
 * A holder without API access replies to the probe sent when its Lease expires. It then dies behind a switch that
 * replies on its behalf.
 */
export const diesAfterReplying: MutationScenario = (mutation) => {
  const cluster = new Cluster({ mutation, seed: 7, nodes: 3, addresses: 1 });
  cluster.network.suppressing = new Map();
  cluster.run(12_000);
  const holder = cluster.holder(ADDRESS) ?? "";
  cluster.setApiReachable(holder, false);
  cluster.run(16_000);
  cluster.resetOutages();
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(15_000);
  return [...allViolations(cluster), ...gapBelow(cluster, 6_000)];
};

/**
 * Without the API server, the holder withdraws in favour of the node that took over during a partition. That node then
 * dies, and no other node knows that it had the address.
 */
export const newHolderDies: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  const { invariants, network } = cluster;
  cluster.setApiUp(false);
  network.sides.set(holder, 1);
  cluster.run(5_000);
  const [newHolder = ""] = invariants.announcingNodes(ADDRESS).filter((node) => node !== holder);
  network.sides.clear();
  cluster.run(3_000);
  const after = invariants.announcingNodes(ADDRESS).join(" and ");
  cluster.resetOutages();
  injectFault(cluster, "power", newHolder, FOR_LONG_MS);
  cluster.run(10_000);
  return [
    ...violationUnless(after === newHolder, `announced by ${after} after the partition healed`),
    ...gapBelow(cluster, 3_000),
  ];
};

/**
 * The only standby's watches are stalled, so it has missed the latest record of an address that stops getting replies.
 */
export const staleWriteRejected: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, nodes: 2, addresses: 12 });
  const { api } = cluster;
  const vip = api.vips.get(ADDRESS);
  const [other = ""] = cluster.names.filter((node) => node !== holder);
  if (vip?.holder === undefined) return ["the address has no holder"];
  api.stallWatches(other);
  api.putVip({ ...vip, holder: { ...vip.holder, epoch: vip.holder.epoch + 1, reason: "taken-back" } });
  cluster.run(10);
  cluster.network.unanswered.add(`${holder} ${ADDRESS}`);
  cluster.run(10_000);
  return gapBelow(cluster, 5_500);
};

/** A fifth of all frames are lost each way, and every node receives every alarm (broadcast probe). */
export const manyAlarms: MutationScenario = (mutation) => {
  const { cluster } = settledCluster({ mutation, seed: 4, nodes: 12, addresses: 60, hosts: false });
  const { network } = cluster;
  const probeCounts = new Map<string, number>();
  const ask = network.sendDetectorProbe.bind(network);
  network.sendDetectorProbe = (from, probe, arrive) => {
    for (const key of [from, `holder ${probe.mac}`]) probeCounts.set(key, (probeCounts.get(key) ?? 0) + 1);
    ask(from, probe, arrive);
  };
  network.loss = 0.2;
  cluster.run(5_000);
  const most = Math.max(...probeCounts.values()) / 5;
  return violationUnless(most <= MAX_PROBES_PER_SECOND, `${most} probes a second at one node`);
};

/**
 * A node without API access takes over during a partition, and its Lease is deleted. When the partition heals, it meets
 * the recorded holder.
 */
export const withoutLease: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation, nodes: 2 });
  const [other = ""] = others;
  cluster.setApiReachable(other, false);
  cluster.network.sides.set(holder, 1);
  cluster.run(9_000);
  const taken = cluster.invariants.announcingNodes(ADDRESS).includes(other);
  cluster.api.deleteLease(other);
  cluster.run(3_000);
  cluster.network.sides.clear();
  cluster.run(6_000);
  return [
    ...violationUnless(taken, `${other} did not take over`),
    ...cluster.invariants.violations,
    ...overlapBelow(cluster, 500),
  ];
};

/** The only node shuts down while the API server is slow. */
export const onlyNodeShutsDown: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, nodes: 1 });
  cluster.api.slowMs = 2_000;
  injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
  cluster.run(50);
  let unanswered = 0;
  for (let ran = 0; ran < 11_000 && cluster.isUp(holder); ran += 10) {
    if (cluster.invariants.announcingNodes(ADDRESS).length === 0) unanswered += 10;
    cluster.run(10);
  }
  return [
    ...violationUnless(!cluster.isUp(holder), "the speaker did not exit"),
    ...violationUnless(unanswered === 0, `the speaker ran for ${unanswered} ms without announcing`),
  ];
};
