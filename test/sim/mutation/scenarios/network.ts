/** Mutation scenarios for probing: what is probed, which nodes watch which, and which replies count. */
import type { DetectorState } from "../../../../speaker/layer2/detector/detector.ts";
import type { DetectorInput } from "../../../../speaker/layer2/detector/types.ts";
import { injectFault } from "../../random/faults.ts";
import { ADDRESS, allViolations, cachedNodes, FOR_LONG_MS, settledCluster } from "../../scenarios/fixtures.ts";
import { Cluster } from "../../world/cluster.ts";
import { endpointsOn, macOf, SERVICE, serviceAddress } from "../../world/objects.ts";
import { describeMoves, type MutationScenario, nothingMoved, violationUnless } from "./common.ts";

/** The MAC of a host outside the cluster. */
const FOREIGN_MAC = "02:00:00:00:ee:ee";
/** Thirty detector probes a second, plus keepalives and clock drift. */
const MAX_PROBES_PER_SECOND = 35;

/**
 * One of two nodes, without a gateway, is behind a dead port for three seconds. It cannot distinguish that from a dead
 * peer.
 */
export const twoNodesWithoutGateway: MutationScenario = (mutation) => {
  const { cluster, others } = settledCluster({ mutation, nodes: 2, gateway: false });
  injectFault(cluster, "dead-port", others[0] ?? "", 3_000);
  cluster.run(15_000);
  return [...nothingMoved(cluster), ...allViolations(cluster)];
};

/** A holder of many addresses stops replying for its last one. */
export const oneOfManyUnresponsive: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 24 });
  const held = [...cluster.api.vips.values()].filter((vip) => vip.holder?.node === holder).map((vip) => vip.address);
  const silent = held.sort().at(-1) ?? "";
  cluster.network.unanswered.add(`${holder} ${silent}`);
  // Every address is probed at least once a minute, however many there are.
  cluster.run(60_000);
  const moved = cluster.moves.map(({ name }) => name);
  return violationUnless(
    moved.length === 1 && moved[0] === silent,
    `expected only ${silent} to move: ${describeMoves(cluster)}`,
  );
};

/** Three frames in ten are lost, each way. */
export const lossyLink: MutationScenario = (mutation) => {
  const { cluster } = settledCluster({ mutation, addresses: 3 });
  cluster.network.loss = 0.3;
  cluster.run(60_000);
  return nothingMoved(cluster);
};

/** With nine nodes, none sends or receives more probes than three watchers account for. */
export const manyNodes: MutationScenario = (mutation) => {
  const { cluster } = settledCluster({ mutation, nodes: 9, addresses: 60 });
  const probeCounts = new Map<string, number>();
  const ask = cluster.network.sendDetectorProbe.bind(cluster.network);
  cluster.network.sendDetectorProbe = (from, probe, arrive) => {
    for (const key of [from, `holder ${probe.mac}`]) probeCounts.set(key, (probeCounts.get(key) ?? 0) + 1);
    ask(from, probe, arrive);
  };
  cluster.run(10_000);
  const most = Math.max(...probeCounts.values()) / 10;
  return violationUnless(most > 25 && most <= MAX_PROBES_PER_SECOND, `${most} probes a second at one node`);
};

/** A node dies, and the first candidate for most of its addresses is not one of its watchers. */
export const diesAmongMany: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, nodes: 12, addresses: 60 });
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(3_000);
  const gap = cluster.invariants.longestGapMs;
  return [...allViolations(cluster), ...violationUnless(gap < 500, `unannounced for ${Math.round(gap)} ms`)];
};

/**
 * Two disconnected sites share a subnet. The holder loses only API access, and the node at its site still gets its
 * replies.
 */
export const twoSites: MutationScenario = (mutation) => {
  const cluster = new Cluster({ mutation, seed: 5, nodes: 4, addresses: 1, gateway: false });
  for (const node of ["n3", "n4"]) cluster.network.sides.set(node, 1);
  cluster.run(20_000);
  cluster.moves.length = 0;
  cluster.setApiReachable(cluster.holder(ADDRESS) ?? "", false);
  cluster.run(35_000);
  return nothingMoved(cluster);
};

