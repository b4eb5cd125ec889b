/**
 * Decides which peers count as dead for avoidDeadNodes. The failure detector's verdict `gone` starts that, but cannot
 * end it: a verdict lapses when the node is no longer probed, and a rebooted node replies to ARP long before its pods
 * run. A node therefore stays dead until its speaker renews its Lease. If that is a new speaker, the node has probably
 * rebooted, and its old pods may still be listed as ready. The same holds for a node that is Ready and replies again,
 * but has no speaker. Times are monotonic milliseconds.
 *
 * Limits:
 * - A node that is back within 3 s needs no renewal, but any other stays dead for as long as the API server is down.
 * - If kube-proxy lags for longer than PROXY_LAG_MS after a reboot, requests go to the node's old pods.
 * - A node that loses both the announcing network and the API server counts as dead, even if its pods use another
 *   network. Their connections are reset.
 */

import type { SpeakerLease } from "../../../lib/model/speaker-lease.ts";
import { readSteeringReport } from "../../../lib/model/steering.ts";
import { type AvoidedNode, type AvoidedNodes, isDead, PROXY_LAG_MS } from "../../avoided-nodes.ts";
import { hasMissedRenewal, isWatchOutage, type PeersState, WATCH_LAG_MAX_MS } from "../../lease/peer-leases.ts";
import type { OwnLease } from "../../lifecycle/shutdown.ts";
import { pathKey } from "./path.ts";
import type { Peers } from "./peers.ts";
import { findSuspects, type SuspectView } from "./suspects.ts";
import type { EvaluatedVerdict, Verdicts } from "./verdicts.ts";

/** A verdict that ends sooner was ended by a reply, not by its expiry, and no node reboots in that time. */
const SHORT_OUTAGE_MS = 2_900;
/** A node that is not probed continuously may have been alive for this long after its last reply. */
const LAST_REPLY_SLACK_MS = 5_000;
/**
 * How long a verdict must last before open connections are reset.
 *
 * This is a monitor's report after four seconds, and any other node's second one, after about 3.2 s. Their third would
 * come too late: a client on a LAN retransmits 6.6 s after the fault, and then not before 13 s.
 */
const CONFIRM_MS = 3_100;
/** The same for connections to ClusterIPs, which must survive a short partition, as they do without Berth. */
const LONG_DEAD_MS = 30_000;

/** The parts of the main loop's state that show which nodes are dead. */
export interface PeerView extends SuspectView {
  readonly peers: Peers;
  readonly verdicts: Verdicts;
  readonly listening: { readonly interfaces: readonly string[] };
}

interface DeadNode extends AvoidedNode {
  /** From its Lease when it died. */
  readonly instance: string;
  /** -Infinity if the previous speaker on this node found it dead. */
  readonly sinceMs: number;
  /** It has replied to a probe since the last verdict. */
  readonly hasReplied?: boolean;
  /** When its state became "restarted". */
  readonly restartedMs?: number;
}

/** By name. Bounded by the speakers' Leases, and the nodes that the previous speaker reported. */
export type DeadNodes = ReadonlyMap<string, DeadNode>;

export interface Judgement {
  readonly deadNodes: DeadNodes;
  readonly avoidedNodes: AvoidedNodes;
}

/** Each map stays the same object unless its content changes. */
export function judgePeers(state: PeerView & Judgement, now: number): Judgement {
  const deadNodes = updateDeadNodes(state.deadNodes, state, now);
  const avoided = nodesToAvoid(deadNodes, state, findSuspects(state, state.avoidedNodes, now));
  return { deadNodes, avoidedNodes: keepIfEqual(state.avoidedNodes, avoided) };
}

/**
 * A new process cannot declare a node failed that has never replied to it, so it inherits the dead nodes from the report
 * in this node's Lease.
 */
export function inheritDeadNodes(
  { deadNodes, ownLease, instance }: { deadNodes: DeadNodes; ownLease: OwnLease; instance: string },
  lease: SpeakerLease,
): DeadNodes {
  if (ownLease.phase === "acting" || lease.instance === instance || lease.instance === "") return deadNodes;
  const inherited = { state: "dead", instance: "", sinceMs: Number.NEGATIVE_INFINITY } as const;
  const reported = readSteeringReport(lease)?.deadNodes.filter(({ isSuspected }) => !isSuspected) ?? [];
  return new Map<string, DeadNode>([
    ...reported.map(({ node, renewTime }) => [node, { ...inherited, renewTime }] as const),
    ...deadNodes,
  ]);
}

export function onPeerReply(deadNodes: DeadNodes, node: string): DeadNodes {
  const dead = deadNodes.get(node);
  return dead === undefined ? deadNodes : new Map(deadNodes).set(node, { ...dead, hasReplied: true });
}

