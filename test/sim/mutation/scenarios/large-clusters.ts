/** Mutation scenarios that need two segments or hundreds of addresses. */
import { injectFault } from "../../random/faults.ts";
import { allViolations, FOR_LONG_MS } from "../../scenarios/fixtures.ts";
import { breakPort, heldOn, twoSegments } from "../../scenarios/two-segments.ts";
import { Cluster } from "../../world/cluster.ts";
import { nodeObject } from "../../world/objects.ts";
import { describeMoves, type MutationScenario, violationUnless } from "./common.ts";

/**
 * A preferred node returns and is due 500 addresses at once. It sees each record up to 700 ms late. Announcing all of
 * them together would take another half second, and the last hand-overs would time out.
 */
export const manyHandedOver: MutationScenario = (mutation) => {
  const cluster = new Cluster({
    mutation,
    seed: 7,
    nodes: 2,
    addresses: 500,
    hosts: false,
    latencyMsMax: 3,
    watchLagMsMax: 700,
  });
  const selector = { matchLabels: { edge: "yes" }, matchExpressions: [] };
  for (const vip of cluster.api.vips.values()) {
    cluster.api.putVip({ ...vip, l2: { ...vip.l2, preferred: [{ weight: 10, selector }] } });
  }
  cluster.api.putNode("n2", nodeObject({ labels: { edge: "yes" } }));
  cluster.kill("n2");
  cluster.run(20_000);
  cluster.resetOutages();
  cluster.moves.length = 0;
  cluster.start("n2");
  cluster.run(50_000);
  const gap = cluster.invariants.longestGapMs;
  const back = cluster.moves.filter(({ reason }) => reason === "taken-back").length;
  return [
    ...allViolations(cluster),
    ...violationUnless(gap === 0, `unannounced for ${Math.round(gap)} ms of a hand-over`),
    ...violationUnless(back === 0 && cluster.moves.length === 500, `${cluster.moves.length} moves, ${back} taken back`),
  ];
};

/**
 * A node dies in a two-node cluster with 500 addresses. The survivor may send 1,000 frames a second, after a burst of
 * ten.
 */
export const announcementStorm: MutationScenario = (mutation) => {
  const cluster = new Cluster({ mutation, seed: 7, nodes: 2, addresses: 500, hosts: false });
  cluster.run(12_000);
  const { network } = cluster;
  const dead = "n1";
  const lost = [...cluster.api.vips.values()].filter((vip) => vip.holder?.node === dead).length;
  cluster.moves.length = 0;
  const sentMs: number[] = [];
  const announce = network.announce.bind(network);
  network.announce = (from, address, form) => {
    sentMs.push(cluster.timeline.now);
    announce(from, address, form);
  };
  injectFault(cluster, "power", dead, FOR_LONG_MS);
  cluster.run(10_000);
  const most = Math.max(...sentMs.map((ms, index) => sentMs.findLastIndex((other) => other < ms + 100) + 1 - index));
  return [
    ...violationUnless(most <= 111, `${most} frames within a tenth of a second`),
    ...violationUnless(lost > 100 && cluster.moves.length === lost, `${lost} were lost, ${cluster.moves.length} moved`),
  ];
};

/** The switch port of one interface dies. The node must keep announcing on the other. */
export const oneInterface: MutationScenario = (mutation) => {
  const { cluster, node, network } = twoSegments({ mutation });
  const [here, beside] = [heldOn(cluster, node, 0), heldOn(cluster, node, 1)];
  breakPort(network, node);
  cluster.run(15_000);
  const stayed = here.every((address) => cluster.holder(address) === node && cluster.invariants.gapMsOf(address) === 0);
  const went = beside.every((address) => cluster.holder(address) !== node && cluster.invariants.gapMsOf(address) < 500);
  return violationUnless(
    stayed && went,
    `of ${here.join(" ")}, and ${beside.join(" ")} behind the dead port: ${describeMoves(cluster)}`,
  );
};

/** A node is isolated on one interface by a dead port, but has full connectivity on the other. */
export const isolatedOnOneInterface: MutationScenario = (mutation) => {
  const { cluster, node, network } = twoSegments({ mutation });
  const other = cluster.names.find((name) => name !== node) ?? "";
  const lost = heldOn(cluster, other, 1).length;
  breakPort(network, other);
  cluster.run(15_000);
  return violationUnless(
    cluster.moves.length === lost,
    `${lost} were behind the dead port, moved: ${describeMoves(cluster)}`,
  );
};
