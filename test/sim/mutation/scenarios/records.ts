/** Mutation scenarios for holder records, Leases, speaker processes and candidate eligibility. */
import type { SpeakerInput } from "../../../../speaker/layer2/node/state.ts";
import { injectFault } from "../../random/faults.ts";
import { ADDRESS, allViolations, settledCluster } from "../../scenarios/fixtures.ts";
import { Cluster } from "../../world/cluster.ts";
import { endpointsOn, link, nodeObject, SERVICE } from "../../world/objects.ts";
import { describeMoves, type MutationScenario, nothingMoved, violationUnless } from "./common.ts";

function noGap(cluster: Cluster): readonly string[] {
  const gap = cluster.invariants.longestGapMs;
  return violationUnless(gap === 0, `unannounced for ${Math.round(gap)} ms`);
}

function post(cluster: Cluster, node: string, ...inputs: readonly SpeakerInput[]): void {
  for (const input of inputs) for (const process of cluster.processes.get(node) ?? []) process.post(input);
}

/** Nodes that cannot reach each other rely on Leases alone, which cannot be renewed during an API outage. */
export const apiOutageInPrivateVlan: MutationScenario = (mutation) => {
  const cluster = new Cluster({ seed: 7, nodes: 3, addresses: 6, mutation });
  cluster.network.isolated = true;
  cluster.run(12_000);
  cluster.moves.length = 0;
  injectFault(cluster, "api-down", "n1", 60_000);
  cluster.run(90_000);
  return nothingMoved(cluster);
};

/** No Node is Ready, for longer than any delay before a move caused by a node fault (30 s). */
export const noNodeReady: MutationScenario = (mutation) => {
  const { cluster } = settledCluster({ mutation, addresses: 5 });
  for (const name of cluster.names) cluster.api.putNode(name, nodeObject({ ready: false, networkUnavailable: true }));
  cluster.run(120_000);
  return [...nothingMoved(cluster), ...noGap(cluster), ...allViolations(cluster)];
};

/** A standby node without a carrier publishes that in its Lease, and must not be handed an address. */
export const unplugged: MutationScenario = (mutation) =>
  [0, 1].flatMap((index) => {
    const { cluster, holder, others } = settledCluster({ mutation, addresses: 12 });
    const bare = others[index] ?? "";
    cluster.unplug(bare);
    cluster.run(5_000);
    cluster.moves.length = 0;
    cluster.resetOutages();
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    cluster.run(8_000);
    const violations = cluster.moves.filter(({ reason }) => reason !== "hand-over-not-candidate");
    return [
      ...violationUnless(violations.length === 0 && cluster.moves.length > 0, describeMoves(cluster)),
      ...noGap(cluster),
    ];
  });

/** The holder's kernel gets the address on kube-ipvs0 and replies for it by itself. */
export const kernelReplies: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  const ipvs0 = { ...link("n0", false), index: 9, name: "kube-ipvs0", broadcast: false };
  const bound = { ...ipvs0, addresses: [{ address: ADDRESS, prefixLength: 32, metric: 0 }] };
  const links = [link(holder, true), bound];
  const ignores: SpeakerInput = { type: "arp-ignore", byInterface: new Map([["eth0", 0]]) };
  post(cluster, holder, ignores, { type: "worker", message: { type: "links", links } });
  cluster.run(5_000);
  return violationUnless(cluster.holder(ADDRESS) !== holder, `${holder} keeps an address that its kernel replies for`);
};

/** The holder shuts down while one standby node has no kube-proxy. */
export const withoutProxy: MutationScenario = (mutation) =>
  [0, 1].flatMap((index) => {
    const { cluster, holder, others } = settledCluster({ mutation, addresses: 12 });
    const bare = others[index] ?? "";
    post(cluster, bare, { type: "proxy", ready: false });
    cluster.run(5_000);
    cluster.moves.length = 0;
    injectFault(cluster, "sigterm", holder, 30_000);
    cluster.run(10_000);
    const violations = cluster.moves.filter(({ node }) => node === bare);
    return violationUnless(
      violations.length === 0 && cluster.moves.length > 0,
      `to ${bare}: ${describeMoves(cluster)}`,
    );
  });

/** A single node without a router goes through a long API outage. */
export const singleNode: MutationScenario = (mutation) => {
  const cluster = new Cluster({ seed: 3, nodes: 1, addresses: 3, gateway: false, mutation });
  cluster.run(12_000);
  cluster.resetOutages();
  injectFault(cluster, "api-down", "n1", 120_000);
  cluster.run(150_000);
  return [...noGap(cluster), ...allViolations(cluster)];
};

/** A lagging API server shows the new holder the record from before the hand-over. */
export const laggingServer: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  const before = cluster.api.vips.get(ADDRESS);
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  cluster.run(5_000);
  cluster.resetOutages();
  post(cluster, cluster.holder(ADDRESS) ?? "", { type: "virtual-ip", name: ADDRESS, vip: before });
  cluster.run(5_000);
  return [...noGap(cluster), ...allViolations(cluster)];
};

