/** Mutation scenarios for probing: what is probed, which nodes watch which, and which replies count. */
import type { DetectorState } from "../../../../speaker/detector/detector.ts";
import type { DetectorInput } from "../../../../speaker/detector/types.ts";
import { begin } from "../../random/faults.ts";
import { ADDRESS, cachedNodes, FOR_LONG_MS, settled, unsound } from "../../stories/story.ts";
import { Cluster } from "../../world/cluster.ts";
import { endpointsOn, macOf, SERVICE, serviceAddress } from "../../world/objects.ts";
import { expected, nothingMoved, type SabotageStory, told } from "./common.ts";

/** The MAC of a host outside the cluster. */
const STRANGER = "02:00:00:00:ee:ee";
/** Thirty detector probes a second, plus keepalives and clock drift. */
const QUESTIONS_PER_SECOND = 35;

/**
 * One of two nodes, without a gateway, is behind a dead port for three seconds. It cannot distinguish that from a dead
 * peer.
 */
export const twoAlone: SabotageStory = (sabotage) => {
  const { cluster, others } = settled({ sabotage, nodes: 2, gateway: false });
  begin(cluster, "dead-port", others[0] ?? "", 3_000);
  cluster.run(15_000);
  return [...nothingMoved(cluster), ...unsound(cluster)];
};

/** A holder of many addresses stops replying for its last one. */
export const oneOfManySilent: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, addresses: 24 });
  const held = [...cluster.api.vips.values()].filter((vip) => vip.holder?.node === holder).map((vip) => vip.address);
  const silent = held.sort().at(-1) ?? "";
  cluster.wire.unanswered.add(`${holder} ${silent}`);
  // Every address is probed at least once a minute, however many there are.
  cluster.run(60_000);
  const moved = cluster.moves.map(({ name }) => name);
  return expected(moved.length === 1 && moved[0] === silent, `expected only ${silent} to move: ${told(cluster)}`);
};

/** Three frames in ten are lost, each way. */
export const lossyLink: SabotageStory = (sabotage) => {
  const { cluster } = settled({ sabotage, addresses: 3 });
  cluster.wire.loss = 0.3;
  cluster.run(60_000);
  return nothingMoved(cluster);
};

/** With nine nodes, none sends or receives more probes than three watchers account for. */
export const manyNodes: SabotageStory = (sabotage) => {
  const { cluster } = settled({ sabotage, nodes: 9, addresses: 60 });
  const asked = new Map<string, number>();
  const ask = cluster.wire.ask.bind(cluster.wire);
  cluster.wire.ask = (from, probe, arrive) => {
    for (const who of [from, `holder ${probe.mac}`]) asked.set(who, (asked.get(who) ?? 0) + 1);
    ask(from, probe, arrive);
  };
  cluster.run(10_000);
  const most = Math.max(...asked.values()) / 10;
  return expected(most > 25 && most <= QUESTIONS_PER_SECOND, `${most} probes a second at one node`);
};

/** A node dies, and the first candidate for most of its addresses is not one of its watchers. */
export const diesAmongMany: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, nodes: 12, addresses: 60 });
  begin(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(3_000);
  const gap = cluster.invariants.longestGapMs;
  return [...unsound(cluster), ...expected(gap < 500, `unannounced for ${Math.round(gap)} ms`)];
};

/**
 * Two disconnected sites share a subnet. The holder loses only API access, and the node at its site still gets its
 * replies.
 */
export const twoSites: SabotageStory = (sabotage) => {
  const cluster = new Cluster({ sabotage, seed: 5, nodes: 4, addresses: 1, gateway: false });
  for (const node of ["n3", "n4"]) cluster.wire.sides.set(node, 1);
  cluster.run(20_000);
  cluster.moves.length = 0;
  cluster.setReach(cluster.holder(ADDRESS) ?? "", false);
  cluster.run(35_000);
  return nothingMoved(cluster);
};