/** The switch replies on behalf of the last announcer, even a dead one (EVPN). */
export const suppressingSwitch: MutationScenario = (mutation) => {
  const cluster = new Cluster({ mutation, seed: 7, nodes: 3, addresses: 1 });
  cluster.network.suppressing = new Map();
  cluster.run(12_000);
  injectFault(cluster, "power", cluster.holder(ADDRESS) ?? "", FOR_LONG_MS);
  cluster.run(20_000);
  return allViolations(cluster);
};

/** A foreign host uses the addresses of a node that dies, and replies to broadcast probes. */
export const foreignHostReplies: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 6 });
  for (const address of cluster.api.vips.keys()) cluster.network.foreignHosts.set(address, FOREIGN_MAC);
  injectFault(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(3_000);
  const gap = cluster.invariants.longestGapMs;
  return [...allViolations(cluster), ...violationUnless(gap < 500, `unannounced for ${Math.round(gap)} ms`)];
};

/** A foreign host takes the address while its Service is scaled to zero. */
export const takenWhileIdle: MutationScenario = (mutation) => {
  const { cluster } = settledCluster({ mutation });
  cluster.api.putEndpoints(SERVICE, endpointsOn([]));
  cluster.run(10_000);
  cluster.network.foreignHosts.set(ADDRESS, FOREIGN_MAC);
  cluster.api.putEndpoints(SERVICE, endpointsOn(cluster.names));
  cluster.run(5_000);
  const nodes = cluster.invariants.announcingNodes(ADDRESS);
  return violationUnless(nodes.length === 0, `${nodes} announces a foreign host's address`);
};

/** A foreign host already uses the address when it is assigned to a Service. */
export const alreadyInUse: MutationScenario = (mutation) => {
  const cluster = new Cluster({ mutation, seed: 7, nodes: 3, addresses: 2 });
  cluster.network.foreignHosts.set(ADDRESS, FOREIGN_MAC);
  cluster.run(20_000);
  const [nodes, others] = [ADDRESS, serviceAddress(1)].map((address) => cluster.invariants.announcingNodes(address));
  const announced = cluster.api.vips.get(ADDRESS)?.conditions.find((one) => one.type === "Announced");
  return [
    ...violationUnless(nodes?.length === 0, `${nodes} announces a foreign host's address`),
    ...violationUnless(others?.length === 1, "the second address is not announced"),
    ...violationUnless(announced?.reason === "AddressInUse", `the reason is ${announced?.reason}`),
  ];
};

/** A mutation: every reply is attributed to the expected holder, whatever its MAC. */
export function acceptAnyMac(input: DetectorInput, state: DetectorState): DetectorInput {
  if (input.type !== "heard") return input;
  const answers = input.replies.map((answer) => {
    const owner = [...state.targets.values()].find((one) => one.vips.includes(answer.address));
    return owner === undefined ? answer : { ...answer, mac: owner.mac };
  });
  return { ...input, replies: answers };
}

/** A foreign host starts up with the address and announces it three times in two seconds. */
export const foreignHostStartsUp: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  for (let sent = 0; sent < 3; sent++) {
    for (const worker of cluster.network.workers) worker.onAnnouncement(cluster.network, ADDRESS, FOREIGN_MAC);
    for (const host of cluster.hosts) host.onAnnouncement(ADDRESS, FOREIGN_MAC, "request");
    cluster.run(1_000);
  }
  const caches = cachedNodes(cluster).join(" and ");
  return [
    ...violationUnless(caches === holder, `the hosts send to ${caches || "the foreign host"}`),
    ...allViolations(cluster),
  ];
};

/** A peer wrongly announces the holder's address, and a quick read of the record confirms the holder. */
export const peerAnnouncesInError: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation });
  for (const worker of cluster.network.workers) {
    if (worker.node === holder) worker.onAnnouncement(cluster.network, ADDRESS, macOf(others[0] ?? ""));
  }
  cluster.run(3_000);
  const gap = cluster.invariants.longestGapMs;
  return [...allViolations(cluster), ...violationUnless(gap === 0, `unannounced for ${Math.round(gap)} ms`)];
};
