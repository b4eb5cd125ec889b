/**
 * Chooses and counts witnesses. When a target stops replying, it becomes the suspect, and other hosts on the segment
 * are probed as witnesses. Their replies prove that this node's own port works, and show whether it is on the majority
 * side of a network partition.
 *
 * The majority is taken among the voters: gateways, and nodes whose Lease has not expired. Both sides of a partition
 * see the same Leases. If only hosts that reply were counted, each side would forget the other and find itself in the
 * majority.
 *
 * A gateway has no Lease, so one side may count it while the other does not. That is safe, because both sides can see a
 * majority only if they disagree about at least two hosts:
 * - Give each side one point for every counted host that replies, and minus one for every counted host that does not. A
 *   majority is a score of at least 1, so two majorities need a combined score of at least 2.
 * - A host that both sides count replies to at most one of them, so it adds at most 0.
 * - A host that only one side counts adds at most 1.
 *
 * This does not cover gateways that differ between nodes, or two routers that reply for one address.
 */
import { rendezvousOrder, rendezvousWeight } from "../candidates/rendezvous.ts";
import { canProbeNodeAddress, type Target } from "./target.ts";
import type { Verdict } from "./types.ts";

/**
 * On a larger segment only a sample of this size is probed, chosen by a hash of the suspect's key. The minority side of
 * a partition may then mistake itself for the majority. With 300 nodes, the computed chance of that is:
 * - 0.4 % for a minority of 90 nodes;
 * - 25 % for a minority of 120;
 * - 65 % for a minority of 135.
 */
export const MAX_WITNESSES = 45;
/**
 * Limits how many nodes probe the same witness. The nodes of a large segment are split into groups of 60 to 119, and
 * each group uses its own sample of witnesses. There are as few groups as possible, because every sample is another
 * chance for the minority side to see a majority. If each node had its own sample, some node in the minority nearly
 * always would.
 */
const NODES_PER_GROUP = 60;
/**
 * A gateway that stopped replying at least this long before the suspect did is assumed to be switched off, not cut off
 * by the same partition, and is not counted.
 */
export const ASSUME_OFF_AFTER_MS = 60_000;

/**
 * Returns the keys of the witnesses: gateways, then the other voters, then other nodes. A sample is taken in hash
 * order. Only hosts that have replied before qualify, since a missing reply from any other proves nothing.
 */
export function selectWitnesses(targets: ReadonlyMap<string, Target>, suspect: Target): readonly string[] {
  const others: Target[] = [];
  for (const target of targets.values()) {
    const isOnSegment = target.segment.interface === suspect.segment.interface && target.key !== suspect.key;
    const isOtherNode = target.plan.node === "" || target.plan.node !== suspect.plan.node;
    if (isOnSegment && isOtherNode && target.lastReplyMs !== undefined && isExpectedToReply(target))
      others.push(target);
  }
  const gateways = others.filter((target) => target.plan.node === "");
  const nodes = others.filter((target) => target.plan.node !== "");
  const [quorumNodes, otherNodes] = [
    nodes.filter((target) => target.plan.isVoter),
    nodes.filter((target) => !target.plan.isVoter),
  ];
  const sampleKeys = (candidates: readonly Target[]): readonly string[] => {
    const keys = candidates.map((target) => target.key);
    return nodes.length > MAX_WITNESSES ? rendezvousOrder(suspect.key, keys) : keys;
  };
  const first = groupIndex(suspect, quorumNodes.length) * MAX_WITNESSES;
  const all = [...gateways.map((target) => target.key), ...sampleKeys(quorumNodes), ...sampleKeys(otherNodes)];
  return all.slice(first, first + MAX_WITNESSES);
}

/**
 * Whether this node can expect replies from the target. It can if the target has a node address to probe. Otherwise the
 * replies must come from its VIPs. This node must then be probing those continuously, and must have had a reply.
 */
function isExpectedToReply(target: Target): boolean {
  return canProbeNodeAddress(target) || (target.plan.monitored && target.hasSpeakerReplied && target.vips.length > 0);
}

/**
 * The group that this node belongs to, by a hash of the suspect's key and this node's addresses on the segment. Each
 * group takes the next MAX_WITNESSES hosts as its sample. That is fewer than NODES_PER_GROUP, so with several groups
 * voters fill every sample.
 */
function groupIndex({ key, segment }: Target, quorumNodeCount: number): number {
  const groupCount = Math.max(1, Math.floor(quorumNodeCount / NODES_PER_GROUP));
  return rendezvousWeight(key, `${segment.address4} ${segment.linkLocal}`) % groupCount;
}

/** Counts the witnesses that have replied since `sinceMs`. */
export function countWitnessReplies(
  targets: ReadonlyMap<string, Target>,
  suspect: Target,
  witnesses: readonly string[],
  sinceMs: number,
): Pick<Verdict, "reachableVoters" | "voters" | "reachableNonVoters"> {
  const probed = witnesses.map((key) => targets.get(key)).filter((target) => target !== undefined);
  const hasReplied = (target: Target): boolean => (target.lastReplyMs ?? Number.NEGATIVE_INFINITY) >= sinceMs;
  const quorumHosts = probed.filter(
    (target) => target.plan.isVoter && (hasReplied(target) || !wasGatewayOff(target, suspect)),
  );
  const quorumReplies = quorumHosts.filter(hasReplied).length;
  return {
    reachableVoters: 1 + quorumReplies,
    voters: 2 + quorumHosts.length,
    reachableNonVoters: probed.filter(hasReplied).length - quorumReplies,
  };
}

/**
 * Whether the target is a gateway that was already switched off when the suspect stopped replying. Measuring from the
 * current time would be wrong. A partition can cut this node off from the gateway and the suspect at the same moment.
 * After a minute this node would stop counting the gateway, and could gain a majority just by waiting.
 */
function wasGatewayOff(target: Target, suspect: Target): boolean {
  if (target.plan.node !== "" || target.lastReplyMs === undefined || suspect.lastReplyMs === undefined) return false;
  return suspect.lastReplyMs - target.lastReplyMs >= ASSUME_OFF_AFTER_MS;
}