/** The switch replies on behalf of the last announcer, even a dead one (EVPN). */
export const suppressingSwitch: SabotageStory = (sabotage) => {
  const cluster = new Cluster({ sabotage, seed: 7, nodes: 3, addresses: 1 });
  cluster.wire.suppressing = new Map();
  cluster.run(12_000);
  begin(cluster, "power", cluster.holder(ADDRESS) ?? "", FOR_LONG_MS);
  cluster.run(20_000);
  return unsound(cluster);
};

/** A foreign host uses the addresses of a node that dies, and replies to broadcast probes. */
export const strangerAnswers: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage, addresses: 6 });
  for (const address of cluster.api.vips.keys()) cluster.wire.strangers.set(address, STRANGER);
  begin(cluster, "power", holder, FOR_LONG_MS);
  cluster.run(3_000);
  const gap = cluster.invariants.longestGapMs;
  return [...unsound(cluster), ...expected(gap < 500, `unannounced for ${Math.round(gap)} ms`)];
};

/** A foreign host takes the address while its Service is scaled to zero. */
export const takenWhileIdle: SabotageStory = (sabotage) => {
  const { cluster } = settled({ sabotage });
  cluster.api.putEndpoints(SERVICE, endpointsOn([]));
  cluster.run(10_000);
  cluster.wire.strangers.set(ADDRESS, STRANGER);
  cluster.api.putEndpoints(SERVICE, endpointsOn(cluster.names));
  cluster.run(5_000);
  const nodes = cluster.invariants.answering(ADDRESS);
  return expected(nodes.length === 0, `${nodes} announces a foreign host's address`);
};

/** A foreign host already uses the address when it is assigned to a Service. */
export const usedBefore: SabotageStory = (sabotage) => {
  const cluster = new Cluster({ sabotage, seed: 7, nodes: 3, addresses: 2 });
  cluster.wire.strangers.set(ADDRESS, STRANGER);
  cluster.run(20_000);
  const [nodes, others] = [ADDRESS, serviceAddress(1)].map((address) => cluster.invariants.answering(address));
  const said = cluster.api.vips.get(ADDRESS)?.conditions.find((one) => one.type === "Announced");
  return [
    ...expected(nodes?.length === 0, `${nodes} announces a foreign host's address`),
    ...expected(others?.length === 1, "the second address is not announced"),
    ...expected(said?.reason === "AddressInUse", `the reason is ${said?.reason}`),
  ];
};

/** A mutation: every reply is attributed to the expected holder, whatever its MAC. */
export function anyMac(input: DetectorInput, state: DetectorState): DetectorInput {
  if (input.type !== "heard") return input;
  const answers = input.replies.map((answer) => {
    const owner = [...state.targets.values()].find((one) => one.vips.includes(answer.address));
    return owner === undefined ? answer : { ...answer, mac: owner.mac };
  });
  return { ...input, replies: answers };
}

/** A foreign host starts up with the address and announces it three times in two seconds. */
export const strangerComesUp: SabotageStory = (sabotage) => {
  const { cluster, holder } = settled({ sabotage });
  for (let said = 0; said < 3; said++) {
    for (const worker of cluster.wire.workers) worker.onAnnouncement(cluster.wire, ADDRESS, STRANGER);
    for (const host of cluster.hosts) host.onAnnouncement(ADDRESS, STRANGER, "request");
    cluster.run(1_000);
  }
  const caches = cachedNodes(cluster).join(" and ");
  return [...expected(caches === holder, `the hosts send to ${caches || "the foreign host"}`), ...unsound(cluster)];
};

/** A peer wrongly announces the holder's address, and a quick read of the record confirms the holder. */
export const peerInError: SabotageStory = (sabotage) => {
  const { cluster, holder, others } = settled({ sabotage });
  for (const worker of cluster.wire.workers) {
    if (worker.node === holder) worker.onAnnouncement(cluster.wire, ADDRESS, macOf(others[0] ?? ""));
  }
  cluster.run(3_000);
  const gap = cluster.invariants.longestGapMs;
  return [...unsound(cluster), ...expected(gap === 0, `unannounced for ${Math.round(gap)} ms`)];
};