/** The holder loses API access for a while, and its connections are left half-open. */
export const halfOpen: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  injectFault(cluster, "cut-off", holder, 8_000);
  cluster.api.loseConnections(holder);
  cluster.run(100);
  cluster.api.putNode(holder, nodeObject({ outOfService: true }));
  cluster.run(14_000);
  const isHeard = cluster.holder(ADDRESS) !== holder;
  return [...violationUnless(isHeard, `${holder} missed its exclusion`), ...noGap(cluster)];
};

/** etcd is restored to before a move, and the connections survive. */
export const connectionsSurviveRestore: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation, addresses: 3 });
  const { revision } = cluster.api;
  injectFault(cluster, "power", holder, 20_000);
  cluster.run(40_000);
  cluster.api.rollBack(revision, false);
  cluster.run(7_000);
  return allViolations(cluster);
};

/** A speaker restarts after peers without API access took over its addresses, so the records still name its node. */
export const restartAfterTakeOver: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation, addresses: 4 });
  for (const other of others) cluster.setApiReachable(other, false);
  const pod = cluster.processes.get(holder)?.[0]?.instance.split("/")[0];
  cluster.kill(holder);
  cluster.run(3_000);
  cluster.start(holder, pod);
  cluster.run(3_000);
  const { longestOverlapMs, violations } = cluster.invariants;
  return [...violations, ...violationUnless(longestOverlapMs === 0, `overlap of ${Math.round(longestOverlapMs)} ms`)];
};

/** A rolling update of every speaker. */
export const rollingUpdate: MutationScenario = (mutation) => {
  const { cluster } = settledCluster({ mutation, addresses: 5 });
  for (const name of cluster.names) {
    injectFault(cluster, "rolling-update", name, 0);
    cluster.run(15_000);
  }
  return [...nothingMoved(cluster), ...noGap(cluster), ...allViolations(cluster)];
};

/** The last local endpoint starts terminating and is gone a second later, after which the node may not announce. */
export const lastEndpoint: MutationScenario = (mutation) => {
  const { cluster, holder, others } = settledCluster({ mutation });
  const vip = cluster.api.vips.get(ADDRESS);
  if (vip === undefined) return ["the address is missing"];
  cluster.api.putVip({
    ...vip,
    services: vip.services.map((service) => ({ ...service, externalTrafficPolicy: "Local" })),
  });
  cluster.run(500);
  cluster.api.putEndpoints(SERVICE, endpointsOn(others, [holder, ...others]));
  cluster.run(1_000);
  cluster.api.putEndpoints(SERVICE, endpointsOn(others));
  const inTime = violationUnless(cluster.holder(ADDRESS) !== holder, `${holder} did not hand over in time`);
  cluster.run(5_000);
  return [...inTime, ...noGap(cluster), ...allViolations(cluster)];
};

/**
 * A successor pauses briefly just after the record names it. Its peers, which never saw it announce, find it
 * unreachable.
 */
export const newRecord: MutationScenario = (mutation) =>
  [500, 600, 700].flatMap((lastMs) => {
    const { cluster, holder } = settledCluster({ mutation, addresses: 6 });
    cluster.api.putNode(holder, nodeObject({ outOfService: true }));
    for (let ran = 0; ran < 3_000 && cluster.holder(ADDRESS) === holder; ran += 1) cluster.run(1);
    injectFault(cluster, "pause", cluster.holder(ADDRESS) ?? "", lastMs);
    cluster.run(8_000);
    // Its other addresses had been announced, so those are rightly taken over.
    const taken = cluster.moves.filter(({ name, reason }) => name === ADDRESS && reason === "holder-unreachable");
    return violationUnless(taken.length === 0, `paused for ${lastMs} ms: ${describeMoves(cluster)}`);
  });

/** A foreign host claims the address twice a second while the API server is down. */
export const foreignHost: MutationScenario = (mutation) => {
  const { cluster, holder } = settledCluster({ mutation });
  cluster.setApiUp(false);
  cluster.run(10_000);
  const defended: number[] = [];
  const { network } = cluster;
  const announce = network.announce.bind(network);
  network.announce = (from, address, form) => {
    if (form === "request") defended.push(cluster.timeline.now);
    announce(from, address, form);
  };
  for (let turn = 0; turn < 120; turn++) {
    for (const worker of network.workers) worker.onAnnouncement(network, ADDRESS, "02:aa:aa:aa:aa:aa");
    cluster.run(500);
  }
  const tooSoon = defended.filter((ms, index) => index > 0 && ms - (defended[index - 1] ?? 0) < 9_700);
  return [
    ...violationUnless(cluster.holder(ADDRESS) === holder, `moved: ${describeMoves(cluster)}`),
    ...violationUnless(
      defended.length >= 6 && tooSoon.length === 0,
      `defended at ${defended.map(Math.round).join(", ")}`,
    ),
    ...noGap(cluster),
    ...allViolations(cluster),
  ];
};
