/**
 * Mutation scenarios for self-fencing: what a speaker must stop doing after a stall, a full socket buffer or an
 * unresponsive main thread, and which queued input it must not trust.
 */
import { injectFault } from "../../random/faults.ts";
import { ADDRESS, allViolations, FOR_LONG_MS, settledCluster } from "../../scenarios/fixtures.ts";
import type { Cluster } from "../../world/cluster.ts";
import { nodeObject } from "../../world/objects.ts";
import { describeMoves, type MutationScenario, nothingMoved, violationUnless } from "./common.ts";

/** More frames than a socket buffer holds. */
const FLOOD = 300;

/** Checks that no address ever had two announcers, however briefly. */
function noOverlap(cluster: Cluster): readonly string[] {
  const { longestOverlapMs } = cluster.invariants;
  return [
    ...allViolations(cluster),
    ...violationUnless(longestOverlapMs === 0, `overlap of ${longestOverlapMs.toFixed(1)} ms`),
  ];
}

/** The holder's main thread stalls permanently. Its worker must stop replying, because its table may be stale. */
export const mainThreadStalls: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 3 });
  injectFault(cluster, "stuck-main", holder, FOR_LONG_MS);
  cluster.run(3_600);
  const isAnnouncing = cluster.invariants.announcingNodes(ADDRESS).includes(holder);
  return violationUnless(!isAnnouncing, `${holder} still replies 3 s after its main thread stalled`);
};

/**
 * The holder freezes for less than five seconds, while a flood of requests fills its socket buffer and the new holder's
 * announcements are dropped. It has no API access, so it cannot learn of the take-over from the record.
 */
export const frozenDuringFlood: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  injectFault(cluster, "cut-off", holder, 8_000);
  injectFault(cluster, "freeze", holder, 4_000);
  for (const worker of cluster.network.workers) {
    if (worker.node !== holder) continue;
    for (let index = 0; index < FLOOD; index++) worker.onRequest(cluster.network, ADDRESS, () => {});
  }
  cluster.run(15_000);
  return noOverlap(cluster);
};

/**
 * The machine is suspended, including its NIC. When it wakes, the socket buffer is empty, the new holder has finished
 * announcing, and the API server is not reachable yet.
 */
export const suspended: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  cluster.network.off.add(holder);
  injectFault(cluster, "cut-off", holder, 10_000);
  injectFault(cluster, "freeze", holder, 8_000);
  cluster.timeline.after(8_000, () => cluster.network.off.delete(holder));
  cluster.run(20_000);
  return noOverlap(cluster);
};

/** A node freezes during its five announcement rounds (4.4 s) after a take-over, and loses the address. */
export const frozenWhileAnnouncing: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 6 });
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(1_000);
  const newHolder = cluster.holder(ADDRESS) ?? "";
  injectFault(cluster, "freeze", newHolder, 3_000);
  cluster.run(12_000);
  return [
    ...violationUnless(cluster.holder(ADDRESS) !== newHolder, `${newHolder} was not replaced`),
    ...noOverlap(cluster),
  ];
};

/** Freezes a node's process. When it resumes, it reads the queued input one item at a time, as if each were current. */
function stop(cluster: Cluster, node: string, forMs: number): void {
  for (const process of cluster.processes.get(node) ?? []) process.resumesGradually = true;
  injectFault(cluster, "freeze", node, forMs);
}

/**
 * A node freezes just as the record names it. A second later the record names another node, which the frozen node reads
 * last.
 */
export const namedWhileFrozen: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  for (let ran = 0; ran < 3_000 && cluster.holder(ADDRESS) === holder; ran += 1) cluster.run(1);
  const named = cluster.holder(ADDRESS) ?? "";
  stop(cluster, named, 3_000);
  cluster.run(15_000);
  const violations = cluster.moves.some(({ node }) => node === named);
  return [
    ...violationUnless(!violations, `also announced by ${named}: ${describeMoves(cluster)}`),
    ...noOverlap(cluster),
  ];
};

/**
 * While one node is frozen, the other's process marks its Lease as leaving, and then passes the Lease to a new process
 * on the same node.
 */
export const peerLeavingWhileFrozen: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation, nodes: 2 });
  stop(cluster, others[0] ?? "", 4_000);
  cluster.run(500);
  injectFault(cluster, "sigterm", holder, FOR_LONG_MS);
  for (let ran = 0; ran < 1_000 && cluster.api.leases.get(holder)?.leaving !== true; ran += 1) cluster.run(1);
  const next = cluster.start(holder);
  cluster.run(15_000);
  const { instance } = cluster.api.leases.get(holder) ?? {};
  return [
    ...violationUnless(instance === next.instance, `the Lease names ${instance}`),
    ...nothingMoved(cluster),
    ...noOverlap(cluster),
  ];
};
