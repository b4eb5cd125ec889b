/**
 * Witnesses are other hosts on the segment that reply to this node while a suspect target does not. They prove that
 * this node's own port works, and show whether it is on the majority side of a network partition.
 *
 * A node counts for the quorum if its Lease is fresh, which both sides can see. If it counted by its replies, each side
 * would forget the other and be the majority of what is left.
 *
 * Both sides can see a majority only if at least two hosts count for just one side and reply to it. Proof: let the
 * sides count the sets of hosts U₁ and U₂ and get replies from majorities S₁ and S₂, so that 2(|S₁| + |S₂|) ≥ |U₁| +
 * |U₂| + 2. A host that both sides count replies to at most one, so it adds no more to the left than to the right. A
 * host that only one side counts adds at most one more. It is therefore safe whether or not a gateway, which has no
 * Lease, counts. This does not cover gateways that differ between nodes, or two routers that reply for one address.
 */
import { rendezvousOrder, rendezvousWeight } from "../candidates/rendezvous.ts";
import { canProbeKernel, type Target } from "./target.ts";
import type { Verdict } from "./types.ts";

/**
 * On a larger segment only a sample is probed, chosen by the suspect node. The minority side of a partition may then
 * mistake itself for the majority. With 300 nodes the computed chance is 0.4 % if it has 30 % of them, 25 % if it has
 * 40 % and 65 % if it has 45 %.
 */
export const MAX_WITNESSES = 45;
/**
 * Limits the load on a witness. A large segment is split into groups of at least this many nodes and fewer than twice
 * as many, each with its own witnesses. The nodes of a group agree on which side is the majority, so there are as few
 * groups as possible. With a separate sample per node, some node on the minority side would nearly always see a
 * majority.
 */
const NODES_PER_GROUP = 60;
/**
 * A gateway that had been unresponsive for this long at the suspect's last reply is switched off, not partitioned away.
 */
export const ASSUME_OFF_AFTER_MS = 60_000;

/**
 * Returns the keys of the witnesses: gateways, then nodes that count for the quorum, then other nodes. A sample is
 * taken in hash order. Only hosts that have replied before qualify, since a missing reply from any other proves
 * nothing.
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
    nodes.filter((target) => target.plan.countsForQuorum),
    nodes.filter((target) => !target.plan.countsForQuorum),
  ];
  const sampleKeys = (candidates: readonly Target[]): readonly string[] => {
    const keys = candidates.map((target) => target.key);
    return nodes.length > MAX_WITNESSES ? rendezvousOrder(suspect.key, keys) : keys;
  };
  const first = groupIndex(suspect, quorumNodes.length) * MAX_WITNESSES;
  const all = [...gateways.map((target) => target.key), ...sampleKeys(quorumNodes), ...sampleKeys(otherNodes)];
  return all.slice(first, first + MAX_WITNESSES);
}

/** A holder that this node probes all the time is a witness even if its kernel cannot be probed. */
function isExpectedToReply(target: Target): boolean {
  return canProbeKernel(target) || (target.plan.watched && target.hasSpeakerReplied && target.vips.length > 0);
}

/**
 * The group that this node belongs to, by a hash of its address. There are few enough groups that every sample consists
 * of hosts that count for the quorum.
 */
function groupIndex({ key, segment }: Target, quorumNodeCount: number): number {
  const groupCount = Math.max(1, Math.floor(quorumNodeCount / NODES_PER_GROUP));
  return rendezvousWeight(key, `${segment.address4} ${segment.linkLocal}`) % groupCount;
}

/** Counts the witnesses that have replied since `sinceMs`. This node and the suspect always count towards the total. */
export function countWitnessReplies(
  targets: ReadonlyMap<string, Target>,
  suspect: Target,
  witnesses: readonly string[],
  sinceMs: number,
): Pick<Verdict, "seen" | "stations" | "beside"> {
  const probed = witnesses.map((key) => targets.get(key)).filter((target) => target !== undefined);
  const hasReplied = (target: Target): boolean => (target.lastReplyMs ?? Number.NEGATIVE_INFINITY) >= sinceMs;
  const quorumHosts = probed.filter(
    (target) => target.plan.countsForQuorum && (hasReplied(target) || !wasGatewayOff(target, suspect)),
  );
  const seen = quorumHosts.filter(hasReplied).length;
  return { seen: 1 + seen, stations: 2 + quorumHosts.length, beside: probed.filter(hasReplied).length - seen };
}

/**
 * Compares with the suspect's last reply, not with the current time. A node that is partitioned from both loses them at
 * the same moment, and must not become the majority just by waiting.
 */
function wasGatewayOff(target: Target, suspect: Target): boolean {
  if (target.plan.node !== "" || target.lastReplyMs === undefined || suspect.lastReplyMs === undefined) return false;
  return suspect.lastReplyMs - target.lastReplyMs >= ASSUME_OFF_AFTER_MS;
}