/** Returns `before` if nothing changed. */
export function updateDeadNodes(before: DeadNodes, view: PeerView, now: number): DeadNodes {
  if (before.size === 0 && view.verdicts.size === 0) return before;
  const after = new Map(before);
  for (const [node, dead] of before) {
    const next = checkForReturn(view, node, dead, now);
    if (next === undefined) after.delete(node);
    else after.set(node, next);
  }
  for (const verdict of view.verdicts.values().filter(({ kind }) => kind === "gone")) {
    const { node, reportedMs, lastReplyMs } = verdict;
    const peer = view.peerLeases.peers.get(node);
    if (peer?.present !== true || !verdict.actionable || mayBeAliveElsewhere(view, verdict, peer.changedMs, now))
      continue;
    const [known, { renewTime, instance }] = [after.get(node), peer.lease];
    const dead: DeadNode = known && isDead(known) ? known : { state: "dead", renewTime, instance, sinceMs: reportedMs };
    const lastedMs = reportedMs - Math.max(lastReplyMs, dead.sinceMs);
    const state = lastedMs >= LONG_DEAD_MS || dead.state === "long-dead" ? "long-dead" : "confirmed";
    const confirms = dead.state !== state && lastedMs >= CONFIRM_MS && isGoneEverywhere(view, node);
    after.set(node, confirms ? { ...dead, state } : dead);
  }
  return keepIfEqual(before, after);
}

function keepIfEqual<T>(before: ReadonlyMap<string, T>, after: ReadonlyMap<string, T>): ReadonlyMap<string, T> {
  const isSame = after.size === before.size && after.entries().every(([node, value]) => before.get(node) === value);
  return isSame ? before : after;
}

/** Returns undefined if the node's pods can be used again. */
function checkForReturn(view: PeerView, node: string, dead: DeadNode, now: number): DeadNode | undefined {
  const peer = view.peerLeases.peers.get(node);
  const isGone = view.verdicts.values().some((verdict) => verdict.node === node && verdict.kind === "gone");
  if (peer?.present === false || (!isGone && now < dead.sinceMs + SHORT_OUTAGE_MS)) return undefined;
  const hasRenewed = peer !== undefined && peer.lease.renewTime !== dead.renewTime;
  if (hasRenewed && peer.lease.instance === dead.instance)
    return isCatchingUp(view.peerLeases, dead, now) ? { ...dead, renewTime: peer.lease.renewTime } : undefined;
  if (dead.restartedMs !== undefined) return now < dead.restartedMs + PROXY_LAG_MS ? dead : undefined;
  if (hasRenewed || (!isGone && dead.hasReplied === true && isReadyWithoutSpeaker(view, node, now)))
    return { ...dead, state: "restarted", restartedMs: now };
  if (isGone && dead.hasReplied === true) return { ...dead, state: "dead", hasReplied: false };
  // A confirmation lapses with the verdict, since the node may be serving again long before it renews its Lease.
  return dead.state !== "dead" && !(isGone && isGoneEverywhere(view, node)) ? { ...dead, state: "dead" } : dead;
}

/**
 * Whether the Lease watch is only just recovering from an API outage. A renewal that it delivers then may be old: the
 * only server goes on renewing while it is cut off, and may have rebooted since.
 */
function isCatchingUp({ selfSeenMs, countFromMs }: PeersState, dead: DeadNode, now: number): boolean {
  return selfSeenMs === undefined || (countFromMs > dead.sinceMs && now < countFromMs + WATCH_LAG_MAX_MS);
}

/** If Ready dates from before the node died, the node controller corrects it while the node is still "restarted". */
function isReadyWithoutSpeaker({ peers, peerLeases }: PeerView, name: string, now: number): boolean {
  const peer = peers.get(name);
  return peer?.node?.ready === true && peer.lease !== "fresh" && !isWatchOutage(peerLeases, now);
}

/** A verdict covers one interface. The node may reply on another, or renew its Lease through another. */
function mayBeAliveElsewhere(view: PeerView, verdict: EvaluatedVerdict, renewedMs: number, now: number): boolean {
  if (hasMissedRenewal(view.peerLeases, verdict.node, now)) return false;
  if (renewedMs > Math.min(verdict.sinceMs, verdict.lastReplyMs + LAST_REPLY_SLACK_MS)) return true;
  return !isGoneEverywhere(view, verdict.node);
}

function isGoneEverywhere({ listening, reachedPaths, verdicts }: PeerView, node: string): boolean {
  const paths = listening.interfaces.map((name) => pathKey(node, name));
  return paths.every((path) => !reachedPaths.has(path) || verdicts.get(path)?.kind === "gone");
}

const SUSPECTED: AvoidedNode = { state: "suspected", renewTime: "" };

/**
 * The nodes to steer around. There are none if more than half of the running nodes seem dead, since this node is then
 * more likely the one that is cut off. Suspects count as alive, and nodes that are NotReady are left out of both counts.
 */
export function nodesToAvoid(
  dead: AvoidedNodes,
  { peers, peerLeases }: PeerView,
  suspects: readonly string[] = [],
): AvoidedNodes {
  if (dead.size === 0 && suspects.length === 0) return dead;
  const avoided = new Map(dead.entries().filter(([node]) => peerLeases.peers.has(node)));
  const running = [...peers].filter(
    ([name, { isVoter, node }]) => node?.ready === true && (isVoter || avoided.has(name)),
  );
  const deadCount = running.filter(([name]) => isDead(avoided.get(name))).length;
  if (deadCount * 2 > running.length + 1) return new Map();
  for (const node of suspects) if (!isDead(avoided.get(node))) avoided.set(node, SUSPECTED);
  return avoided;
}
