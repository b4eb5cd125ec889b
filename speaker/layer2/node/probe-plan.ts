/**
 * Builds the probe plan: which hosts this node's failure detector probes (detector/detector.ts).
 *
 * The speakers on an L2 segment form a ring, ordered by a hash of their names, and each is monitored (probed
 * continuously) by the three that follow it. So every node monitors three and is monitored by three, however many nodes
 * and addresses there are.
 *
 * Only voters serve as monitors, because a non-voter might be switched off.
 *
 * Without a ring, each holder's three monitors could be chosen by hashing pairs of node names. That would limit the
 * probes that a holder receives, but one node could end up monitoring many holders.
 *
 * For 10 s after speakers leave the layer 2 group, and during a rollback to a version without it, the ring includes
 * speakers that do not probe. If a holder's three monitors are all among them, only Lease expiry reveals its death. The
 * same holds for 2 s after an interface is added to a pool's `l2.interfaces`.
 */

import type { NodeInterface } from "../candidates/interfaces.ts";
import { sharesSegment, withParsedSubnets } from "../candidates/interfaces.ts";
import type { Placement } from "../candidates/placement.ts";
import { rendezvousOrder } from "../candidates/rendezvous.ts";
import type { ProbePlan, SegmentPlan, TargetPlan } from "../detector/types.ts";
import type { AddressState } from "../election/state.ts";
import { probeablePeerAddresses } from "../peers/kernel-address.ts";
import { pathKey } from "../peers/path.ts";
import { TIMES } from "../times.ts";
import type { SpeakerState } from "./state.ts";

export const MONITORS_PER_NODE = 3;
/**
 * The most non-voters that one node monitors. If all other nodes lost the API server, they would stop renewing their
 * Leases and become non-voters. Without a limit, the last voter would then monitor every holder.
 */
export const MAX_MONITORED_NON_VOTERS = 3;

interface TimedPlan {
  readonly plan: ProbePlan;
  /**
   * When the plan must be recomputed; Infinity if never. A new holder is not probed during a grace period, which gives
   * it time to start replying, and this is when the next such period ends.
   */
  readonly wakeAt: number;
}

/**
 * The addresses that a peer announces with one MAC, in both IP families. The families are probed in turn, so that a
 * failure of only one is detected too.
 */
interface HolderAddresses {
  readonly node: string;
  readonly mac: string;
  readonly interface: string;
  readonly addresses: string[];
}

/** Builds the plan from the current records, Leases and interfaces. `now` is in monotonic milliseconds. */
export function buildProbePlan(state: SpeakerState, now: number): TimedPlan {
  let wakeAt = Number.POSITIVE_INFINITY;
  const held = new Map<string, HolderAddresses>();
  for (const name of [...state.addresses.keys()].sort()) {
    const address = state.addresses.get(name);
    const placement = state.placements.get(name);
    // The best local interface for announcing the address is also the one on which its holder is probed.
    const interfaceName = placement?.eligibility.usable[0]?.interface;
    if (address === undefined || placement === undefined || interfaceName === undefined) continue;
    const target = expectedHolder(state.node, address, placement);
    if (target === undefined) continue;
    const graceEndsMs = address.recordSeenMs + TIMES.newRecordGraceMs;
    if (graceEndsMs > now && !hasHolderAnnounced(address)) {
      wakeAt = Math.min(wakeAt, graceEndsMs);
      continue;
    }
    const key = `${interfaceName} ${target.mac} ${target.node}`;
    const entry = held.get(key) ?? { ...target, interface: interfaceName, addresses: [] };
    entry.addresses.push(address.address);
    held.set(key, entry);
  }
  return { plan: { segments: planSegments(state, [...held.values()]) }, wakeAt };
}

/**
 * Whether the recorded holder was seen announcing the address, which ends its grace period early. The announcement can
 * arrive before the API watch delivers the record, so one from shortly before also counts.
 */
export function hasHolderAnnounced({ lastAnnouncer, record, recordSeenMs }: AddressState): boolean {
  return (
    lastAnnouncer !== undefined &&
    lastAnnouncer.node === record?.node &&
    lastAnnouncer.atMs > recordSeenMs - TIMES.newRecordGraceMs
  );
}

/** The peer and MAC that should reply for the address; undefined if there is none to probe. */
function expectedHolder(
  ownNode: string,
  address: AddressState,
  placement: Placement,
): { readonly node: string; readonly mac: string } | undefined {
  const { record, announcing } = address;
  if (announcing !== undefined) return undefined;
  if (record === undefined || record.node === "" || record.node === ownNode || record.mac === "") return undefined;
  return address.deleting || isExemptFromProbing(placement, record.node)
    ? undefined
    : { node: record.node, mac: record.mac };
}

/**
 * Whether probing the holder for this address would mislead. The holder stops replying on purpose if the address has no
 * Service or no endpoints. And if the address is configured on the holder's node, the kernel replies even when the
 * speaker is dead.
 */
function isExemptFromProbing(placement: Placement, node: string): boolean {
  if (placement.candidates.has(node)) return false;
  const reason = placement.exclusionOf(node);
  return (
    reason === "no-service" ||
    reason === "no-endpoint" ||
    reason === "no-local-endpoint" ||
    reason === "answered-by-kernel"
  );
}

function planSegments(state: SpeakerState, held: readonly HolderAddresses[]): readonly SegmentPlan[] {
  const names = [...new Set([...state.listening.interfaces, ...held.map((holder) => holder.interface)])].sort();
  return names.flatMap((name) => {
    const own = state.interfaces.find((link) => link.name === name);
    return own === undefined ? [] : [planSegment(state, own, held)];
  });
}

