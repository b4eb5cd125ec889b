/**
 * Proof of one's own hearing, and which side of a split this is (hazards E1, E16): other stations of the segment that answer this node
 * while the judged one does not.
 *
 * A node counts by its Lease, which both sides see. By its answers each side would forget the other, and be the greater part of what is left.
 * Both sides see more than half only if at least two stations count for one of them alone and answer it. For let the sides count the stations U₁
 * and U₂ and hear S₁ and S₂ of them, more than half: 2(|S₁| + |S₂|) ≥ |U₁| + |U₂| + 2. A station that both count is heard by one at most, and adds
 * no more to the left than to the right; one that a single side counts adds one more at most. So a gateway, which has no Lease, may count or not.
 * Not covered: routers that differ from node to node, and two that answer for one address.
 */
import { rendezvousOrder, rendezvousWeight } from "../candidates/rendezvous.ts";
import { canProbeKernel, type Target } from "./station.ts";
import type { Verdict } from "./types.ts";

/**
 * Of a larger segment a sample is asked, which depends on the judged node. So the smaller side of a split may find itself the greater one. Computed
 * for 300 nodes, the chance is 0.4 % where it has 30 % of them, 25 % where it has 40 %, 65 % where it has 45 %.
 */
export const MAX_WITNESSES = 45;
/**
 * A witness is asked by so many nodes and not twice as many: of a larger segment each part has witnesses of its own (E6). Those of one part
 * agree on which side of a split they are, so there are no more parts than that takes. With a sample for each asker some asker of the smaller side
 * would nearly always find itself on the greater one.
 */
const NODES_PER_GROUP = 60;
/** A gateway that had been silent for so long when the judged station was last heard is off, and no sign of a split. */
export const ASSUME_OFF_AFTER_MS = 60_000;

/** The gateways, those that count, then others, in the order of a hash; only who has answered before can be missed now (E3). */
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

/** To which part of the nodes this one belongs, by its own address; they are so few that everybody in all their samples counts. */
function groupIndex({ key, segment }: Target, quorumNodeCount: number): number {
  const groupCount = Math.max(1, Math.floor(quorumNodeCount / NODES_PER_GROUP));
  return rendezvousWeight(key, `${segment.address4} ${segment.linkLocal}`) % groupCount;
}

/** What the witnesses have answered since then; this node and the judged one count always. */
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
 * Measured against the judged one, not against the present: whoever is split off from both has both silent from one moment on, and must
 * not become the greater part by waiting.
 */
function wasGatewayOff(target: Target, suspect: Target): boolean {
  if (target.plan.node !== "" || target.lastReplyMs === undefined || suspect.lastReplyMs === undefined) return false;
  return suspect.lastReplyMs - target.lastReplyMs >= ASSUME_OFF_AFTER_MS;
}
