/**
 * Builds the watch plan: which peers this node's failure detector probes. The speakers on a segment form a ring,
 * ordered by a hash of their names, and each is watched by the three that follow it. So every node watches three and is
 * watched by three, however many nodes and addresses there are. Nodes without a fresh Lease (non-voters) may be off, so
 * they are not used as watchers.
 *
 * Choosing three watchers per holder by hashing both names would limit the probes that a holder receives, but not those
 * that a node sends: one node could end up watching many.
 */
import type { NodeInterface } from "../candidates/interfaces.ts";
import { sharesSegment } from "../candidates/interfaces.ts";
import { rendezvousOrder } from "../candidates/rendezvous.ts";
import type { SegmentPlan, TargetPlan, WatchPlan } from "../detector/types.ts";
import type { AddressState } from "../election/state.ts";
import { kernelAddresses } from "../peers/kernel-address.ts";
import { pathKey } from "../peers/path.ts";
import { TIMES } from "../times.ts";
import type { SpeakerState } from "./state.ts";

export const WATCHERS_PER_NODE = 3;
/** Limits the watched nodes without a fresh Lease, in case all other nodes lose the API server. */
export const MAX_WATCHED_NON_VOTERS = 3;

interface TimedPlan {
  readonly plan: WatchPlan;
  /** When the plan must be recomputed because a new record's grace period ends; Infinity if never. */
  readonly wakeAt: number;
}

/**
 * The addresses that a peer announces with one MAC. Both IP families are probed in turn, so a failure of one gives a
 * verdict on its addresses.
 */
interface HolderAddresses {
  readonly node: string;
  readonly mac: string;
  readonly interface: string;
  readonly addresses: string[];
}

/** Builds the plan from the current records, Leases and interfaces. `now` is in monotonic milliseconds. */
export function buildWatchPlan(state: SpeakerState, now: number): TimedPlan {
  let wakeAt = Number.POSITIVE_INFINITY;
  const held = new Map<string, HolderAddresses>();
  for (const name of [...state.addresses.keys()].sort()) {
    const address = state.addresses.get(name);
    const interfaceName = state.placements.get(name)?.eligibility.usable[0]?.interface;
    if (address === undefined || interfaceName === undefined) continue;
    const target = expectedHolder(state, address);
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

/** A new holder may be probed once it has announced. That can be before this node's watch shows the record. */
export function hasHolderAnnounced({ lastAnnouncer, record, recordSeenMs }: AddressState): boolean {
  return (
    lastAnnouncer !== undefined &&
    lastAnnouncer.node === record?.node &&
    lastAnnouncer.atMs > recordSeenMs - TIMES.newRecordGraceMs
  );
}

/** The peer and MAC that should reply for the address; undefined if there is none to probe. */
function expectedHolder(
  state: SpeakerState,
  address: AddressState,
): { readonly node: string; readonly mac: string } | undefined {
  const { record, announcing } = address;
  if (announcing !== undefined) return undefined;
  if (record === undefined || record.node === "" || record.node === state.node || record.mac === "") return undefined;
  return address.deleting || isExemptFromProbing(state, address, record.node)
    ? undefined
    : { node: record.node, mac: record.mac };
}

/** A holder without endpoints withdraws on purpose, and probes prove nothing if its kernel replies by itself. */
function isExemptFromProbing(state: SpeakerState, address: AddressState, node: string): boolean {
  const reason = state.placements.get(address.name)?.excluded.find((excluded) => excluded.node === node)?.reason;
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
  const hosts = new Map<string, Omit<TargetPlan, "watched">>();
  for (const [node, peer] of state.peers) {
    const interfaces = peer.speaker?.interfaces ?? [];
    for (const peerInterface of interfaces) {
      const holderEntry = holdersHere.find((holder) => holder.node === node && holder.mac === peerInterface.mac);
      if (holderEntry === undefined && (!sharesSegment(own, peerInterface) || hasHostForNode(hosts, node))) continue;
      const { mac, bondMacs, address4, linkLocal } = peerInterface;
      const kernel = kernelAddresses(own, peerInterface, interfaces, state.arpIgnore) ?? { address4, linkLocal };
      const targets = holderEntry?.addresses ?? [];
      // A peer without carrier on this segment is no witness here, even if it renews its Lease over another network.
      const countsForQuorum = peer.countsForQuorum && peerInterface.carrier;
      const reportedUsGone = state.brokenPaths.has(pathKey(node, own.name));
      hosts.set(`${node} ${mac}`, { node, mac, bondMacs, ...kernel, vips: targets, countsForQuorum, reportedUsGone });
    }
  }
  for (const { node, mac, addresses } of holdersHere) {
    // The holder's Lease is gone or now lists another MAC. Keep probing the recorded one.
    if (hosts.has(`${node} ${mac}`)) continue;
    const unknown = { address4: "", linkLocal: "", countsForQuorum: false, reportedUsGone: false };
    hosts.set(`${node} ${mac}`, { node, mac, ...unknown, vips: addresses });
  }
  const all = [...hosts.values()];
  const voters = new Set(all.filter((host) => host.countsForQuorum).map((host) => host.node));
  const nonVotingHolders = all.filter((host) => host.vips.length > 0 && !voters.has(host.node));
  const nonVoters = new Set(nonVotingHolders.map((host) => host.node));
  const watched = nodesWatchedBy(state.node, [...voters], [...nonVoters]);
  const plans = all.map((host) => ({ ...host, watched: watched.has(host.node) }));
  const gateway = state.gateways.get(own.name);
  return {
    interface: own.name,
    address4: own.address4,
    linkLocal: own.linkLocal,
    targets: gateway === undefined ? plans : [...plans, gatewayPlan(gateway)],
  };
}

function hasHostForNode(hosts: ReadonlyMap<string, { readonly node: string }>, node: string): boolean {
  return [...hosts.values()].some((host) => host.node === node);
}

function gatewayPlan(gateway: { readonly address4: string; readonly linkLocal: string }): TargetPlan {
  return { node: "", mac: "", ...gateway, vips: [], watched: false, countsForQuorum: true, reportedUsGone: false };
}

/**
 * The nodes that `node` watches: those up to three steps before it in the ring. `voters` are the other watchers.
 * `nonVoters` do not watch and do not count as a step; each is watched by the three voters that follow it.
 */
export function nodesWatchedBy(
  node: string,
  voters: readonly string[],
  nonVoters: readonly string[] = [],
): ReadonlySet<string> {
  const ring = rendezvousOrder("ring", [...voters, ...nonVoters, node]);
  const nonVoterSet = new Set(nonVoters);
  const watched = new Set<string>();
  let [steps, nonVotersWatched] = [0, 0];
  const ownIndex = ring.indexOf(node);
  for (let back = 1; back < ring.length && steps < WATCHERS_PER_NODE; back++) {
    const member = ring.at(ownIndex - back) as string;
    if (!nonVoterSet.has(member)) steps += 1;
    else if (nonVotersWatched < MAX_WATCHED_NON_VOTERS) nonVotersWatched += 1;
    else continue;
    watched.add(member);
  }
  return watched;
}
