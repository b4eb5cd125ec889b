/** Mutation scenarios for retries, back-offs and timeouts. */
import { begin } from "../../random/faults.ts";
import { ADDRESS, FOR_LONG_MS, settled, unsound } from "../../stories/story.ts";
import { Cluster } from "../../world/cluster.ts";
import { macOf, nodeObject } from "../../world/objects.ts";
import { expected, type SabotageStory, told } from "./common.ts";
import { answeredWithin, EDGE, neverTwo, prefer } from "./moves.ts";

/** Slightly above the probe rate measured with twelve nodes and 20 % frame loss. */
const ALARMED_PER_SECOND = 110;

/** Frames from the holder to one other node are permanently blocked. */
export const oneWayPath: SabotageStory = (sabotage) => {
  const { cluster, holder, others } = settled({ sabotage, seed: 1, addresses: 3 });
  cluster.wire.blocked.add(`${holder}>${others[0]}`);
  cluster.run(30_000);
  return cluster.invariants.violations;
};

/** Another node is recorded as holder, but its announcements do not arrive, so only the record shows the change. */
export const recordedUnheard: SabotageStory = (sabotage) => {
  const { cluster, holder, others } = settled({ sabotage });
  const { api, wire } = cluster;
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
  wire.sides.set(holder, 1);
  api.compareAndSet(meta.name, meta.uid, epoch, "", named, node);
  cluster.run(200);
  return cluster.invariants.violations;
};

/**
 * No node can reach another, the holder dies, and one survivor is preferred. Because candidates take turns, the address
 * must go straight to that node.
 */
export const turnsByLease: SabotageStory = (sabotage) =>
  [1, 2, 3, 4].flatMap((seed) => {
    const cluster = new Cluster({ sabotage, seed, nodes: 4, addresses: 1 });
    cluster.wire.isolated = true;
    cluster.run(12_000);
    cluster.moves.length = 0;
    const holder = cluster.holder(ADDRESS) ?? "";
    const [preferred = ""] = cluster.names.filter((node) => node !== holder);
    prefer(cluster);
    cluster.api.putNode(preferred, nodeObject({ labels: EDGE }));
    begin(cluster, "power", holder, FOR_LONG_MS);
    cluster.run(60_000);
    const isOnce = cluster.moves.length === 1 && cluster.holder(ADDRESS) === preferred;
    return [...unsound(cluster), ...expected(isOnce, `not to ${preferred} at once: ${told(cluster)}`)];
  });

/**
 * A holder without API access replies to the probe sent when its Lease expires. It then dies behind a switch that
 * replies on its behalf.
 */
export const diesAfterItAnswered: SabotageStory = (sabotage) => {
  const cluster = new Cluster({ sabotage, seed: 7, nodes: 3, addresses: 1 });
  cluster.wire.suppressing = new Map();
  cluster.run(12_000);
  const holder = cluster.holder(ADDRESS) ?? "";
  cluster.setReach(holder, false);
  cluster.run(16_000);
  cluster.resetOutages();
  begin(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(15_000);
  return [...unsound(cluster), ...answeredWithin(cluster, 6_000)];
};

/**
 * Without the API server, the holder withdraws in favour of the node that took over during a partition. That node then
 * dies, and no other node knows that it had the address.
 */
export const otherOneDies: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage });
  const { invariants, wire } = cluster;
  cluster.setApi(false);
  wire.sides.set(holder, 1);
  cluster.run(5_000);
  const [taker = ""] = invariants.answering(ADDRESS).filter((node) => node !== holder);
  wire.sides.clear();
  cluster.run(3_000);
  const after = invariants.answering(ADDRESS).join(" and ");
  cluster.resetOutages();
  begin(cluster, "power", taker, FOR_LONG_MS);
  cluster.run(10_000);
  return [
    ...expected(after === taker, `announced by ${after} after the partition healed`),
    ...answeredWithin(cluster, 3_000),
  ];
};

/**
 * The only standby's watches are stalled, so it has missed the latest record of an address that stops getting replies.
 */
export const refusedUnseen: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, nodes: 2, addresses: 12 });
  const { api } = cluster;
  const vip = api.vips.get(ADDRESS);
  const [other = ""] = cluster.names.filter((node) => node !== holder);
  if (vip?.holder === undefined) return ["the address has no holder"];
  api.hush(other);
  api.putVip({ ...vip, holder: { ...vip.holder, epoch: vip.holder.epoch + 1, reason: "taken-back" } });
  cluster.run(10);
  cluster.wire.unanswered.add(`${holder} ${ADDRESS}`);
  cluster.run(10_000);
  return answeredWithin(cluster, 5_500);
};

/** A fifth of all frames are lost each way, and every node receives every alarm (broadcast probe). */
export const manyAlarms: SabotageStory = (sabotage) => {
  const { cluster } = settled({ sabotage, nodes: 12, addresses: 60, hosts: false });
  const { wire } = cluster;
  const asked = new Map<string, number>();
  const ask = wire.ask.bind(wire);
  wire.ask = (from, probe, arrive) => {
    for (const who of [from, `holder ${probe.mac}`]) asked.set(who, (asked.get(who) ?? 0) + 1);
    ask(from, probe, arrive);
  };
  wire.loss = 0.2;
  cluster.run(5_000);
  const most = Math.max(...asked.values()) / 5;
  return expected(most <= ALARMED_PER_SECOND, `${most} probes a second at one node`);
};

/**
 * A node without API access takes over during a partition, and its Lease is deleted. When the partition heals, it meets
 * the recorded holder.
 */
export const withoutLease: SabotageStory = (sabotage) => {
  const { cluster, holder, others } = settled({ sabotage, nodes: 2 });
  const [other = ""] = others;
  cluster.setReach(other, false);
  cluster.wire.sides.set(holder, 1);
  cluster.run(9_000);
  const taken = cluster.invariants.answering(ADDRESS).includes(other);
  cluster.api.deleteLease(other);
  cluster.run(3_000);
  cluster.wire.sides.clear();
  cluster.run(6_000);
  return [
    ...expected(taken, `${other} did not take over`),
    ...cluster.invariants.violations,
    ...neverTwo(cluster, 500),
  ];
};

/** The only node shuts down while the API server is slow. */
export const leavesAlone: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, nodes: 1 });
  cluster.api.slowMs = 2_000;
  begin(cluster, "sigterm", holder, FOR_LONG_MS);
  cluster.run(50);
  let unanswered = 0;
  for (let ran = 0; ran < 11_000 && cluster.isUp(holder); ran += 10) {
    if (cluster.invariants.answering(ADDRESS).length === 0) unanswered += 10;
    cluster.run(10);
  }
  return [
    ...expected(!cluster.isUp(holder), "the speaker did not exit"),
    ...expected(unanswered === 0, `the speaker ran for ${unanswered} ms without announcing`),
  ];
};