function planSegment(state: SpeakerState, own: NodeInterface, held: readonly HolderAddresses[]): SegmentPlan {
  const holdersHere = held.filter((holder) => holder.interface === own.name);
  const holdersByHost = new Map(holdersHere.map((holder) => [`${holder.node} ${holder.mac}`, holder]));
  const hosts = new Map<string, Omit<TargetPlan, "monitored">>();
  for (const [node, peer] of state.peers) {
    const interfaces = peer.speaker?.interfaces ?? interfacesWithoutSpeaker(state, node);
    const hostsBefore = hosts.size;
    for (const peerInterface of interfaces) {
      const holderEntry = holdersByHost.get(`${node} ${peerInterface.mac}`);
      const isNodeListed = hosts.size > hostsBefore;
      if (holderEntry === undefined && (!sharesSegment(own, peerInterface) || isNodeListed)) continue;
      const { mac, bondMacs, address4, linkLocal } = peerInterface;
      const peerNodeAddresses = probeablePeerAddresses(own, peerInterface, interfaces, state.arpIgnore) ?? {
        address4,
        linkLocal,
      };
      const announcedAddresses = holderEntry?.addresses ?? [];
      // A peer without carrier on this segment cannot reply here, so it is no voter, even if it renews its Lease over
      // another network.
      const isVoter = peer.isVoter && peerInterface.carrier;
      const reportedUsGone = state.brokenPaths.has(pathKey(node, own.name));
      hosts.set(`${node} ${mac}`, {
        node,
        mac,
        bondMacs,
        ...peerNodeAddresses,
        vips: announcedAddresses,
        isVoter,
        reportedUsGone,
      });
    }
  }
  for (const { node, mac, addresses } of holdersHere) {
    // The holder's Lease is gone or now lists another MAC. Keep probing the recorded one.
    if (hosts.has(`${node} ${mac}`)) continue;
    const withoutLeaseInfo = { address4: "", linkLocal: "", isVoter: false, reportedUsGone: false };
    hosts.set(`${node} ${mac}`, { node, mac, ...withoutLeaseInfo, vips: addresses });
  }
  const all = [...hosts.values()];
  const voters = new Set(all.filter((host) => host.isVoter).map((host) => host.node));
  const relevant = all.filter((host) => host.vips.length > 0 || mayRunReadyPods(state, host.node));
  const nonVoters = new Set(relevant.map((host) => host.node)).difference(voters);
  const monitored = nodesMonitoredBy(state.node, [...voters], [...nonVoters]);
  const followsAllAlarms = state.avoidsDeadNodes === "all" || (state.avoidsDeadNodes && state.table.length > 0);
  const plans = all.map((host) => ({
    ...host,
    monitored: monitored.has(host.node),
    ...(followsAllAlarms || (findsDeadPods(state) && monitored.has(host.node)) ? { probesNodeAddress: true } : {}),
  }));
  const gateway = state.gateways.get(own.name);
  return {
    interface: own.name,
    address4: own.address4,
    linkLocal: own.linkLocal,
    targets: gateway === undefined ? plans : [...plans, gatewayPlan(gateway)],
  };
}

/** Whether the death of any peer must be detected, because of its pods, and not only that of a holder. */
function findsDeadPods({ probesAllPeers, avoidsDeadNodes }: SpeakerState): boolean {
  return probesAllPeers || avoidsDeadNodes !== false;
}

/** A node's pods get traffic until its Node is NotReady, even if its speaker's Lease has expired or was released. */
function mayRunReadyPods(state: SpeakerState, node: string): boolean {
  return findsDeadPods(state) && state.peers.get(node)?.node?.ready === true;
}

/** In an orderly shutdown, the speaker releases its Lease before the node goes down. */
function interfacesWithoutSpeaker(state: SpeakerState, node: string): readonly NodeInterface[] {
  if (!mayRunReadyPods(state, node)) return [];
  return withParsedSubnets(state.peerLeases.peers.get(node)?.lease.nodeInfo.interfaces ?? []);
}

/** A gateway is not a node, so its name is "". Its replies prove that this node's own link works. */
function gatewayPlan(gateway: { readonly address4: string; readonly linkLocal: string }): TargetPlan {
  return { node: "", mac: "", ...gateway, vips: [], monitored: false, isVoter: true, reportedUsGone: false };
}

/**
 * The nodes that `node` monitors: the three voters before it in the ring, and the non-voters that lie between. Each
 * non-voter is thus monitored by the three voters that follow it. `voters` does not include `node` itself.
 */
export function nodesMonitoredBy(
  node: string,
  voters: readonly string[],
  nonVoters: readonly string[] = [],
): ReadonlySet<string> {
  const ring = rendezvousOrder("ring", [...voters, ...nonVoters, node]);
  const nonVoterSet = new Set(nonVoters);
  const monitored = new Set<string>();
  let [steps, nonVotersMonitored] = [0, 0];
  const ownIndex = ring.indexOf(node);
  for (let back = 1; back < ring.length && steps < MONITORS_PER_NODE; back++) {
    const member = ring.at(ownIndex - back) as string;
    if (!nonVoterSet.has(member)) steps += 1;
    else if (nonVotersMonitored < MAX_MONITORED_NON_VOTERS) nonVotersMonitored += 1;
    else continue;
    monitored.add(member);
  }
  return monitored;
}
