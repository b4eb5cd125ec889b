/** What this node knows of each other one: its Node object, and its speaker by the Lease, judged by this node's own clock. */
import { interfaceMacs, isRenewed, nodeInfoAnnotations, type SpeakerLease } from "../../lib/model/speaker-lease.ts";
import { type NodeInterface, withParsedSubnets } from "../candidates/interfaces.ts";
import type { ClusterNode, NodeObjectInfo, SpeakerStatus } from "../candidates/order.ts";
import { findMacOwner, getLeaseStatus, type PeersState } from "../lease/peers.ts";

/** `speaker` is there while its Lease is fresh or has run out: one that was given up or is gone speaks for no process. */
export interface Peer extends ClusterNode {
  /** Its Lease, judged by its age on our own clock. */
  readonly lease: "fresh" | "expired" | "released" | "none";
  /**
   * Its Lease is fresh, so it has a say in who may take, and watches others. One that had run out before this observer lost the API
   * server says nothing new until it is renewed, though it may not be called run out meanwhile (E16).
   */
  readonly countsForQuorum: boolean;
  /** The segments that its interfaces stand on; one that is not in it is not known. */
  readonly segments: Readonly<Record<string, string>>;
  /** What its Lease says, as one text: most renewals say nothing new. */
  readonly leaseFingerprint: string;
}

/** BOUNDED by the nodes of the cluster, and those that had a speaker in the last hour. By name, in that order. */
export type Peers = ReadonlyMap<string, Peer>;

export interface PeerSources {
  readonly peerLeases: PeersState;
  readonly nodes: ReadonlyMap<string, NodeObjectInfo>;
  /** This node's own renewals come through the watch, so the age of others' Leases says something. */
  readonly canEvaluateLeases: boolean;
  readonly peers: Peers;
}

/** The same map as before where nobody came, went, moved, or is judged otherwise. */
export function evaluatePeers(sources: Omit<PeerSources, "peers">, before: PeerSources, now: number): Peers {
  const { peerLeases, nodes, canEvaluateLeases } = sources;
  const names = new Set([...peerLeases.peers.keys(), ...nodes.keys()]);
  names.delete(peerLeases.self);
  const peers = new Map<string, Peer>();
  let changed = canEvaluateLeases !== before.canEvaluateLeases;
  for (const name of [...names].sort()) {
    const known = before.peers.get(name);
    const peer = peerLeases.peers.has(name)
      ? evaluatePeerWithLease(name, sources, before, now)
      : { name, node: nodes.get(name), speaker: undefined, ...withoutLease(canEvaluateLeases) };
    const isSame = known !== undefined && isSamePeerState(known, peer);
    peers.set(name, isSame ? known : peer);
    changed ||= !isSame;
  }
  return changed || peers.size !== before.peers.size ? peers : before.peers;
}

/** While this node's own renewals do not come through the watch, a Lease that is missing is one that has not arrived, not one that is gone. */
function withoutLease(canEvaluateLeases: boolean): Omit<Peer, keyof ClusterNode> {
  return { lease: canEvaluateLeases ? "none" : "fresh", countsForQuorum: false, segments: {}, leaseFingerprint: "" };
}

function isSamePeerState(left: Peer, right: Omit<Peer, "speaker">): boolean {
  return (
    left.leaseFingerprint === right.leaseFingerprint &&
    left.lease === right.lease &&
    left.countsForQuorum === right.countsForQuorum &&
    left.node === right.node
  );
}

function evaluatePeerWithLease(
  name: string,
  { peerLeases, nodes }: Omit<PeerSources, "peers">,
  before: PeerSources,
  now: number,
): Peer {
  const known = before.peers.get(name);
  const previousLease = before.peerLeases.peers.get(name)?.lease;
  const currentLease = peerLeases.peers.get(name)?.lease as SpeakerLease;
  const lease = leaseStatus(peerLeases, name, now);
  const countsForQuorum =
    lease === "fresh" &&
    (previousLease === undefined || isRenewed(previousLease, currentLease) || known?.countsForQuorum !== false);
  const leaseFingerprint =
    known !== undefined && previousLease === currentLease ? known.leaseFingerprint : fingerprintLease(currentLease);
  const evaluated = {
    name,
    node: nodes.get(name),
    lease,
    countsForQuorum,
    segments: currentLease.nodeInfo.segments,
    leaseFingerprint,
  };
  // Of hundreds of Leases that are renewed all the time nearly none says anything new.
  if (known !== undefined && isSamePeerState(known, evaluated)) return known;
  const isPresent = lease === "fresh" || lease === "expired";
  const unchangedSpeaker = known?.leaseFingerprint === leaseFingerprint ? known.speaker : undefined;
  return {
    ...evaluated,
    speaker: isPresent ? speakerFromLease(currentLease, lease === "expired", unchangedSpeaker) : undefined,
  };
}

/** Who cannot be judged is left alone: an observer that is cut off itself finds nobody dead (E4). */
function leaseStatus(peerLeases: PeersState, node: string, now: number): Peer["lease"] {
  const verdict = getLeaseStatus(peerLeases, node, now);
  if (verdict === "absent") return "none";
  return verdict === "unknown" ? "fresh" : verdict;
}

function fingerprintLease(lease: SpeakerLease): string {
  return `${lease.instance} ${isLeaving(lease)} ${JSON.stringify(nodeInfoAnnotations(lease.nodeInfo))}`;
}

/** `known`: what was read of a Lease that says the same. */
export function speakerFromLease(lease: SpeakerLease, expired: boolean, known?: SpeakerStatus): SpeakerStatus {
  return {
    instance: lease.instance,
    expired,
    leaving: isLeaving(lease),
    interfaces: known?.interfaces ?? withParsedSubnets(lease.nodeInfo.interfaces),
    proxyReady: lease.nodeInfo.proxyReady,
    kernelAnswers: known?.kernelAnswers ?? new Set(lease.nodeInfo.kernelAnswers),
    uplinkLost: known?.uplinkLost ?? new Set(lease.nodeInfo.uplinkLost),
    connectivity: lease.nodeInfo.hearing,
    answersExcluded: lease.nodeInfo.answersExcluded,
  };
}

/** A process that another one on the node waits for gives it its place, whatever it has marked before it saw that: nothing moves (F9). */
function isLeaving(lease: SpeakerLease): boolean {
  return lease.leaving && lease.nextInstance === "";
}

/** The process that acts for a node; "" for none. */
export function peerInstance(peers: Peers, node: string): string {
  return peers.get(node)?.speaker?.instance ?? "";
}

/** Which node a MAC belongs to: those of the Leases of the last hour, and those of this node as the kernel shows them. */
export function buildMacOwners(
  peerLeases: PeersState,
  interfaces: readonly NodeInterface[],
  now: number,
): ReadonlyMap<string, string> {
  const owners = new Map<string, string>();
  for (const mac of peerLeases.macs.keys()) {
    const owner = findMacOwner(peerLeases, mac, now);
    if (owner !== undefined) owners.set(mac, owner);
  }
  for (const mac of interfaces.flatMap(interfaceMacs)) owners.set(mac, peerLeases.self);
  return owners;
}
