/** What this node knows about each peer, from the peer's Node object and Lease. */

import { changedKeys } from "../../../lib/collections/sharded-map.ts";
import { interfaceMacs } from "../../../lib/model/speaker-interface.ts";
import { isRenewed, nodeInfoAnnotations, type SpeakerLease } from "../../../lib/model/speaker-lease.ts";
import type { NodeObjectInfo } from "../../eligibility/node.ts";
import { findMacOwner, getLeaseStatus, type PeersState } from "../../lease/peer-leases.ts";
import { type NodeInterface, withParsedSubnets } from "../candidates/interfaces.ts";
import type { ClusterNode, SpeakerStatus } from "../candidates/order.ts";

/** `speaker` is set while the Lease is fresh or expired. It is undefined if the Lease is released or missing. */
export interface Peer extends ClusterNode {
  /** The state of the peer's Lease, with its age measured on this node's clock. */
  readonly lease: "fresh" | "expired" | "released" | "none";
  /**
   * Whether the peer counts towards the majority in a network partition, and is relied on to monitor other nodes.
   *
   * This is normally true if `lease` is "fresh". But while this node cannot reach the API server, `lease` is "fresh"
   * even for a Lease that had already expired. That peer does not count until it renews its Lease.
   */
  readonly isVoter: boolean;
  /** The L2 segment of each of its interfaces, where known. */
  readonly segments: Readonly<Record<string, string>>;
  /** The Lease's content as one string, to detect cheaply that a renewal changed nothing. */
  readonly leaseFingerprint: string;
}

/** Keyed and sorted by node name. Bounded by the cluster's nodes plus those that had a speaker in the last hour. */
export type Peers = ReadonlyMap<string, Peer>;

export interface PeerSources {
  readonly peerLeases: PeersState;
  readonly nodes: ReadonlyMap<string, NodeObjectInfo>;
  /**
   * The watch is delivering this node's own Lease renewals. It therefore works, and the age of other Leases can be
   * trusted.
   */
  readonly canEvaluateLeases: boolean;
  /** The result of the previous evaluation. */
  readonly peers: Peers;
}

/**
 * Whether `evaluatePeers` must run, provided that no Lease has expired since `before`. Looks only at the Leases that
 * changed, so a renewal costs the same in a cluster of any size.
 */
export function mayPeersHaveChanged(sources: Omit<PeerSources, "peers">, before: PeerSources, now: number): boolean {
  const { peerLeases, nodes, canEvaluateLeases } = sources;
  if (nodes !== before.nodes || canEvaluateLeases !== before.canEvaluateLeases) return true;
  if (peerLeases.countFromMs !== before.peerLeases.countFromMs) return true;
  return changedKeys(before.peerLeases.peers, peerLeases.peers).some(
    (name) =>
      name !== peerLeases.self &&
      (!peerLeases.peers.has(name) || evaluatePeerWithLease(name, sources, before, now) !== before.peers.get(name)),
  );
}

/** Returns the previous map if no peer was added, removed or changed. */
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

/**
 * The state of a peer that has no Lease. If `canEvaluateLeases` is false, the Lease may exist although the watch has
 * not delivered it. It is then assumed to be fresh.
 */
function withoutLease(canEvaluateLeases: boolean): Omit<Peer, keyof ClusterNode> {
  return { lease: canEvaluateLeases ? "none" : "fresh", isVoter: false, segments: {}, leaseFingerprint: "" };
}

function isSamePeerState(left: Peer, right: Omit<Peer, "speaker">): boolean {
  return (
    left.leaseFingerprint === right.leaseFingerprint &&
    left.lease === right.lease &&
    left.isVoter === right.isVoter &&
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
  const isVoter =
    lease === "fresh" &&
    (previousLease === undefined || isRenewed(previousLease, currentLease) || known?.isVoter !== false);
  const leaseFingerprint =
    known !== undefined && previousLease === currentLease ? known.leaseFingerprint : fingerprintLease(currentLease);
  const evaluated = {
    name,
    node: nodes.get(name),
    lease,
    isVoter,
    segments: currentLease.nodeInfo.segments,
    leaseFingerprint,
  };
  // Hundreds of Leases are renewed constantly, and almost none of them change.
  if (known !== undefined && isSamePeerState(known, evaluated)) return known;
  const isPresent = lease === "fresh" || lease === "expired";
  const unchangedSpeaker = known?.leaseFingerprint === leaseFingerprint ? known.speaker : undefined;
  return {
    ...evaluated,
    speaker: isPresent ? speakerFromLease(currentLease, lease === "expired", unchangedSpeaker) : undefined,
  };
}

/**
 * An unknown state counts as fresh. A node that is itself cut off from the API server must not declare others failed.
 */
function leaseStatus(peerLeases: PeersState, node: string, now: number): Peer["lease"] {
  const status = getLeaseStatus(peerLeases, node, now);
  if (status === "absent") return "none";
  return status === "unknown" ? "fresh" : status;
}

function fingerprintLease(lease: SpeakerLease): string {
  return `${lease.instance} ${isLeaving(lease)} ${JSON.stringify(nodeInfoAnnotations(lease.nodeInfo))}`;
}

/**
 * Extracts the state that a speaker publishes about its own node in its Lease.
 * @param known the result for an earlier Lease with the same content, whose parsed fields are reused
 */
export function speakerFromLease(lease: SpeakerLease, expired: boolean, known?: SpeakerStatus): SpeakerStatus {
  return {
    instance: lease.instance,
    expired,
    leaving: isLeaving(lease),
    interfaces: known?.interfaces ?? withParsedSubnets(lease.nodeInfo.interfaces),
    proxyReady: lease.nodeInfo.proxyReady,
    kernelOwnedAddresses: known?.kernelOwnedAddresses ?? new Set(lease.nodeInfo.kernelOwnedAddresses),
    uplinkLost: known?.uplinkLost ?? new Set(lease.nodeInfo.uplinkLost),
    connectivity: lease.nodeInfo.connectivity,
    announcesDespiteExcludeLabel: lease.nodeInfo.announcesDespiteExcludeLabel,
  };
}

/**
 * Whether the node's addresses must move because its speaker is shutting down. They stay if a new speaker process
 * (`nextInstance`) is waiting on the node. The old process passes the Lease to the new one, even if it has already set
 * `leaving`.
 */
function isLeaving(lease: SpeakerLease): boolean {
  return lease.leaving && lease.nextInstance === "";
}

/** The ID of the node's speaker process; "" if there is none. */
export function peerInstance(peers: Peers, node: string): string {
  return peers.get(node)?.speaker?.instance ?? "";
}

/** Maps each MAC to its node, from the Leases of the last hour and this node's own interfaces. */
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
